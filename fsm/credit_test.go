package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// creditFixture is a budget "b" with one session, on two replicas that check every invariant and
// restore a snapshot at every entry.
type creditFixture struct {
	t   *testing.T
	r   *replicas
	now budget.Instant
	seq uint64
	ids int
}

var creditedKinds = []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}

func newCreditFixture(t *testing.T, limits ...budget.Limit) *creditFixture {
	return newCreditFixtureAt(t, LatestVersion, limits...)
}

func newCreditFixtureAt(t *testing.T, v Version, limits ...budget.Limit) *creditFixture {
	f := &creditFixture{t: t, r: openReplicas(t)}
	f.r.at(t, 0, upgradeTo(v), put("b", limits...), sessionOn("b", ""))
	return f
}

func (f *creditFixture) do(c Command) Result {
	f.t.Helper()
	f.now++
	return f.r.at(f.t, f.now, c)[0]
}

// acquire leases n credits of the first limit.
func (f *creditFixture) acquire(n budget.Credits, ttl time.Duration) lease.Grant {
	f.t.Helper()
	f.seq++
	c := askTimed(1, f.seq, n, ttl)
	c.Acquire.Revision = f.r.a.budgets["b"].revision
	res := f.do(c)
	if res.Code != CodeDone {
		f.t.Fatalf("acquire %d: %s", n, show(res))
	}
	return res.Grants[0]
}

func (f *creditFixture) giveBack(g lease.Grant, n budget.Credits) {
	f.t.Helper()
	res := f.do(Command{Return: &Return{Session: 1,
		Returns: []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: n}}}})
	if res.Taken[0] != n {
		f.t.Fatalf("return %d: %s", n, show(res))
	}
}

// credit credits n, or resets with 0, and returns the effect on the first limit.
func (f *creditFixture) credit(n budget.Credits) LimitCredit {
	f.t.Helper()
	f.ids++
	res := f.do(Command{Credit: &Credit{ID: strings.Repeat("i", f.ids), Budget: "b", Amount: n,
		Reset: n == 0}})
	if res.Code != CodeDone {
		f.t.Fatalf("credit %d: %s", n, show(res))
	}
	return res.Credited[0]
}

func (f *creditFixture) wantLeft(when string, want budget.Credits) {
	f.t.Helper()
	if got := f.r.a.budgets["b"].states[0].Available("", f.now); got != want {
		f.t.Errorf("%s: %d credits are left, want %d", when, got, want)
	}
}

// eachCreditedKind runs a test with a limit of 100 a day, with window leases and timed leases.
func eachCreditedKind(t *testing.T, test func(f *creditFixture, ttl time.Duration)) {
	for _, kind := range creditedKinds {
		for _, ttl := range []time.Duration{0, time.Minute} {
			t.Run(string(kind)+"/"+ttl.String(), func(t *testing.T) {
				test(newCreditFixture(t, limitOfKind(kind, 100, 24*time.Hour)), ttl)
			})
		}
	}
}

func TestResetCreditsAReturnedLeaseOnce(t *testing.T) {
	eachCreditedKind(t, func(f *creditFixture, ttl time.Duration) {
		before := f.acquire(100, ttl)
		if got := f.credit(0); got.Credited != 100 || got.Before != 0 || got.Left != 100 {
			f.t.Errorf("got %+v, want 100 credited", got)
		}
		after := f.acquire(90, ttl)
		f.giveBack(before, 70)
		f.wantLeft("after returning a lease from before the reset", 10)
		f.giveBack(after, 50)
		f.wantLeft("after returning a lease from after the reset", 60)
	})
}

func TestPartialCreditSurvivesReturns(t *testing.T) {
	eachCreditedKind(t, func(f *creditFixture, ttl time.Duration) {
		g := f.acquire(100, ttl)
		f.credit(30)
		f.giveBack(g, 50)
		f.wantLeft("after a credit of 30 and a return of 50", 80)
	})
}

func TestCreditBeyondUsage(t *testing.T) {
	eachCreditedKind(t, func(f *creditFixture, ttl time.Duration) {
		f.acquire(40, ttl)
		got, want := f.credit(500), budget.Credits(40)
		if got.Limit.Independent() {
			want = 500
		}
		if got.Credited != want || got.Left != 60+want {
			f.t.Errorf("got %+v, want %d credited", got, want)
		}
		f.acquire(100, ttl)
		f.now = f.now.Add(72 * time.Hour)
		f.do(sessionOn("b", ""))
		f.wantLeft("three periods later", 100)
		if n := f.r.a.ledger.Counts().Offsets + len(f.r.a.receipts.byID); n != 0 {
			f.t.Errorf("%d offsets and receipts are kept", n)
		}
	})
}

// TestResetEndsWithItsCharges: a sliding window never has more than its amount, although the
// charges that a reset cancelled stop counting earlier than it knew.
func TestResetEndsWithItsCharges(t *testing.T) {
	f := newCreditFixture(t, limitOfKind(budget.KindSliding, 100, time.Minute))
	f.acquire(100, time.Minute)
	f.credit(0)
	f.do(Command{Return: &Return{Session: 1, Close: true}})
	for range 13 {
		f.now = f.now.Add(10 * time.Second)
		f.do(Command{DeleteBudget: &DeleteBudget{Name: "other"}})
		f.wantLeft("after the reset", 100)
	}
}

func TestResetCancelsDebt(t *testing.T) {
	f := newCreditFixture(t, hourly(100))
	f.do(reserveOf(1, "b", 10))
	f.do(settleOf(1, 110))
	if got := f.credit(4); got.Debt != 4 || got.Left != 0 {
		t.Errorf("got %+v, want 4 of the debt of 10 cancelled", got)
	}
	if got := f.credit(0); got.Debt != 6 || got.Credited != 106 || got.Left != 100 {
		t.Errorf("got %+v, want a debt of 6 and 100 used credits cancelled", got)
	}
}

func TestResetCancelsInheritedCharges(t *testing.T) {
	for _, kind := range creditedKinds {
		f := newCreditFixture(t, hourly(100))
		old := f.acquire(100, 0)
		f.do(put("b", limitOfKind(kind, 50, 24*time.Hour)))
		f.wantLeft(string(kind)+" after the edit", 0)
		f.credit(0)
		f.acquire(50, 0)
		f.giveBack(old, 100)
		f.wantLeft(string(kind)+" after the return of the old lease", 0)
	}
}

func TestCreditIsIdempotent(t *testing.T) {
	f := newCreditFixture(t, hourly(100))
	c := Command{Credit: &Credit{ID: "ticket", Budget: "b", Amount: 5}}
	first := f.do(c)
	f.r.open(t)
	if again := f.do(c); !first.Changed || again.Changed || again.Credited[0] != first.Credited[0] {
		t.Errorf("got %+v, then %+v", first, again)
	}
	c.Credit.Amount++
	if got := f.do(c); got.Code != CodeInvalid {
		t.Errorf("another amount with the same id: %s", show(got))
	}
	f.wantLeft("after three requests", 105)
}

func TestCreditIsRefused(t *testing.T) {
	other := hourly(5)
	other.Metric = "n"
	slots := budget.Limit{Metric: "s", Kind: budget.KindSlots, Amount: 1, Per: time.Second}
	s := newState(upgradeTo(LatestVersion), put("b", hourly(5), other, slots),
		keyed(put("keyed", hourly(5))))
	s.receipts.maxSize = 2
	org := budget.Labels{{Name: "org", Value: "acme"}}
	for _, tt := range []struct {
		credit Credit
		want   string
	}{
		{Credit{Budget: "b", Reset: true}, "id: "},
		{Credit{ID: "a", Budget: "b"}, "amount: "},
		{Credit{ID: "a", Budget: "b", Amount: 1}, "metric: must be set"},
		{Credit{ID: "a", Budget: "b", Metric: "s", Reset: true}, "limit: slots cannot"},
		{Credit{ID: "a", Budget: "b", Metric: "x", Reset: true}, "limit: no limit matches"},
		{Credit{ID: "a", Budget: "b", Key: "k", Reset: true}, "key: "},
		{Credit{ID: "a", Budget: "b", Labels: org, Reset: true}, "labels.org: "},
		{Credit{ID: "a", Budget: "keyed", Reset: true}, "key: "},
		{Credit{ID: "a", Budget: "keyed", Key: "k", Amount: 1}, ""},
		{Credit{ID: "b", Budget: "keyed", Key: "k", Amount: 1}, ""},
		{Credit{ID: "c", Budget: "keyed", Key: "k", Amount: 1}, "credit ids: "},
	} {
		got := s.applyAt(0, Command{Credit: &tt.credit})[0]
		if (got.Code == CodeDone) != (tt.want == "") || !strings.HasPrefix(got.Detail, tt.want) {
			t.Errorf("%+v: got %s, want %q", tt.credit, show(got), tt.want)
		}
	}
	later := Command{Credit: &Credit{ID: "c", Budget: "keyed", Key: "k", Amount: 1}}
	if got := s.applyAt(budget.Instant(minCreditIDMemory), later)[0]; got.Code != CodeDone {
		t.Errorf("once the oldest id may be dropped: %s", show(got))
	}
}

func TestCreditedAccountsOfVersion9AreBounded(t *testing.T) {
	s := newState(upgradeTo(version9), keyed(put("b", hourly(5))))
	s.bounds.offsets = 1
	got := s.applyAt(0, creditB("a", "k", 1), creditB("b", "l", 1), creditB("b", "k", 1))
	if !strings.HasPrefix(got[1].Detail, "credited accounts: ") || got[2].Code != CodeDone {
		t.Errorf("got %s and %s, want only the second key refused", show(got[1]), show(got[2]))
	}
}

// TestResetDuringABurstChange: a reset once filled a bucket to a burst that was in force for no
// time at all, and the bucket then held more than any burst that its limit remembered.
func TestResetDuringABurstChange(t *testing.T) {
	bucket := func(n budget.Credits) Command {
		return put("b", limitOfKind(budget.KindBucket, n, time.Hour))
	}
	f := newCreditFixture(t, limitOfKind(budget.KindBucket, 100, time.Hour))
	f.acquire(1, 0)
	f.r.at(t, f.now, bucket(150), Command{Credit: &Credit{ID: "a", Budget: "b", Reset: true}},
		bucket(90))
	f.wantLeft("after the changes", 90)
}

// TestReplacementAfterAnExpiry: the dry run of a replacement once counted a bucket's expired lease
// twice in the limit's tally, because it advanced the account and rolled that back.
func TestReplacementAfterAnExpiry(t *testing.T) {
	f := &creditFixture{t: t, r: openReplicas(t)}
	f.r.at(t, 0, upgradeTo(LatestVersion), put("b", limitOfKind(budget.KindBucket, 100, time.Hour)),
		keyed(put("other", hourly(5))), sessionOn("b", ""))
	f.do(reserveOf(1, "b", 3))
	f.acquire(20, time.Second)
	f.now = f.now.Add(10 * time.Second)
	next := reserveOf(2, "other", 1)
	next.Reserve.Whom.Key = "k"
	if got := f.do(replacing(1, next)); got.Code != CodeDone || f.r.a.Unaccounted() != 0 {
		t.Errorf("got %s, and %d credits are unaccounted for", show(got), f.r.a.Unaccounted())
	}
}

// TestCreditOnAClosedLimitKeepsItsID: after a restore, a credit had no effect but used up its id,
// so repeating it once the limit was open had no effect either.
func TestCreditOnAClosedLimitKeepsItsID(t *testing.T) {
	f := &creditFixture{t: t, r: openReplicas(t)}
	f.r.at(t, 0, upgradeTo(LatestVersion), Command{TakeOver: &TakeOver{Backup: backupID('a')}},
		put("b", hourly(100)))
	credit := Command{Credit: &Credit{ID: "refund", Budget: "b", Amount: 7}}
	if got := f.do(credit); got.Code != CodeInvalid {
		t.Fatalf("closed: got %s, want a rejection", show(got))
	}
	f.now = f.now.Add(3 * time.Hour)
	if got := f.do(credit); got.Code != CodeDone || got.Credited[0].Left != 107 {
		t.Errorf("open: got %+v, want 107 left", got)
	}
}

// TestCreditsAreTraced: without this event, the grants that a credit allows look like an overshoot.
func TestCreditsAreTraced(t *testing.T) {
	for _, kind := range creditedKinds {
		f := newCreditFixture(t, limitOfKind(kind, 100, time.Minute))
		f.acquire(100, time.Second)
		f.credit(30)
		var traced int64
		for _, e := range f.r.events {
			if e.Kind == trace.KindCredit {
				traced += e.Amount + e.Gift
			}
		}
		if traced != 30 {
			t.Errorf("%s: got credit events for %d, want 30", kind, traced)
		}
	}
}
