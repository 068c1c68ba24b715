package client

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/lease"
)

// outside is what a limiter has admitted without credits, outside the budget's bound: by a policy
// for times when the coordinator is unavailable, or in shadow mode. Most limiters never do. Each
// slice has one entry per limit.
type outside struct {
	failedOpen []tally // to be reported to the trace
	shadowed   []tally // likewise
	shares     []share

	own           []share // of setup.own
	withoutBudget tally   // what failed open while the budget was unknown; not yet in the trace
}

// outsideLocked returns l.outside, and makes it first if need be.
func (l *Limiter) outsideLocked() *outside {
	if l.outside == nil {
		n := len(l.layout.Limits())
		l.outside = &outside{failedOpen: make([]tally, n), shadowed: make([]tally, n),
			shares: make([]share, n), own: make([]share, len(l.own))}
	}
	return l.outside
}

// withLimits returns what o becomes when the limits change. Its tallies were reported before.
func (o *outside) withLimits(old, limits []budget.Limit) *outside {
	if o == nil {
		return nil
	}
	n := len(limits)
	changed := &outside{failedOpen: make([]tally, n), shadowed: make([]tally, n),
		shares: make([]share, n), own: o.own}
	for i, limit := range limits {
		if j := slices.IndexFunc(old, limit.Same); j >= 0 {
			changed.shares[i] = o.shares[j]
		}
	}
	return changed
}

// share is what a limiter has admitted by itself of one limit: in the period that began with the
// first admission, or, of slots, those that are in use.
type share struct {
	used  budget.Credits
	since int64 // Mono of the period's first admission
}

// left returns what is left of a share of most credits.
func (s *share) left(now lease.Reading, limit budget.Limit, most budget.Credits) budget.Credits {
	if limit.Kind != budget.KindSlots && now.Mono-s.since >= int64(limit.Per) {
		s.used = 0
	}
	return most - s.used
}

func (s *share) spend(now lease.Reading, n budget.Credits) {
	if s.used == 0 {
		s.since = now.Mono
	}
	s.used += n
}

// failOpenLocked admits a cost without credits if the limiter or the budget says to do so while the
// coordinator is unavailable. It reports whether it did. limits are from outageLimitsLocked.
func (l *Limiter) failOpenLocked(now lease.Reading, cost lease.Cost, limits []budget.Limit) bool {
	rules, out := l.rulesLocked(), l.outsideLocked()
	switch {
	case !l.failOpen && rules.Degraded == budget.DegradedClosed:
		return false
	case l.failOpen:
		if !l.withinOwnLocked(now, l.metrics(cost)) {
			return false
		}
	default:
		for i, n := range cost {
			most, bounded := rules.Extra(limits[i])
			if n > 0 && bounded && out.shares[i].left(now, limits[i], most) < n {
				return false
			}
		}
	}
	for i, n := range cost {
		out.shares[i].spend(now, n)
		l.addFailOpen(&out.failedOpen[i], now, n, rules.Degraded)
	}
	return true
}

// metrics returns what says how much of a metric a cost draws on one limit at most.
func (l *Limiter) metrics(cost lease.Cost) func(metric string) budget.Credits {
	return func(metric string) (most budget.Credits) {
		for i, n := range cost {
			if l.layout.Limits()[i].Metric == metric {
				most = max(most, n)
			}
		}
		return most
	}
}

// withinOwnLocked takes a cost from the limiter's own limits for outages, if it fits them all. Of
// says how many credits of a metric the cost has.
func (l *Limiter) withinOwnLocked(now lease.Reading, of func(metric string) budget.Credits) bool {
	out := l.outsideLocked()
	for i, limit := range l.own {
		if n := of(limit.Metric); n > 0 && out.own[i].left(now, limit, limit.Amount) < n {
			return false
		}
	}
	for i, limit := range l.own {
		if n := of(limit.Metric); n > 0 {
			out.own[i].spend(now, n)
		}
	}
	return true
}

// usesOutsideSlotsLocked reports whether slots that were admitted without credits are in use.
func (l *Limiter) usesOutsideSlotsLocked() bool {
	for i := 0; l.outside != nil && i < len(l.outside.shares); i++ {
		if l.layout.Limits()[i].Kind == budget.KindSlots && l.outside.shares[i].used > 0 {
			return true
		}
	}
	return false
}

// releaseOutsideLocked gives back slots that were admitted without credits. Their limit may be
// gone.
func (l *Limiter) releaseOutsideLocked(uses []lease.Use) {
	for _, u := range uses {
		if i := l.holder.IndexOf(u); i >= 0 {
			s := &l.outsideLocked().shares[i]
			s.used = max(0, s.used-u.N)
		}
	}
}

// applyShadowModeLocked returns the final decision, and accounts for a cost that only shadow mode
// admits.
func (l *Limiter) applyShadowModeLocked(now lease.Reading, d Decision, cost lease.Cost) Decision {
	if d.Allowed() {
		return d
	}
	final := d.withShadowMode(l.shadowModeLocked())
	if !final.Allowed() {
		return d
	}
	if i := blocks.KeyBlock(l.layout.Limits(), cost); i >= 0 {
		return Decision{Verdict: Denied, Decider: l.decider(i)}
	}
	if block, blocked := l.rememberedBlockLocked(now, cost); blocked {
		return block
	}
	for i, n := range cost {
		l.outsideLocked().shadowed[i].add(now, n)
	}
	l.countLocked(d)
	return final
}

// mayEscapeBlockLocked reports whether a remembered block is that of a concurrency limit, of which
// a cost takes no slot, and a session will soon show the key's other limits.
func (l *Limiter) mayEscapeBlockLocked(now lease.Reading, block Decision, cost lease.Cost) bool {
	i := l.layout.indexOf(block.Decider, l.budget)
	return i >= 0 && block.Kind == budget.KindSlots && cost[i] == 0 &&
		l.failure.err == nil && !l.isDown(now) && l.client.detector.LastError() == nil
}
