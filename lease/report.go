package lease

import "github.com/leased-io/leased/budget"

// A holder learns that a limit is gone when it is told of others: of a budget that was changed,
// or deleted. It ends its leases of that limit then, and reports what it did not spend, at once and
// whether callers come or not. Until then the coordinator takes for granted that the holder spends
// all, and so grants less of the limit that came instead. Who is told no lives reports nothing.

// report says that the holder has ended all its leases of a life of a limit, and returns what is
// left of them.
type report struct {
	life    uint64
	returns []Return // at most MaxReturns, so that they fit into one request
}

// maxReports bounds the reports that wait for a request. Of more changes than that in a row, the
// oldest are not reported, and count until their leases would have ended.
const maxReports = 4 * budget.MaxLimits

// SetLives sets the lives that the coordinator told when it opened the session given to Reset, one
// for each limit, or none.
func (h *Holder) SetLives(lives []uint64) {
	h.lives = lives
	for i := range h.states {
		h.states[i].life = h.lifeOf(i)
	}
}

// lifeOf returns the life of limit i, or 0 if the coordinator did not tell it.
func (h *Holder) lifeOf(i int) uint64 {
	if len(h.lives) != len(h.limits) {
		return 0
	}
	return h.lives[i]
}

// endLife ends the leases of a limit that is gone, and notes what to report of them.
func (h *Holder) endLife(l *limitState) {
	h.dropParts(l)
	if l.life == 0 || !l.leased {
		l.end(&h.rec)
		return
	}
	r := report{life: l.life}
	if l.unsent != nil {
		r.returns = l.unsent.late
	}
	for i := range l.leases {
		if d := &l.leases[i]; !d.returned && d.left > 0 && len(r.returns) < MaxReturns {
			d.reserved = 0 // what reservations give back of it later counts as spent
			r.returns = append(r.returns, l.giveUp(d, d.left, &h.rec))
		}
	}
	l.end(&h.rec)
	l.leased = false
	if len(h.reports) == maxReports {
		h.reports = h.reports[1:]
	}
	h.reports = append(h.reports, r)
}

// addReports adds to a request as many of the reports as it has room for.
func (h *Holder) addReports(r *Request) {
	for len(h.reports) > 0 && len(r.Ended) < budget.MaxLimits &&
		len(r.Returns)+len(h.reports[0].returns) <= MaxReturns {
		r.Ended = append(r.Ended, h.reports[0].life)
		r.Returns = append(r.Returns, h.reports[0].returns...)
		h.reports = h.reports[1:]
	}
}
