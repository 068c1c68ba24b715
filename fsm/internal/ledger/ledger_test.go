package ledger

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/lease"
)

// fixture is a ledger with one holder of all its leases.
type fixture struct {
	*Ledger
	t         *testing.T
	lastLimit uint64
	lastLease lease.ID
	held      []Lease
	budgets   map[string]budget.Budget
	settings  *keys.Table
	key       string // of new budgets and leases; empty for a budget without keys
}

var latestRules = Rules{true, true, true, true, true, true, true, true, true, true, true, true,
	true, true, true, true, true, true, true, true, true, true, true, true, true, true, true,
	true, true, true, true, true, true}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, budgets: map[string]budget.Budget{}, settings: keys.NewTable("b"), key: "k"}
	f.Ledger = New(Config{Calendar: &calendar.Calendar{}, Keys: &keys.Store{},
		LastLimit: &f.lastLimit, LastLease: &f.lastLease,
		Origin:      func() *Origin { return nil },
		MaxAccounts: func() int { return 100 },
		Freed:       func(uint64, string) {},
		Violation:   func(invariant, detail string) string { return invariant + ": " + detail },
	})
	f.SetRules(latestRules)
	return f
}

func (*fixture) SessionID() lease.SessionID { return 1 }
func (*fixture) Tenant(string) string       { return "" }

func (*fixture) KeyFor(l *Limit) (string, error) {
	if !l.keyspec.keyed {
		return "", nil
	}
	return "k", nil
}

// put puts a budget with one limit of 100 credits per period, and returns that limit.
func (f *fixture) put(name string, kind budget.Kind, per time.Duration) *Limit {
	b := budget.Budget{Name: name, Keyed: f.key != "",
		Limits: []budget.Limit{{Metric: "m", Kind: kind, Amount: 100, Per: per}}}.Canonical()
	limits, _, carryCredits := f.Put(f.budgets[name], b, f.settings, nil)
	carryCredits()
	f.budgets[name] = b
	return limits[0]
}

// grant leases n credits to f.key, and appends the lease to f.held.
func (f *fixture) grant(l *Limit, n budget.Credits, ttl time.Duration) {
	f.t.Helper()
	l.AddAccount(f.key, 0)
	l.CountHolder(f.key, f)
	l.RepayDebt(f.key)
	ask := lease.Ask{Need: n, Want: n, TTL: ttl}
	if left := l.Grantable(f.key, ask, nil); left < n {
		f.t.Fatalf("%d credits are grantable, want %d", left, n)
	}
	_, ls := l.Grant(f.key, f, ask, nil, nil)
	f.held = append(f.held, ls)
}

func (f *fixture) leases(yield func(Holder, Lease) bool) {
	for _, ls := range f.held {
		if ls.Amount > 0 && !yield(f, ls) {
			return
		}
	}
}

// broken returns the name of the first broken invariant, or "".
func (f *fixture) broken() (string, error) {
	for _, name := range strings.Fields(`TypeOK OneWindow Overrides Credits TimedCharges NoOverGrant
		Books TimedBooks Audited TenantsWhole StartsEmpty GravesInFuture Retired TakenOver CalendarOK
		Owing DebtsExpire Makers`) {
		var err error
		if name == "Overrides" {
			err = f.CheckBudget(f.budgets["b"], f.settings, f.byBudget["b"])
		} else {
			err = f.Check(name, f.leases, 1)
		}
		if err != nil {
			return name, err
		}
	}
	return "", nil
}

// wantAvailable checks the invariants, and what the key "k" has in a limit.
func (f *fixture) wantAvailable(when string, l *Limit, want budget.Credits) {
	f.t.Helper()
	if name, err := f.broken(); err != nil {
		f.t.Fatalf("%s: %s is broken: %v", when, name, err)
	}
	if got := l.Available("k", f.now); got != want {
		f.t.Errorf("%s: got %d credits, want %d", when, got, want)
	}
}

func TestLeaseIsChargedUntilItsWindowEnds(t *testing.T) {
	f := newFixture(t)
	l := f.put("b", budget.KindWindow, time.Minute)
	f.grant(l, 60, 0)
	ls := &f.held[0]
	f.wantAvailable("granted", l, 40)
	if retry, _ := l.RetryAfter("k", lease.Ask{Need: 41}, nil); retry != time.Minute {
		t.Errorf("got a retry after %s, want the end of the window", retry)
	}

	var dryRun DryRun
	dryRun.Return(l, "k", f, *ls)
	if got := l.Grantable("k", lease.Ask{}, nil); got != 100 {
		t.Errorf("got %d credits in a dry run, want 100", got)
	}
	dryRun.Rollback()
	f.wantAvailable("rolled back", l, 40)

	l.Return("k", f, ls, 20, 10)
	f.wantAvailable("returned", l, 60)
	if got, want := l.Tally(0), (Tally{Granted: 60, Returned: 20, Spent: 30, Out: 10}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	f.Roll(budget.Instant(time.Minute))
	if f.wantAvailable("in the next window", l, 100); f.Returnable(*ls) {
		t.Error("a lease of the last window is returnable")
	}
}

func TestSuccessorCountsRetiredLimit(t *testing.T) {
	f := newFixture(t)
	old := f.put("b", budget.KindWindow, time.Minute)
	f.grant(old, 60, 0)
	ls := &f.held[0]
	next := f.put("b", budget.KindWindow, time.Hour)
	f.wantAvailable("replaced", next, 40)
	old.Return("k", f, ls, 25, 0)
	f.wantAvailable("returned to the retired limit", next, 65)

	f.Roll(budget.Instant(time.Hour))
	f.Expire(1)
	if f.wantAvailable("in the next window", next, 100); f.Limit(old.Serial()) != nil {
		t.Error("the retired limit is kept after its charges have stopped counting")
	}
}

func TestCreditCancelsDebtFirst(t *testing.T) {
	f := newFixture(t)
	l := f.put("b", budget.KindWindow, time.Minute)
	f.grant(l, 90, 0)
	l.AddDebt("k", 30, func() lease.SessionID { return 1 }) // 10 are repaid at once
	f.wantAvailable("in debt", l, 0)
	if got := l.Credit("k", 50, false, false); got.Debt != 20 || got.Credited != 50 {
		t.Errorf("got %+v, want 50 credited, of which 20 cancel debt", got)
	}
	f.wantAvailable("credited", l, 30)
}

// TestPlanDoesNotRefillInheritedUsage assigns a key to a plan whose burst was larger earlier. The
// key has used the replaced limit, and has no account in its successor.
func TestPlanDoesNotRefillInheritedUsage(t *testing.T) {
	f := newFixture(t)
	f.grant(f.put("b", budget.KindBucket, time.Minute), 60, 0)
	l := f.put("b", budget.KindBucket, time.Hour)
	for i, amount := range []budget.Credits{1000, 100} {
		f.Roll(budget.Instant(i) * budget.Instant(10*time.Second)) // the lease ends within 4 s
		f.Expire(1)
		old := f.budgets["b"]
		b := old
		b.Plans = []budget.Plan{{Name: "pro",
			Limits: []budget.LimitAmount{{Metric: "m", Amount: amount}}}}
		f.budgets["b"] = b.Canonical().Adopt(old)
		f.Put(old, f.budgets["b"], f.settings, nil)
	}
	f.wantAvailable("without a plan", l, 40)
	pro := keys.NewSettings("pro", nil, nil)
	f.ChangeKey("b", "k", nil, pro, func() { f.keys.Put(f.settings, "k", pro) })
	f.wantAvailable("with the plan", l, 40)
}
