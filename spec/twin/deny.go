package twin

import "github.com/leased-io/leased/trace"

// deny refuses a request: some need of it is more than is left. To the specification it is a
// request that was lost.
func (m *model) deny(at *Located) *Violation {
	e := &at.Event
	m.report.Denials++
	s, l, v := m.decided("Deny", e)
	if v != nil {
		return v
	}
	if e.Seq <= s.decided {
		return refuse("Deny", "Once", "request %d of session %d was denied after request %d was decided",
			e.Seq, s.id, s.decided)
	}
	denial := *e
	denial.Kept = max(0, e.Kept) + l.loweredBy(e)
	if v := m.justified(l, &denial); v != nil {
		return v
	}
	if v := m.wasSent("Deny", s, at); v != nil {
		return v
	}
	s.decided, s.charged, s.round = e.Seq, s.charged[:0], 0
	return nil
}

// justified checks what a denial says is left, and when it says that there will be more.
func (m *model) justified(l *limit, e *trace.Event) *Violation {
	if l.blocks(e.Key) || l.mayBlock(e.Key) && e.Amount == 0 && m.endsBlock(l, e) {
		return m.denyBlocked(l, e)
	}
	if l.staleAt() <= m.T && e.Amount == 0 {
		return m.denyStale(l, e)
	}
	left, loose := max(0, l.kind.left(e.Key)), l.kind.loose() || l.parts.merged
	if l.empty() {
		left = 0
	}
	// The leader's queue has reserved e.Kept.
	left = max(0, left-max(0, e.Kept)-l.parts.reservedAt(m.T))
	// A shared limit may withhold what is left from some who ask, for others.
	late := l.isLate()
	withheld := e.Amount >= 0 && (l.shares && e.Amount < left || late && e.Amount <= left)
	if v := m.waits(l, e, withheld); v != nil {
		return v
	}
	switch {
	case withheld:
	case e.Amount != left && (!loose || e.Amount < 0 || e.Amount > left),
		e.Amount < min(left, l.leastLeft(e.Key)-max(0, e.Kept)):
		return refuse("Deny", "Left", "a denial says that %d credits are left; there are %d", e.Amount,
			left)
	case left == l.kind.full(e.Key) && !loose && l.credited(e.Key) == 0:
		return refuse("Deny", "Short", "a request is denied; all %d of limit %d are left", left, l.serial)
	}
	switch {
	case withheld && late:
		m.counts.refused(deniedByOld)
	case withheld:
		m.counts.refused(deniedByShare)
	case l.empty():
		m.counts.refused(deniedByEmpty)
	case left == 0:
		m.counts.refused(deniedByNone)
	default:
		m.counts.refused(deniedByNeed)
	}
	return nil
}

// waits are the guards of a denial that are about how long it tells to wait: until there is more;
// or, of what is withheld, until some time in the window, or until what is charged now, or to
// limits before, counts no more.
func (m *model) waits(l *limit, e *trace.Event, withheld bool) *Violation {
	latest := l.kind.counted()
	if l.isLate() {
		latest = max(latest, l.late+l.span+l.kind.memory(l.amount))
		if l.zone != nil && m.version >= exactAlignedRetries {
			latest = max(latest, l.firstStartFrom(l.late))
		}
	}
	for _, g := range l.parts.own {
		latest = max(latest, g.countsUntil()+l.kind.memory(l.amount))
	}
	ok, taken := l.kind.waits(e.Key, m.T, e.TTL)
	if k, timed := l.kind.(timedKind); timed && m.version >= timedLeases && !l.empty() {
		latest = max(latest, max(l.lastExpiry, m.T+m.longestTimed(l))+l.kind.memory(l.amount))
		// An older client's request is told the end of a bucket's window at the latest.
		if exact, is := k.frees(e.Key, m.T, e.TTL); e.Timed && (exact || l.name == KindSliding) {
			ok, taken = exact, is
		}
	}
	switch {
	case e.Kept > 0 && e.TTL >= 0: // the waiters before it may need more than the limit has
		taken = denies
	case e.Direct && e.TTL >= 1 && e.TTL <= latest-m.T: // it expects charges to be confirmed soon
		taken = denies
	case e.TTL >= 1 && (l.hasOwnRetryTimes(e.Key) || l.partsExplainRetry(e, latest)):
		taken = denies
	case m.version >= exactAlignedRetries && l.postponedByLeap(m.T+e.TTL):
		taken = denies
	case withheld && (e.TTL < 1 || e.TTL > latest-m.T):
		return refuse("Deny", "Withheld", "the denial was told to last %d ns; what is withheld from "+
			"it at %d is free in %d at most", e.TTL, m.T, latest-m.T)
	case withheld:
		taken = denies
	case l.empty() && !ok:
		return refuse("Deny", "Opens", "a denial is told %d ns; the limit opens in %d", e.TTL,
			l.opens()-m.T)
	case l.empty():
		taken = deniesEmpty
	case !ok:
		return refuse("Deny", l.kind.rules().waits, "the denial was told to last %d ns; at %d there "+
			"is no more left then than a nanosecond earlier, and the window is over at %d", e.TTL, m.T,
			l.end())
	}
	m.counts.of(l, taken, 1)
	return nil
}

// hasOwnRetryTimes reports whether key's retry times depend on a credit or on a rate of its own.
// The checker does not recompute those.
func (l *limit) hasOwnRetryTimes(key string) bool {
	return l.hasKeyRates() || l.name != KindWindow && l.credited(key) > 0
}
