package twin

import (
	"cmp"
	"math"
	"slices"

	"github.com/leased-io/leased/trace"
)

// Admissions from parts belong to no window, and a file may record them minutes before or after
// the log has reached their time. So the watch of a limit with parts collects the admissions from
// parts and from leases, and judges them together once they are a period and a horizon old.

// deferred are the admissions of a watch that are not judged yet.
type deferred struct {
	spends []*partsSpend
	// judged is the instant up to which admissions were judged, and complete the one up to which
	// those from leases are known while the watch has windows in its queue.
	judged, complete int64
	next             int64 // the cluster time at which more are judged
	skipped          bool  // an admission was recorded too late to be judged
}

// partsSpend is an admission of a limit with parts. One from parts has no event, to save memory.
type partsSpend struct {
	spend
	holder      *session // nil if it is not from the limit's own parts
	line        int
	recorded    int64
	reservation uint64
	refundable  bool
}

// add collects admissions that are not from the limit's own parts.
func (d *deferred) add(spends []spend) {
	for _, s := range spends {
		d.spends = append(d.spends, &partsSpend{spend: s})
	}
}

// inheritSpend has the limits that replace r judge an admission from its parts with their own.
func (r *retired) inheritSpend(s *partsSpend) {
	r.spent[""] = append(r.spent[""], spend{first: s.first, last: s.last, n: s.n})
}

// trackParts starts to follow the parts of a limit.
func (m *model) trackParts(l *limit) {
	if l.parts.tracked {
		return
	}
	l.parts.tracked, m.withParts = true, append(m.withParts, l)
	m.hadParts[grave{l.budget, l.metric}] = true
	switch k := l.kind.(type) {
	case *slidingLimit:
		l.parts.watch = k.watches.of(l, "")
	case *bucketLimit:
		l.parts.watch = k.watches.of(l, "")
	default:
		return
	}
	l.parts.watch.deferred = &deferred{judged: math.MinInt64, complete: math.MinInt64}
}

// expireParts closes the leases of parts that have ended at T (NoCarryOver), judges old admissions,
// and forgets the retired limits of which nothing more can be heard.
func (m *model) expireParts() *Violation {
	for _, l := range m.withParts {
		for _, g := range l.parts.own {
			if g.until > m.T || g.term.closed != nil {
				continue
			}
			g.term.number = l.windowAt(g.until - 1)
			if v := m.closeTerm(&g.term); v != nil {
				return v
			}
		}
		w, lag := l.parts.watch, l.parts.longestPeriod+m.horizon()
		switch {
		case l.gone && l.retired.until+lag <= m.T && (w == nil || len(w.queue) == 0):
			m.judgeDeferred(w, math.MaxInt64)
			l.parts.tracked, l.parts.watch = false, nil
		case w != nil && w.deferred.next <= m.T:
			w.deferred.next = m.T + lag/4
			m.judgeDeferred(w, m.now()-lag)
		}
	}
	m.withParts = slices.DeleteFunc(m.withParts, func(l *limit) bool { return !l.parts.tracked })
	return nil
}

// judgeDeferred checks the admissions up to an instant against AnyInterval. w may be nil.
func (m *model) judgeDeferred(w *watch, until int64) {
	if w == nil {
		return
	}
	d := w.deferred
	if len(w.queue) > 0 {
		until = min(until, d.complete)
	}
	d.add(w.takeBefore(until))
	slices.SortStableFunc(d.spends, func(s, t *partsSpend) int {
		return cmp.Or(cmp.Compare(s.last, t.last), cmp.Compare(s.first, t.first))
	})
	n := 0
	for ; n < len(d.spends) && d.spends[n].last <= until; n++ {
		if s := d.spends[n]; s.last >= d.judged {
			d.judged = s.last
			m.judgeSpend(w, s.located(w.limit))
		} else if !d.skipped {
			d.skipped = true
			m.untraced.lateParts++
			m.report.note("some admissions of limit %d were recorded too late to be checked against "+
				"AnyInterval", w.limit.serial)
		}
	}
	d.spends = slices.Delete(d.spends, 0, n)
}

// located returns the admission with an event that shows it.
func (s *partsSpend) located(l *limit) *spend {
	shown := s.spend
	if s.holder != nil {
		shown.at = &Located{s.holder.process.Name(), s.line, trace.Event{Kind: trace.KindPartsAdmit,
			At: s.recorded, Limit: l.serial, Session: s.holder.id, Reservation: s.reservation, N: s.n,
			First: s.reading, Last: s.reading + s.last - s.first}}
	}
	return &shown
}
