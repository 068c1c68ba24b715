package client

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/assumed"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// Assume gives the client definitions to decide by during an outage, such as those of a program's
// budget files. keys has the settings of single keys by budget, and may be nil. Each call replaces
// the definitions of the one before. Assume writes nothing to the cluster, does not block, and
// retains keys. If a budget is invalid, the error matches ErrInvalid and nothing changes.
//
// During an outage, Limiter and Keyed open these budgets at once, and the limiters follow their
// mode, their policy (budget.Degraded), and the blocks, plans and overrides of their keys. A
// limiter that is open already follows the rules and amounts that the cluster has reported, unless
// Assume has changed them since the cluster's latest response.
func (c *Client) Assume(budgets []budget.Budget, keys map[string][]budget.KeySettings) error {
	if c.cluster == nil {
		return ErrClosed
	}
	for _, b := range budgets {
		if err := b.Canonical().Validate(); err != nil {
			return rpc.Named("assume budget", b.Name, rpc.Invalidf("%w", err))
		}
	}
	now := assumed.Stamp{Mono: c.clock.now().Mono, Responses: c.detector.Responses()}
	c.assumed.Store(assumed.New(budgets, keys, c.assumed.Load(), now))
	if !c.detector.Suspected() {
		return nil
	}
	for _, s := range c.setups() { // the policy of waiting callers may have changed
		s.waiters.wakeAll(nil)
	}
	return nil
}

// reloaded returns the budget's assumed definition if that takes precedence: it has changed since
// the cluster's latest response, and there is an outage. Otherwise it returns nil.
func (s *setup) reloaded() assumed.Budget {
	if !s.client.detector.Suspected() {
		return nil
	}
	b := s.client.assumed.Load().Get(s.budget)
	if b == nil || !b.IsNewerThan(s.client.detector.Responses()) || !s.knowsOutage() {
		return nil
	}
	return b
}

// rules returns the rules in force.
func (s *setup) rules() budget.Rules {
	if b := s.reloaded(); b != nil {
		return b.Rules()
	}
	return s.terms.Load().Rules
}

// outageLimits returns the limits of a part's account during an outage, in the order of its layout.
// If a block denies a cost, it returns the denial too. A nil cost draws on all.
func (p *part) outageLimits(
	now lease.Reading, cost lease.Cost,
) (limits []budget.Limit, denial Decision) {
	of := p.account()
	limits = p.knownLimits(of)
	b, reloaded := p.client.assumed.Load().Get(p.budget), p.reloaded() != nil
	assumes := b != nil && (reloaded || !p.hasOwnLimits) // a session has the key's own limits
	var labels budget.Labels
	if assumes {
		limits, labels = slices.Clone(limits), of.sortedLabels()
	}
	var blockedFor [budget.MaxLimits]time.Duration
	for i := 0; assumes && i < len(limits); i++ {
		owner := p.layout.Owner(i, p.budget)
		if reloaded {
			wasBlocked := limits[i].Blocked && p.hasOwnLimits // only the cluster lifts its block
			keyBlocked := limits[i].KeyBlocked
			limits[i] = b.Defined(owner, limits[i])
			limits[i].KeyBlocked = keyBlocked
			limits[i].Blocked = limits[i].Blocked || wasBlocked
		}
		limits[i], blockedFor[i] = b.ForKey(owner, limits[i], labels, now.Mono)
		if owner == p.budget {
			limits[i] = of.lowerLimit(limits[i])
		}
	}
	if len(cost) > 0 {
		cost = slices.Clone(cost)
		p.layout.DrawOnBlock(cost, limits, p.shadow)
	}
	for i := range limits {
		if limits[i].Blocked && (cost == nil || cost[i] > 0) {
			by := p.newDecider(p.layout, i)
			by.limit, by.Amount, by.Blocked = &limits[i], limits[i].Bound(), true
			by.shadow = by.shadow && !limits[i].KeyBlocked
			return nil, Decision{Verdict: Denied, Decider: by, RetryAfter: blockedFor[i]}
		}
	}
	return limits, Decision{}
}

// sortedLabels returns the account's labels. A plain key is the label "key".
func (a account) sortedLabels() budget.Labels {
	if a.key != "" {
		return budget.Labels{{Name: keyLabel, Value: a.key}}
	}
	return budget.LabelsOf(a.labels)
}
