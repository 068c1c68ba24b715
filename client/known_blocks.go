package client

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/denials"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/lease"
)

// A denial names one limit, but the key may be blocked in others too. So a remembered block covers
// every cost, unless a response has shown which metrics are blocked.

// blockedMetrics returns the metrics that are blocked in a key's limits, which are those of y. It
// returns nil if the blocks may deny every cost.
func (s *setup) blockedMetrics(y *layout, limits []budget.Limit) (metrics []denials.Metric) {
	levels, free := y.Levels(), make(lease.Cost, len(limits))
	if blocks.HasBlockedLevel(limits, levels) || blocks.Limit(limits, levels, false, free) >= 0 {
		return nil
	}
	for i, limit := range limits {
		if limit.Blocked {
			metrics = append(metrics, s.metricOf(y, i))
		}
	}
	return metrics
}

func (s *setup) metricOf(y *layout, i int) denials.Metric {
	return denials.Metric{Budget: y.Owner(i, s.budget), Name: y.Limits()[i].Metric}
}

// updateBlock compares a remembered block with the limits that a response has shown for its key at
// a Mono. It ends the block, or corrects what it covers. Only a denial tells when that ends.
func (s *setup) updateBlock(key string, y *layout, at int64, limitsOf func() []budget.Limit) {
	s.client.denials.Update(s.accountOf(key), func(d knownDenial) (_ knownDenial, stands bool) {
		if !d.Blocked || at < d.At {
			return d, true
		}
		limits, i := limitsOf(), y.indexOf(d.Limit, s.budget)
		d.Metrics = s.blockedMetrics(y, limits)
		return d, i >= 0 && limits[i].Blocked
	})
}

// recheckBlocks asks about the remembered blocks after a revision, which may have lifted any.
// Addresses come first, because the end of a network's block never names its keys.
func (k *KeyedLimiter) recheckBlocks() {
	var addresses, others []string
	for _, id := range k.client.denials.Blocked(k.budget) {
		if _, isAddress := keymatch.Network(keymatch.Display(id)); isAddress {
			addresses = append(addresses, id)
		} else {
			others = append(others, id)
		}
	}
	k.recheck(append(addresses, others...))
}

// blockCovers reports whether a remembered block applies to a cost under the limits of y.
func (s *setup) blockCovers(d knownDenial, y *layout, cost lease.Cost) bool {
	if i := y.indexOf(d.Limit, s.budget); cost == nil || i >= 0 && cost[i] > 0 {
		return true
	} else if d.Metrics == nil {
		return i < 0 || !y.Limits()[i].Blocked // otherwise y shows all blocked limits
	}
	for i, n := range cost {
		if n > 0 && slices.Contains(d.Metrics, s.metricOf(y, i)) {
			return true
		}
	}
	return false
}

// KeyBlocked reports whether the limiter knows a block that would deny every cost in an outage. It
// does not ask the cluster.
func (h handle) KeyBlocked() bool {
	return h.setup != nil && h.blocksEveryCost(h.id, h.terms.Load().layout)
}

// knownBlockCovers reports whether a key's remembered block applies to a cost, which may be nil. A
// block of slots spares the requests that take none, as far as the other limits are known.
func (s *setup) knownBlockCovers(key string, y *layout, cost lease.Cost) bool {
	d, _ := s.client.denials.Get(s.accountOf(key), s.clock.now().Mono)
	return d.Limit != nil && (d.Limit.Kind != budget.KindSlots || s.blockCovers(d, y, cost))
}

// mayEscapeBlock reports whether a remembered block is that of a concurrency limit, of which the
// part takes no slot, and a session will soon show the key's other limits.
func (p *part) mayEscapeBlock(block Decision) bool {
	i := p.layout.indexOf(block.Decider, p.budget)
	return i >= 0 && i < len(p.cost) && block.Kind == budget.KindSlots && p.cost[i] == 0 &&
		p.decision.Verdict == Pending && p.Request.Wait == NoWait && !p.knowsOutage() &&
		!p.grant.failing
}

func (s *setup) blocksEveryCost(key string, y *layout) bool {
	if d, found := s.client.denials.Get(s.accountOf(key), s.clock.now().Mono); found && d.Blocked {
		return d.Metrics == nil
	}
	return blocks.HasBlockedLevel(y.Limits(), y.Levels())
}
