//go:build integration

package upgrade

import (
	"context"
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
)

// checkBlockedKey fails the test if today's admission service admits a blocked key at a cost of 0.
func (c *cluster) checkBlockedKey() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	c.Put(budget.Budget{Name: "org", Keyed: true, Limits: limit(budget.KindWindow, 100)})
	jobs := limit(budget.KindWindow, 100)
	jobs[0].Metric = "jobs"
	c.Put(budget.Budget{Name: "team", Parent: "org", Keyed: true, Limits: jobs})
	_, err := c.client.Admin().SetKeys(ctx, "org", []budget.KeySettings{{Key: "k", Blocked: true}},
		admin.SetKeysOptions{Fields: budget.KeyAll})
	if err != nil {
		c.t.Fatal(err)
	}
	s, err := admission.New(admission.DefaultConfig(c.client))
	if err != nil {
		c.t.Fatal(err)
	}
	defer s.Close(ctx) //nolint:errcheck // it holds nothing
	for name, metric := range map[string]string{"org": "requests", "team": "jobs"} {
		r := admission.Request{Caller: authz.Self(), Budget: name, Cost: client.Cost{metric: 0},
			Labels: map[string]string{"key": "k"}}
		for _, call := range []func(context.Context, admission.Request) admission.Decision{
			s.Check, s.Reserve,
		} {
			d := call(ctx, r)
			// A node has just restarted, so there may be an election.
			for (d.Outcome == admission.Unavailable || d.Outcome == admission.Overloaded) &&
				ctx.Err() == nil {
				d = call(ctx, r)
			}
			if !errors.Is(d.Err, client.ErrBlocked) {
				c.t.Errorf("a cost of 0 in %s: got %s, %v, want a block", name, d.Outcome, d.Err)
			}
		}
	}
}
