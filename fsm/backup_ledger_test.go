package fsm

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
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

// exportLedger reads a whole ledger through its wire form. It calls between, if that is set, after
// each page but the last, and returns the usage that was exported again.
func exportLedger(t testing.TB, s *State, between func()) (l backup.Ledger, again []backup.Usage) {
	t.Helper()
	for at := (LedgerCursor{}); ; {
		sent, status := s.ExportLedger(&at, s.t)
		var page backup.Page
		if err := backup.Decode(backup.Encode(sent), &page); err != nil || status == LedgerStale {
			t.Fatalf("export at %+v: status %d, %v", at, status, err)
		}
		l.Append(page.Ledger)
		if again = append(again, page.Usage...); status == LedgerDone {
			l.Normalize()
			return l, again
		}
		if between != nil {
			between()
		}
	}
}

// ledgerImports returns the commands that import a ledger: those before the budgets, and after.
func ledgerImports(l backup.Ledger, age time.Duration) (before, after []Command) {
	for b := range l.HistoryBatches() {
		before = append(before, importOf(b))
	}
	for b := range l.BalanceBatches() {
		b.Ledger.Credits = backup.Aged(b.Ledger.Credits, age)
		b.Ledger.Debts = backup.Aged(b.Ledger.Debts, age)
		after = append(after, importOf(b))
	}
	return before, after
}

// restoreFrom restores budget "b" of old, with every command twice, as after an interruption.
func (r *recoveryRun) restoreFrom(old *recoveryRun, age time.Duration) {
	r.Helper()
	ledger, _ := exportLedger(r, old.s, nil)
	before, after := ledgerImports(ledger, age)
	put := Command{PutBudget: &PutBudget{Budget: old.s.budgets["b"].definition()}}
	all := slices.Concat([]Command{beginStaged}, before, []Command{put, old.usage(age)}, after)
	r.must(slices.Concat(all, all, []Command{finishStaged})...)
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
		all = append(all, fmt.Sprintf("%x %x %#v", r.ID, r.Request, r.Credited))
	}
	return all
}

func (s *State) HistoryNames() []string { return s.usage.Names() }

// StoredUsageRows is UsageRows including the expired rows that are not deleted yet. It omits
// the uncertain part of hours that are too old for any report of source, as open sessions do.
func (s *State) StoredUsageRows(name string, source *State) []string {
	s.usage.SetRules(usage.Rules{Compaction: s.version.has(featureCompactUsage)})
	defer s.setVersion(s.version)
	now := time.UnixMilli(int64(source.usage.WallTime(source.t)))
	return s.usageRows(name, now.Add(-(budget.MaxHistoryHours-1)*time.Hour))
}

func (s *State) withUncertain(q UsageQuery) UsageQuery {
	return ScanUncertain(func(read func(*State)) { read(s) }, q)
}

// UsageRows returns all rows of a usage history, in an order that does not depend on its storage.
func (s *State) UsageRows(name string) []string { return s.usageRows(name, time.Time{}) }

func (s *State) usageRows(name string, uncertainSince time.Time) (all []string) {
	for _, by := range []UsagePeriod{ByDay, ByHour} {
		for q := s.withUncertain(UsageQuery{Budget: name, By: by}); ; {
			var rows []UsageRow
			rows, q.Cursor = s.Usage(q)
			for _, row := range rows {
				if by == ByHour && row.Start.Before(uncertainSince) {
					row.Uncertain = 0
				}
				all = append(all, fmt.Sprint(by, row))
			}
			if q.Cursor == "" {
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
	}{
		{month, day, 500, 30}, {month, 22 * day, 100, 30}, {month, 60 * day, 100, 0},
		{window, day, 500, 30}, {window, 31 * day, 100, 30}, {window, 61 * day, 100, 0},
	} {
		old := newLedgerRun(t, recoveryDate, nil)
		old.must(putKeyedB(tt.limit))
		old.take("acme", 100, 0)
		first := old.do(creditB("order-1", "acme", 500))
		old.take("debtor", 99, 0)
		old.overrun("debtor", 31)

		r := newLedgerRun(t, recoveryDate.Add(tt.age), nil)
		r.restoreFrom(old, tt.age)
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
	}
}

// TestRandomLedgersRestore compares a restored cluster with the lost one, and has the trace checker
// verify the grants after the restore.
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

		sink, checkTrace := checkedTrace(t)
		r := newLedgerRun(t, recoveryDate.Add(time.Duration(old.now)), sink)
		r.restoreFrom(old, 0)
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
		if err := checkTrace(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// TestRestoreAddsHistoryOnce: a gateway that started first has recorded usage of the same day, the
// history spans several batches and has an "other" row, and the restore is interrupted.
func TestRestoreAddsHistoryOnce(t *testing.T) {
	tier.Long(t)
	const keys = 12_000
	put := putKeyedB(budget.Limit{Per: time.Second})
	put.PutBudget.Budget.History = &budget.History{Hours: 2, Days: 2, Keys: keys - 10}
	old := newLedgerRun(t, recoveryDate, nil)
	old.must(put)
	for i := range keys {
		old.take(fmt.Sprintf("tenant-%09d", i), 2, 0)
	}
	ledger, _ := exportLedger(t, old.s, nil)
	imports, _ := ledgerImports(ledger, 0)

	r := newLedgerRun(t, recoveryDate.Add(time.Minute), nil)
	r.must(put)
	r.take("tenant-000000000", 5, 0)
	r.must(beginStaged)
	if res := r.do(imports[len(imports)-1]); res.Code != CodeInvalid || len(imports) < 4 {
		t.Errorf("the last of %d batches before the others: got %s", len(imports), res.Code)
	}
	r.must(slices.Concat(imports[:2], imports, []Command{finishStaged}, imports)...)
	for _, tt := range []struct {
		query UsageQuery
		want  budget.Credits
	}{
		{UsageQuery{Sum: true}, 2*keys + 5}, {UsageQuery{Sum: true, By: ByHour}, 2*keys + 5},
		{UsageQuery{Key: "tenant-000000000"}, 7}, {UsageQuery{Key: "tenant-000011000"}, 2},
	} {
		tt.query.Budget = "b"
		if rows, _ := r.s.Usage(tt.query); len(rows) != 1 || rows[0].Used != tt.want {
			t.Errorf("%+v: got %+v, want %d", tt.query, rows, tt.want)
		}
	}
	if r.wait(35 * time.Hour); len(r.s.UsageRows("b")) != keys-10+1 {
		t.Errorf("got %d rows after the hours have expired", len(r.s.UsageRows("b")))
	}
	if r.wait(2 * time.Hour); len(r.s.UsageRows("b")) != 0 {
		t.Error("the restored history outlasts its retention")
	}
}

// TestRestoreKeepsHistoryOfAnEarlyBudget: a gateway has created the budget with a shorter retention
// than the backup's. If an hour began before the restore had put the budget, that retention deleted
// the imported history, and repeating the restore did not bring it back.
func TestRestoreKeepsHistoryOfAnEarlyBudget(t *testing.T) {
	const age = 100 * 24 * time.Hour
	early, put := putKeyedB(budget.Limit{Per: time.Hour}), putKeyedB(budget.Limit{Per: time.Hour})
	put.PutBudget.Budget.History = &budget.History{Days: 365, Keys: 10}
	old := newLedgerRun(t, recoveryDate, nil)
	old.must(put)
	old.take("acme", 7, 0)
	ledger, _ := exportLedger(t, old.s, nil)
	imports, _ := ledgerImports(ledger, age)

	r := newLedgerRun(t, recoveryDate.Add(age), nil)
	r.must(slices.Concat([]Command{early, beginStaged}, imports)...)
	r.wait(time.Hour)
	r.restoreFrom(old, age)
	r.wait(time.Hour)
	if got, want := r.s.UsageRows("b"), old.s.UsageRows("b"); !slices.Equal(got, want) {
		t.Errorf("the history is %q, want %q", got, want)
	}
}

// TestRestoreKeepsTheAuditLog: the records keep their IDs, and the budgets that the restore puts do
// not evict them.
func TestRestoreKeepsTheAuditLog(t *testing.T) {
	old := newLedgerRun(t, recoveryDate, nil)
	isFull := func() bool { return len(old.s.Audit(AuditQuery{Action: "budget"})) == MaxAuditRecords }
	for i := 0; i <= MaxAuditRecords || !isFull(); i++ {
		c := putKeyedB(budget.Limit{Per: time.Hour})
		c.PutBudget.Budget.Limits[0].Amount += budget.Credits(i)
		c.Actor = &Actor{Client: "alice", Address: "10.0.0.1", Program: "leased", Wall: int64(i + 1)}
		old.s.applyAt(0, c)
	}
	r := newLedgerRun(t, recoveryDate, nil)
	*field[int](r.s.ledger, "accounts") += 100 // so that no command is followed by a snapshot
	r.restoreFrom(old, 0)
	*field[int](r.s.ledger, "accounts") -= 100
	restored(t, r.s, nil)
	got, want := r.s.Audit(AuditQuery{Dropped: true}), old.s.Audit(AuditQuery{Dropped: true})
	if len(got) != len(want)+2 || !reflect.DeepEqual(got[2:], want) ||
		got[0].Action != "cluster.restore" || got[1].Action != "cluster.restore" {
		t.Errorf("got %d records from %+v on, want the restore's 2 and %d", len(got), got[0], len(want))
	}
}

// TestExportMissesNoBalance: between the pages, credits and debts are replaced and removed. A
// credit whose id the backup has must have its effect there too.
func TestExportMissesNoBalance(t *testing.T) {
	const keys = maxLedgerRecords + 500
	r := newLedgerRun(t, recoveryDate, nil)
	r.must(putKeyedB(budget.Limit{Per: time.Hour}))
	l := r.s.budgets["b"].states[0]
	for i := range keys {
		r.s.applyAt(0, creditB("first", fmt.Sprint("c", i), 10))
		key := fmt.Sprint("d", i) // it has used everything, so it repays nothing
		r.s.ledger.ImportUsage("b", []budget.CarriedUsage{{Key: key,
			Charges: []budget.CarriedCharge{{N: l.Spec().Amount, For: time.Hour}}}})
		l.AddDebt(key, 10, func() lease.SessionID { return r.s.newDebtSession(l, key, nil) })
	}
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	ledger, again := exportLedger(t, r.s, func() {
		for range 50 {
			i := random.IntN(keys)
			r.s.applyAt(0, creditB(fmt.Sprint(r.s.index), fmt.Sprint("c", i), 1),
				creditB(fmt.Sprint(r.s.index), fmt.Sprint("d", i), 10))
			key := fmt.Sprint("d", random.IntN(keys))
			if _, owes := l.Debts(key); owes {
				l.AddDebt(key, 0, nil) // sets its timer again
			}
		}
	})
	want, _ := exportLedger(t, r.s, nil)
	if !slices.Equal(ledger.Credits, want.Credits) || !slices.Equal(ledger.Debts, want.Debts) ||
		len(ledger.CreditIDs) != len(want.CreditIDs) || len(again) == 0 {
		t.Errorf("got %d credits, %d debts and %d ids, want the state's %d, %d and %d",
			len(ledger.Credits), len(ledger.Debts), len(ledger.CreditIDs),
			len(want.Credits), len(want.Debts), len(want.CreditIDs))
	}
}

// TestExportStartsAgain: another leader has its rows in another order, and evicted keys would be
// counted twice.
func TestExportStartsAgain(t *testing.T) {
	r := newLedgerRun(t, recoveryDate, nil)
	r.must(putKeyedB(budget.Limit{Per: time.Hour}))
	r.take("k", 1, 0)
	var at LedgerCursor
	r.s.ExportLedger(&at, 0)
	evicted := at
	evicted.Position = LedgerPosition{Budget: "b", Day: int32(recoveryDate.Unix() / 86400), Row: 1}
	r.s.usage.SetMaxBytes(r.s.usage.Bytes() - 1)
	r.wait(0)
	if _, status := r.s.ExportLedger(&evicted, 0); status != LedgerStale {
		t.Errorf("after an eviction: got status %d", status)
	}
	r.s.Apply(r.s.index+1, 2, Entry{Open: true})
	if _, status := r.s.ExportLedger(&at, 0); status != LedgerStale {
		t.Errorf("in another epoch: got status %d", status)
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
	second.restoreFrom(first, 24*time.Hour)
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
