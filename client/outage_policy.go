package client

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/cost"
)

// OutagePolicy is what the limiters of a budget admit without credits during an outage. A server
// can pass it on to its own callers, for when they cannot reach the server. It must not be
// modified.
type OutagePolicy struct {
	// Shadow reports that the budget is in shadow mode, and so admits everything.
	Shadow bool
	// Degraded is the budget's policy, which matters only without Shadow.
	Degraded budget.Degraded
	// Share is set with budget.DegradedShare. It has the limits of the budget and its ancestors, each
	// with the Amount that one limiter may admit for one key.
	Share []budget.Limit

	rules  budget.Rules
	shares []cost.Share // one for each element of Share
}

// newOutagePolicy returns the policy of a budget, or nil if it fails closed.
func newOutagePolicy(
	rules budget.Rules, limits []budget.Limit, levels budget.Levels,
) *OutagePolicy {
	shadow := rules.Mode == budget.ModeShadow
	if !shadow && rules.Degraded == budget.DegradedClosed {
		return nil
	}
	p := &OutagePolicy{Shadow: shadow, Degraded: rules.Degraded, rules: rules}
	if rules.Degraded != budget.DegradedShare {
		return p
	}
	layout := cost.NewLayout(limits, levels, rules)
	p.shares = layout.Shares()
	for _, share := range limits {
		if share.Amount, _ = rules.Extra(share); share.Blocked {
			share.Amount = 0
		}
		p.Share = append(p.Share, share)
	}
	return p
}

// OutagePolicy returns the budget's policy for outages, or nil if the budget fails closed or is not
// known yet. It ignores FailOpen, and does not block. For a Key, it is without the key's plan and
// overrides, so a caller may apply it to other keys.
func (k handle) OutagePolicy() *OutagePolicy {
	if k.setup == nil {
		return nil
	}
	p := k.currentPolicy()
	if p == nil || p.Share == nil || k.keys == nil {
		return p
	}
	if _, amount := k.split(); amount > 0 {
		s := k.terms.Load().Session
		if b := k.reloaded(); b != nil {
			s = b.Session()
		}
		s = account{amount: amount}.lower(s)
		p = newOutagePolicy(s.Rules, s.Limits, s.Levels)
	}
	return p.withKeyAmounts(k.keys.limits.get(k.id), k.budget)
}

// withKeyAmounts adds the amounts of a key's plan or override in the named budget. p may be nil.
// The exported fields stay those of all keys.
func (p *OutagePolicy) withKeyAmounts(known []keyLimit, name string) *OutagePolicy {
	if p == nil || len(known) == 0 {
		return p
	}
	ofKey := *p
	ofKey.shares = slices.Clone(p.shares)
	for _, own := range known {
		for i, l := range p.Share {
			if l.ID() == own.id && cmp.Or(p.shares[i].Parent, name) == own.owner {
				ofKey.shares[i].KeyAmount = new(own.amount)
			}
		}
	}
	return &ofKey
}

func (s *setup) currentPolicy() *OutagePolicy {
	if b := s.reloaded(); b != nil {
		session := b.Session()
		return newOutagePolicy(b.Rules(), session.Limits, session.Levels)
	}
	return s.terms.Load().policy
}

// isShadow reports whether the budget is in shadow mode. It takes no lock.
func (s *setup) isShadow() bool {
	if b := s.reloaded(); b != nil {
		return b.Rules().Mode == budget.ModeShadow
	}
	return s.terms.Load().Rules.Mode == budget.ModeShadow
}
