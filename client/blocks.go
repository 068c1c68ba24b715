package client

import (
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/lease"
)

// The request of a blocked key counts as one credit of a blocked limit (see package blocks), and is
// then denied, queued and remembered like any other. That credit is never spent: the end of the
// block changes the limits, and requeueLocked resolves the cost again. The cluster applies the same
// rules to direct decisions.

func isFree(cost lease.Cost) bool { return blocks.IsFree(cost) }

// resolveCostLocked is layout.resolve, but the request of a blocked key draws on a blocked limit.
func (l *Limiter) resolveCostLocked(dst lease.Cost, r Request, h held) error {
	err := l.layout.resolve(dst, r, h)
	if err == nil && l.layout.HasBlocked() && !h.isAdmitted() && l.hasOwnLimitsLocked() {
		l.layout.DrawOnBlock(dst, l.layout.Limits(), l.shadowModeLocked())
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
		return l.outageDecisionLocked(now, cost)
	case l.hasOwnLimitsLocked():
		return l.allowedFreeLocked(now)
	}
	l.key.promoted = true
	return l.explainLocked(now, lease.Pending, cost)
}

// rememberedBlockLocked returns the block of a key without a session, for a cost that shadow mode
// would admit without the cluster. Only a session's limits show that the key is blocked.
func (l *Limiter) rememberedBlockLocked(now lease.Reading, cost lease.Cost) (Decision, bool) {
	if l.hasSessionLocked() {
		return Decision{}, false
	}
	block, blocked := l.knownKeyBlock(l.key.id)
	if blocked {
		l.wakeLocked() // the session will show which limits are still blocked
	}
	return block, blocked && !l.mayEscapeBlockLocked(now, block, cost)
}
