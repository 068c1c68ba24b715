package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// site is a cluster whose wall clock and cluster clock run together. After every entry it checks
// the invariants, and continues from a snapshot.
type site struct {
	*testing.T
	fsm  *FSM
	now  budget.Instant
	wall time.Time
}

var disasterDate = time.Date(2030, 5, 10, 12, 0, 20, 0, time.UTC)

// newSite returns a cluster whose ID has one digit throughout.
func newSite(t *testing.T, digit string, wall time.Time, commands ...Command) *site {
	t.Helper()
	c := &site{T: t, fsm: fsmOf(newState()), wall: wall}
	c.must(Command{Upgrade: &Upgrade{LatestVersion, strings.Repeat(digit, ClusterIDLen)}},
		Command{Calendar: &SetCalendar{Leap: time.Duration(budget.CalendarOf(wall))}})
	c.must(commands...)
	return c
}

func (c *site) state() *State { return c.fsm.state }

func (c *site) entry(commands ...Command) []Result {
	c.Helper()
	s := c.state()
	done := c.fsm.Apply(logOf(c, s.index+1, s.term,
		Entry{Epoch: s.epoch, Stamp: c.now, Wall: budget.CalendarOf(c.wall), Commands: commands}))
	if done.Restored {
		c.now = done.T
	}
	c.fsm = fsmOf(restored(c, c.state(), nil))
	return done.Results
}

func (c *site) do(command Command) Result {
	c.Helper()
	return c.entry(command)[0]
}

func (c *site) must(commands ...Command) {
	c.Helper()
	for i, command := range commands {
		if res := c.do(command); res.Code != CodeDone {
			c.Fatalf("command %d: got %s (%s)", i, res.Code, res.Detail)
		}
	}
}

func (c *site) wait(d time.Duration) {
	c.Helper()
	c.now, c.wall = c.now.Add(d), c.wall.Add(d)
	c.entry()
}

// take leases n credits of budget "b" in a new session.
func (c *site) take(key string, n budget.Credits) Result {
	c.Helper()
	open := c.do(sessionOn("b", key))
	return c.do(Command{Acquire: &lease.Request{Session: open.Session, Seq: 1,
		Revision: open.Revision, Asks: []lease.Ask{{Need: n, Want: n}}}})
}

func (c *site) wantLeft(name, key string, want budget.Credits) {
	c.Helper()
	st, _ := c.state().BudgetAt(name, key, c.now)
	if len(st.Limits) == 0 || st.Limits[0].Left != want {
		c.Errorf("key %q of %s has %+v, want %d left", key, name, st.Limits, want)
	}
}

// uploadOf returns the commands that restore a snapshot.
func uploadOf(snapshot []byte, digit byte, wait bool) (commands []Command) {
	offset := int64(0)
	for chunk := range slices.Chunk(snapshot, len(snapshot)/3+1) {
		commands = append(commands,
			Command{Restore: &RestoreBackup{Upload: uint64(digit), Offset: offset, Data: chunk}})
		offset += int64(len(chunk))
	}
	return append(commands, Command{Restore: &RestoreBackup{Upload: uint64(digit), Offset: offset,
		Backup: backupID(digit), WaitForLeases: wait}})
}

// restore restores a backup of the lost cluster's present state.
func (c *site) restore(lost *site, wait bool) {
	c.Helper()
	c.must(uploadOf(snapshotOf(c, lost.state()), lost.state().cluster[0], wait)...)
}

// refuses checks the result of the last command, and that the others succeed.
func (c *site) refuses(commands []Command, code Code, detail string) {
	c.Helper()
	c.must(commands[:len(commands)-1]...)
	res := c.do(commands[len(commands)-1])
	if res.Code != code || !strings.Contains(res.Detail, detail) {
		c.Errorf("got %s (%s), want %s (%s)", res.Code, res.Detail, code, detail)
	}
}

func hundredOf(l budget.Limit) Command {
	l.Metric, l.Amount = "m", 100
	return Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "b", Keyed: true,
		Limits: []budget.Limit{l}}}}
}

// limitsOfAllKinds returns limits whose periods lie on both sides of the five minutes.
func limitsOfAllKinds() map[string]budget.Limit {
	all := map[string]budget.Limit{"minute": {Align: budget.AlignMinute},
		"hour": {Align: budget.AlignHour}, "month": {Align: budget.AlignMonth}}
	for _, seconds := range []time.Duration{1, 60, 99, 119, 121, 150, 151, 299, 3600, 86400} {
		per := seconds * time.Second
		for _, kind := range []budget.Kind{
			budget.KindWindow, budget.KindSliding, budget.KindBucket, budget.KindSlots} {
			if kind != budget.KindSlots || per <= 5*time.Minute {
				all[fmt.Sprint(kind, per)] = budget.Limit{Kind: kind, Per: per}
			}
		}
		all[fmt.Sprint("first hit ", per)] = budget.Limit{FirstHit: true, Per: per}
	}
	return all
}

// TestRestoredLimitsServeWithinFiveMinutes: a backup that was seconds old closed a 30-day quota for
// 60 days, and so were budgets that were created afterwards.
func TestRestoredLimitsServeWithinFiveMinutes(t *testing.T) {
	for name, limit := range limitsOfAllKinds() {
		for _, inBackup := range []bool{true, false} {
			t.Run(fmt.Sprint(name, inBackup), func(t *testing.T) {
				lost := newSite(t, "a", disasterDate.Add(-7*time.Second))
				lost.wait(7 * time.Second)
				if inBackup {
					lost.must(hundredOf(limit))
				}
				c := newSite(t, "b", disasterDate)
				c.restore(lost, false)
				c.must(hundredOf(limit))
				wait := c.state().Recovery(c.now).OpensIn
				if res := c.take("k", 1); (res.Code == CodeDone) != (wait == 0) || wait > 5*time.Minute {
					t.Fatalf("got %+v, and a wait of %v", res, wait)
				}
				per := hundredOf(limit).PutBudget.Budget.Canonical().Limits[0].Per
				if per <= time.Minute && wait < per {
					t.Errorf("it waits %v, while the lost cluster's leases count for %v", wait, per)
				}
				c.wait(wait)
				if res := c.take("other", 100); res.Code != CodeDone {
					t.Errorf("after %v: got %+v", wait, res)
				}
			})
		}
	}
}

func TestRestoreKeepsUsageAndCountsOpenLeasesAsSpent(t *testing.T) {
	const day = 24 * time.Hour
	for name, limit := range map[string]budget.Limit{"month": {Align: budget.AlignMonth},
		"window": {Per: 30 * day}, "first hit": {Per: 30 * day, FirstHit: true},
		"sliding": {Kind: budget.KindSliding, Per: 30 * day},
		"bucket":  {Kind: budget.KindBucket, Per: 300 * day}} {
		// The new cluster may be younger or older than the lost one.
		for _, uptime := range []time.Duration{time.Second, 200 * day} {
			t.Run(fmt.Sprint(name, uptime), func(t *testing.T) {
				lost := newSite(t, "a", disasterDate, hundredOf(limit))
				old := lost.take("k", 70)
				c := newSite(t, "b", disasterDate.Add(time.Hour-uptime))
				c.wait(uptime)
				c.restore(lost, false)
				c.wantLeft("b", "k", 30)
				if c.now != lost.now.Add(time.Hour) {
					t.Errorf("cluster time is %d, want an hour after the backup's %d", c.now, lost.now)
				}
				next := c.take("k", 30)
				if next.Code != CodeDone || next.Grants[0].Lease < old.Grants[0].Lease+SerialJump {
					t.Errorf("got %+v after the lease %d", next, old.Grants[0].Lease)
				}
				c.wantLeft("b", "k", 0)
			})
		}
	}
}

func TestWaitForLeasesEndsWithAResume(t *testing.T) {
	lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Per: 24 * time.Hour}))
	lost.take("k", 70)
	c := newSite(t, "b", disasterDate.Add(time.Hour))
	c.restore(lost, true)
	if res := c.take("other", 1); res.Code != CodeDenied || res.Denial.RetryAfter != 47*time.Hour {
		t.Errorf("got %+v, want a denial until the window after the next", res)
	}
	if closed := c.state().Recovery(c.now).Closed; len(closed) != 1 {
		t.Errorf("got the closed limits %+v", closed)
	}
	// A backup of a waiting cluster restores by its own options.
	second := newSite(t, "c", c.wall)
	second.restore(c, false)
	second.wantLeft("b", "k", 30)

	c.must(Command{Resume: &Resume{}})
	c.wantLeft("b", "k", 30)
	c.wantLeft("b", "other", 100)
}

// TestAWrongClockShortensNoWait: the wait begins after the snapshot has aged.
func TestAWrongClockShortensNoWait(t *testing.T) {
	for _, skew := range []time.Duration{-1000 * time.Hour, 0, 1000 * time.Hour, 30_000 * time.Hour} {
		lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Per: time.Minute}))
		c := newSite(t, "b", disasterDate.Add(skew))
		c.restore(lost, false)
		if res := c.take("k", 1); res.Code != CodeDenied || res.Denial.RetryAfter < time.Minute {
			t.Errorf("%v: got %+v, want a denial for a minute or more", skew, res)
		}
	}
}

// TestALeaseOfARemovedLimitCountsOnlyForItsKey: one such lease closed the limit for all keys.
func TestALeaseOfARemovedLimitCountsOnlyForItsKey(t *testing.T) {
	lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Per: time.Hour}))
	lost.take("k", 100)
	lost.must(hundredOf(budget.Limit{Per: time.Minute}))
	c := newSite(t, "b", disasterDate)
	c.restore(lost, true)
	c.wait(2 * time.Minute)
	c.wantLeft("b", "k", 0)
	c.wantLeft("b", "other", 100)
}

// TestASlowPlanIsNotDrained: a key's bucket may refill far more slowly than the limit that waits.
func TestASlowPlanIsNotDrained(t *testing.T) {
	lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Kind: budget.KindBucket,
		Per: time.Minute}), Command{SetLimit: &SetLimit{Budget: "b", Key: "k", Metric: "m", Amount: 10,
		Burst: 100}})
	c := newSite(t, "b", disasterDate)
	c.restore(lost, false)
	c.wait(c.state().Recovery(c.now).OpensIn)
	if res := c.take("k", 100); res.Code != CodeDone {
		t.Errorf("got %+v", res)
	}
}

func TestRestoreKeepsWhatProgramsReportedFirst(t *testing.T) {
	money := func(name, parent string) Command {
		return Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: name, Parent: parent,
			Keyed: parent != "", Limits: []budget.Limit{
				{Metric: spend.Cost, Amount: 100, Align: budget.AlignMonth}}}}}
	}
	report := func(seq uint64, e spend.Entry) Command {
		e.Account = spend.Account{Budget: "team", Key: "k"}
		return Command{Spend: &spend.Report{Seq: seq, Entries: []spend.Entry{e}}}
	}
	lost := newSite(t, "a", disasterDate, money("org", ""), money("team", "org"),
		report(1, spend.Entry{Spent: 10}))
	// Only the backup has the team's budget.
	job := &spend.JobID{1}
	last := report(9, spend.Entry{Spent: 2})
	c := newSite(t, "b", disasterDate.Add(time.Hour), hundredOf(budget.Limit{Per: time.Hour}),
		report(7, spend.Entry{Spent: 5}), report(8, spend.Entry{Job: job, Keep: 20}), last)
	audited := c.state().audit.LastID() + lost.state().audit.LastID()
	c.restore(lost, false)
	c.must(last, report(10, spend.Entry{Job: job, EndsJob: true, Spent: 3}))
	c.wantLeft("team", "k", 80)
	c.wantLeft("org", "", 80)
	c.wantLeft("b", "k", 100)
	rows, _ := c.state().Usage(UsageQuery{Budget: "org", By: ByDay})
	if len(rows) != 1 || rows[0].Used != 20 {
		t.Errorf("the history has %+v, want 20 used", rows)
	}
	gaps := c.state().UsageGaps(UsageQuery{Budget: "org", By: ByDay}, c.now)
	if len(gaps) != 1 || !gaps[0].From.Time().Equal(lost.wall) || !gaps[0].To.Time().Equal(c.wall) {
		t.Errorf("got the gaps %+v, want one from the backup to the restore", gaps)
	}
	if got := c.state().audit.LastID(); got != audited+2 {
		t.Errorf("got %d audit records, want the %d of both clusters and 2 more", got, audited)
	}
}

// TestRestoreKeepsTheUsageOfTheEmptyCluster: a key could use its quota once before the restore, and
// again after it.
func TestRestoreKeepsTheUsageOfTheEmptyCluster(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for name, limit := range map[string]budget.Limit{"month": {Align: budget.AlignMonth},
		"window": {Per: year}, "first hit": {Per: year, FirstHit: true},
		"sliding": {Kind: budget.KindSliding, Per: year},
		"bucket":  {Kind: budget.KindBucket, Per: year}} {
		t.Run(name, func(t *testing.T) {
			lost := newSite(t, "a", disasterDate, hundredOf(limit))
			lost.take("ann", 30)
			lost.take("bob", 90)
			c := newSite(t, "b", disasterDate, hundredOf(limit))
			for _, key := range []string{"ann", "bob", "cy"} {
				c.take(key, 20)
			}
			c.restore(lost, false)
			c.wantLeft("b", "ann", 50)
			c.wantLeft("b", "bob", 0)
			c.wantLeft("b", "cy", 80)
			if debts := c.state().ledger.Counts().Owing; debts > 0 {
				t.Errorf("got %d debts", debts)
			}
		})
	}
}

// TestRestoreKeepsTheKeySettingsOfTheEmptyCluster: a key that an agent's file blocks was served
// until the agent wrote the file again, which it did only for a budget of the backup.
func TestRestoreKeepsTheKeySettingsOfTheEmptyCluster(t *testing.T) {
	define := func(name string, plans ...string) Command {
		c := hundredOf(budget.Limit{Per: time.Hour})
		c.PutBudget.Budget.Name = name
		for _, plan := range plans {
			c.PutBudget.Budget.Plans = append(c.PutBudget.Budget.Plans, budget.Plan{Name: plan,
				Limits: []budget.LimitAmount{{Metric: "m", Amount: 500}}})
		}
		return c
	}
	set := func(name string, keys ...budget.KeySettings) Command {
		return Command{SetKeys: &SetKeys{Budget: name, Keys: keys,
			Fields: budget.KeyAll | budget.KeyRecord}}
	}
	const planRecord = "aGuueSknRMtmLnw-AsLnw-As"
	lost := newSite(t, "a", disasterDate, define("b", "pro"),
		set("b", budget.KeySettings{Key: "ann", Blocked: true, Record: blockRecord}))
	newer := []budget.KeySettings{{Key: "ann", Plan: "pro", Record: planRecord},
		{Key: "bob", Blocked: true, Record: blockRecord}, {Key: "cy", Plan: "later"}}
	c := newSite(t, "b", disasterDate, define("b", "later", "pro"), set("b", newer...),
		define("extra", "later", "pro"), set("extra", newer...))
	c.restore(lost, false)
	for name, want := range map[string]string{
		"b":     "ann pro true " + planRecord + blockRecord + ", bob  true " + blockRecord + ", ",
		"extra": "ann pro false " + planRecord + ", bob  true " + blockRecord + ", cy later false , ",
	} {
		got := ""
		keys, _ := c.state().ListKeySettings(name, "", 9, c.now)
		for _, k := range keys {
			got += fmt.Sprintf("%s %s %t %s, ", k.Key, k.Plan, k.Blocked, c.state().KeyRecord(name, k.Key))
		}
		if got != want {
			t.Errorf("budget %s has the keys %q, want %q", name, got, want)
		}
	}
}

// TestManualChangesNameWhatARestoreWouldLose: a block for all keys vanished without a refusal.
func TestManualChangesNameWhatARestoreWouldLose(t *testing.T) {
	c := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Per: time.Hour}),
		Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Block: true}, Actor: &Actor{Wall: 1}})
	if _, setting := c.state().ManualChanges(); setting != `an override of budget "b"` {
		t.Errorf("got %q", setting)
	}
	s := newState(upgradeTo(LatestVersion))
	for i := range maxJournalEntries + 1 {
		s.journal.add(spend.Entry{Account: spend.Account{Key: fmt.Sprint(i)}, Spent: 1})
	}
	if _, setting := s.ManualChanges(); !strings.Contains(setting, "more spend") {
		t.Errorf("got %q", setting)
	}
}

func TestTheSpendJournalEndsAfterItsGrace(t *testing.T) {
	c := newSite(t, "a", disasterDate)
	c.wait(10 * backup.RestoreGrace) // a standby cluster
	c.must(hundredOf(budget.Limit{Per: time.Hour}), Command{Spend: &spend.Report{Seq: 1,
		Entries: []spend.Entry{{Account: spend.Account{Budget: "b", Key: "k"}, Spent: 1}}}})
	c.wait(backup.RestoreGrace)
	n, used := len(c.state().journal.entries), c.state().UsedFor(c.now)
	if n != 1 || used != backup.RestoreGrace {
		t.Errorf("the journal has %d entries after %v", n, used)
	}
	c.wait(time.Second)
	if n := len(c.state().journal.entries); n != 0 {
		t.Errorf("the journal still has %d entries", n)
	}
}

func TestAnInterruptedRestoreChangesNothing(t *testing.T) {
	lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Per: time.Hour}))
	lost.take("k", 70)
	commands := uploadOf(snapshotOf(t, lost.state()), 'a', false)
	c := newSite(t, "b", disasterDate, hundredOf(budget.Limit{Per: time.Hour}))
	c.must(commands[0], commands[1], commands[0], commands[1])
	c.wantLeft("b", "k", 100)
	c.refuses(commands[3:], CodeInvalid, "run the restore again")
	c.wait(uploadTimeout)
	c.refuses(commands[2:3], CodeInvalid, "run the restore again")

	c.must(commands[:3]...)
	results := c.entry(commands[3], sessionOn("b", "k"))
	if !results[0].Changed || results[1].Code != CodeStaleEpoch {
		t.Errorf("got %+v, want a restore, and a retry of what followed it", results)
	}
	c.take("k", 10)
	c.must(commands...)
	c.wantLeft("b", "k", 20)
}

func TestRestoreRefuses(t *testing.T) {
	lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Per: time.Hour}))
	lost.take("k", 1)
	snapshot := snapshotOf(t, lost.state())
	lost.refuses(uploadOf(snapshot, 'a', false), CodeNotNew, "taken from this cluster")

	c := newSite(t, "b", disasterDate)
	c.refuses(uploadOf(snapshot[:len(snapshot)-1], '1', false), CodeInvalid, "not a snapshot")
	c.refuses(uploadOf(bytes.Repeat([]byte{0xff}, 9), '2', false), CodeInvalid, "not a snapshot")
	newer := restored(t, lost.state(), nil)
	newer.version++
	c.refuses(uploadOf(snapshotOf(t, newer), '3', false), CodeVersion, "upgrade the nodes")
	if c.state().Err() != nil || len(c.state().upload.chunks) > 0 {
		t.Errorf("got %v, and %d chunks", c.state().Err(), len(c.state().upload.chunks))
	}
	c.restore(lost, false)
	c.refuses(uploadOf(snapshot, '4', false), CodeNotNew, "another backup")
}

func TestRestoreRefusesWhatExceedsTheAccountMemory(t *testing.T) {
	lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Per: time.Hour}))
	lost.take("k", 1)
	s := newSite(t, "b", disasterDate, Command{Capacity: &SetCapacity{MinAccountMemory}}).state()
	s.bounds.memoryShift = 20 // leaves a byte, and the lost cluster a thousand
	commands := uploadOf(snapshotOf(t, lost.state()), 'a', false)
	s.applyAt(0, commands[:3]...)
	for range 2 { // a long load is retried
		res := s.applyAt(0, commands[3])[0]
		if res.Code != CodeFull || !strings.Contains(res.Detail, "--account-memory") {
			t.Errorf("got %+v", res)
		}
	}
	lost.must(Command{Capacity: &SetCapacity{MinAccountMemory}})
	results := s.applyAt(0, uploadOf(snapshotOf(t, lost.state()), '1', false)...)
	if res := results[len(results)-1]; res.Code != CodeDone {
		t.Errorf("with the lost cluster's memory: got %+v", res)
	}
}

// TestSlowdownsDelayNoRestoredLimit: a calendar that was slowed down for years knows the start of a
// window only to within their sum.
func TestSlowdownsDelayNoRestoredLimit(t *testing.T) {
	lost := newSite(t, "a", disasterDate, hundredOf(budget.Limit{Align: budget.AlignMinute}))
	lost.must(Command{Calendar: &SetCalendar{Revision: 1, Slow: time.Hour}})
	lost.wait(3 * time.Hour)
	c := newSite(t, "b", lost.wall)
	c.restore(lost, false)
	c.wantLeft("b", "k", 0)
	c.wait(2 * time.Minute)
	c.wantLeft("b", "k", 100)
}
