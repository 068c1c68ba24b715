package ledger

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

func (l *Limit) retryAfterV9(
	key string, ask lease.Ask, d *budget.Division,
) (retry time.Duration, estimated bool) {
	now := l.now()
	if until := l.blockedUntil(key); until > 0 {
		return min(until.Sub(now), budget.MaxWait), until == never
	}
	estimated = l.ledger.rules.RetryGuess && l.sharing != nil
	account, need := l.accounts.get(key), l.requiredCredits(key, ask)
	if l.sharing == nil || l.remaining(account, key, now) < max(1, need) {
		at, guess := l.pollForParts(l.retryAt(account, key, ask, now), now)
		return at.Sub(now), estimated || guess
	}
	return d.Opens(now, need).Sub(now), estimated
}

func (l *Limit) denialAtV9(key string, ask lease.Ask, t budget.Instant) (d lease.Denial, _ Reason) {
	l, d.Limit = l.fastViewAt(t), ask.Limit
	if until := l.blockedUntil(key); until > 0 {
		d.RetryAfter, d.Guess = min(until.Sub(t), budget.MaxWait), until == never
		return d, ReasonBlocked
	}
	account := l.accountAt(key, t)
	at, guess := l.pollForParts(l.retryAt(&account, key, ask, t), t)
	d.RetryAfter, d.Guess = min(at.Sub(t), budget.MaxWait), guess || l.sharing != nil
	if l.Closed() || l.isStale(t) {
		return d, ReasonOpening
	}
	return d, ReasonUsedUp
}

func (l *Limit) refilledAtV9(key string, ask lease.Ask, t budget.Instant) (budget.Instant, bool) {
	if l = l.fastViewAt(t); l.Closed() || len(l.predecessors) > 0 || l.load != nil {
		return 0, false
	}
	return l.refilledAt(l.accountAt(key, t), key, l.requiredCredits(key, ask)), true
}

func (l *Limit) readyAtV9(key string, need budget.Credits, t budget.Instant) budget.Instant {
	t = max(t, l.now())
	l = l.fastViewAt(t)
	if until := l.blockedUntil(key); until > 0 {
		return until
	}
	bound := l.ForKey(key).Capacity()
	if need > bound {
		return never
	}
	need = min(bound, max(1, need)+l.debtAt(key, t))
	a := l.accountAt(key, t)
	if l.remaining(&a, key, t) >= need {
		return t
	}
	return l.availableAtUncapped(&a, key, need, t)
}

// retryAt returns when to repeat an ask for which key's account, advanced to t, has too little. For
// an ask without TTL, a token bucket looks no further than the end of its window.
func (l *Limit) retryAt(
	a *budget.Account, key string, ask lease.Ask, t budget.Instant,
) budget.Instant {
	var at budget.Instant
	if need := l.requiredCredits(key, ask); ask.TTL > 0 {
		at = l.availableAtUncapped(a, key, need, t)
	} else {
		at = l.availableAt(a, key, need, t)
	}
	// An account that is unused, but reserved for waiters, is ready when they have been served.
	pollAt := t.Add(l.spec.Span() / slotRetriesPerPeriod)
	if at <= t || l.spec.Concurrent() && !l.Closed() && pollAt < at {
		return pollAt
	}
	return at
}

// availableAt returns when key's account a, advanced to t, may have need credits if nothing is
// granted or returned until then. For a fixed window that is the end of the window. A closed limit
// opens with its first window that begins at or after closedUntil.
func (l *Limit) availableAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	need = max(1, need)
	if l.load != nil && !l.Closed() {
		return l.availableAtWithParts(a, key, need, t)
	}
	return l.availableAtWithoutParts(a, key, need, t)
}

// availableAtWithoutParts is availableAt for a positive need, if no parts count.
func (l *Limit) availableAtWithoutParts(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	switch {
	case l.spec.Align != "" && (l.Closed() || len(l.predecessors) == 0):
		return l.alignedAvailableAt()
	case l.Closed():
		return l.endOf(l.windowAt(l.closedUntil - 1))
	case l.spec.FirstHit:
		return l.firstHitAvailableAt(a, key, need, t)
	case l.hasExpiringOffset(key, t):
		return l.availableAtWithOffset(a, key, need, t)
	case len(l.predecessors) > 0 && l.spec.Independent() && l.ledger.rules.InheritedRetries:
		return l.fixedWindowAvailableAt(a, key, need, t)
	case len(l.predecessors) > 0:
		return l.availableAtWithPredecessors(a, key, need, t)
	case l.spec.TrailingWindows() > 0:
		return l.slidingAvailableAt(a, key, need, t)
	default:
		return l.ForKey(key).ReadyAt(*a, need, l.windowEnd())
	}
}

// availableAtUncapped is availableAt, except that a token bucket looks beyond the end of its
// window. A closed one with parts does not, because they may be released before it opens.
func (l *Limit) availableAtUncapped(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	at := l.availableAt(a, key, need, t)
	if l.spec.Refills() && at == l.windowEnd() && (l.load == nil || !l.Closed()) {
		return max(at, l.refilledAt(*a, key, max(1, need)))
	}
	return at
}

// refilledAt returns when key's token bucket a, advanced to the present, has need credits if
// nothing is granted or returned until then. Leased credits free capacity when the window ends.
func (l *Limit) refilledAt(a budget.Account, key string, need budget.Credits) budget.Instant {
	if l.load != nil {
		return l.refilledAtWithParts(a, key, need)
	}
	if l.hasExpiringOffset(key, a.At) {
		return l.availableAtWithOffset(&a, key, need, a.At)
	}
	spec, end := l.ForKey(key), l.windowEnd()
	if at := spec.ReadyAt(a, need, end); at < end {
		return at
	}
	return spec.ReadyAt(spec.Advance(a, l.effectiveRates(key), end, end), need, never)
}
