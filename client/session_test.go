package client

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

// The backoff between attempts to open a session can exceed a caller's timeout. Such a caller must
// get the cluster's rejection, and not a retryable overload.
func TestTimeoutAfterSessionRejection(t *testing.T) {
	limits := []budget.Limit{perMinute("requests", 100_000)}
	shared := budget.Budget{Name: "llm", Limits: limits, Sharing: &budget.Sharing{By: "team"}}
	edits := map[Verdict]func(*fake.Cluster){
		Invalid:       func(f *fake.Cluster) { f.PutBudget(budget.Budget{Name: "llm", Limits: limits}) },
		UnknownBudget: func(f *fake.Cluster) { f.Delete("llm") },
	}
	errs := map[Verdict]error{Invalid: ErrInvalid, UnknownBudget: ErrUnknownBudget}
	for verdict, edit := range edits {
		for _, timeout := range []time.Duration{0, 50 * time.Millisecond} {
			t.Run(verdict.String()+" "+timeout.String(), func(t *testing.T) {
				bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
					f.EnableWatch()
					f.PutBudget(shared)
					team, err := c.Limiter(t.Context(), "llm", WithLabels(map[string]string{"team": "a"}))
					if err != nil {
						t.Fatal(err)
					}
					decidesCost(t, team, Cost{"requests": 1}, Allowed)
					// A lease that is granted between the edit and the expiry would serve all calls.
					expired := make(chan struct{})
					f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
						<-expired
						return decide()
					})
					edit(f)
					f.ExpireSessions()
					close(expired)
					rejected := 0
					for i := range 300 {
						ctx := context.Background()
						if timeout > 0 {
							ctx = within(t, timeout)
						}
						d, err := team.Decide(ctx, 1)
						if d.Verdict == verdict {
							rejected++
						} else if rejected > 0 || d.Verdict != Allowed {
							t.Fatalf("call %d: got %s (%v), %v; want %s", i, d.Verdict, d.Err(), err, verdict)
						}
						pass(100 * time.Millisecond)
					}
					if rejected == 0 {
						t.Errorf("no call got %s", verdict)
					}
					err = team.Wait(within(t, time.Nanosecond), 1)
					wantErr(t, err, context.DeadlineExceeded)
					wantErr(t, err, errs[verdict])
					f.PutBudget(shared)
					pass(2 * faultMax)
					decidesCost(t, team, Cost{"requests": 1}, Allowed)
				})
			})
		}
	}
}

// Deleting a budget that is in shadow mode must not delay its callers.
func TestShadowCallerSkipsBackoff(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		b := budget.Budget{Name: "llm", Limits: []budget.Limit{perMinute("requests", 3)},
			Rules: budget.Rules{Mode: budget.ModeShadow}}
		f.PutBudget(b)
		l, cost := open(t, c, "llm"), Cost{"requests": 3}
		decidesCost(t, l, cost, Allowed)
		f.Delete("llm")
		f.ExpireSessions()
		pass(2 * time.Minute)
		for i := range 100 {
			start := time.Now()
			if decidesCost(t, l, cost, Shadowed); time.Since(start) > 100*time.Millisecond {
				t.Fatalf("call %d took %s", i, time.Since(start))
			}
			pass(100 * time.Millisecond)
		}
		b.Mode = ""
		f.PutBudget(b)
		pass(2 * faultMax)
		decidesCost(t, l, cost, Allowed)
		decidesCost(t, l, cost, Denied)
	})
}

// Shadow mode admits a caller whose label has become invalid.
func TestShadowModeIgnoresAnInvalidLabel(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		b := budget.Budget{Name: "llm", Limits: []budget.Limit{perMinute("requests", 3)},
			Rules: budget.Rules{Mode: budget.ModeShadow}, Sharing: &budget.Sharing{By: "team"}}
		f.PutBudget(b)
		l, err := c.Limiter(t.Context(), "llm", WithLabels(map[string]string{"team": "a"}))
		if err != nil {
			t.Fatal(err)
		}
		b.Sharing = nil
		f.PutBudget(b)
		f.ExpireSessions()
		pass(2 * time.Minute)
		for _, ctx := range []func() context.Context{
			t.Context, func() context.Context { return within(t, 50*time.Millisecond) },
		} {
			verdicts := map[Verdict]int{}
			for range 100 {
				d, _ := l.Decide(ctx(), 3)
				verdicts[d.Verdict]++
			}
			if verdicts[Shadowed] != 100 {
				t.Errorf("got %v, want all shadowed", verdicts)
			}
		}
	})
}
