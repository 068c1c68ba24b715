package admission

import (
	"cmp"
	"context"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// Capacity describes the limits into which an estimated cost must fit.
type Capacity struct {
	// Status is that of the account's limiter. It has no limits if the budget is not known yet.
	Status client.Status
	// stored is the cluster's view of the account, with the limits of Status; nil if it was not read.
	stored *usage
}

// Capacity returns the limits of a request's account to a caller that may lease from it. The result
// is valid if the outcome is Allowed. Unlike Status, it works during an outage, and it reads from
// the cluster only what the limiter cannot tell: weights, and the amounts of a key that is new.
func (s *Service) Capacity(ctx context.Context, r Request) (c Capacity, d Decision) {
	d = s.run(ctx, OpEstimate, r, func(ctx context.Context, r Request) Decision {
		_, entry, err := s.prepare(ctx, r)
		if err != nil {
			return rejection(err)
		}
		defer entry.release()
		c.Status = entry.limiterFor(r).Status()
		newKey := entry.keyed != nil && c.Status.Counters.Admitted == 0
		if (newKey || c.hasWeights()) && !c.Status.Unavailable {
			// After an error the limiter's view must do, and the reservation reports what is wrong.
			if u, err := s.readUsage(ctx, r); err == nil {
				c.setStored(u)
			}
		}
		return Decision{Outcome: Allowed}
	})
	return c, d
}

func (c *Capacity) hasWeights() bool {
	return slices.ContainsFunc(c.Status.Names, func(name string) bool {
		return !slices.ContainsFunc(c.Status.Limits,
			func(l client.LimitStatus) bool { return l.Metric == name })
	})
}

func (c *Capacity) setStored(u usage) {
	c.stored, c.Status.Names, c.Status.Limits = &u, u.names(), nil
	for i, q := range u.quotas {
		c.Status.Limits = append(c.Status.Limits, client.LimitStatus{Budget: q.Budget,
			Metric: q.Metric, Kind: q.Kind, Per: q.Per, Zone: q.Zone, Amount: q.Limit,
			Remaining: q.Remaining, Shadow: u.layout.IsShadow(i)})
	}
}

// Excess returns the first limit that is smaller than a cost, or nil. It skips blocked and shadow
// limits.
func (c *Capacity) Excess(cost client.Cost) *client.TooLargeError {
	var weighted []budget.Credits
	if c.stored != nil {
		weighted, _ = c.stored.needs(Request{Cost: cost}) // the reservation rejects an invalid cost
	}
	for i, l := range c.Status.Limits {
		need := budget.Credits(cost[l.Metric])
		if weighted != nil {
			need = weighted[i]
		}
		if size := cmp.Or(l.Burst, l.Amount); need > size && size > 0 && !l.Blocked && !l.Shadow {
			return &client.TooLargeError{LimitOf: l.Budget, Metric: l.Metric, Kind: l.Kind, Per: l.Per,
				Zone: l.Zone, Amount: size, Cost: need}
		}
	}
	return nil
}
