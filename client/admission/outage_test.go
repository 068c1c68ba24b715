package admission_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

func withRules(name string, rules budget.Rules) budget.Budget {
	b := perMinute(name, 10)
	b.Keyed, b.Rules = true, rules
	return b
}

var failsOpen = budget.Rules{Degraded: budget.DegradedOpen}

func ofKey(name, key string) admission.Request {
	return admission.Request{Budget: name, Labels: map[string]string{admission.KeyLabel: key}}
}

func serviceOf(t *testing.T, c admission.Config) *admission.Service {
	t.Helper()
	s, err := admission.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(t.Context()) }) // credits cannot be returned during an outage
	return s
}

func TestAColdStartDecidesFromTheConfigurationAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budgets := []budget.Budget{withRules("open", failsOpen), withRules("closed", budget.Rules{}),
			withRules("shadow", budget.Rules{Mode: budget.ModeShadow})}
		cluster := newCluster(t, budgets...)
		cluster.Stop()
		s, ctx := serviceOf(t, admission.DefaultConfig(cluster.Client())), t.Context()
		s.SetConfigured("files", admission.Configured{Budgets: budgets,
			Keys: map[string][]budget.KeySettings{"open": {{Key: "spam", Blocked: true}}}})
		want(t, s.Check(ctx, ofKey("open", "ann")), admission.Allowed)

		start := time.Now()
		for name, op := range map[string]func(admission.Request) admission.Decision{
			"check":   func(r admission.Request) admission.Decision { return s.Check(ctx, r) },
			"peek":    func(r admission.Request) admission.Decision { return s.Peek(ctx, r) },
			"durable": func(r admission.Request) admission.Decision { return s.Reserve(ctx, r) },
		} {
			if d := want(t, op(ofKey("open", "bob")), admission.Allowed); !d.FailedOpen ||
				d.OnOutage == nil {
				t.Errorf("%s: got %+v, want it to fail open", name, d)
			}
			if d := want(t, op(ofKey("shadow", "bob")), admission.Allowed); !d.Shadowed {
				t.Errorf("%s: got %+v, want it to be shadowed", name, d)
			}
			if d := op(ofKey("open", "spam")); !errors.Is(d.Err, client.ErrBlocked) {
				t.Errorf("%s: got %v, want a block", name, d.Err)
			}
			want(t, op(ofKey("closed", "bob")), admission.Unavailable)
			want(t, op(ofKey("unknown", "bob")), admission.Unavailable)
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("a known outage took %s", took)
		}

		s.SetConfigured("files", admission.Configured{Budgets: []budget.Budget{
			withRules("closed", failsOpen), withRules("unknown", failsOpen)}})
		want(t, s.Check(ctx, ofKey("closed", "bob")), admission.Allowed)
		want(t, s.Check(ctx, ofKey("unknown", "bob")), admission.Allowed)

		cluster.Start()
		if d := want(t, s.Check(ctx, ofKey("open", "bob")), admission.Allowed); d.FailedOpen {
			t.Error("a request failed open after the outage")
		}
	})
}

func TestAColdStartAdmitsNoUnverifiedCallerWhereTokensAreRequired(t *testing.T) {
	for name, configure := range map[string]func(*admission.Config) []client.Option{
		"RequireToken": func(c *admission.Config) []client.Option { c.RequireToken = true; return nil },
		"credentials": func(*admission.Config) []client.Option {
			return []client.Option{client.WithToken("agent"), client.TokenInPlainText()}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster, config := newCluster(t), admission.DefaultConfig(nil)
			cluster.Stop()
			options := configure(&config)
			config.Client = cluster.Client(options...)
			s, r := serviceOf(t, config), ofKey("open", "ann")
			s.SetConfigured("files",
				admission.Configured{Budgets: []budget.Budget{withRules("open", failsOpen)}})
			for _, r.Caller = range []authz.Caller{{}, authz.TokenCaller("guess")} {
				want := admission.Unavailable
				if config.RequireToken && !r.Caller.HasToken {
					want = admission.Forbidden
				}
				if d := s.Check(t.Context(), r); d.Outcome != want {
					t.Errorf("%s: got %s, want %s", name, d.Outcome, want)
				}
			}
		})
	}
}

func TestWaitingRequestsInAnOutage(t *testing.T) {
	const maxWait, outage = time.Minute, client.DefaultMaxInterruption
	for name, test := range map[string]struct {
		rules     budget.Rules
		ends      bool
		restartIn time.Duration
		want      admission.Outcome
		took      time.Duration // at least, and at most two seconds more
	}{
		"closed":           {want: admission.Unavailable, took: maxWait},
		"closed, restart":  {restartIn: 30 * time.Second, want: admission.Allowed},
		"ends":             {ends: true, want: admission.Unavailable, took: outage},
		"ends, restart":    {ends: true, restartIn: 2 * time.Second, want: admission.Allowed},
		"open":             {rules: failsOpen, want: admission.Allowed, took: outage},
		"open and restart": {rules: failsOpen, restartIn: 2 * time.Second, want: admission.Allowed},
	} {
		for _, local := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				b := withRules("api", test.rules)
				cluster := newCluster(t, b)
				s := serviceOf(t, admission.DefaultConfig(cluster.Client()))
				if test.rules.Degraded != budget.DegradedClosed {
					s.SetConfigured("files", admission.Configured{Budgets: []budget.Budget{b}})
				}
				cluster.Stop()
				if test.restartIn > 0 {
					time.AfterFunc(test.restartIn, cluster.Start)
				}
				r, start := ofKey("api", "ann"), time.Now()
				r.MaxWait, r.EndOnOutage, r.Local = maxWait, test.ends, local
				d := s.Reserve(t.Context(), r)
				least, took := max(test.took, test.restartIn), time.Since(start)
				failsOpen := test.want == admission.Allowed && test.restartIn == 0
				if d.Outcome != test.want || d.FailedOpen != failsOpen || took < least ||
					took > least+2*time.Second {
					t.Errorf("%s, local %t: got %s (%v) after %s, failed open: %t",
						name, local, d.Outcome, d.Err, took, d.FailedOpen)
				}
				sleep(time.Second) // for Start to return
			})
		}
	}
}

func TestTheDenialOfADurableReservationHoldsInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withRules("api", failsOpen)
		cluster, r := newCluster(t, b), ofKey("api", "ann")
		s := serviceOf(t, admission.DefaultConfig(cluster.Client()))
		s.SetConfigured("files", admission.Configured{Budgets: []budget.Budget{b}})
		r.Count = 10
		want(t, s.Reserve(t.Context(), r), admission.Allowed)
		want(t, s.Reserve(t.Context(), r), admission.Denied)
		cluster.Stop()
		want(t, s.Reserve(t.Context(), r), admission.Denied)
		want(t, s.Check(t.Context(), r), admission.Denied)
		r.MaxWait, r.EndOnOutage = 20*time.Second, true
		want(t, s.Reserve(t.Context(), r), admission.Denied)
		want(t, s.Reserve(t.Context(), ofKey("api", "bob")), admission.Allowed)
	})
}

func TestADurableReservationThatFailsOpenIsChargedAsSettled(t *testing.T) {
	for _, id := range []string{"", "job"} {
		synctest.Test(t, func(t *testing.T) {
			b, ctx := withRules("api", failsOpen), t.Context()
			cluster := newCluster(t, b)
			s := serviceOf(t, admission.DefaultConfig(cluster.Client()))
			s.SetConfigured("files", admission.Configured{Budgets: []budget.Budget{b}})
			want(t, s.Check(ctx, ofKey("api", "warm")), admission.Allowed)
			reserve := func(key string) admission.Handle {
				r := ofKey("api", key)
				if r.Count, r.TTL = 8, admission.MaxDurableTTL; id != "" {
					r.ID = id + key
				}
				return want(t, s.Reserve(ctx, r), admission.Allowed).Handle
			}
			used := client.Cost{admission.OnlyMetric: 3}

			cluster.Stop()
			want(t, s.Settle(ctx, authz.Caller{}, reserve("settled"), used), admission.Allowed)
			want(t, s.Release(ctx, authz.Caller{}, reserve("canceled")), admission.Allowed)
			late := reserve("late")
			if id != "" && reserve("late") != late {
				t.Error("a retry during the outage got another handle")
			}
			cluster.Start()
			sleep(5 * time.Second)
			if id != "" && reserve("late") != late {
				t.Error("a retry after the outage got another handle")
			}
			want(t, s.Settle(ctx, authz.Caller{}, late, used), admission.Allowed)
			sleep(5 * time.Second)

			for key, left := range map[string]budget.Credits{"settled": 7, "canceled": 10, "late": 7} {
				if d := s.Peek(ctx, ofKey("api", key)); d.Remaining != left {
					t.Errorf("ID %q, %s: %d credits remain, want %d", id, key, d.Remaining, left)
				}
			}
		})
	}
}
