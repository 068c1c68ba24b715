package twin

import "github.com/leased-io/leased/trace"

// resume opens a limit that started empty after a restore, at once or from e.Until on. The operator
// has accepted that the old cluster's leases may be spent as well. The limit counts the backup's
// usage, which is not in the trace, so its denials are not compared exactly while that may count.
func (m *model) resume(e *trace.Event) *Violation {
	if e.Limit == 0 && m.successor.is {
		m.advanceRestore(e)
		return nil
	}
	l := m.limits[e.Limit]
	if e.N != 0 {
		return m.restoreDebt(l, e)
	}
	if e.Expires != 0 {
		return m.moveWindowEnd(l, e)
	}
	if l == nil || !m.successor.is || e.Until < 0 || e.Until > l.until {
		return refuse("Resume", "Restored", "limit %d opens at %d, and no restore has closed it until "+
			"later", e.Limit, e.Until)
	}
	if until := min(l.heirs, m.successor.over(l, l.amount)); max(l.start(), e.Until) < until {
		return refuse("Resume", "Restored", "limit %d opens at %d, but the old cluster's leases count "+
			"until %d", e.Limit, e.Until, until)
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

// maxPhase keeps the sum of a phase and a cluster time within 63 bits.
const maxPhase = 1 << 62

// allowsPhase reports whether the limit is a fixed window without a calendar, and the phase is in
// range. Any such phase is safe: the limit opens only with a window that begins late enough.
func (l *limit) allowsPhase(phase int64) bool {
	return l.name == KindWindow && l.align == "" && -maxPhase < phase && phase < maxPhase
}

// moveWindowEnd gives a closed limit the window end of the backup's usage or phase. The limit stays
// closed.
func (m *model) moveWindowEnd(l *limit, e *trace.Event) *Violation {
	if l == nil || !m.successor.restoring || !l.empty() || e.Expires <= m.T ||
		e.Expires-m.T > l.span || !l.allowsPhase(l.phase+l.end()-e.Expires) {
		return refuse("Resume", "Restored", "the window of limit %d is moved to end at %d: that needs "+
			"a closed fixed window, a restore in progress, and an end within one period", e.Limit,
			e.Expires)
	}
	l.phase += l.end() - e.Expires
	l.until, m.nextEnd = max(l.until, m.T+1), min(m.nextEnd, e.Expires)
	if l.current != nil {
		l.current.end = e.Expires
	}
	return nil
}

// restoreDebt is a debt of the backup. The account owes it before the entry ends.
func (m *model) restoreDebt(l *limit, e *trace.Event) *Violation {
	of := accountOf{e.Limit, e.Key}
	o := m.owing[of] // it may have overspend that was reported during the restore
	if l == nil || !m.successor.restoring || e.Amount < 0 || e.N < e.Amount || e.N > mostCredits ||
		o != nil && o.most > 0 || m.successor.debts[of] {
		return refuse("Resume", "Restored", "key %q owes %d credits of limit %d from a backup, outside "+
			"a restore or a second time", e.Key, e.N, e.Limit)
	}
	m.successor.debts[of] = true
	m.addOverspend(l, e.Key, e.Amount)
	if n := e.N - e.Amount; o != nil {
		o.add(n, l.whole(e.Key))
	} else if n > 0 {
		m.entry.unowed = append(m.entry.unowed, unowed{of, n, m.entry.at, false})
	}
	return nil
}

// longPeriod is the shortest period, or fill time, of a limit that is resumed.
const longPeriod = 120 * nanos

// advanceRestore ends a staged restore, or notes that the operator has resumed the long limits.
// Other limits then wait no longer than longPeriod for the limits that they replaced. They still
// wait for the old cluster's parts, which any of its records may include.
func (m *model) advanceRestore(e *trace.Event) {
	if e.OK {
		m.successor.restoring = false
		return
	}
	m.successor.resume(e.Budget)
	longest := int64(longPeriod)
	// An entry that raises the version may resume under the old one.
	if m.version >= hasParts && m.entry.at.Event.Version == 0 {
		longest = longestParts
	}
	for g, out := range m.successor.removed {
		if e.Budget == "" || e.Budget == g.budget {
			m.successor.removed[g] = min(out, longest)
		}
	}
	for g, until := range m.graves {
		if e.Budget == "" || e.Budget == g.budget {
			m.graves[g] = min(until, m.T+longPeriod)
		}
	}
}

// resume notes that a budget was resumed, or all budgets if the name is empty.
func (h *successor) resume(name string) {
	if h.resumed == nil {
		h.resumed = map[string]bool{}
	}
	h.resumed[name] = true
}

// resumes reports whether a limit with an amount does not wait for the old cluster's leases.
func (h *successor) resumes(l *limit, amount int64) bool {
	if !h.resumed[""] && !h.resumed[l.budget] {
		return false
	}
	if _, is := l.kind.(*bucketLimit); is {
		return l.kind.memory(amount) >= longPeriod
	}
	return l.per >= longPeriod
}
