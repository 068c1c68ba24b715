package client_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
)

// family is an admission service with the budget "org", keyed by organization, and its children
// "api" and "batch", keyed by user. All fail open.
type family struct {
	blockedWorld
	call operation
}

// withFamily runs a test with each operation of the service.
func withFamily(t *testing.T, test func(family)) {
	for name := range operationsOf(nil) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				budgets := []budget.Budget{*org(budget.ModeLeased)}
				budgets[0].Template = "{org}"
				budgets[0].Plans[0].Limits = budgets[0].Plans[0].Limits[:1] // only gpu is 0
				for _, child := range []string{"api", "batch"} {
					budgets = append(budgets, budget.Budget{Name: child, Parent: "org", Keyed: true,
						Template: "{org}/{user}", Rules: budget.Rules{Degraded: budget.DegradedOpen},
						Limits: []budget.Limit{{Metric: "jobs", Amount: 100, Per: time.Hour}}})
				}
				w := blockedWorld{T: t, budget: "org", cluster: clienttest.NewCoordinator(budgets...)}
				t.Cleanup(w.cluster.Close)
				w.operator = w.cluster.Client().Admin()
				s, err := admission.New(admission.DefaultConfig(w.cluster.Client()))
				w.check(err)
				defer s.Close(t.Context()) //nolint:errcheck // the test is over
				f := family{w, operationsOf(s)[name]}
				if name == "enter-all" {
					f.call = s.Check
				}
				test(f)
			})
		})
	}
}

// want makes a request of a user in the organization, or of the organization itself.
func (f family) want(name, org, user string, cost client.Cost, blocked bool) {
	f.Helper()
	r := admission.Request{Budget: name, Labels: map[string]string{"org": org}, Cost: cost}
	if user != "" {
		r.Labels["user"] = user
	}
	d := f.call(f.Context(), r)
	if errors.Is(d.Err, client.ErrBlocked) != blocked || !blocked && d.Err != nil {
		f.Errorf("%s, %v, %v: got %v, want a block: %t", name, r.Labels, cost, d.Err, blocked)
	}
}

// openAll has the service open all budgets for another organization.
func (f family) openAll() {
	f.Helper()
	f.want("org", "other", "", client.Cost{"gpu": 1}, false)
	f.want("api", "other", "ann", client.Cost{"gpu": 1}, false)
	f.want("batch", "other", "ann", client.Cost{"gpu": 1}, false)
}

// stop begins an outage after the client has closed its idle sessions.
func (f family) stop() {
	pass(30 * time.Second)
	f.cluster.Stop()
	pass(time.Minute)
}

// A denial by one limit's amount of 0 was taken for a block of the whole key.
func TestAmountOfZeroDeniesOnlyItsLimitInAnOutage(t *testing.T) {
	for _, k := range []budget.KeySettings{
		{Key: "acme", Plan: "free"},
		{Key: "acme", Overrides: []budget.KeyOverride{{LimitAmount: budget.LimitAmount{Metric: "gpu"}}}},
	} {
		withFamily(t, func(f family) {
			f.setKey(k)
			for range 2 {
				f.want("api", "acme", "ann", client.Cost{"gpu": 1}, true)
				pass(time.Second)
			}
			f.stop()
			f.want("api", "acme", "ann", client.Cost{"tokens": 1}, false)
			f.want("api", "acme", "ann", client.Cost{"jobs": 0}, false)
			f.want("api", "acme", "ann", client.Cost{"gpu": 1}, true)
		})
	}
}

// A block held only for the budget and the labels of the request that it had denied.
func TestBlockInAParentHoldsForAllItsChildrenInAnOutage(t *testing.T) {
	for _, seen := range [][2]string{{"org", ""}, {"api", "ann"}} {
		withFamily(t, func(f family) {
			f.openAll()
			f.setKey(budget.KeySettings{Key: "acme", Blocked: true})
			f.want(seen[0], "acme", seen[1], client.Cost{"gpu": 1}, true)
			f.stop()
			f.want("org", "acme", "", client.Cost{"tokens": 0}, true)
			f.want("api", "acme", "bob", client.Cost{"jobs": 1}, true)
			f.want("batch", "acme", "ann", client.Cost{"jobs": 0}, true)
			f.want("batch", "other", "ann", client.Cost{"jobs": 1}, false)
		})
	}
}

func TestBlockInAParentEndsForAllItsChildren(t *testing.T) {
	for _, timed := range []time.Duration{0, 10 * time.Second} {
		withFamily(t, func(f family) {
			f.openAll()
			f.setKey(budget.KeySettings{Key: "acme", Blocked: true, BlockedFor: timed})
			f.want("api", "acme", "ann", client.Cost{"gpu": 1}, true)
			if pass(20 * time.Second); timed == 0 {
				f.setKey(budget.KeySettings{Key: "acme"})
			}
			f.stop()
			f.want("org", "acme", "", client.Cost{"gpu": 1}, false)
			f.want("api", "acme", "ann", client.Cost{"gpu": 1}, false)
			f.want("batch", "acme", "bob", client.Cost{"gpu": 1}, false)
		})
	}
}

func TestTimedBlockInAParentEndsDuringAnOutage(t *testing.T) {
	withFamily(t, func(f family) {
		f.openAll()
		f.setKey(budget.KeySettings{Key: "acme", Blocked: true, BlockedFor: 5 * time.Minute})
		f.want("api", "acme", "ann", client.Cost{"gpu": 1}, true)
		f.stop()
		for _, blocked := range []bool{true, false} {
			f.want("api", "acme", "ann", client.Cost{"gpu": 1}, blocked)
			f.want("batch", "acme", "bob", client.Cost{"jobs": 1}, blocked)
			pass(5 * time.Minute)
		}
	})
}

// The first response to show the end of a block may be a grant in another budget.
func TestGrantInAChildEndsItsParentsBlock(t *testing.T) {
	withFamily(t, func(f family) {
		f.openAll()
		f.setKey(budget.KeySettings{Key: "acme", Blocked: true})
		f.want("org", "acme", "", client.Cost{"gpu": 1}, true)
		f.setKey(budget.KeySettings{Key: "acme", Blocked: true, BlockedFor: time.Hour})
		pass(2 * time.Hour)
		f.want("batch", "acme", "bob", client.Cost{"jobs": 1}, false)
		f.stop()
		f.want("org", "acme", "", client.Cost{"gpu": 1}, false)
	})
}
