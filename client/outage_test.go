package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// goDown starts an outage, and returns when the client has detected it.
func goDown(t *testing.T, f *fake.Cluster, c *Client) {
	t.Helper()
	f.Blackhole(true)
	ctx, cancel := c.UntilOutage(t.Context())
	defer cancel()
	_, err := c.Admin().GetBudget(ctx, "llm", "")
	wantErr(t, err, ErrUnavailable)
	wantErr(t, context.Cause(ctx), ErrUnavailable)
}

func TestAnOutageAppliesAtOnceToAllLimitersAndIsProbed(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10, FailOpen())
		f.PutKeyed("other", perMinute("requests", 10))
		closed, err := c.Keyed(t.Context(), "other")
		if err != nil {
			t.Fatal(err)
		}
		goDown(t, f, c)
		start := time.Now()
		decides(t, k.For("ann"), 1, FailedOpen)
		if d := decides(t, closed.For("ann"), 1, Unavailable); errors.Is(d.Err(), ErrOverloaded) {
			t.Errorf("got %v, want an outage", d.Err())
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("a known outage took %s", took)
		}
		before := len(f.Calls())
		pass(time.Minute)
		if n := len(f.Calls()) - before; n == 0 || n > int(time.Minute/DefaultCallTimeout) {
			t.Errorf("got %d calls in a minute, want one probe at a time", n)
		}
		f.Blackhole(false)
		pass(2 * DefaultCallTimeout)
		if c.Outage() != 0 {
			t.Fatal("no probe has ended the outage")
		}
		decides(t, k.For("ann"), 1, Allowed)
	})
}

// A limiter timed only its own requests, and failed open while the cluster served all others.
func TestACongestedClusterIsNoOutage(t *testing.T) {
	for name, refuse := range map[string]func(context.Context) error{
		"slow":       func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"no room":    refusing(codes.ResourceExhausted, wire.ReasonNoRoom),
		"overloaded": refusing(codes.Unavailable, wire.ReasonOverloaded),
	} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			k := openKeyed(t, f, c, 10, FailOpen())
			f.Intercept(func(ctx context.Context, req any, decide func() (any, error)) (any, error) {
				if _, reads := req.(*leasedv1.GetBudgetRequest); reads {
					return decide()
				}
				return nil, refuse(ctx)
			})
			reading := within(t, 20*time.Second)
			go func() {
				for name == "slow" && c.cluster.Pause(reading, 200*time.Millisecond) == nil {
					_, _ = c.Admin().GetBudget(reading, "llm", "") // only its response matters
				}
			}()
			for i, hold := range []Hold{HoldNothing, HoldReservation, HoldNothing, HoldReservation} {
				res, err := k.For(fmt.Sprint(i)).Admit(t.Context(),
					Request{Cost: Cost{"requests": 1}, Hold: hold})
				if err != nil || !errors.Is(res.Err(), ErrOverloaded) {
					t.Errorf("%s: got %s (%v), %v, want overload", name, res.Verdict, res.Err(), err)
				}
			}
			wantErr(t, k.For("waits").Wait(within(t, 10*time.Second), 1), context.DeadlineExceeded)
			f.Intercept(nil)
		})
	}
}

// The cluster responds to another request just before the caller times out.
func TestAnElectionIsNoOverload(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10, FailOpen())
		f.Intercept(func(ctx context.Context, req any, decide func() (any, error)) (any, error) {
			if _, reads := req.(*leasedv1.GetBudgetRequest); reads {
				return decide()
			}
			return nil, refusing(codes.Unavailable, wire.ReasonNotLeader)(ctx)
		})
		time.AfterFunc(DefaultPatience*9/10, func() { c.cluster.Probe("llm") })
		res, err := k.For("ann").Admit(t.Context(),
			Request{Cost: Cost{"requests": 1}, Hold: HoldReservation})
		if res.Verdict != Unavailable || errors.Is(res.Err(), ErrOverloaded) {
			t.Errorf("got %s (%v), %v, want unavailable", res.Verdict, res.Err(), err)
		}
		f.Intercept(nil)
	})
}

func refusing(code codes.Code, reason string) func(context.Context) error {
	return func(context.Context) error { return fake.Refuse(code, reason, "busy") }
}

func TestKnownDenialsOutliveKeysAndRevisions(t *testing.T) {
	for name, ask := range map[string]func(*testing.T, Key, Verdict){
		"direct": func(t *testing.T, key Key, v Verdict) { decides(t, key, 1, v) },
		"leased": func(t *testing.T, key Key, v Verdict) { reserves(t, key, v) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.EnableWatch()
				f.PutKeyed("llm", perHour(1))
				k := keyedOn(t, c, FailOpen(), forgetAfter(time.Second))
				override(t, c, "blocked", 0)
				override(t, c, "unblocked", 0)
				pass(time.Second)
				ask(t, k.For("exhausted"), Allowed)
				for _, key := range []string{"exhausted", "blocked", "unblocked"} {
					ask(t, k.For(key), Denied)
				}
				pass(10 * time.Second)
				override(t, c, "unblocked", 5)
				f.Reset("llm", "blocked")
				pass(time.Second)
				f.SetRules("llm", budget.Rules{Degraded: budget.DegradedOpen})
				pass(10 * time.Second)
				if n := k.Status().Keys; n != 0 {
					t.Fatalf("%d keys were not evicted", n)
				}
				goDown(t, f, c)
				ask(t, k.For("exhausted"), Denied)
				ask(t, k.For("blocked"), Denied)
				ask(t, k.For("unblocked"), FailedOpen)
				wantErr(t, k.For("blocked").Wait(within(t, 20*time.Second), 1), ErrBlocked)
				wantErr(t, k.For("exhausted").Wait(within(t, 20*time.Second), 1), ErrDenied)
			})
		})
	}
}

func TestARaisedLimitEndsAKnownDenial(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.EnableWatch()
		k := openKeyed(t, f, c, 1, FailOpen())
		decides(t, k.For("ann"), 1, Allowed)
		decides(t, k.For("ann"), 1, Denied)
		f.PutKeyed("llm", perMinute("requests", 2))
		pass(time.Second)
		goDown(t, f, c)
		decides(t, k.For("ann"), 1, FailedOpen)
	})
}

func TestEachWaitPolicyEndsInItsOwnTime(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		key := openKeyed(t, f, c, 10).For("ann")
		f.Blackhole(true)
		start, ctx := time.Now(), within(t, time.Minute)
		for _, test := range []struct {
			wait WaitPolicy
			want time.Duration
		}{
			{WaitForCredits, time.Minute},
			{WaitWhileAvailable, DefaultMaxInterruption},
			{WaitForDecision, DefaultUnavailableAfter},
		} {
			go func() {
				res, err := key.Admit(ctx,
					Request{Cost: Cost{"requests": 1}, Wait: test.wait, Hold: HoldReservation})
				err, took := decisionError(res.Decision, err), time.Since(start)
				if !errors.Is(err, ErrUnavailable) || took < test.want || took > test.want+test.want/10 {
					t.Errorf("%s: got %v after %s, want unavailable after %s", test.wait, err, took, test.want)
				}
			}()
			synctest.Wait()
		}
		pass(time.Minute + time.Second)
	})
}

func TestAnInterruptionDoesNotMakeAWaiterFailOpen(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		key := openKeyed(t, f, c, 10, FailOpen()).For("ann")
		f.Node("a:1").Kill()
		time.AfterFunc(2*time.Second, f.Node("a:1").Start)
		res, _ := key.Admit(t.Context(), Request{N: 1, Wait: WaitForCredits})
		want(t, res.Decision, Allowed)
	})
}

func TestAssumedBudgets(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		org := budget.Budget{Name: "org", Keyed: true, Template: "{org}",
			Limits: []budget.Limit{perHour(100)}}
		llm := budget.Budget{Name: "llm", Keyed: true, Template: "{org}/{team}", Parent: "org",
			Limits: []budget.Limit{perHour(10)},
			Rules:  budget.Rules{Degraded: budget.DegradedShare, Share: 10},
			Plans: []budget.Plan{
				{Name: "pro", Limits: []budget.LimitAmount{{Metric: "requests", Amount: 30}}}}}
		keys := map[string][]budget.KeySettings{"llm": {{Key: "acme/pro", Plan: "pro"}},
			"org": {{Key: "spam", Blocked: true, BlockedFor: time.Minute}}}
		wantErr(t, c.Assume([]budget.Budget{{Name: "empty"}}, nil), ErrInvalid)
		if err := c.Assume([]budget.Budget{llm, org}, keys); err != nil {
			t.Fatal(err)
		}
		f.Blackhole(true)
		k := keyedOn(t, c)
		of := func(org, team string) Key {
			return k.ForLabels(map[string]string{"org": org, "team": team})
		}
		_, err := c.Limiter(t.Context(), "llm")
		wantErr(t, err, ErrInvalid)
		for team, share := range map[string]int64{"free": 1, "pro": 3} {
			decides(t, of("acme", team), share, FailedOpen)
			decides(t, of("acme", team), 1, Unavailable)
		}
		if d := decides(t, of("spam", "a"), 1, Denied); !d.Blocked || d.LimitOf != "org" {
			t.Errorf("got %v, want the parent's block", d.Err())
		}
		if err := of("spam", "a").Wait(within(t, 61*time.Second), 1); err != nil {
			t.Errorf("after the block: %v", err)
		}

		llm.Rules = budget.Rules{Mode: budget.ModeShadow}
		if err := c.Assume([]budget.Budget{llm, org}, keys); err != nil {
			t.Fatal(err)
		}
		decides(t, of("acme", "free"), 1, Unavailable) // the enforced parent fails closed
		trial := org
		trial.Mode = budget.ModeShadow
		if err := c.Assume([]budget.Budget{llm, trial}, keys); err != nil {
			t.Fatal(err)
		}
		decides(t, of("acme", "free"), 1, Shadowed)

		llm.Rules = budget.Rules{}
		f.PutBudget(org)
		f.PutBudget(llm)
		f.Blackhole(false)
		pass(2 * DefaultCallTimeout)
		decides(t, of("acme", "free"), 9, Allowed) // one has failed open
		goDown(t, f, c)                            // the cluster's definition is now the later one
		decides(t, of("acme", "new"), 1, Unavailable)
	})
}

// The response to leaving the leader's queue made the holder forget when its denial ends.
func TestACanceledWaitKeepsTheRetryTime(t *testing.T) {
	for _, limit := range ofEachKind(1) {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Put("llm", limit, budget.Limit{Metric: "tokens", Kind: budget.KindSliding, Amount: 1000,
				Per: time.Minute})
			l, cost := open(t, c, "llm"), Cost{"requests": 1, "tokens": 5}
			if err := l.WaitCost(t.Context(), cost); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			wantErr(t, l.WaitCost(ctx, cost), context.Canceled)
			for range 10 {
				pass(500 * time.Millisecond)
				if d, _ := l.DecideCost(t.Context(), cost); d.RetryAfter < 50*time.Minute {
					t.Fatalf("%s: got %v, want a retry time of about an hour", limit.Kind, d.Err())
				}
			}
		})
	}
}
