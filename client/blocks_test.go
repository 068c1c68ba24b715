package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/internal/cost"
)

// zeroCoster is a Limiter or a Key.
type zeroCoster interface {
	AllowCost(client.Cost) client.Decision
	Admit(context.Context, client.Request) (client.Result, error)
	KeyBlocked() bool
}

// blockedWorld has a keyed budget that fails open, and a limiter for its key "k".
type blockedWorld struct {
	*testing.T
	budget   string // whose key settings the test changes
	strict   bool   // so that Allow may have no credits
	caller   *client.Client
	cluster  *clienttest.Coordinator
	operator *admin.Client
	limiter  zeroCoster
	part     client.Part
}

// withBlockedWorld runs a test with a Limiter and with a Key, in each of the modes.
func withBlockedWorld(t *testing.T, test func(blockedWorld), modes ...budget.Mode) {
	withParent(t, nil, test, modes...)
}

// withParent is withBlockedWorld for a budget with a parent, whose key settings the test changes.
func withParent(
	t *testing.T, parent *budget.Budget, test func(blockedWorld), modes ...budget.Mode,
) {
	for _, mode := range modes {
		for _, via := range []string{"limiter", "key"} {
			t.Run(string(mode)+" "+via, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(newBlockedWorld(t, parent, mode, via)) })
			})
		}
	}
}

func newBlockedWorld(
	t *testing.T, parent *budget.Budget, mode budget.Mode, via string,
) blockedWorld {
	b := budget.Budget{Name: "api", Keyed: true,
		Limits: []budget.Limit{{Metric: "jobs", Amount: 100, Per: time.Hour}}}
	b.Mode, b.Degraded = mode, budget.DegradedOpen
	budgets := []budget.Budget{b}
	if parent != nil {
		b.Parent = parent.Name
		budgets = []budget.Budget{*parent, b}
	}
	w := blockedWorld{T: t, budget: budgets[0].Name, cluster: clienttest.NewCoordinator(budgets...)}
	t.Cleanup(w.cluster.Close)
	w.operator = w.cluster.Client().Admin()
	c := w.cluster.Client()
	w.caller, w.strict = c, mode == budget.ModeStrict
	if via == "key" {
		k, err := c.Keyed(t.Context(), "api")
		w.check(err)
		w.limiter, w.part.Key = k.For("k"), k.For("k")
		return w
	}
	l, err := c.Limiter(t.Context(), "api", client.WithKey("k"))
	w.check(err)
	w.limiter, w.part.Limiter = l, l
	return w
}

func (w blockedWorld) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w blockedWorld) setKey(k budget.KeySettings) {
	w.Helper()
	_, err := w.operator.SetKeys(w.Context(), w.budget, []budget.KeySettings{k},
		admin.SetKeysOptions{Fields: budget.KeyAll})
	w.check(err)
	pass(time.Second) // for the notice
}

// wantCalls makes every kind of call with a cost, and checks whether it is denied by a block.
func (w blockedWorld) wantCalls(jobs int64, blocked bool) {
	w.Helper()
	costs := client.Cost{"jobs": jobs}
	want := func(call string, err error) {
		w.Helper()
		if errors.Is(err, client.ErrBlocked) != blocked || !blocked && err != nil {
			w.Errorf("%s of %d: got %v, want a block: %t", call, jobs, err, blocked)
		}
	}
	for _, r := range []client.Request{{}, {Wait: client.WaitForCredits},
		{Hold: client.HoldReservation}, {Wait: client.WaitForCredits, Hold: client.HoldReservation}} {
		ctx, cancel := context.WithTimeout(w.Context(), 30*time.Second)
		r.Cost = costs
		res, err := w.limiter.Admit(ctx, r)
		if cancel(); err == nil {
			err = res.Err()
		}
		want(r.Wait.String()+" "+r.Hold.String(), err)
	}
	w.part.Request.Cost = costs
	_, err := client.AdmitAll(w.Context(), w.part)
	want("AdmitAll", err)
	for range 2 { // one call may open a session, and the next ask when the block ends
		w.limiter.AllowCost(costs)
		pass(time.Second)
	}
	if d := w.limiter.AllowCost(costs); d.Verdict != client.Pending || jobs == 0 || !w.strict {
		want("Allow", d.Err())
	}
}

// wantDurable is wantCalls for a durable reservation.
func (w blockedWorld) wantDurable(jobs int64, blocked bool) {
	w.Helper()
	_, err := w.caller.Reservations().TryReserve(w.Context(), client.NewReservationID(), "api",
		client.Cost{"jobs": jobs}, client.WithKey("k"))
	if errors.Is(err, client.ErrBlocked) != blocked || !blocked && err != nil {
		w.Errorf("durable reservation of %d: got %v, want a block: %t", jobs, err, blocked)
	}
}

// org returns a parent that limits other metrics than its child.
func org(mode budget.Mode) *budget.Budget {
	b := budget.Budget{Name: "org", Keyed: true, Limits: []budget.Limit{
		{Metric: "gpu", Amount: 100, Per: time.Hour}, {Metric: "tokens", Amount: 100, Per: time.Hour}},
		Plans: []budget.Plan{{Name: "free",
			Limits: []budget.LimitAmount{{Metric: "gpu"}, {Metric: "tokens"}}}}}
	b.Mode, b.Degraded = mode, budget.DegradedOpen
	return &b
}

// A key that was blocked in a parent passed with a cost that drew only on the child.
func TestBlockInAParentDeniesEveryCost(t *testing.T) {
	for _, mode := range []budget.Mode{budget.ModeLeased, budget.ModeShadow} {
		withParent(t, org(mode), func(w blockedWorld) {
			for _, blocked := range []bool{true, false, true} {
				w.setKey(budget.KeySettings{Key: "k", Blocked: blocked})
				for _, jobs := range []int64{1, 0} {
					w.wantCalls(jobs, blocked)
					w.wantDurable(jobs, blocked)
				}
			}
			w.cluster.Stop()
			w.wantCalls(1, true)
		}, budget.ModeLeased, budget.ModeStrict, budget.ModeShadow)
	}
}

// A limiter keeps the child's credits through the block, and must not spend them without its lock.
func TestBlockInAParentStopsABusyKey(t *testing.T) {
	parent := org(budget.ModeLeased)
	withParent(t, parent, func(w blockedWorld) {
		for range 5 {
			w.wantCalls(1, false)
		}
		w.setKey(budget.KeySettings{Key: "k", Blocked: true})
		for range 1000 {
			if d := w.limiter.AllowCost(client.Cost{"jobs": 1}); d.Allowed() {
				w.Fatalf("got %s", d.Verdict)
			}
			pass(time.Microsecond)
		}
	}, budget.ModeLeased)
}

func TestAmountOfZeroInAParentDeniesOnlyItsMetric(t *testing.T) {
	withParent(t, org(budget.ModeLeased), func(w blockedWorld) {
		for _, k := range []budget.KeySettings{
			{Key: "k", Plan: "free"},
			{Key: "k", Overrides: []budget.KeyOverride{{LimitAmount: budget.LimitAmount{Metric: "gpu"}}}},
		} {
			w.setKey(k)
			for _, jobs := range []int64{1, 0} {
				w.wantCalls(jobs, false)
				w.wantDurable(jobs, false)
			}
		}
	}, budget.ModeLeased, budget.ModeStrict)
}

// A denial names one limit, which may be another than the one with the key's block.
func TestDenialByAnAmountOfZeroKeepsABlockInAnOutage(t *testing.T) {
	withParent(t, org(budget.ModeLeased), func(w blockedWorld) {
		w.cluster.Put(budget.Budget{Name: "api", Parent: "org", Keyed: true,
			Rules: budget.Rules{Degraded: budget.DegradedOpen}, Limits: []budget.Limit{
				{Metric: "gpu", Amount: 9, Per: time.Hour}, {Metric: "jobs", Amount: 9, Per: time.Hour}},
			Plans: []budget.Plan{{Name: "free", Limits: []budget.LimitAmount{{Metric: "gpu"}}}}})
		w.setKey(budget.KeySettings{Key: "k", Blocked: true})
		w.budget = "api"
		w.setKey(budget.KeySettings{Key: "k", Plan: "free"})
		res, err := w.limiter.Admit(w.Context(), client.Request{Cost: client.Cost{"gpu": 1}})
		if w.check(err); !res.Blocked {
			w.Fatalf("got %s, want a block", res.Verdict)
		}
		w.cluster.Stop()
		w.wantCalls(1, true)
	}, budget.ModeLeased)
}

// A waiver left nothing to charge, so a key without a session was admitted despite its known block.
func TestShadowChildDoesNotLiftABlockInItsParent(t *testing.T) {
	withParent(t, org(budget.ModeLeased), func(w blockedWorld) {
		w.wantDurable(100, false)
		w.setKey(budget.KeySettings{Key: "k", Blocked: true})
		for _, jobs := range []int64{1, 101, 1, 101} {
			costs := client.Cost{"jobs": jobs}
			res, err := w.limiter.Admit(w.Context(),
				client.Request{Cost: costs, Hold: client.HoldReservation})
			w.check(err)
			pass(2 * time.Second)
			if d := w.limiter.AllowCost(costs); res.Allowed() || d.Allowed() {
				w.Errorf("%d jobs: got %s and %s, want no admission", jobs, res.Verdict, d.Verdict)
			}
			pass(2 * time.Second)
		}
	}, budget.ModeShadow)
}

// AdmitAll took the blocked part for one that passes alone, and did not remember its block.
func TestAdmitAllNamesABlockInAParent(t *testing.T) {
	for _, mode := range []budget.Mode{budget.ModeLeased, budget.ModeShadow} {
		withParent(t, org(mode), func(w blockedWorld) {
			other := budget.Budget{Name: "other", Keyed: true, Limits: org(mode).Limits[:1]}
			other.Mode = budget.ModeShadow
			w.cluster.Put(other)
			k, err := w.caller.Keyed(w.Context(), "other")
			w.check(err)
			w.setKey(budget.KeySettings{Key: "k", Blocked: true})
			w.part.Request.Cost = client.Cost{"jobs": 1}
			for range 2 {
				ctx, cancel := context.WithTimeout(w.Context(), 30*time.Second)
				res, err := client.AdmitAll(ctx, w.part,
					client.Part{Key: k.For("k"), Request: client.Request{N: 1}})
				if cancel(); !errors.Is(err, client.ErrBlocked) || !res[0].Blocked {
					w.Errorf("got %s, %v, want a block of the first part", res[0].Verdict, err)
				}
				w.cluster.Stop()
			}
		}, budget.ModeLeased, budget.ModeShadow)
	}
}

// Any grant of a durable reservation ended the denial of another metric.
func TestDurableGrantKeepsTheDenialOfAnotherMetric(t *testing.T) {
	withParent(t, org(budget.ModeLeased), func(w blockedWorld) {
		w.setKey(budget.KeySettings{Key: "k", Plan: "free"})
		gpu := client.Cost{"gpu": 1}
		_, err := w.caller.Reservations().TryReserve(w.Context(), client.NewReservationID(), "api", gpu,
			client.WithKey("k"))
		w.wantDurable(1, false)
		w.cluster.Stop()
		res, _ := w.limiter.Admit(w.Context(), client.Request{Cost: gpu})
		if !errors.Is(err, client.ErrBlocked) || res.Verdict != client.Denied {
			w.Errorf("got %v, and %s in the outage, want two denials", err, res.Verdict)
		}
	}, budget.ModeLeased)
}

// A client that remembered the block would deny the key in the next outage.
func TestLiftedBlockInAParentIsForgotten(t *testing.T) {
	withParent(t, org(budget.ModeLeased), func(w blockedWorld) {
		for _, blocked := range []bool{true, false} {
			w.setKey(budget.KeySettings{Key: "k", Blocked: blocked})
			w.wantDurable(1, blocked)
		}
		w.cluster.Stop()
		w.wantCalls(1, false)
	}, budget.ModeLeased, budget.ModeStrict)
}

// A blocked key could reserve 0, and then settle any amount.
func TestBlockedKeyIsDeniedAtZeroCost(t *testing.T) {
	withBlockedWorld(t, func(w blockedWorld) {
		for _, blocked := range []bool{true, false, true} {
			w.setKey(budget.KeySettings{Key: "k", Blocked: blocked})
			w.wantCalls(0, blocked)
		}
		w.cluster.Stop()
		w.wantCalls(0, true)
	}, budget.ModeLeased, budget.ModeStrict, budget.ModeShadow)
}

func TestFirstAllowOfABlockedKeyIsNotAdmittedAtZeroCost(t *testing.T) {
	withBlockedWorld(t, func(w blockedWorld) {
		w.setKey(budget.KeySettings{Key: "k", Blocked: true})
		if d := w.limiter.AllowCost(client.Cost{"jobs": 0}); d.Allowed() {
			w.Errorf("got %s", d.Verdict)
		}
	}, budget.ModeLeased)
}

func TestExhaustedKeyIsAdmittedAtZeroCost(t *testing.T) {
	withBlockedWorld(t, func(w blockedWorld) {
		for _, want := range []bool{true, false} {
			res, err := w.limiter.Admit(w.Context(), client.Request{N: 100})
			if w.check(err); res.Allowed() != want {
				w.Fatalf("got %s, want an admission: %t", res.Verdict, want)
			}
		}
		w.wantCalls(0, false)
		w.cluster.Stop()
		w.wantCalls(0, false)
	}, budget.ModeLeased, budget.ModeStrict)
}

func TestZeroCostIsNotChargedAfterItsBlock(t *testing.T) {
	withBlockedWorld(t, func(w blockedWorld) {
		w.setKey(budget.KeySettings{Key: "k", Blocked: true, BlockedFor: time.Minute})
		began := time.Now()
		_, err := w.limiter.Admit(w.Context(),
			client.Request{Cost: client.Cost{"jobs": 0}, Wait: client.WaitForCredits})
		w.check(err)
		if took := time.Since(began); took < 59*time.Second || took > 61*time.Second {
			w.Errorf("the wait ended after %s, want 1m", took)
		}
		if res, err := w.limiter.Admit(w.Context(), client.Request{N: 100}); !res.Allowed() {
			w.Errorf("the whole limit: got %s, %v", res.Verdict, err)
		}
	}, budget.ModeLeased, budget.ModeStrict)
}

// A block of all keys used to spare those with overrides.
func TestBlockOfAllKeysStopsARunningKeyWithAnOverride(t *testing.T) {
	withBlockedWorld(t, func(w blockedWorld) {
		for _, step := range []struct {
			setting admin.LimitSetting
			blocked bool
		}{
			{admin.LimitSetting{Metric: "jobs", Key: "k", Amount: 5000}, false},
			{admin.LimitSetting{Metric: "jobs"}, true},
			{admin.LimitSetting{Metric: "jobs", Clear: true}, false},
		} {
			_, err := w.operator.SetLimit(w.Context(), "api", step.setting)
			w.check(err)
			pass(time.Second) // for the notice
			w.wantCalls(101, step.blocked)
			w.wantCalls(0, step.blocked)
		}
	}, budget.ModeLeased)
}

// The gateway charges a response that has already been generated through a reservation of 0.
func TestAdmittedWorkOfABlockedKeyCanBeSettled(t *testing.T) {
	withBlockedWorld(t, func(w blockedWorld) {
		w.setKey(budget.KeySettings{Key: "k", Blocked: true})
		w.wantCalls(0, true)
		res, err := w.limiter.Admit(cost.AlreadyAdmitted(w.Context()),
			client.Request{Cost: client.Cost{"jobs": 0}, Hold: client.HoldReservation})
		w.check(errors.Join(err, res.Err()))
		w.check(res.Reservation.Settle(client.Cost{"jobs": 5}))
	}, budget.ModeLeased)
}
