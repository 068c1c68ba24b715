package client

import (
	"github.com/leased-io/leased/core/budget"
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
}

// newOutagePolicy returns the policy of a budget, or nil if it fails closed.
func newOutagePolicy(rules budget.Rules, limits []budget.Limit) *OutagePolicy {
	shadow := rules.Mode == budget.ModeShadow
	if !shadow && rules.Degraded == budget.DegradedClosed {
		return nil
	}
	p := &OutagePolicy{Shadow: shadow, Degraded: rules.Degraded}
	for i := 0; rules.Degraded == budget.DegradedShare && i < len(limits); i++ {
		share := limits[i]
		if share.Amount, _ = rules.Extra(share); share.Blocked {
			share.Amount = 0
		}
		p.Share = append(p.Share, share)
	}
	return p
}

// OutagePolicy returns the budget's policy for outages, or nil if the budget fails closed or is not
// known yet. It ignores FailOpen, and does not block.
func (l *Limiter) OutagePolicy() *OutagePolicy {
	if l.setup == nil {
		return nil
	}
	return l.currentPolicy()
}

// OutagePolicy returns the budget's policy as Limiter.OutagePolicy does, without the plans and
// overrides of the key, so a caller may apply it to other keys. It does not open the key.
func (k Key) OutagePolicy() *OutagePolicy {
	if !k.of.opens() {
		return nil
	}
	p := k.of.currentPolicy()
	if _, amount := k.split(); amount > 0 && p != nil && p.Share != nil {
		s := k.of.parent.terms.Load().Session
		if b := k.of.reloaded(); b != nil {
			s = b.Session()
		}
		s = account{amount: amount}.lower(s)
		return newOutagePolicy(s.Rules, s.Limits)
	}
	return p
}

func (s *setup) currentPolicy() *OutagePolicy {
	if b := s.reloaded(); b != nil {
		return newOutagePolicy(b.Rules(), b.Session().Limits)
	}
	return s.policy.Load()
}

// isShadow reports whether the budget is in shadow mode. It takes no lock.
func (s *setup) isShadow() bool {
	p := s.currentPolicy()
	return p != nil && p.Shadow
}
