package ledger

import "github.com/leased-io/leased/budget"

// A first-hit limit has a window for each account: see budget.Limit.FirstHitEnd. All of its charges
// are timed and end with that window, and no report or confirmation shortens them. A window stays
// open if its charges are refunded, and only a reset ends it early.

// enterFirstHitWindow opens a window for an account of the current table unless it has one, and
// returns the window's end. The account must be advanced to the present.
func (l *Limit) enterFirstHitWindow(a *budget.Account) budget.Instant {
	a.At = l.spec.FirstHitEnd(a, l.now())
	l.retainTimed(a.At)
	return a.At
}

// endFirstHitWindow ends key's window, whose charges a reset has cancelled.
func (l *Limit) endFirstHitWindow(key string) {
	if l.accountAt(key, l.now()).At > l.now() {
		l.latestAccount(key).At = 0
		l.emitCredit(key, creditEffect{reset: true})
	}
}

// firstHitWindowEnd returns the end of key's window for a status, or now if it has none. Its
// account a was advanced to now. Usage that is inherited from a replaced limit, or that a reset
// could not cancel, extends the result to at most one period from now. Inherited parts take that
// whole period.
func (l *Limit) firstHitWindowEnd(
	a *budget.Account, key string, now budget.Instant,
) budget.Instant {
	end := max(now, a.At)
	if len(l.predecessors) == 0 && l.load == nil && l.offsetOf(key) == nil ||
		l.reportedUsage(a, key, now) == 0 {
		return end
	}
	inherited := l.spec.Expiry(now, l.spec.Per)
	if l.partsCharged(now) == 0 {
		inherited = min(inherited, l.netChargesAllow(a, key, l.ForKey(key).Capacity(), now))
	}
	return max(end, inherited)
}

// firstHitAvailableAt is availableAt for an open first-hit limit.
func (l *Limit) firstHitAvailableAt(
	a *budget.Account, key string, need budget.Credits, t budget.Instant,
) budget.Instant {
	if len(l.predecessors) == 0 && l.offsetOf(key) == nil || l.remaining(a, key, t) >= need {
		return max(t, a.At)
	}
	return max(t, l.netChargesAllow(a, key, need, t))
}

// importFirstHitWindow restores the usage of a key, unless the key has an open window.
func (l *Limit) importFirstHitWindow(key string, c budget.CarriedCharge) {
	if l.NeedsAccount(key) {
		l.ledger.accounts++
	}
	a := l.writableAccount(key, l.now())
	if a.At > l.now() {
		return
	}
	a.At = l.spec.Expiry(l.now(), c.For)
	a.Timed.Add(l.enterFirstHitWindow(a), c.N)
	a.Peak = max(a.Peak, c.N)
	l.counters.granted += c.N
}

// continuesFirstHit reports whether l counts the charges of a retired first-hit limit even where
// they are covered, because only they record when a key's window ends. A successor with a shorter
// period is excluded, since it may replace a sibling of that limit.
func (l *Limit) continuesFirstHit(old *Limit) bool {
	return l.spec.FirstHit && old.spec.FirstHit && l.spec.Per >= old.spec.Per
}
