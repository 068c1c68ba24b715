package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// A closed limit grants nothing. A cluster that is restored from a backup has no record of the
// leases that the old cluster granted (the lost leases). Its limits are therefore closed until
// those leases have expired and their charges would have stopped counting. A limit that is removed
// while it is closed leaves a tombstone with its opening time.
//
// With Rules.BoundedClosure, the removed limit also records when the leases end, and is kept as
// long as its tombstone. Its successor counts from there. Earlier versions count from the
// tombstone, so that every replacement delays the opening.

// limitName identifies a limit across replacements.
type limitName struct{ budget, metric string }

// Closed reports whether the limit grants nothing yet, because earlier leases may still count.
func (l *Limit) Closed() bool { return l.closedUntil > 0 && l.windowStart() < l.closedUntil }

// ClosedFor returns for how long after now the limit stays closed.
func (l *Limit) ClosedFor(now budget.Instant) time.Duration {
	if l.closedUntil == 0 {
		return 0
	}
	return max(0, l.nextWindowFrom(l.closedUntil).Sub(now))
}

// Close closes each limit for as long as a new one would be, after the Origin has changed.
func (ld *Ledger) Close() {
	for _, l := range ld.limits { // in any order
		if l.retirement == nil {
			l.setClosedUntil(ld.initialClosedUntil(l.budget, l.spec, l.phase))
			l.updateLostLeasesEnd(true)
			l.rates.DeferDrain = l.closedUntil > 0 && l.spec.Refills()
		}
	}
}

// setClosedUntil closes the limit in the windows that begin before until.
func (l *Limit) setClosedUntil(until budget.Instant) {
	l.closedUntil = until
	if !l.Closed() {
		l.closedUntil = 0
	}
}

// initialClosedUntil returns Limit.closedUntil for a new limit. For an aligned limit, initAlignment
// still has to compare it with the calendar.
func (ld *Ledger) initialClosedUntil(
	name string, target budget.Limit, phase time.Duration,
) budget.Instant {
	until := ld.tombstones[limitName{name, target.Metric}]
	if until > 0 && ld.rules.RetiredLimits {
		// The new limit counts earlier spending for the duration of its Memory.
		until = max(until, ld.lostLeasesEnd(limitName{name, target.Metric}).Add(target.Memory()))
	}
	until = ld.closedUntilAfterRestore(name, target, until)
	if target.Align != "" {
		return until
	}
	if start := target.End(target.WindowAt(ld.now.Add(phase)) - 1).Add(-phase); start >= until {
		return 0
	}
	return until
}

// closedUntilAfterRestore adjusts until, the opening time of a new limit, for a restore.
func (ld *Ledger) closedUntilAfterRestore(
	name string, l budget.Limit, until budget.Instant,
) budget.Instant {
	switch {
	case ld.origin().isResumed(name, l), ld.origin().waitsBriefly(name):
		until = 0
	case ld.origin().isRestoring():
		until = max(until, ld.now+1)
	}
	return max(until, ld.origin().chargesExpireAt(name, l))
}

// keepClosedDuringRestore keeps the limit closed in the window that it is about to enter, during a
// restore.
func (l *Limit) keepClosedDuringRestore() {
	if l.ledger.origin().isRestoring() {
		l.closedUntil = max(l.closedUntil, l.now()+1)
	}
}

// lostLeasesEnd returns when the lost leases behind a tombstone expire, or 0 if there is no
// tombstone.
func (ld *Ledger) lostLeasesEnd(name limitName) budget.Instant {
	end, until := budget.Instant(0), ld.tombstones[name]
	for _, l := range ld.retiredByName[name] {
		end = max(end, l.lostLeasesEnd)
	}
	return min(cmp.Or(end, until), until)
}

// updateLostLeasesEnd updates Limit.lostLeasesEnd of a limit that was just created or changed.
func (l *Limit) updateLostLeasesEnd(created bool) {
	if !l.ledger.rules.BoundedClosure || l.closedUntil == 0 {
		return
	}
	if created {
		l.lostLeasesEnd = l.ledger.lostLeasesEnd(limitName{l.budget, l.spec.Metric})
	} else if l.lostLeasesEnd == 0 { // it was closed before version 8
		return
	}
	if until := l.ledger.origin().chargesExpireAt(l.budget, l.spec); until > 0 {
		l.lostLeasesEnd = max(l.lostLeasesEnd, until.Add(-l.spec.Memory()))
	}
}

// extendClosedUntil keeps a closed token bucket that was just changed closed until it has refilled,
// at its new rate, from the end of the lost leases. That end is unknown before version 8.
func (l *Limit) extendClosedUntil() {
	if l.spec.Refills() && l.lostLeasesEnd > 0 && !l.ledger.origin().isResumed(l.budget, l.spec) {
		l.closedUntil = max(l.closedUntil, l.lostLeasesEnd.Add(l.spec.Memory()))
	}
}

// addTombstone records the opening time of a limit that retires while closed, for its successors.
func (l *Limit) addTombstone() {
	if l.closedUntil <= l.now() {
		l.lostLeasesEnd = 0
		return
	}
	name := limitName{l.budget, l.spec.Metric}
	until := max(l.ledger.tombstones[name], l.closedUntil)
	l.ledger.tombstones[name], l.ledger.purgeAt = until, min(l.ledger.purgeAt, until)
	if l.ledger.rules.BoundedClosure {
		l.lostLeasesEnd = cmp.Or(l.lostLeasesEnd, until)
		l.retirement.keepUntil = max(l.retirement.keepUntil, until)
	}
}

// removeLegacy removes the limit without Rules.RetiredLimits, and leaves a tombstone. The tombstone
// lasts until the limit's charges stop counting, or until its opening time if that is later.
func (l *Limit) removeLegacy() {
	l.detachOverrides()
	name := limitName{l.budget, l.spec.Metric}
	l.ledger.tombstones[name] = max(l.ledger.tombstones[name], l.chargesExpireAt(), l.closedUntil)
	l.ledger.purgeAt = min(l.ledger.purgeAt, l.ledger.tombstones[name])
	delete(l.ledger.limits, l.serial)
	l.ledger.expiryEpoch++
	l.rollHeap().Remove(l.heapIndex)
	l.emitRemoved()
	l.releaseMemory()
}

// purgeTombstones removes the tombstones that have expired.
func (ld *Ledger) purgeTombstones() {
	ld.purgeAt = never
	for name, until := range ld.tombstones { // in any order: it only deletes, and takes a minimum
		if until <= ld.now {
			delete(ld.tombstones, name)
		} else {
			ld.purgeAt = min(ld.purgeAt, until)
		}
	}
}

// Resume opens the long limits of the named budget, or of all budgets if only is empty, after the
// Origin has recorded that. It returns the names of the budgets in which a limit opens earlier as a
// result, sorted.
func (ld *Ledger) Resume(only string) (changed []string) {
	ld.capTombstones(only, ld.now.Add(budget.LongPeriod))
	if ld.emit != nil {
		ld.emit(trace.Event{Kind: trace.KindResume, Budget: only})
	}
	for _, name := range slices.Sorted(maps.Keys(ld.byBudget)) {
		for _, l := range ld.byBudget[name] {
			if (only == "" || only == name) && l.shortenClosedUntil() {
				changed = append(changed, name)
			}
		}
	}
	return slices.Compact(changed)
}

// capTombstones caps the expiry of every tombstone, and every Limit.lostLeasesEnd, at latest. It
// changes those of the named budget, or of all budgets if only is empty.
func (ld *Ledger) capTombstones(only string, latest budget.Instant) {
	for name, until := range ld.tombstones { // in any order, like the limits
		if only == "" || only == name.budget {
			ld.tombstones[name] = min(until, latest)
			ld.purgeAt = min(ld.purgeAt, ld.tombstones[name])
		}
	}
	for _, l := range ld.limits {
		if only == "" || only == l.budget {
			l.lostLeasesEnd = min(l.lostLeasesEnd, latest)
		}
	}
}

// shortenClosedUntil makes the limit open no later than a new limit would, and reports whether its
// opening time changed.
func (l *Limit) shortenClosedUntil() bool {
	until := l.ledger.initialClosedUntil(l.budget, l.spec, l.phase)
	// A short limit may be waiting for the leases of another one, which it replaced.
	if !l.spec.Long() && !l.ledger.origin().waitsBriefly(l.budget) {
		until = max(until, l.now().Add(budget.LongPeriod+l.spec.Memory()))
	}
	if until >= l.closedUntil {
		return false
	}
	l.setClosedUntil(until)
	l.ledger.emitResume(l.serial, until)
	return true
}

// ClosedLimit is a closed limit that a Resume would open, or open earlier.
type ClosedLimit struct {
	Budget  string
	Keyed   bool
	Limit   budget.Limit // effective for keys without settings
	OpensIn time.Duration
	// Used is what the backup's usage takes of a limit without keys, and Credit what its unspent
	// credit adds.
	Used, Credit budget.Credits
}

// ClosedStatus describes the limit at now if it is closed and Resume would open it earlier. Resumed
// is the origin as it would be then.
func (l *Limit) ClosedStatus(now budget.Instant, resumed *Origin) (ClosedLimit, bool) {
	if l.closedUntil == 0 || l.closedUntil <= resumed.chargesExpireAt(l.budget, l.spec) {
		return ClosedLimit{}, false
	}
	l = l.fastViewAt(now)
	keepsWaiting := !resumed.waitsBriefly(l.budget) && !l.spec.Long() && // see shortenClosedUntil
		l.closedUntil <= now.Add(budget.LongPeriod+l.spec.Memory())
	if !l.Closed() || keepsWaiting {
		return ClosedLimit{}, false
	}
	closed := ClosedLimit{Budget: l.budget, Keyed: l.keyspec.keyed, Limit: l.spec,
		OpensIn: l.ClosedFor(now)}
	if !closed.Keyed {
		closed.Used, closed.Credit = l.Status("", now).Used, l.unspentCredit("", now)
	}
	return closed, true
}
