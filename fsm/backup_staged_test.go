package fsm

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/trace"
)

// recoveryRun drives a state of the latest version. It checks the invariants after every command,
// and that the state survives a snapshot.
type recoveryRun struct {
	testing.TB
	s   *State
	now budget.Instant
}

var (
	beginStaged = Command{TakeOver: &TakeOver{Backup: backupID('a'), Staged: true, Adopt: true,
		Last: Counters{Session: 9, Lease: 9, Limit: 9, Revision: 9}}}
	finishStaged = Command{Load: &Load{Backup: backupID('a'), Finish: true}}
	resumeUsage  = Command{Resume: &Resume{}}
	recoveryDate = time.Date(2030, 5, 10, 12, 0, 0, 0, time.UTC)
)

func newRecoveryRun(t testing.TB, date time.Time, sink trace.Sink) *recoveryRun {
	return newRecoveryRunAt(t, LatestVersion, date, sink)
}

func newRecoveryRunAt(t testing.TB, v Version, date time.Time, sink trace.Sink) *recoveryRun {
	r := &recoveryRun{TB: t, s: New(sink)}
	r.s.Apply(1, 1, Entry{Open: true})
	r.must(upgradeTo(v),
		Command{Calendar: &SetCalendar{Leap: time.Duration(budget.CalendarOf(date))}})
	return r
}

func (r *recoveryRun) do(c Command) Result {
	r.Helper()
	res := r.s.applyAt(r.now, c)[0]
	if r.s.Counts().Accounts < 100 {
		restored(r, r.s, nil)
	}
	return res
}

func (r *recoveryRun) must(commands ...Command) {
	r.Helper()
	for i, c := range commands {
		if res := r.do(c); res.Code != CodeDone {
			r.Fatalf("command %d: got %s (%s)", i, res.Code, res.Detail)
		}
	}
}

func (r *recoveryRun) wait(d time.Duration) {
	r.now = r.now.Add(d)
	r.s.applyAt(r.now)
}

// take leases n credits of the first limit of budget "b" in a new session.
func (r *recoveryRun) take(key string, n budget.Credits, ttl time.Duration) Result {
	r.Helper()
	open := r.do(sessionOn("b", key))
	return r.do(Command{Acquire: &lease.Request{Session: open.Session, Seq: 1,
		Revision: open.Revision, Asks: []lease.Ask{{Need: n, Want: n, TTL: ttl}}}})
}

func (r *recoveryRun) left(key string) budget.Credits {
	st, _ := r.s.BudgetAt("b", key, r.now)
	return st.Limits[0].Left
}

// usage returns the command that loads the usage of budget "b" in a backup of some age.
func (r *recoveryRun) usage(age time.Duration) Command { return r.usageOf("b", age) }

// usageOf is usage for any budget. It has the records that a backup of format 5 would have.
func (r *recoveryRun) usageOf(name string, age time.Duration) Command {
	if r.Helper(); !r.s.version.before10() {
		r.Fatalf("version %d writes no backups of format 5", r.s.version)
	}
	c := &Load{Backup: backupID('a'), Budget: name}
	for i, l := range r.s.budgets[name].states {
		for _, key := range l.UsedKeys() {
			st, u := l.Status(key, r.now), budget.CarriedUsage{Limit: i, Key: key}
			counts := []ledger.Count{{N: st.Used, End: st.Opens}}
			switch {
			case st.Limit.Align != "": // the calendar ends it
				u.Window, counts[0].End = st.Window, st.Ends.Add(age)
			case st.Limit.Refills():
				counts[0].End = r.now.Add(st.Limit.RefillTime(st.Used))
			case !st.Limit.Lasts() && !st.Limit.FirstHit:
				counts = l.CountsOf(key)
				slices.Reverse(counts)
			}
			for _, count := range counts {
				if left := count.End.Sub(r.now) - age; count.N > 0 && left > 0 && st.Limit.Long() {
					u.Charges = append(u.Charges, budget.CarriedCharge{N: count.N, For: left})
				}
			}
			if len(u.Charges) > 0 {
				c.Usage = append(c.Usage, u)
			}
		}
	}
	return Command{Load: c}
}

func putKeyedB(l budget.Limit) Command {
	l.Metric, l.Amount = "m", 100
	return Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "b", Keyed: true,
		Limits: []budget.Limit{l}}}}
}

// TestResumeCountsCurrentUsage: a key has used 60 of 100. After a restore it has nothing, and after
// a Resume what the backup's age leaves it.
func TestResumeCountsCurrentUsage(t *testing.T) {
	const day = 24 * time.Hour
	month := budget.Limit{Align: budget.AlignMonth}
	window := budget.Limit{Per: 30 * day}
	sliding := budget.Limit{Kind: budget.KindSliding, Per: 10 * day}
	bucket := budget.Limit{Kind: budget.KindBucket, Per: 10 * day}
	slots := budget.Limit{Kind: budget.KindSlots, Per: 5 * time.Minute}
	for _, tt := range []struct {
		limit      budget.Limit
		age, later time.Duration // before the restore, and after the Resume
		least      budget.Credits
		most       budget.Credits
	}{
		{month, 20 * day, 0, 40, 40}, {month, 22 * day, 0, 100, 100}, {month, day, 21 * day, 100, 100},
		{window, 26 * day, 0, 40, 40}, {window, 28 * day, 0, 100, 100},
		{sliding, 8 * day, day, 40, 40}, {sliding, 8 * day, 5 * day, 100, 100},
		{sliding, 12 * day, 0, 100, 100},
		{bucket, 0, 0, 40, 40}, {bucket, 3 * day, 0, 60, 70}, {bucket, 7 * day, 0, 100, 100},
		{slots, time.Minute, 0, 40, 40}, {slots, 6 * time.Minute, 0, 100, 100},
	} {
		old := newRecoveryRunAt(t, version9, recoveryDate, nil)
		old.must(putKeyedB(tt.limit))
		if tt.limit == window {
			old.wait(3 * day)
		}
		old.take("k", 60, 0)
		load := old.usage(tt.age)

		r := newRecoveryRun(t, recoveryDate.Add(tt.age), nil)
		r.must(beginStaged, putKeyedB(tt.limit), load, load, finishStaged)
		if r.left("other") != 0 || len(r.s.Recovery(r.now).Closed) != 1 {
			t.Errorf("%+v: is open before a Resume: %+v", tt, r.s.Recovery(r.now))
		}
		r.must(resumeUsage, resumeUsage, load)
		r.wait(tt.later)
		if got := r.left("k"); got < tt.least || got > tt.most || r.left("other") != 100 {
			t.Errorf("%+v: %d are left, and %d for another key", tt, got, r.left("other"))
		}
	}
}

// TestStagedRestoreKeepsLimitsClosed: a short limit would open long before a million keys, and
// their blocks, are restored.
func TestStagedRestoreKeepsLimitsClosed(t *testing.T) {
	for _, l := range []budget.Limit{{Per: time.Second}, {Align: budget.AlignMinute},
		{Kind: budget.KindBucket, Per: time.Second}} {
		r := newRecoveryRun(t, recoveryDate, nil)
		r.must(beginStaged, putKeyedB(l))
		r.wait(time.Hour)
		if res := r.take("k", 1, 0); res.Code != CodeDenied || r.do(resumeUsage).Code != CodeInvalid {
			t.Errorf("%+v: got %s during the restore", l, res.Code)
		}
		r.must(finishStaged)
		r.wait(time.Minute)
		if res := r.take("k", 1, 0); res.Code != CodeDone {
			t.Errorf("%+v: got %s after the restore", l, res.Code)
		}
	}
}

// TestRestoreAdoptsEarlyBudgets: the old cluster's limiters know other sessions and limits by the
// early numbers, and what was granted early still counts.
func TestRestoreAdoptsEarlyBudgets(t *testing.T) {
	r := newRecoveryRunAt(t, version9, recoveryDate, nil)
	r.must(putKeyedB(budget.Limit{Per: time.Hour}))
	r.take("k", 30, 0)
	own := *beginStaged.TakeOver
	own.Cluster = r.s.ClusterID()
	if res := r.do(Command{TakeOver: &own}); res.Code != CodeNotNew {
		t.Errorf("the cluster's own backup: got %s", res.Code)
	}
	r.must(beginStaged, finishStaged)
	if res := r.do(Command{Return: &Return{Session: 1}}); res.Code != CodeUnknownSession ||
		r.left("other") != 0 {
		t.Errorf("the early session: got %s, and %d are left", res.Code, r.left("other"))
	}
	r.must(resumeUsage)
	if got := r.left("k"); got != 70 {
		t.Errorf("%d are left, want 70", got)
	}
}

// TestRestoreCountsTombstonesOfClosedLimits: removing a closed limit leaves a retired limit and a
// tombstone. Only the first was counted, so a later step of the restore was refused, and panicked.
func TestRestoreCountsTombstonesOfClosedLimits(t *testing.T) {
	l := budget.Limit{Metric: "m", Amount: 1, Per: time.Minute, Kind: budget.KindSliding}
	for room, want := range map[int]Code{1: CodeFull, 2: CodeDone} {
		r := &recoveryRun{TB: t, s: newState()}
		r.must(put("b", hourly(1)), Command{DeleteBudget: &DeleteBudget{Name: "b"}},
			upgradeTo(LatestVersion), put("b", l))
		r.wait(time.Hour + time.Second) // the first tombstone is gone, and the limit is still closed
		r.s.bounds.tombstones = room
		if got := r.do(beginStaged).Code; got != want {
			t.Errorf("with room for %d: got %s, want %s", room, got, want)
		}
	}
}

// TestRemovingAClosedLimitNeedsRoomForItsTombstone: without it the state broke its own bound.
func TestRemovingAClosedLimitNeedsRoomForItsTombstone(t *testing.T) {
	r := newRecoveryRun(t, recoveryDate, nil)
	r.must(beginStaged, putKeyedB(budget.Limit{Per: time.Hour}), finishStaged)
	r.s.bounds.tombstones = 1
	for _, c := range []Command{{DeleteBudget: &DeleteBudget{Name: "b"}}, put("b", hourly(1))} {
		if got := r.do(c).Code; got != CodeFull {
			t.Errorf("got %s, want %s", got, CodeFull)
		}
	}
}

// TestResumeOpensLaterLimits: a closed limit that is replaced leaves a tombstone of up to two
// periods, which would close its successors.
func TestResumeOpensLaterLimits(t *testing.T) {
	r := newRecoveryRun(t, recoveryDate, nil)
	r.must(beginStaged, putKeyedB(budget.Limit{Per: 720 * time.Hour}), finishStaged,
		putKeyedB(budget.Limit{Per: time.Second}), resumeUsage)
	r.wait(budget.LongPeriod + time.Second)
	short := r.left("k")
	r.must(putKeyedB(budget.Limit{Per: 24 * time.Hour}))
	if short != 100 || r.left("k") != 100 {
		t.Errorf("the short limit has %d left, and the long one %d", short, r.left("k"))
	}
}

// TestRandomRecoveries mixes the steps of a restore with grants, edits and time. The invariants
// must hold, and the checker must accept the trace.
func TestRandomRecoveries(t *testing.T) {
	limits := []budget.Limit{{Per: time.Second}, {Per: time.Hour}, {Align: budget.AlignHour},
		{Kind: budget.KindSliding, Per: time.Hour}, {Kind: budget.KindSliding, Per: time.Minute},
		{Kind: budget.KindBucket, Per: time.Hour}, {Kind: budget.KindSlots, Per: 3 * time.Minute}}
	for seed := range testseed.Range(t, uint64(sample(120))) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := limits[random.IntN(len(limits))]
		load := func(r *recoveryRun, edits bool) {
			for range random.IntN(8) {
				r.take(strconv.Itoa(random.IntN(2)), budget.Credits(1+random.IntN(60)),
					time.Duration(random.IntN(2))*time.Minute)
				r.wait([...]time.Duration{0, time.Second, 7 * time.Minute}[random.IntN(3)])
				if edits && random.IntN(8) == 0 {
					r.must(putKeyedB(limits[random.IntN(len(limits))]))
				}
			}
		}
		old := newRecoveryRunAt(t, version9, recoveryDate, nil)
		old.must(putKeyedB(l))
		load(old, false)

		sink, checkTrace := checkedTrace(t)
		r := newRecoveryRun(t, recoveryDate, sink)
		if random.IntN(2) == 0 {
			r.must(putKeyedB(l))
			load(r, true)
		}
		r.must(beginStaged, putKeyedB(l))
		for _, c := range []Command{old.usage(0), finishStaged, resumeUsage} {
			r.must(c)
			load(r, c.Load == nil || c.Load.Finish)
		}
		if err := checkTrace(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// TestResumeCountsInheritedUsage: a backup listed only accounts. After a budget lost its keys, its
// limit counted their usage without having an account, so a Resume granted that usage again.
func TestResumeCountsInheritedUsage(t *testing.T) {
	limits := []budget.Limit{{Per: time.Hour}, {Per: 2 * time.Hour}, {Align: budget.AlignDay},
		{Kind: budget.KindSliding, Per: time.Hour}, {Kind: budget.KindBucket, Per: time.Hour},
		{Kind: budget.KindSlots, Per: 5 * time.Minute}}
	for _, from := range limits {
		for _, to := range limits {
			for _, key := range []string{"", "k"} {
				edit := putKeyedB(to)
				edit.PutBudget.Budget.Keyed = key != ""
				old := recoveryRunAt(t, version8)
				old.must(Command{Calendar: &SetCalendar{Leap: time.Duration(budget.CalendarOf(recoveryDate))}})
				if key != "" { // a key inherits its own usage in every version
					old.must(upgradeTo(version9))
				}
				old.must(putKeyedB(from))
				old.take("k", 60, 0)
				old.must(edit)

				r := newRecoveryRun(t, recoveryDate, nil)
				r.must(beginStaged, edit, old.usage(0), finishStaged, resumeUsage)
				if before, after := old.left(key), r.left(key); before != 40 || after != 40 {
					t.Errorf("%+v to %+v, key %q: %d are left, and %d after a Resume, want 40",
						from, to, key, before, after)
				}
			}
		}
	}
}
