package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/test/tier"
)

// The tests of the admission service are here because only package fake has older versions.

type operation = func(context.Context, admission.Request) admission.Decision

// withVersion9 runs a test against a cluster of version 9 with the budgets "org" and its child
// "api". In "org", "evil" is blocked, "timed" is blocked for a minute, and "free" has amounts of 0.
func withVersion9(
	t *testing.T, mode budget.Mode, test func(*testing.T, *client.Client, *admission.Service),
) {
	synctest.Test(t, func(t *testing.T) {
		f := fake.NewAtVersion(t, 1, 9)
		f.PutBudget(*org(mode))
		f.PutBudget(budget.Budget{Name: "api", Parent: "org", Keyed: true,
			Limits: []budget.Limit{{Metric: "jobs", Amount: 100, Per: time.Hour}}})
		c, err := client.New(f.Addrs(), client.WithDialOptions(grpc.WithContextDialer(f.Dial)))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context()) //nolint:errcheck // the test is over
		_, err = c.Admin().SetKeys(t.Context(), "org", []budget.KeySettings{{Key: "evil", Blocked: true},
			{Key: "timed", Blocked: true, BlockedFor: time.Minute}, {Key: "free", Plan: "free"},
		}, admin.SetKeysOptions{Fields: budget.KeyAll})
		if err != nil {
			t.Fatal(err)
		}
		s, err := admission.New(admission.DefaultConfig(c))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close(t.Context()) //nolint:errcheck // likewise
		test(t, c, s)
	})
}

func zeroCost(name, key, metric string) admission.Request {
	return admission.Request{Budget: name, Cost: client.Cost{metric: 0},
		Labels: map[string]string{"key": key}}
}

func operationsOf(s *admission.Service) map[string]operation {
	return map[string]operation{
		"wait": s.Wait, "durable reservation": s.Reserve,
		"local reservation": func(ctx context.Context, r admission.Request) admission.Decision {
			r.Local = true
			return s.Reserve(ctx, r)
		},
		"enter-all": func(ctx context.Context, r admission.Request) admission.Decision {
			d, _, exit := s.EnterAll(ctx, []admission.Request{zeroCost("org", "bob", "gpu"), r})
			exit()
			return d
		},
	}
}

// Only version 10 denied these requests, although an agent of 0.5.0 denies them too.
func TestVersion9DeniesABlockedKeyAtZeroCost(t *testing.T) {
	for _, mode := range []budget.Mode{budget.ModeLeased, budget.ModeStrict, budget.ModeShadow} {
		for name := range operationsOf(nil) {
			withVersion9(t, mode, func(t *testing.T, _ *client.Client, s *admission.Service) {
				for r, blocked := range map[[3]string]bool{
					{"org", "evil", "gpu"}: true, {"api", "evil", "gpu"}: true, {"api", "evil", "jobs"}: true,
					{"org", "ann", "gpu"}: false, {"api", "ann", "jobs"}: false, {"api", "free", "jobs"}: false,
				} {
					d := operationsOf(s)[name](t.Context(), zeroCost(r[0], r[1], r[2]))
					if errors.Is(d.Err, client.ErrBlocked) != blocked || !blocked && d.Err != nil {
						t.Errorf("%s, %s of %v: got %v, want a block: %t", mode, name, r, d.Err, blocked)
					}
				}
			})
		}
	}
}

func TestVersion9WaitsForTheEndOfABlockAtZeroCost(t *testing.T) {
	tier.Long(t)
	for name := range operationsOf(nil) {
		withVersion9(t, budget.ModeLeased, func(t *testing.T, _ *client.Client, s *admission.Service) {
			began, r := time.Now(), zeroCost("api", "timed", "jobs")
			r.MaxWait = 40 * time.Second
			first, second := operationsOf(s)[name](t.Context(), r), operationsOf(s)[name](t.Context(), r)
			took := time.Since(began).Truncate(time.Second)
			if first.Outcome != admission.Denied || second.Err != nil || took != time.Minute {
				t.Errorf("%s: got %v, then %v after %s, want a denial, then an admission after 1m",
					name, first.Err, second.Err, took)
			}
		})
	}
}

func TestVersion9DeniesAGoClientsBlockedKeyAtZeroCost(t *testing.T) {
	withVersion9(t, budget.ModeLeased, func(t *testing.T, c *client.Client, _ *admission.Service) {
		k, err := c.Keyed(t.Context(), "org")
		if err != nil {
			t.Fatal(err)
		}
		res, err := k.For("evil").Admit(t.Context(), client.Request{Cost: client.Cost{"gpu": 0}})
		if !errors.Is(res.Err(), client.ErrBlocked) {
			t.Errorf("got %s, %v, want a block", res.Verdict, err)
		}
	})
}
