package admission_test

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

func hourly(metric string) budget.Limit {
	return budget.Limit{Metric: metric, Amount: 10_000, Per: time.Hour}
}

func twoSlots(metric string) budget.Limit {
	return budget.Limit{Metric: metric, Kind: budget.KindSlots, Amount: 2, Per: 10 * time.Second}
}

func putBudget(t *testing.T, c *client.Client, b budget.Budget) {
	t.Helper()
	if _, err := c.Admin().PutBudget(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	sleep(time.Second) // limiters learn of the edit
}

// apiRequest returns a request of budget api, with a key if the budget is keyed.
func apiRequest(keyed bool, count int64) admission.Request {
	r := own("api")
	if r.Count = count; keyed {
		r.Labels = map[string]string{admission.KeyLabel: "ann"}
	}
	return r
}

// chargeEveryWay charges r.Count, which is 7, in five calls.
func chargeEveryWay(t *testing.T, s *admission.Service, r admission.Request) {
	t.Helper()
	ctx := t.Context()
	want(t, s.Check(ctx, r), admission.Allowed)
	want(t, s.Take(ctx, r), admission.Allowed)
	d, exit := s.Enter(ctx, r)
	want(t, d, admission.Allowed)
	exit()
	d, _ = s.CheckAll(ctx, []admission.Request{r, own("other")})
	want(t, d, admission.Allowed)
	r.Count = 100
	handle := want(t, s.Reserve(ctx, r), admission.Allowed).Handle
	want(t, s.Settle(ctx, r.Caller, handle, client.Cost{admission.OnlyMetric: 7}), admission.Allowed)
}

// A second metric used to make every request without a named cost invalid.
func TestADefaultCostKeepsItsMeaning(t *testing.T) {
	manySlots := twoSlots("requests")
	manySlots.Amount = 200
	// Before the edit, a service makes 5 calls. After it, the same service and a new one do.
	for _, tt := range []struct {
		first  string
		added  []budget.Limit
		parent string
		want   map[string]budget.Credits // after the edit
	}{
		{"requests", []budget.Limit{hourly("bytes")}, "", map[string]budget.Credits{"requests": 105}},
		{"calls", []budget.Limit{hourly("tokens")}, "", map[string]budget.Credits{"calls": 105}},
		{"tokens", []budget.Limit{hourly("requests"), twoSlots("in_flight")}, "",
			map[string]budget.Credits{"tokens": 105, "requests": 10}},
		{"requests", []budget.Limit{manySlots}, "",
			map[string]budget.Credits{"requests": 105}},
		{"tokens", nil, "org", map[string]budget.Credits{"tokens": 105}},
	} {
		for _, keyed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				old := budget.Budget{Name: "api", Keyed: keyed, Limits: []budget.Limit{hourly(tt.first)}}
				cluster := newCluster(t, old, perMinute("other", 100), perMinute("org", 100))
				c, r := cluster.Client(), apiRequest(keyed, 7)
				running := newService(t, admission.DefaultConfig(c))
				chargeEveryWay(t, running, r)
				next := old
				next.Limits, next.Parent = slices.Concat(tt.added, old.Limits), tt.parent
				putBudget(t, c, next)
				later := newService(t, admission.DefaultConfig(cluster.Client()))
				for _, s := range []*admission.Service{running, later} {
					chargeEveryWay(t, s, r)
					if err := s.Close(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				if got := usedOf(t, c, r); !maps.Equal(got, tt.want) {
					t.Errorf("%v, keyed %t: got the usage %v, want %v", next.Limits, keyed, got, tt.want)
				}
			})
		}
	}
}

// usedOf returns the usage of the rate limits of a request's account that have any.
func usedOf(t *testing.T, c *client.Client, r admission.Request) map[string]budget.Credits {
	t.Helper()
	status, err := c.Admin().GetBudget(t.Context(), r.Budget, r.Labels[admission.KeyLabel])
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]budget.Credits{}
	for _, l := range status.Limits {
		if l.Used > 0 && !l.Limit.Concurrent() {
			used[l.Limit.Metric] = l.Used
		}
	}
	return used
}

func TestWorkHoldsASlotOfAnAddedConcurrencyLimit(t *testing.T) {
	for _, cost := range []client.Cost{nil, {"requests": 3}} {
		for _, keyed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				old := budget.Budget{Name: "api", Keyed: keyed, Limits: []budget.Limit{hourly("requests")}}
				c := newCluster(t, old, perMinute("other", 100)).Client()
				s, r := newService(t, admission.DefaultConfig(c)), apiRequest(keyed, 0)
				r.Cost = cost
				enter := func(o admission.Outcome, others ...admission.Request) {
					t.Helper()
					d, _, exit := s.EnterAll(t.Context(), append(others, r))
					t.Cleanup(exit)
					want(t, d, o)
				}
				enter(admission.Allowed)
				next := old
				next.Limits = []budget.Limit{hourly("requests"), twoSlots("in_flight")}
				putBudget(t, c, next)
				enter(admission.Allowed)
				enter(admission.Allowed, own("other"))
				enter(admission.Denied)
				enter(admission.Denied, own("other"))
				want(t, s.Check(t.Context(), r), admission.Allowed) // it holds nothing
				putBudget(t, c, old)
				enter(admission.Allowed)
				enter(admission.Allowed, own("other"))
			})
		}
	}
}

// The hold is chosen before the wait, when the budget has no concurrency limit yet.
func TestWaitingWorkHoldsASlotOfAnAddedConcurrencyLimit(t *testing.T) {
	for _, others := range [][]admission.Request{nil, {own("other")}} {
		synctest.Test(t, func(t *testing.T) {
			b := perMinute("api", 1)
			c := newCluster(t, b, perMinute("other", 100)).Client()
			s, r := newService(t, admission.DefaultConfig(c)), own("api")
			want(t, s.Check(t.Context(), r), admission.Allowed)
			r.MaxWait = time.Hour
			entered := make(chan admission.Decision, 3)
			for range cap(entered) {
				go func() {
					d, _, exit := s.EnterAll(t.Context(), append(slices.Clip(others), r))
					t.Cleanup(exit)
					entered <- d
				}()
			}
			sleep(time.Second)
			b.Limits[0].Amount = 100
			b.Limits = append(b.Limits, twoSlots("jobs"))
			putBudget(t, c, b)
			want(t, <-entered, admission.Allowed)
			want(t, <-entered, admission.Allowed)
			want(t, <-entered, admission.Denied)
		})
	}
}

func TestACallerThatCanHoldSlotsLearnsOfAConcurrencyLimit(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, budget.Budget{Name: "api", Keyed: keyed,
				Limits: []budget.Limit{hourly("requests"), twoSlots("jobs")}}).Client()
			s, r := newService(t, admission.DefaultConfig(c)), apiRequest(keyed, 0)
			for _, r.CanHoldSlots = range []bool{true, false, false, true} {
				if d := s.Check(t.Context(), r); errors.Is(d.Err, client.ErrCost) != r.CanHoldSlots {
					t.Errorf("keyed %t, CanHoldSlots %t: got %v", keyed, r.CanHoldSlots, d.Err)
				}
			}
		})
	}
}
