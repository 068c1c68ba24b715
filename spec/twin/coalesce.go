package twin

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/trace"
)

// An account of a long limit may have more admissions than fit into memory before they can be
// judged. They are then coalesced: those within one cell of a grid on the time axis become one
// admission that spans them all. The judges count an admission only in the intervals that contain
// all of it, so coalescing can hide an overshoot at an interval's edges, but never invents one.

const (
	// gridCells is the number of cells in a limit's period, or in the time in which its bucket fills.
	gridCells = 128
	// A list of admissions is coalesced from spendBudget divided by the number of accounts on, but
	// never below minSpends and always from maxSpends on.
	spendBudget = 1 << 16
	minSpends   = 32
	maxSpends   = 2048
	// maxFullEvidence admissions keep their whole event, of 650 bytes, for a violation to show.
	maxFullEvidence = 2048
)

// evidence is the event that a violation shows for an admission.
type evidence interface{ located() Located }

var (
	_ evidence = (*Located)(nil)
	_ evidence = (*eventPosition)(nil)
)

func (at *Located) located() Located { return *at }

// eventPosition is the place of an event, with just enough of it to recognize it.
type eventPosition struct {
	file    string
	line    int
	at      int64
	session uint64
	direct  bool
}

func (p *eventPosition) located() Located {
	e := trace.Event{Kind: trace.KindAdmit, At: p.at, Session: p.session}
	if p.direct {
		e.Kind = trace.KindBatchAdmit
	}
	return Located{p.file, p.line, e}
}

// evidenceOf returns what is kept of an admission's event.
func (m *model) evidenceOf(at *Located) evidence {
	if m.fullEvidence < maxFullEvidence {
		m.fullEvidence++
		return copyOf(at)
	}
	e := &at.Event
	return &eventPosition{at.File, at.Line, e.At, e.Session, e.Kind == trace.KindBatchAdmit}
}

// spendCapacity returns the length from which a list of one account's admissions is coalesced.
func (m *model) spendCapacity() int {
	return min(max(minSpends, spendBudget/max(1, len(m.watched), len(m.leases))), maxSpends)
}

// gridCell returns the length of a cell of the limit's grid.
func (l *limit) gridCell() int64 {
	return max(1, max(l.span, l.kind.memory(l.amount))/gridCells)
}

// appendSpend appends an admission to those of an account of l, and coalesces a long list before
// it would grow.
func (m *model) appendSpend(l *limit, list []spend, s spend) []spend {
	if len(list) == cap(list) && len(list) >= m.spendCapacity() {
		list = coalesce(list, l.gridCell(), m.now())
		list = slices.Grow(list, len(list)/4+1)
	}
	return append(list, s)
}

// coalesce merges the admissions that lie within one cell. It leaves apart what may still change:
// an open reservation may be refunded, and the log may move back a session's admissions after now.
func coalesce(list []spend, cell, now int64) []spend {
	movedWith := func(s *spend) uint64 {
		if s.last <= now {
			return 0
		}
		return s.session
	}
	slices.SortStableFunc(list, func(s, t spend) int {
		return cmp.Or(cmp.Compare(s.first/cell, t.first/cell), cmp.Compare(s.last/cell, t.last/cell),
			cmp.Compare(movedWith(&s), movedWith(&t)), cmp.Compare(s.openReservation, t.openReservation))
	})
	merged := list[:1]
	for _, s := range list[1:] {
		into := &merged[len(merged)-1]
		if s.first/cell != into.first/cell || s.last/cell != into.last/cell ||
			movedWith(&s) != movedWith(into) || s.openReservation != 0 || into.openReservation != 0 {
			merged = append(merged, s)
			continue
		}
		if s.last >= into.last {
			into.last, into.at = s.last, s.at
		}
		into.first, into.n, into.bound = min(into.first, s.first), into.n+s.n, max(into.bound, s.bound)
	}
	clear(list[len(merged):])
	return merged
}

// coalesce merges the admissions that begin in one cell, if there are many. They then leave the
// interval with the first of them.
func (j *slidingJudge) coalesce(cell int64, capacity int) {
	if len(j.within) < max(capacity, j.coalesced+j.coalesced/4) {
		return
	}
	merged := j.within[:1]
	for _, s := range j.within[1:] {
		if into := &merged[len(merged)-1]; s.first/cell == into.first/cell {
			into.n, into.bound = into.n+s.n, max(into.bound, s.bound)
		} else {
			merged = append(merged, s)
		}
	}
	j.within, j.coalesced = slices.Clone(merged), len(merged)
}
