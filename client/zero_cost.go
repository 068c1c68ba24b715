package client

import (
	"slices"

	"github.com/leased-io/leased/client/internal/recent"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/cluster/direct"
	"github.com/leased-io/leased/lease"
)

// A cost of 0 needs no credits, so an exhausted key is admitted. A blocked key is not, or it could
// reserve 0 and settle any amount. Its request counts as one credit of a blocked limit, and is then
// denied, queued and remembered like any other. That credit is never spent: the end of the block
// changes the limits, and requeueLocked resolves the cost again.

// isFree reports whether a cost draws on no limit: it is zero, or has only unlimited metrics.
func isFree(cost lease.Cost) bool {
	return !slices.ContainsFunc(cost, func(n budget.Credits) bool { return n > 0 })
}

// resolveCostLocked is layout.resolve, but the request of a blocked key is never free.
func (l *Limiter) resolveCostLocked(dst lease.Cost, r Request, h held) error {
	err := l.layout.resolve(dst, r, h)
	if err == nil && isFree(dst) && !h.isAdmitted() && l.hasOwnLimitsLocked() {
		if i := l.layout.BlockedLevel(l.layout.Limits(), l.shadowModeLocked()); i >= 0 {
			dst[i] = 1
		}
	}
	return err
}

// hasOwnLimitsLocked reports whether the layout has the settings of the limiter's key. A key
// without a session has the limits for all keys.
func (l *Limiter) hasOwnLimitsLocked() bool { return l.keys == nil || l.holder.Session() != 0 }

// decideFreeLocked decides on a cost that is free after resolveCostLocked. A key without a session
// opens one first, because it may be blocked.
func (l *Limiter) decideFreeLocked(now lease.Reading, cost lease.Cost) Decision {
	switch {
	case l.isDown(now):
		return l.freeInOutageLocked(now, cost)
	case l.hasOwnLimitsLocked():
		return l.allowedFreeLocked(now)
	}
	l.key.promoted = true
	return l.explainLocked(now, lease.Pending, cost)
}

// freeInOutageLocked admits a free cost under every outage policy, unless the client knows of a
// block from an earlier denial or from Assume.
func (l *Limiter) freeInOutageLocked(now lease.Reading, cost lease.Cost) Decision {
	if d, denied := l.knownDenialLocked(now, cost); denied {
		return d
	}
	limits, _, _ := l.outageLimitsLocked(now, cost)
	i := l.layout.BlockedLevel(limits, l.shadowModeLocked())
	if i < 0 {
		return l.allowedFreeLocked(now)
	}
	cost = slices.Clone(cost)
	cost[i] = 1
	_, d, _ := l.outageLimitsLocked(now, cost)
	return d
}

// mayBeBlocked reports whether the balances of a key show a level in which every limit is blocked.
// The cluster grants a free cost regardless, so the key's Limiter has to decide on it.
func (p *directPath) mayBeBlocked(balances []direct.Balance) bool {
	limits := make([]budget.Limit, 0, budget.MaxLimits)
	for i := range balances {
		limit := recent.Apply(p.terms.layout.Limits()[i], &balances[i])
		limit.KeyBlocked = limit.Blocked // a grant does not tell them apart
		limits = append(limits, limit)
	}
	return p.terms.layout.BlockedLevel(limits, false) >= 0
}
