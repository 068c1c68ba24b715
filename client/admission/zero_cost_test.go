package admission_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/overload"
)

// withBlockedKeys runs a test with the budget "api", in which "evil" is blocked, "timed" is blocked
// for a minute, and "empty" has an amount of 0. The budgets "child" and "jobs", which limits
// another metric, have it as their parent.
func withBlockedKeys(t *testing.T, mode budget.Mode, test func(*testing.T, *admission.Service)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		api, child := perMinute("api", 5), perMinute("child", 5)
		api.Keyed, api.Mode, child.Keyed, child.Parent = true, mode, true, "api"
		jobs := budget.Budget{Name: "jobs", Keyed: true, Parent: "api",
			Limits: []budget.Limit{{Metric: "jobs", Amount: 100, Per: time.Minute}}}
		c := newCluster(t, api, child, jobs).Client()
		_, err := c.Admin().SetKeys(t.Context(), "api", []budget.KeySettings{
			{Key: "evil", Blocked: true}, {Key: "timed", Blocked: true, BlockedFor: time.Minute},
		}, admin.SetKeysOptions{Fields: budget.KeyAll})
		if err == nil {
			_, err = c.Admin().SetLimit(t.Context(), "api",
				admin.LimitSetting{Metric: "requests", Key: "empty"})
		}
		if err != nil {
			t.Fatal(err)
		}
		test(t, newService(t, admission.DefaultConfig(c)))
	})
}

func zeroCost(name, key, metric string) admission.Request {
	r := own(name)
	r.Labels, r.Cost = map[string]string{"key": key}, client.Cost{metric: 0}
	return r
}

// A blocked key could reserve 0, and then settle any amount.
func TestZeroCostDoesNotPassAKeysBlock(t *testing.T) {
	type operation = func(context.Context, admission.Request) admission.Decision
	test := func(t *testing.T, s *admission.Service) {
		for name, call := range map[string]operation{
			"check": s.Check, "peek": s.Peek, "wait": s.Wait, "local reservation": s.Reserve,
			"durable reservation": func(ctx context.Context, r admission.Request) admission.Decision {
				r.Local = false
				return s.Reserve(ctx, r)
			},
			"check-all": func(ctx context.Context, r admission.Request) admission.Decision {
				d, _ := s.CheckAll(ctx, []admission.Request{zeroCost("api", "bob", "requests"), r})
				return d
			},
		} {
			for _, level := range []string{"api", "child"} {
				for _, metric := range []string{admission.OnlyMetric, "requests"} {
					for key, blocked := range map[string]bool{"evil": true, "ann": false, "empty": true} {
						d := call(t.Context(), zeroCost(level, key, metric))
						if errors.Is(d.Err, client.ErrBlocked) != blocked || !blocked && d.Err != nil ||
							d.KeyBlocked != blocked {
							t.Errorf("%s of %q for %s in %s: got %+v", name, metric, key, level, d)
						}
					}
				}
			}
			for key, blocked := range map[string]bool{"evil": true, "ann": false} {
				r := zeroCost("jobs", key, "jobs")
				r.Cost["jobs"] = 1 // and 0 of the parent
				d := call(t.Context(), r)
				if errors.Is(d.Err, client.ErrBlocked) != blocked || !blocked && d.Err != nil ||
					d.KeyBlocked != blocked {
					t.Errorf("%s of a job for %s: got %+v", name, key, d)
				}
			}
		}
		want(t, s.Check(t.Context(), zeroCost("api", "evil", "unknown")), admission.Invalid)
	}
	withBlockedKeys(t, budget.ModeLeased, test)
	withBlockedKeys(t, budget.ModeShadow, test)
}

func TestZeroCostWaitsForTheEndOfABlock(t *testing.T) {
	withBlockedKeys(t, budget.ModeLeased, func(t *testing.T, s *admission.Service) {
		began, r := time.Now(), zeroCost("api", "timed", "requests")
		r.MaxWait = 40 * time.Second
		wantRetry(t, s.Wait(t.Context(), r), 20*time.Second)
		want(t, s.Wait(t.Context(), r), admission.Allowed)
		if took := time.Since(began); took < time.Minute || took > time.Minute+time.Second {
			t.Errorf("the wait ended after %s, want 1m", took)
		}
	})
}

func TestZeroCostReservationStaysIdempotentAfterABlock(t *testing.T) {
	for _, local := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := perMinute("api", 5)
			b.Keyed = true
			c := newCluster(t, b).Client()
			s, r := newService(t, admission.DefaultConfig(c)), zeroCost("api", "evil", "requests")
			r.ID, r.Local = "before", local
			want(t, s.Reserve(t.Context(), r), admission.Allowed)
			blocks := []budget.KeySettings{{Key: "evil", Blocked: true}}
			_, err := c.Admin().SetKeys(t.Context(), "api", blocks,
				admin.SetKeysOptions{Fields: budget.KeyAll})
			if err != nil {
				t.Fatal(err)
			}
			want(t, s.Reserve(t.Context(), r), admission.Allowed)
			r.ID = "after"
			want(t, s.Reserve(t.Context(), r), admission.Denied)
		})
	}
}

// Shadow mode delays no request, so it denies a blocked key at once, as for any other cost.
func TestZeroCostDoesNotWaitInShadowMode(t *testing.T) {
	withBlockedKeys(t, budget.ModeShadow, func(t *testing.T, s *admission.Service) {
		began, r := time.Now(), zeroCost("api", "evil", "requests")
		r.MaxWait = time.Minute
		want(t, s.Wait(t.Context(), r), admission.Denied)
		if took := time.Since(began); took != 0 {
			t.Errorf("the denial took %s, want 0s", took)
		}
	})
}

// The first read that failed admitted a request that was waiting for the end of its block.
func TestZeroCostStaysBlockedIfAnOutageBeginsDuringItsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, withRules("api", failsOpen))
		c := cluster.Client()
		blocks := []budget.KeySettings{{Key: "evil", Blocked: true}}
		_, err := c.Admin().SetKeys(t.Context(), "api", blocks,
			admin.SetKeysOptions{Fields: budget.KeyAll})
		if err != nil {
			t.Fatal(err)
		}
		s, r := serviceOf(t, admission.DefaultConfig(c)), zeroCost("api", "evil", "requests")
		want(t, s.Check(t.Context(), ofKey("api", "ann")), admission.Allowed)
		time.AfterFunc(time.Second, cluster.Stop)
		r.MaxWait = time.Minute
		if d := s.Wait(t.Context(), r); !errors.Is(d.Err, client.ErrBlocked) {
			t.Errorf("got %s: %v, want a block", d.Outcome, d.Err)
		}
	})
}

// At the start of an outage, a cost of 0 waited longer than any other, even without a key.
func TestZeroCostAtTheStartOfAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, withRules("api", failsOpen), perMinute("plain", 5))
		s := serviceOf(t, admission.DefaultConfig(cluster.Client()))
		keyed, plain := zeroCost("api", "ann", "requests"), own("plain")
		plain.Cost = keyed.Cost
		wantWithin := func(r admission.Request, most time.Duration) {
			t.Helper()
			began := time.Now()
			want(t, s.Check(t.Context(), r), admission.Allowed)
			if took := time.Since(began); took > most {
				t.Errorf("%s: the check took %s, want at most %s", r.Budget, took, most)
			}
		}
		wantWithin(plain, 0)
		wantWithin(keyed, 0)
		cluster.Stop()
		wantWithin(plain, 0)
		wantWithin(keyed, client.DefaultUnavailableAfter)
		wantWithin(keyed, 0)
	})
}

// An overloaded or disconnected service admitted a cost of 0 of a key that it had just denied.
func TestZeroCostStaysBlockedWithoutTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, withRules("api", failsOpen))
		c := cluster.Client()
		_, err := c.Admin().SetKeys(t.Context(), "api",
			[]budget.KeySettings{{Key: "evil", Blocked: true}}, admin.SetKeysOptions{Fields: budget.KeyAll})
		if err != nil {
			t.Fatal(err)
		}
		s, r := serviceOf(t, admission.DefaultConfig(c)), zeroCost("api", "evil", "requests")
		durable := r
		durable.Local = false
		want(t, s.Check(t.Context(), r), admission.Denied)
		for _, idle := range []time.Duration{0, 30 * time.Second} {
			sleep(idle)
			want(t, s.Check(overload.NonBlocking(t.Context()), r), admission.Denied)
		}
		cluster.Stop()
		want(t, s.Check(t.Context(), r), admission.Denied)
		want(t, s.Reserve(t.Context(), r), admission.Denied)
		want(t, s.Reserve(t.Context(), durable), admission.Denied)
		want(t, s.Check(t.Context(), zeroCost("api", "ann", "requests")), admission.Allowed)
	})
}

// A library that is told of a key's block denies every cost while the agent is down.
func TestZeroInOneOfTwoLimitsIsNoBlockOfTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := perMinute("api", 5)
		api.Keyed = true
		api.Limits = append(api.Limits, budget.Limit{Metric: "gpu", Amount: 5, Per: time.Minute})
		c := newCluster(t, api).Client()
		_, err := c.Admin().SetLimit(t.Context(), "api", admin.LimitSetting{Metric: "gpu", Key: "ann"})
		if err != nil {
			t.Fatal(err)
		}
		s, r := newService(t, admission.DefaultConfig(c)), zeroCost("api", "ann", "gpu")
		r.Cost["gpu"] = 1
		for _, d := range []admission.Decision{s.Check(t.Context(), r), s.Peek(t.Context(), r)} {
			if !errors.Is(d.Err, client.ErrBlocked) || d.KeyBlocked {
				t.Errorf("got %+v, want a block of one limit", d)
			}
		}
	})
}
