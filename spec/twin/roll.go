package twin

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/trace"
)

// roll is T entering another window of a limit (R4; WindowLease!Commit). The rolls of an entry come
// before its commands, in the order of the windows' ends.
func (m *model) roll(e *trace.Event) *Violation {
	l := m.limits[e.Limit]
	switch {
	case l == nil:
		return refuse("Roll", "InForce", "limit %d rolled, and is not in force", e.Limit)
	case l.end() > m.T:
		return refuse("Roll", "Due", "limit %d rolled into window %d; its window ends at %d, and it "+
			"is %d", e.Limit, e.Window, l.end(), m.T)
	case e.Window != l.windowAt(m.T):
		return refuse("Roll", "Window", "limit %d rolled into window %d; at %d it is in window %d of "+
			"%d ns", e.Limit, e.Window, m.T, l.windowAt(m.T), l.span)
	}
	n := &m.entry
	switch aligned := l.zone != nil; {
	case n.begun:
		return refuse("Roll", "First", "limit %d rolls after the entry has begun to do other things",
			l.serial)
	case n.aligned && !aligned, n.aligned == aligned && (l.end() < n.rollEnd ||
		l.end() == n.rollEnd && l.serial <= n.rollLimit):
		return refuse("Roll", "Order", "limit %d, whose window ended at %d, rolls after limit %d, %d",
			l.serial, l.end(), n.rollLimit, n.rollEnd)
	default:
		n.rollEnd, n.rollLimit, n.aligned = l.end(), l.serial, aligned
	}
	if e.Window > l.number+1 && (l.zone == nil || (e.Window-l.shift)*nanos > l.over) {
		m.counts.step(rollsFar)
	} else {
		m.counts.step(rolls)
	}
	return m.enter(l)
}

// enter puts a limit into the window of T, and closes the one before.
func (m *model) enter(l *limit) *Violation {
	w, left := l.current, l.number
	l.number, l.current, l.rebased = l.windowAt(m.T), nil, false
	l.enters()
	if l.zone != nil {
		l.over = l.zone.Next(l.align, m.T+m.calendar.off)
	}
	if m.successor.restoring {
		l.until = max(l.until, m.T+1)
	}
	l.starts()
	if v := l.kind.roll(m, w); v != nil {
		return v
	}
	if l.number != left {
		l.forgetCredits()
	}
	l.forgetBefore()
	l.forgetParts()
	l.forgetFolded()
	return m.closeWindow(w)
}

// rolled checks that a limit has rolled, if its window is over, before an entry does anything with
// it.
func (m *model) rolled(l *limit) *Violation {
	if l.end() > m.T {
		return nil
	}
	v := refuse("Roll", "Missed", "limit %d entered window %d at %d without a roll", l.serial,
		l.windowAt(m.T), m.T)
	v.Events = []Located{m.entry.at, l.at}
	return v
}

// finish checks at the end of an entry that it has done all that it must. If its last events are
// missing, the rolls may be among them.
func (m *model) finish() *Violation {
	if s := m.entry.replaying; s != nil && !m.entry.cut {
		return s.allTold()
	}
	if v := m.overdue(); v != nil && !m.entry.cut {
		return v
	}
	if m.T >= m.nextEnd {
		m.nextEnd = never
		for _, l := range m.inForce {
			v := m.rolled(l)
			if v != nil && m.entry.cut {
				v = m.enter(l)
			}
			if v != nil {
				return v
			}
			m.nextEnd = min(m.nextEnd, l.end())
		}
		for _, w := range m.dying {
			m.nextEnd = min(m.nextEnd, w.end)
		}
	}
	if m.entry.cut {
		return nil
	}
	if v := cmp.Or(m.endBatch(), m.allOwed()); v != nil {
		return v
	}
	return m.overridesLapsed()
}

// closeWindow marks w as left by the current entry: whatever was admitted on it must have been
// before (NoCarryOver).
func (m *model) closeWindow(w *window) *Violation {
	if w == nil {
		return nil
	}
	w.forget = m.T + m.horizon()
	w.old = m.version < countsSpent || m.entry.at.Event.Version > 0 // or it was so when that began
	// Timed leases and leases of slots outlive the window.
	for _, g := range w.leases {
		w.forget = max(w.forget, g.ends+m.horizon())
	}
	if v := m.closeTerm(w); v != nil {
		return v
	}
	m.forgetLeases(w)
	m.closeFolded(w)
	if len(w.leases) > 0 {
		m.closing = append(m.closing, w)
	} else {
		w.release()
	}
	return nil
}

// closeFolded closes the accounts of w whose leases were all folded while it was open.
func (m *model) closeFolded(w *window) {
	for _, a := range w.accounts {
		if a.live == 0 && !a.closed {
			m.closeAccount(a)
		}
	}
}

// release drops the lists of a closed window, so that a lease that refers to it does not keep all
// other accounts in memory. A sliding limit needs byKey as long as the window counts.
func (w *window) release() {
	w.leases, w.accounts, w.last = nil, nil, nil
	if w.limit.name != KindSliding {
		w.byKey = nil
	}
}

// closeTerm checks that the admissions in w were made before the current entry.
func (m *model) closeTerm(w *window) *Violation {
	w.closed = m.entry.now()
	for _, l := range w.last {
		at := l.at.located()
		if v := m.beforeRoll(w, &at, l.clock, l.since); v != nil {
			return v
		}
	}
	m.pools.dropLatest(w)
	return nil
}

// recycle forgets what can take no further step, after T has moved (WindowLease!Recycle): leases
// that nobody took a horizon after their windows, and sessions a horizon after their ends. It
// closes the windows of removed limits, which do not roll.
func (m *model) recycle() *Violation {
	if v := cmp.Or(m.expireTimed(), m.expireParts()); v != nil {
		return v
	}
	if m.T >= m.nextEnd {
		living := m.dying[:0]
		for _, w := range m.dying {
			if w.end > m.T {
				living = append(living, w)
			} else if v := m.closeWindow(w); v != nil {
				return v
			}
		}
		m.dying = living
	}
	for len(m.closing) > 0 && m.closing[0].forget <= m.T {
		w := m.closing[0]
		m.closing[0], m.closing = nil, m.closing[1:]
		m.forgetLeases(w)
		m.judgeStuck(w)
		// What is left was taken and is not over: it is forgotten by its holder, or with it.
		w.release()
	}
	for len(m.ended) > 0 && m.ended[0].forget <= m.T {
		s := m.ended[0]
		m.ended[0], m.ended = nil, m.ended[1:]
		if s.live > 0 || m.holdsParts(s) {
			s.forget = m.T + m.horizon()
			m.ended = append(m.ended, s)
			continue
		}
		if v := m.forgetSession(s); v != nil {
			return v
		}
	}
	return nil
}

// forgetSession forgets an ended session that has no leases.
func (m *model) forgetSession(s *session) *Violation {
	m.noteSessionEnd(s)
	m.keepFolded(s)
	delete(m.sessions, s.id)
	return m.everyLevel(s)
}

// forgetLeases forgets the leases of a closed window that are over, and keeps the others.
func (m *model) forgetLeases(w *window) {
	rest := w.leases[:0]
	for _, g := range w.leases {
		if m.isOver(g) {
			m.forget(g)
		} else {
			rest = append(rest, g)
		}
	}
	clear(w.leases[len(rest):])
	w.leases = rest
}

// isOver reports whether nothing more can be heard of a lease whose window is closed: its
// holder said so, or its process's file is at an end, or nobody took it for a horizon.
func (m *model) isOver(g *lease) bool {
	switch {
	case g.forgotten:
		return true
	case g.timed != nil && g.timedTerm.closed == nil:
		return false
	case g.slots != nil && g.slots.out > 0 && g.account.window.forget > m.T:
		return false // it may be kept or returned
	case g.state == leaseOffered:
		return g.account.window.forget <= m.T
	default:
		return g.doneWith()
	}
}

// forget ends the memory of a lease, after adding up what its holder may have done unseen.
func (m *model) forget(g *lease) {
	if g.forgotten {
		return
	}
	g.forgotten = true
	delete(m.leases, g.id)
	g.session.live--
	a := g.account
	if a == nil {
		return
	}
	if g.slots != nil {
		m.believes(g)
	}
	unknown := g.amount - g.admitted - max(g.givenUp, g.returned)
	untraced := g.session.process == nil || g.precedesFile()
	if g.revived && g.partial { // it is from the checkpoint
		unknown, untraced = 0, false
	}
	if untraced {
		m.noteUntraced(g, unknown)
	}
	switch p := g.session.process; {
	case g.state == leaseGone && !untraced || unknown <= 0 || g.slots != nil:
	case untraced:
		m.report.Untraced += unknown
		g.untraced = true
	case p.eof && !p.ended && !p.skipped:
		m.report.Unrecorded += unknown
		p.unrecorded += unknown
		a.tally.Unrecorded += unknown
	}
	m.shrink(g)
	a.live--
	if a.live == 0 && a.window.closed != nil {
		m.closeAccount(a)
	}
}

// shrink drops what a forgotten lease no longer needs. Its session may remember it for a while, and
// return it if it is of a sliding limit.
func (m *model) shrink(g *lease) {
	if g.slots != nil || g.state == leaseHeld {
		return
	}
	if g.timed != nil {
		m.pools.dropLatest(g.timedTerm)
		m.pools.terms.put(g.timedTerm)
		g.timed.moved = nil
	}
	m.pools.dropEvents(g.leaseDetails)
	g.leaseDetails = m.pools.noDetails
	if g.limit.name != KindSliding {
		g.account = nil
	}
}

// closeAccount reports a window of an account, of which everything is known.
func (m *model) closeAccount(a *account) {
	a.closed = true
	m.report.Windows++
	m.noteLimitFeatures(a.window.limit)
	m.judged(a)
	m.together(a)
	if f := m.report.Fullest; a.tally.Kind == KindWindow && (f == nil ||
		fuller(a.tally.Admitted, a.tally.Bound, f.Admitted, f.Bound)) {
		tally := a.tally
		m.report.Fullest = &tally
	}
	if m.opts.OnWindow != nil {
		m.opts.OnWindow(a.tally)
	}
}

// forgetAll closes the books at the end of the trace.
func (m *model) forgetAll() {
	for _, w := range m.openWindows() {
		m.closeFolded(w)
	}
	for _, g := range m.leasesOf(func(*lease) bool { return true }) {
		a := g.account
		m.forget(g)
		// Of a window that is still open when the log ends, the last lease closes the books.
		if a != nil && a.live == 0 && a.window.closed == nil {
			m.closeAccount(a)
		}
	}
}

// leasesOf returns those of which that is true, by their numbers.
func (m *model) leasesOf(is func(*lease) bool) (list []*lease) {
	for _, g := range m.leases {
		if is(g) {
			list = append(list, g)
		}
	}
	slices.SortFunc(list, func(a, b *lease) int { return cmp.Compare(a.id, b.id) })
	return list
}
