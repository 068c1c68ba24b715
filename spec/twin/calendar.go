package twin

import (
	"github.com/leased-io/leased/spec/twin/calendar"
	"github.com/leased-io/leased/trace"
)

// longestAligned is how long a lease of an aligned limit may last, and so how far ahead a leap is
// announced at least (CalendarLeap: MaxLease).
const longestAligned = int64(60_000_000_000)

// longestExtended is how long an extended lease of an aligned limit may last. Such leases exist
// from the cluster version extendsLeases on.
const (
	longestExtended = 5 * longestAligned
	extendsLeases   = 8
)

// countsLeases is the cluster version from which a leap waits only for outstanding leases, a stale
// window grants nothing, and calendar time can be rewound.
const countsLeases = 9

// nanos is a second: windows of aligned limits are named by the second that they begin at.
const nanos = 1_000_000_000

// almanac is the calendar clock of CalendarLeap: off and leap.
type almanac struct {
	set       bool
	off       int64 // calendar time less cluster time
	slowed    int64 // by how much calendar time was ever slowed down
	at, by    int64 // the leap that is announced; at 0: none
	announced Located
	was       int64 // cluster time before the entry, less what was slowed down since
	zones     map[string]*calendar.Zone
	rewinds   []rewind // those that no leap has undone or passed, newest first
}

func (c *almanac) zone(name string) *calendar.Zone {
	if name == "UTC" {
		return calendar.UTC
	}
	return c.zones[name]
}

// aligned is what a limit has that follows the calendar.
type aligned struct {
	calendar *almanac
	zone     *calendar.Zone // nil: it does not
	over     int64          // when its window ends, in calendar time
	shift    int64          // a window's number less the second at which it begins
	// rebased says that its window has got new bounds (K8). rebasedStart is limit.start from before.
	rebased      bool
	rebasedStart int64
}

// enterCalendar puts a limit that comes into force on the calendar, if it follows that.
func (m *model) enterCalendar(l *limit) *Violation {
	if l.align == "" {
		return nil
	}
	l.calendar, l.zone = &m.calendar, m.calendar.zone(l.zoneName)
	if !m.calendar.set || l.zone == nil {
		return refuse("PutLimit", "Calendar", "limit %d follows the %s in %s, and the log has not told "+
			"of that", l.serial, l.align, l.zoneName)
	}
	l.over = l.zone.Next(l.align, m.T+m.calendar.off)
	return nil
}

// endsAligned returns when a lease of the limit ends that is granted now (CalendarLeap!Ttl: K3).
func (l *limit) endsAligned(now int64) int64 {
	ends := min(l.end(), now+longestAligned)
	if l.calendar.at > 0 {
		ends = min(ends, l.calendar.at)
	}
	return ends
}

// mayExtend is the guard for the duration of an extended lease, whose grant has Until. It may span
// the announced leap, but not the end of its window, which that leap brings closer.
func (m *model) mayExtend(l *limit, e *trace.Event) *Violation {
	if l.zone == nil || e.Timed || m.version < extendsLeases {
		return refuse("Grant", "Ttl", "limit %d cannot extend a lease in cluster version %d", l.serial,
			m.version)
	}
	latest := min(l.end(), m.T+longestExtended)
	if c := l.calendar; c.by < 0 {
		latest = min(latest, c.at)
	} else if c.at > 0 {
		latest = min(latest, max(c.at, l.end()-c.by))
	}
	if !m.upgrading() {
		latest = min(latest, l.staleAt())
	}
	if e.Until != m.T+e.TTL || e.Until <= l.endsAligned(m.T) || e.Until > latest {
		return refuse("Grant", "Ttl", "a lease of %d ns is extended at %d until %d; it must end after "+
			"%d and by %d", e.TTL, m.T, e.Until, l.endsAligned(m.T), latest)
	}
	return nil
}

// opensAligned returns when a denied request may be told to ask again: where the limit's window
// ends, or at a leap that ends it.
func (l *limit) opensAligned() int64 {
	c := l.calendar
	if l.empty() {
		return l.zone.Next(l.align, max(l.until-1+c.off+c.slowed, l.over-1)) - c.off
	}
	if c.at > 0 && c.at+c.off+c.by >= l.over {
		return min(c.at, l.end())
	}
	return l.end()
}

// exactAlignedRetries is the version from which the retry time of an aligned limit is the window in
// which the charges of earlier limits stop counting. Before that, it was the end of those charges.
const exactAlignedRetries = 8

// firstStartFrom returns when an aligned limit enters the first window whose start is not before t.
// If a leap is announced, it returns the later of the results with and without the leap.
func (l *limit) firstStartFrom(t int64) int64 {
	c := l.calendar
	enters := func(off int64) int64 { return l.zone.Next(l.align, t-1+off+c.slowed) - off }
	if c.at > 0 {
		return max(enters(c.off), enters(c.off+c.by))
	}
	return enters(c.off)
}

// postponedByLeap reports whether the announced leap explains a retry time after the window's end.
// The leap moves the starts of windows back, so the charges of earlier limits may count again.
// After a rewind, windows end at other instants.
func (l *limit) postponedByLeap(retry int64) bool {
	return l.zone != nil && l.calendar.at > 0 && l.late > 0 && !l.empty() &&
		(retry > l.opensAligned() && retry <= l.firstStartFrom(l.late) ||
			l.calendar.by < 0 && retry >= l.calendar.at)
}

// slow is calendar time that does not pass (CalendarLeap!Commit, MaySlow: K5), for no longer than
// has elapsed.
func (m *model) slow(e *trace.Event) *Violation {
	c := &m.calendar
	switch {
	case !c.set:
		return refuse("Slow", "Set", "calendar time is slowed down, and is not set")
	case e.By < 1 || e.By > m.T-c.was:
		return refuse("Slow", "Elapsed", "calendar time is slowed down by %d; %d have elapsed", e.By,
			m.T-c.was)
	case e.Off != c.off-e.By:
		return refuse("Slow", "Offset", "the offset is %d after %d, slowed down by %d", e.Off, c.off,
			e.By)
	case m.entry.begun:
		return refuse("Slow", "First", "calendar time is slowed down after the entry's commands")
	}
	c.off, c.was = e.Off, m.T // what elapsed is used up
	c.slowed += e.By
	m.counts.step(slows)
	return nil
}

// tellZone tells how the clocks of a zone are set. Windows that have begun stay as they are.
func (m *model) tellZone(e *trace.Event) *Violation {
	z, err := calendar.Load(e.Zone, e.Data)
	if err != nil || e.Zone == "UTC" {
		return refuse("TellZone", "Rules", "the rules of zone %q cannot be read: %v", e.Zone, err)
	}
	if m.calendar.zones == nil {
		m.calendar.zones = map[string]*calendar.Zone{}
	}
	m.calendar.zones[e.Zone] = z
	for _, l := range m.inForce {
		if l.zone == nil || l.zoneName != e.Zone {
			continue
		}
		if z.Next(l.align, l.over-1) != l.over || z.Begin(l.align, l.over-1) != (l.number-l.shift)*nanos {
			return refuse("TellZone", "Begun", "the rules of %s change the window that limit %d is in",
				e.Zone, l.serial)
		}
		l.zone = z
	}
	m.counts.step(zonesTold)
	return nil
}
