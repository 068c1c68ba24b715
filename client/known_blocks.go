package client

import (
	"slices"

	"github.com/leased-io/leased/client/internal/denials"
	"github.com/leased-io/leased/client/internal/recent"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/blocks"
	"github.com/leased-io/leased/internal/cluster/direct"
	"github.com/leased-io/leased/lease"
)

// A denial names one limit, but the key may be blocked in others too. So a remembered block covers
// every cost, unless a response has shown which metrics are blocked.

// scopeOf returns what the blocks in a key's limits cover. The limits are those of y.
func (s *setup) scopeOf(y *layout, limits []budget.Limit) (scope denials.Scope) {
	from, to := blocks.Level(limits, y.Levels())
	scope.WholeKey = from < to
	free := make(lease.Cost, len(limits))
	if y.hasBlockedLevel(limits) || blocks.Limit(limits, y.Levels(), false, free) >= 0 {
		return scope
	}
	for i, limit := range limits {
		if limit.Blocked {
			scope.Metrics = append(scope.Metrics, s.metricOf(y, i))
		}
	}
	return scope
}

func (s *setup) metricOf(y *layout, i int) denials.Metric {
	return denials.Metric{Budget: y.Owner(i, s.budget), Name: y.Limits()[i].Metric}
}

// hasBlockedLevel reports whether all of a key's limits in some level are blocked. Before version
// 10, a response does not say whether the key itself is.
func (y *layout) hasBlockedLevel(limits []budget.Limit) bool {
	limits = slices.Clone(limits)
	for i := range limits {
		limits[i].KeyBlocked = limits[i].Blocked
	}
	from, to := blocks.Level(limits, y.Levels())
	return from < to
}

// limitsOf returns the limits of the key that a direct decision was made for.
func (p *directPath) limitsOf(a *direct.Answer) []budget.Limit {
	limits := slices.Clone(p.terms.layout.Limits())
	for i := range a.Balances {
		limits[i] = recent.Apply(limits[i], &a.Balances[i])
	}
	return limits
}

// updateBlock compares a remembered block with the limits that a response has shown for its key at
// a Mono. It ends the block, or corrects what it covers.
func (s *setup) updateBlock(key string, y *layout, at int64, limitsOf func() []budget.Limit) {
	s.client.denials.Update(s.accountOf(key), func(d knownDenial) (_ knownDenial, stands bool) {
		if !d.Blocked || at < d.At {
			return d, true
		}
		limits, i := limitsOf(), y.indexOf(d.Limit, s.budget)
		d.Scope = s.scopeOf(y, limits)
		return d, i >= 0 && limits[i].Blocked
	})
}

// blockCovers reports whether a remembered block applies to a cost under the limits of y.
func (s *setup) blockCovers(d knownDenial, y *layout, cost lease.Cost) bool {
	if i := y.indexOf(d.Limit, s.budget); cost == nil || i >= 0 && cost[i] > 0 {
		return true
	} else if d.Scope.Metrics == nil {
		return i < 0 || !y.Limits()[i].Blocked // otherwise y shows all blocked limits
	}
	for i, n := range cost {
		if n > 0 && slices.Contains(d.Scope.Metrics, s.metricOf(y, i)) {
			return true
		}
	}
	return false
}

// KeyBlocked reports whether the cluster's last denial has shown the limiter's key as blocked in
// every limit of the budget or of a parent, which denies every cost. It does not ask the cluster.
func (l *Limiter) KeyBlocked() bool { return l.setup != nil && l.isKnownAsBlocked("") }

// KeyBlocked is Limiter.KeyBlocked for the key. It does not open the key.
func (k Key) KeyBlocked() bool { return k.of.opens() && k.of.isKnownAsBlocked(k.id) }

func (s *setup) isKnownAsBlocked(key string) bool {
	d, found := s.client.denials.Get(s.accountOf(key), s.clock.now().Mono)
	return found && d.Scope.WholeKey
}
