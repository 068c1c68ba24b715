package client

import (
	"github.com/leased-io/leased/internal/limiter/cost"
	"github.com/leased-io/leased/lease"
)

// A request needs no credits of a limit that it does not draw on, so an exhausted limit admits it.
// A blocked key must be denied, or it could reserve 0 and settle any amount. Its request counts as
// one credit of a blocked limit, and is then denied, queued and remembered like any other. That
// credit is never spent: the end of the block changes the limits, and requeueLocked resolves the
// cost again. The cluster applies the same rule to direct decisions.

func isFree(resolved lease.Cost) bool { return cost.IsFree(resolved) }

// resolveCostLocked is layout.resolve, but the request of a blocked key draws on a blocked limit.
func (l *Limiter) resolveCostLocked(dst lease.Cost, r Request, h held) error {
	err := l.layout.resolve(dst, r, h)
	if err == nil && !h.isAdmitted() && l.hasOwnLimitsLocked() {
		l.layout.DrawOnBlock(dst, l.layout.Limits(), l.shadowModeLocked())
	}
	return err
}

// hasOwnLimitsLocked reports whether the layout has the settings of the limiter's key. A key
// without a session has the limits for all keys.
func (l *Limiter) hasOwnLimitsLocked() bool { return l.keys == nil || l.holder.Session() != 0 }

// decideFreeLocked decides on a cost that is free after resolveCostLocked. A key without a session
// opens one first, because it may be blocked.
func (l *Limiter) decideFreeLocked(now lease.Reading, free lease.Cost) Decision {
	switch {
	case l.isDown(now):
		return l.outageDecisionLocked(now, free)
	case l.hasOwnLimitsLocked():
		return l.allowedFreeLocked(now)
	}
	l.key.promoted = true
	return l.explainLocked(now, lease.Pending, free)
}
