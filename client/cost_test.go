package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/lease"
)

// appAndOrg are the limits of a budget and of the one above it, which look alike, and their
// weights.
func appAndOrg() ([]budget.Limit, budget.Levels) {
	tokens, usd := perMinute("tokens", 100), perMinute("usd", 1<<53)
	return []budget.Limit{tokens, tokens, usd}, budget.Levels{
		{Budget: "app", Limits: 1, Weights: []budget.Weight{
			{Metric: "tokens", Cost: "input", Times: 1}, {Metric: "tokens", Cost: "output", Times: 5}}},
		{Budget: "org", Limits: 2, Weights: []budget.Weight{
			{Metric: "usd", Cost: "input", Times: 1_000_000}, {Metric: "usd", Cost: "output", Times: 3}}},
	}
}

// TestALimitAboveDecides: the decision names the budget whose limit it is, and nothing is spent.
func TestALimitAboveDecides(t *testing.T) {
	bubble(t, 1, func(t *testing.T, _ *fake.Cluster, c *Client) {
		limits, levels := appAndOrg()
		limits[1].Amount = 10
		l := unattended(c, "app", limits, levels...)
		d := l.AllowCost(Cost{"output": 2, "input": 1})
		want(t, d, TooLarge)
		if d.LimitOf != "org" || d.Budget != "app" || d.Metric != "tokens" || d.Cost != 11 ||
			!strings.Contains(d.Err().Error(), `exceeds the limit of 10 tokens per 1m of budget "org"`) {
			t.Errorf("got %+v: %v", d, d.Err())
		}
		cache, now := l.cache, l.clock.now()
		cache.setDenialLocked(now, lease.Denial{Limit: 1, Left: 3, RetryAfter: time.Minute})
		if d = cache.deniedLocked(now); d.LimitOf != "org" || !strings.Contains(d.Err().Error(),
			`tokens per 1m of budget "org" has 3 left`) {
			t.Errorf("got %+v: %v", d, d.Err())
		}
		cache.setDenialLocked(now, lease.Denial{RetryAfter: time.Minute})
		if d = cache.deniedLocked(now); d.LimitOf != "app" ||
			strings.Contains(d.Err().Error(), "of budget") {
			t.Errorf("got %+v: %v", d, d.Err())
		}
		var owners []string
		for _, of := range l.Status().Limits {
			owners = append(owners, of.Budget)
		}
		if !slices.Equal(owners, []string{"app", "org", "org"}) {
			t.Errorf("the limits are of %v", owners)
		}
	})
}

// A cost of nothing is admitted by every method, whatever is left and whoever waits: code that
// passes a computed price used to refuse what is free.
func TestWhatCostsNothingIsAdmitted(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("spend", perMinute("microdollars", 10))
		l := open(t, c, "spend")
		free := Cost{"microdollars": 0}
		all := func(when string) {
			t.Helper()
			decided, err := l.Decide(t.Context(), 0)
			byCost, errCost := l.DecideCost(t.Context(), free)
			for i, d := range []Decision{l.AllowN(0), l.AllowCost(free), decided, byCost} {
				if d.Verdict != Allowed {
					t.Errorf("%s: way %d: got %v: %v", when, i, d.Verdict, d.Err())
				}
			}
			err = errors.Join(err, errCost, l.Wait(t.Context(), 0), l.WaitCost(t.Context(), free))
			if err != nil {
				t.Errorf("%s: %v", when, err)
			}
			want(t, l.AllowN(-1), Invalid)
			want(t, l.AllowCost(Cost{"microdollars": -1}), Invalid)
		}
		all("with credits")
		if err := l.Wait(t.Context(), 10); err != nil {
			t.Fatal(err)
		}
		all("with none left")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- l.Wait(ctx, 5) }()
		pass(time.Millisecond)
		all("while somebody waits")
		cancel()
		wantErr(t, <-done, context.Canceled)
		f.Node("a:1").Kill()
		pass(2 * time.Minute)
		l.Allow()
		pass(2 * time.Second)
		want(t, l.Allow(), Unavailable)
		all("without a coordinator")
		if got := f.Used("spend", "", 0); got > 10 {
			t.Errorf("%d are charged", got)
		}
	})
}
