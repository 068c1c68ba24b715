package twin

import "github.com/leased-io/leased/trace"

// resume opens a limit that started empty after a restore, at once or from e.Until on. The operator
// has accepted that the old cluster's leases may be spent as well. The limit counts the backup's
// usage, which is not in the trace, so its denials are not compared exactly while that may count.
func (m *model) resume(e *trace.Event) *Violation {
	l := m.limits[e.Limit]
	if l == nil || !m.successor.is || e.Until < 0 || e.Until > l.until {
		return refuse("Resume", "Restored", "limit %d opens at %d, and no restore has closed it until "+
			"later", e.Limit, e.Until)
	}
	l.until, l.heirs = e.Until, min(l.heirs, e.Until)
	l.starts()
	l.late = max(l.late, e.Until+l.span, l.end())
	if b, is := l.kind.(*bucketLimit); is {
		b.startedLate = true
	}
	m.resumed++
	return nil
}
