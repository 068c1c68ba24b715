package twin

import (
	"slices"

	"github.com/leased-io/leased/trace"
)

// Check 3 for regional shares. The fourth check counts each part of a share once per period. That
// bounds the admissions only if the holder keeps rule P2 of spec/proof-details.md. That is Books
// for credits that are reused:
//
//	what it admits in any period <= the parts that it holds, or has released in that period
//
// The holder measures the period on its own clock, so this needs only the client's file.

// heldShare is a client's share of one limit.
type heldShare struct {
	*heldLease // the latest answer
	size       int64
	period     int64 // the least time on the client's clock in which a part can be spent twice
	// The admissions and releases that are less than a period old. latest is the last admission.
	admitted, released []*timedAmount
	sum, latest        int64
	reservations       map[uint64]*timedAmount
}

type timedAmount struct{ at, n int64 }

func (c *clientReader) useShare(e *trace.Event) {
	key := shareKey{e.Session, e.Limit}
	s := c.shares[key]
	switch {
	case e.Kind == trace.KindPartsAccept:
		c.acceptShare(key, e)
	case s == nil && e.Kind == trace.KindPartsAdmit:
		c.addUse(c.newUse(grantID{e.Session, shareBit, e.Limit}, response{sent: unknownSend}, e))
	case s == nil:
	case e.Kind == trace.KindPartsRelease:
		s.resize(min(s.size, e.Kept), e.At)
	case e.Kind == trace.KindPartsRefund:
		refund := c.settle(s.heldLease, e)
		if a := s.reservations[e.Reservation]; a != nil {
			refund = min(refund, a.n)
			a.n, s.sum = a.n-refund, s.sum-refund
		}
		delete(s.reservations, e.Reservation)
	default:
		c.admit(s.heldLease, e)
		if used, allowed := s.spend(e); used > allowed && c.in.inPeriod(c.where, e.At) {
			c.violated(Books, []position{c.where, s.accepted}, "the client admitted %s "+
				"in one period of a regional share of %d", count(used, "credit"), allowed)
		}
	}
}

func (c *clientReader) acceptShare(key shareKey, e *trace.Event) {
	s, next := c.shares[key], c.accept(grantID{e.Session, e.Seq | shareBit, e.Limit}, e)
	if s == nil {
		s = &heldShare{reservations: map[uint64]*timedAmount{}}
		c.shares[key] = s
	} else {
		next.reserved, s.reserved = s.reserved, nil // they outlive the answer
		c.end(s.heldLease, true)
	}
	s.heldLease = next
	s.period, _ = mulDiv(e.Per, million, million+int64(c.in.rho))
	s.resize(e.Amount, e.At)
}

func (s *heldShare) resize(size, at int64) {
	s.released = slices.DeleteFunc(s.released, func(r *timedAmount) bool {
		return r.at+2*s.period < at // an admission is recorded less than a period late
	})
	if size < s.size {
		s.released = append(s.released, &timedAmount{at, s.size - size})
	}
	s.size = size
}

// spend adds an event's admissions, and returns those of the period that ends with the latest one,
// and how many the share allows. An event counts only in the periods that contain all of it.
func (s *heldShare) spend(e *trace.Event) (used, allowed int64) {
	a := &timedAmount{e.First, e.N}
	i := len(s.admitted)
	for i > 0 && s.admitted[i-1].at > a.at {
		i--
	}
	s.admitted = slices.Insert(s.admitted, i, a)
	if e.Reservation != 0 {
		s.reservations[e.Reservation] = a
	}
	s.sum, s.latest = s.sum+e.N, max(s.latest, e.Last)
	for len(s.admitted) > 0 && s.admitted[0].at+s.period-rounding <= s.latest {
		s.sum -= s.admitted[0].n
		s.admitted[0].n = 0 // so that a refund takes nothing more
		s.admitted = s.admitted[1:]
	}
	allowed = s.size
	for _, r := range s.released {
		if r.at+s.period >= e.First {
			allowed += r.n
		}
	}
	return s.sum, allowed
}
