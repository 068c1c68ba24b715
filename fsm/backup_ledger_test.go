package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/trace"
)

func importOf(b backup.Batch) Command {
	return Command{Load: &Load{Backup: backupID('a'), Batch: &b}}
}

// newLedgerRun is newRecoveryRun with a usage history, whose clock starts at date.
func newLedgerRun(t testing.TB, date time.Time, sink trace.Sink) *recoveryRun {
	r := newRecoveryRun(t, date, sink)
	r.setWall(date)
	return r
}

func (r *recoveryRun) setWall(date time.Time) {
	r.s.Apply(r.s.index+1, r.s.term,
		Entry{Epoch: r.s.epoch, Stamp: r.now, Wall: budget.CalendarOf(date)})
}

// restoreFrom loads the snapshot of old, with every limit closed until a Resume.
func (r *recoveryRun) restoreFrom(old *recoveryRun) {
	r.Helper()
	var snapshot bytes.Buffer
	if err := old.s.Snapshot(&snapshot); err != nil {
		r.Fatal(err)
	}
	r.s.cluster = fmt.Sprintf("%0*x", ClusterIDLen, old.s.last.Session) // any other ID
	replica := fsmOf(r.s)
	for _, c := range []RestoreBackup{{Upload: 1, Data: snapshot.Bytes()},
		{Upload: 1, Offset: int64(snapshot.Len()), Backup: backupID('a'), WaitForLeases: true}} {
		done := replica.Apply(logOf(r, r.s.index+1, r.s.term,
			Entry{Epoch: r.s.epoch, Stamp: r.now, Commands: []Command{{Restore: &c}}}))
		if res := done.Results[0]; res.Code != CodeDone {
			r.Fatalf("got %s (%s)", res.Code, res.Detail)
		}
		r.s, r.now = replica.state, done.T
	}
}

func creditB(id, key string, n budget.Credits) Command {
	return Command{Credit: &Credit{ID: id, Budget: "b", Key: key, Amount: n, Reset: n == 0}}
}

// overrun reserves 1 credit of budget "b" and settles it for n.
func (r *recoveryRun) overrun(key string, n budget.Credits) {
	r.Helper()
	id := byte(r.s.index)
	reserve := reserveOf(id, "b", 1)
	reserve.Reserve.Whom.Key = key
	if r.do(reserve).Code == CodeDone {
		r.must(settleOf(id, n))
	}
}

// available returns what a key can be granted after it has repaid its debt, and that debt.
func (r *recoveryRun) available(key string) [2]budget.Credits {
	l := r.s.budgets["b"].states[0]
	return [2]budget.Credits{l.Available(key, r.now), l.Throttle(key, r.now).Debt}
}

// The following methods are also for the tests of package fsm_test.

func (s *State) Debt(name string, limit int, key string) budget.Credits {
	return s.budgets[name].states[limit].Throttle(key, s.t).Debt
}

func (s *State) CreditResults() (all []string) {
	for _, r := range s.receipts.queue {
		if s.t.Sub(r.At) < CreditIDMemory {
			all = append(all, fmt.Sprintf("%x %x %#v", r.ID, r.Request, r.Credited))
		}
	}
	return all
}

func (s *State) HistoryNames() []string { return s.usage.Names() }

// StoredUsageRows is UsageRows including the expired rows that are not deleted yet. It counts
// the uncertain part as used, because only an open session marks it beyond the budget's retention.
func (s *State) StoredUsageRows(name string) []string {
	s.usage.SetRules(usage.Rules{Compaction: s.version.has(featureCompactUsage)})
	defer s.setVersion(s.version)
	return s.usageRows(name, false)
}

func (s *State) withUncertain(q UsageQuery) *UsageScan {
	return ScanUncertain(func(read func(*State)) { read(s) }, q)
}

// UsageRows returns all rows of a usage history, in an order that does not depend on its storage.
func (s *State) UsageRows(name string) []string { return s.usageRows(name, true) }

func (s *State) usageRows(name string, withUncertain bool) (all []string) {
	for _, by := range []UsagePeriod{ByDay, ByHour} {
		for scan := s.withUncertain(UsageQuery{Budget: name, By: by}); ; {
			for _, row := range scan.Next(s) {
				if !withUncertain {
					row.Used, row.Uncertain = row.Used+row.Uncertain, 0
				}
				all = append(all, fmt.Sprint(by, row))
			}
			if scan.Query.Cursor == "" {
				break
			}
		}
	}
	slices.Sort(all)
	return all
}

// TestRestoreKeepsCreditsAndDebts: a restore used to drop unspent credits, their ids and debts.
func TestRestoreKeepsCreditsAndDebts(t *testing.T) {
	const day = 24 * time.Hour
	month, window := budget.Limit{Align: budget.AlignMonth}, budget.Limit{Per: 30 * day}
	for _, tt := range []struct {
		limit      budget.Limit
		age        time.Duration
		left, debt budget.Credits
		debtorLeft budget.Credits // the next window counts the debt as usage
	}{
		{month, day, 500, 30, 0}, {month, 22 * day, 100, 0, 70}, {month, 60 * day, 100, 0, 100},
		{window, day, 500, 30, 0}, {window, 31 * day, 100, 0, 70}, {window, 61 * day, 100, 0, 100},
	} {
		old := newLedgerRun(t, recoveryDate, nil)
		old.must(putKeyedB(tt.limit))
		old.take("acme", 100, 0)
		first := old.do(creditB("order-1", "acme", 500))
		old.take("debtor", 99, 0)
		old.overrun("debtor", 31)

		r := newLedgerRun(t, recoveryDate.Add(tt.age), nil)
		r.restoreFrom(old)
		if res := r.take("acme", 1, 0); res.Code != CodeDenied {
			t.Errorf("%+v: a credit opens a closed limit: %s", tt, res.Code)
		}
		r.must(resumeUsage)
		again := r.do(creditB("order-1", "acme", 500))
		if again.Changed || !slices.Equal(again.Credited, first.Credited) {
			t.Errorf("%+v: the repeated credit returns %+v, want %+v", tt, again, first)
		}
		if left, debt := r.left("acme"), r.available("debtor")[1]; left != tt.left || debt != tt.debt {
			t.Errorf("%+v: %d are left, and %d are owed", tt, left, debt)
		}
		if got := r.left("debtor"); got != tt.debtorLeft {
			t.Errorf("%+v: the debtor has %d left", tt, got)
		}
	}
}

// TestRandomLedgersRestore compares a restored cluster with the lost one.
func TestRandomLedgersRestore(t *testing.T) {
	limits := []budget.Limit{{Per: time.Hour}, {Align: budget.AlignDay},
		{Kind: budget.KindSliding, Per: time.Hour}, {Kind: budget.KindBucket, Per: time.Hour}}
	for seed := range testseed.Range(t, uint64(sample(100))) {
		random := rand.New(rand.NewPCG(seed, 0))
		run := func(r *recoveryRun) {
			for i := range random.IntN(16) {
				key, n := strconv.Itoa(random.IntN(3)), budget.Credits(random.IntN(200))
				switch random.IntN(4) {
				case 0:
					r.take(key, 1+n/2, 0)
				case 1:
					r.overrun(key, n)
				case 2:
					r.must(creditB(fmt.Sprint(r.s.last.Limit, i, r.s.index), key, n))
				default:
					r.wait(time.Duration(n) * 20 * time.Second)
				}
			}
		}
		old := newLedgerRun(t, recoveryDate, nil)
		old.must(putKeyedB(limits[random.IntN(len(limits))]))
		run(old)

		r := newLedgerRun(t, recoveryDate.Add(time.Duration(old.now)), nil)
		r.restoreFrom(old)
		if got, want := r.s.UsageRows("b"), old.s.UsageRows("b"); !slices.Equal(got, want) {
			t.Errorf("seed %d: the history is %q, want %q", seed, got, want)
		}
		r.must(resumeUsage)
		for _, key := range []string{"0", "1", "2"} {
			if got, want := r.available(key), old.available(key); got != want {
				t.Errorf("seed %d: key %s has and owes %d, want %d", seed, key, got, want)
			}
		}
		run(r)
	}
}

// TestUsageGaps follows gaps through a restore without history, a recovery, snapshots and a second
// restore.
func TestUsageGaps(t *testing.T) {
	at := func(hours int) time.Time { return recoveryDate.Add(time.Duration(hours) * time.Hour) }
	ms := func(hours int) backup.UnixMillis { return backup.UnixMillis(at(hours).UnixMilli()) }
	first := newLedgerRun(t, at(0), nil)
	first.must(beginStaged, putKeyedB(budget.Limit{Per: time.Hour}), finishStaged)
	first.wait(2 * time.Hour)
	first.s.MarkRecoveryGap()
	first.s = restored(t, first.s, nil)
	first.setWall(at(5))
	first.wait(time.Hour)
	second := newLedgerRun(t, at(30), nil)
	second.restoreFrom(first)
	second.s = restored(t, second.s, nil)

	all := []backup.Gap{{To: ms(0), Cause: backup.CauseRestore},
		{From: ms(2), To: ms(5), Cause: backup.CauseRecovery},
		{From: ms(6), To: ms(30), Cause: backup.CauseRestore}}
	for _, tt := range []struct {
		query UsageQuery
		later time.Duration
		want  []backup.Gap
	}{
		{UsageQuery{}, 0, all}, {UsageQuery{From: at(7)}, 0, all}, {UsageQuery{From: at(12)}, 0, all[2:]},
		{UsageQuery{By: ByHour, From: at(1), To: at(6)}, 0, all[1:2]},
		{UsageQuery{By: ByHour}, 24 * time.Hour, all[2:]}, {UsageQuery{}, 63 * 24 * time.Hour, nil},
	} {
		tt.query.Budget = "b"
		if got := second.s.UsageGaps(tt.query, second.now.Add(tt.later)); !slices.Equal(got, tt.want) {
			t.Errorf("%+v after %s: got %v, want %v", tt.query, tt.later, got, tt.want)
		}
	}
}
