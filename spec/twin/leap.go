package twin

import (
	"math"
	"slices"

	"github.com/leased-io/leased/trace"
)

// overdue is the violation of a leap that is due and has not taken effect.
func (m *model) overdue() *Violation {
	c := &m.calendar
	if c.at == 0 || c.at > m.T {
		return nil
	}
	v := refuse("Leap", "Missed", "the leap that was announced for %d does not take effect at %d",
		c.at, m.T)
	v.Events = []Located{m.entry.at, c.announced}
	return v
}

// announceLeap checks the announcement of a leap or a rewind (CalendarLeap!LeapAts, MayAnnounce).
func (m *model) announceLeap(at *Located) *Violation {
	e, c := &at.Event, &m.calendar
	m.entry.begun = true
	switch {
	case !c.set:
		return refuse("Announce", "Set", "a leap is announced, and the calendar is not set")
	case c.at > 0 && c.at <= m.T:
		return m.overdue()
	case e.By == 0 || e.By < 0 && m.version < countsLeases || e.Off != c.off:
		return refuse("Announce", "Offset", "a leap by %d from offset %d is announced; the offset is %d",
			e.By, e.Off, c.off)
	case c.at > 0 && m.version < countsLeases:
		return refuse("Announce", "One", "a second leap is announced for %d, and one is for %d",
			e.Until, c.at)
	case e.Until < m.earliestLeap():
		return refuse("Announce", "Notice", "a leap is announced at %d for %d; leases that know "+
			"nothing of it last up to %d", m.T, e.Until, m.earliestLeap())
	}
	c.at, c.by, c.announced = e.Until, e.By, *at
	m.endExtendedLeases(c.at)
	m.counts.step(announces)
	return nil
}

// leap checks a leap or a rewind that takes effect (CalendarLeap!Commit, Calendars).
func (m *model) leap(at *Located) *Violation {
	e, c := &at.Event, &m.calendar
	if v := m.endBatch(); v != nil {
		return v
	}
	switch {
	case !e.OK:
		return m.announceLeap(at)
	case e.By < 1 && (c.by >= 0 || e.By != c.by) || e.Off != c.off+e.By:
		return refuse("Leap", "Offset", "calendar time leaps by %d from offset %d to %d", e.By, c.off,
			e.Off)
	case c.set && (c.at == 0 || c.at > m.T && m.earliestLeap() > m.T):
		return refuse("Leap", "Due", "calendar time leaps at %d, and the leap is announced for %d", m.T,
			c.at)
	case c.set && e.By != c.by:
		return refuse("Leap", "By", "calendar time leaps by %d, and %d were announced", e.By, c.by)
	}
	if c.at > m.T {
		m.endExtendedLeases(m.T)
	}
	if c.set {
		m.rebaseLimits(min(c.at, m.T))
		m.counts.step(leaps)
	} else {
		m.entry.begun = true
		m.counts.step(setsCalendar)
	}
	if n := &m.entry; c.set && m.version >= countsLeases { // rolls may follow, even after commands
		n.begun, n.aligned, n.rollEnd, n.rollLimit, n.granting = false, false, 0, 0, nil
	}
	c.set, c.off, c.at, c.by = true, e.Off, 0, 0
	m.nextEnd = 0 // windows of aligned limits end earlier
	return nil
}

// earliestLeap returns the instant by which all current leases of aligned limits have ended (K2).
func (m *model) earliestLeap() int64 {
	if m.version >= countsLeases {
		earliest := m.T
		for _, g := range m.leases {
			if g.delaysLeap() {
				earliest = max(earliest, g.ends)
			}
		}
		return earliest
	}
	earliest := m.T + longestAligned
	for _, l := range m.inForce {
		if l.zone != nil {
			earliest = max(earliest, l.lastExpiry)
		}
	}
	return earliest
}

// endExtendedLeases notes that no lease of an aligned limit is outstanding after t.
func (m *model) endExtendedLeases(t int64) {
	for _, l := range m.inForce {
		if l.zone != nil {
			l.lastExpiry = min(l.lastExpiry, t)
		}
	}
}

// delaysLeap reports whether a lease is of an aligned limit and, by the log, can be spent until it
// ends. A checkpoint has only an upper bound of that end, and a debt's repayment has no holder.
func (g *lease) delaysLeap() bool {
	s := g.session
	if l := g.limit; l == nil || l.align == "" || l.gone && l.retired == nil {
		return false // a tombstone covers the leases of a limit that did not retire
	}
	return !g.revived && s.owes.limit == 0 &&
		g.returned < g.amount && !g.settled && !s.closed &&
		(g.direct == nil || g.direct.id.serial >= s.batches.floor)
}

// rewind records that calendar time was from at the cluster time at, and was then rewound.
type rewind struct{ at, from int64 }

// The parameters of the rule for leaps that undo a rewind: see spec/trace-format.md.
const (
	maxRewinds        = 16
	undoTolerance     = 15 * 60 * nanos
	earlyStartDivisor = 24
)

// rebaseLimits gives new bounds to the windows that the announced leap, which takes effect at an
// instant, does not end: all for a rewind, and those that a leap resumes by undoing one (K8).
func (m *model) rebaseLimits(at int64) {
	c := &m.calendar
	off := c.off + c.by
	target := at + off
	reached := func(r rewind) bool { return off >= r.from-r.at-undoTolerance }
	undone := slices.IndexFunc(c.rewinds, func(r rewind) bool {
		return reached(r) && off <= r.from-r.at+undoTolerance
	})
	for _, l := range m.inForce {
		if l.zone == nil {
			continue
		}
		begin := l.zone.Begin(l.align, target)
		if c.by < 0 || undone >= 0 && target >= l.over &&
			begin <= max(c.rewinds[undone].from, l.start()+c.slowed+off+l.per/earlyStartDivisor) {
			l.rebased, l.rebasedStart = true, l.start()
			l.shift, l.over = l.number-begin/nanos, l.zone.Next(l.align, target)
		}
	}
	if c.by < 0 {
		c.rewinds = slices.Insert(c.rewinds[:min(len(c.rewinds), maxRewinds-1)], 0,
			rewind{at: at, from: at + c.off})
	} else {
		c.rewinds = slices.DeleteFunc(c.rewinds, reached)
	}
}

// upgrading reports whether the entry raises the version. Its commands may follow either rules.
func (m *model) upgrading() bool { return m.entry.at.Event.Version > 0 }

// staleAt returns when calendar time plus the announced leap reaches the end of the limit's window,
// or MaxInt64. From then on the window is stale, and grants nothing (CalendarLeap!Stale: K7).
func (l *limit) staleAt() int64 {
	if l.zone == nil || l.calendar.by <= 0 || l.m.version < countsLeases {
		return math.MaxInt64
	}
	return l.end() - l.calendar.by
}

// denyStale checks the retry time of a denial in a stale window: the leap, or the start of the next
// window if that is earlier and not stale. Other reasons to wait may postpone it.
func (m *model) denyStale(l *limit, e *trace.Event) *Violation {
	c := l.calendar
	opens := min(c.at, l.end())
	if l.over+c.by >= l.zone.Next(l.align, l.over) {
		opens = c.at
	}
	exact := !l.empty() && l.late == 0 && !m.upgrading()
	if e.TTL < 1 || exact && e.TTL != opens-m.T {
		return refuse("Deny", "Stale", "a denial in a stale window is told %d ns; the limit opens in %d",
			e.TTL, opens-m.T)
	}
	m.counts.of(l, denies, 1)
	return nil
}
