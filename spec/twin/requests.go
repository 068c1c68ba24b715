package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// requestCounter counts the requests that one session admitted. A client records a request once for
// each limit that it draws on, so the count is that of the limit with the most admissions.
type requestCounter struct {
	total  int64
	last   int64 // the latest admission, on the client's clock
	base   int64 // the total before the first admission of the newest limit
	limits []limitRequests
}

type limitRequests struct {
	limit       uint64
	n           int64
	reservation uint64 // the latest, which has an event for each lease that it drew on
}

// admissionCount returns the number of admissions in an admit event, as far as its credits support
// that number. Clients record an admission only on the leases of which it took a credit.
func admissionCount(e *trace.Event) int64 { return max(0, min(e.Count, e.N)) }

// add takes the admissions of an event on a limit, and returns how many are new requests.
func (c *requestCounter) add(limit uint64, e *trace.Event) int64 {
	i := slices.IndexFunc(c.limits, func(l limitRequests) bool { return l.limit == limit })
	if i < 0 {
		if e.First > c.last { // no earlier request drew on this limit
			c.base = c.total
		}
		if len(c.limits) == maxNewest {
			c.limits = slices.Delete(c.limits, 0, 1)
		}
		i, c.limits = len(c.limits), append(c.limits, limitRequests{limit: limit, n: c.base})
	}
	if l := &c.limits[i]; e.Reservation == 0 || e.Reservation != l.reservation {
		l.n, l.reservation = l.n+max(0, admissionCount(e)-max(0, e.Continued)), e.Reservation
	}
	added := max(0, c.limits[i].n-c.total)
	c.total, c.last = c.total+added, max(c.last, e.Last)
	return added
}
