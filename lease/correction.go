package lease

import (
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
)

// The cluster's usage history counts grants minus returns. That differs from what callers used when
// a lease expires with credits left, a reservation is refunded after its lease has expired, or debt
// is never repaid. The holder reports these differences. They change no account.

// Correction is a change to the recorded usage of a session, or a report of its unspent credits.
type Correction struct {
	// Life names the limit: see Config.Lives.
	Life uint64 `cbor:"1,keyasint"`
	// Amount is negative for credits that were neither used nor returned, and positive for use that
	// no lease covered. Its magnitude is at most budget.MaxAmount.
	Amount budget.Credits `cbor:"2,keyasint"`
	// Held counts only if Amount is 0. It is what the holder may still spend after the returns of the
	// same request: 0..budget.MaxAmount.
	Held budget.Credits `cbor:"3,keyasint,omitempty"`
}

// MaxCorrections bounds the corrections of one request: two for each limit, since an edit of the
// budget may have replaced it.
const MaxCorrections = 2 * budget.MaxLimits

// corrections collects what the next request reports, one entry for each limit.
type corrections struct {
	// unconfirmed says that the cluster may count credits as unspent. The revision and sentAt,
	// a Reading.Mono, are those of the last request.
	unconfirmed bool
	revision    uint64
	sentAt      int64
	pending     []Correction
}

// add adds n to the correction of a limit. If there are too many, it drops the oldest.
func (c *corrections) add(l *limitState, n budget.Credits) {
	if n == 0 || l.life == 0 || l.concurrent {
		return
	}
	i := slices.IndexFunc(c.pending, func(p Correction) bool { return p.Life == l.life })
	if i < 0 {
		if len(c.pending) == MaxCorrections {
			c.pending = c.pending[1:]
		}
		i, c.pending = len(c.pending), append(c.pending, Correction{Life: l.life})
	}
	n = min(n, budget.MaxAmount)
	c.pending[i].Amount = min(max(c.pending[i].Amount+n, -budget.MaxAmount), budget.MaxAmount)
}

// TakeCorrections returns the corrections that no request has reported yet, and forgets them. After
// Close, the caller sends them with the returns.
func (h *Holder) TakeCorrections() []Correction {
	pending := h.rec.corrections.pending
	h.rec.corrections.pending = nil
	return pending
}

// correctReserved adds n to the correction of a reservation's limit i, if that is still in force.
func (h *Holder) correctReserved(r *Reservation, i int, n budget.Credits) {
	was := r.stateOf(i)
	// A refund applies only to the cluster and the limit that recorded the reservation. Any other
	// would subtract it from other usage.
	if n < 0 && r.session.isOfAnotherCluster(h.rec.session) {
		return
	}
	if n < 0 && len(r.lives) == len(r.limits) {
		was.life = r.lives[i]
	}
	for j := range h.states {
		if l := &h.states[j]; l.same(&was) {
			h.rec.corrections.add(l, n)
		}
	}
}

// correctionsDue reports whether corrections or late returns need a request of their own, because
// the session is about to be detached. Otherwise they wait for the next request, at most KeepAlive.
// A holder whose callers have stopped also confirms what they have spent.
func (h *Holder) correctionsDue(now Reading) bool {
	for i := range h.states {
		l, c := &h.states[i], &h.rec.corrections
		if c.unconfirmed && l.live > 0 && l.policy.demand.last > c.sentAt && !l.concurrent &&
			elapsed(l.policy.demand.last, now.Mono) >= l.idleAfter() {
			return true
		}
	}
	if !h.detaches || h.hasBacklog || h.missedWaits {
		return false
	}
	due := len(h.rec.corrections.pending) > 0
	for i := range h.states {
		l := &h.states[i]
		if len(l.leases)+len(l.pledged) > 0 || l.busy(now) {
			return false
		}
		due = due || l.unsent != nil && len(l.unsent.late) > 0
	}
	return due
}

// reportUnspent completes a request with the credits that the holder may still spend. The usage
// history counts them as uncertain, and a reset leaves them charged. A correction has its request
// written to the log, so one that only asks for credits gets it only after a change of the budget,
// which may be a reset.
func (h *Holder) reportUnspent(now Reading, r *Request) {
	c := &h.rec.corrections
	r.Corrections = slices.DeleteFunc(r.Corrections, func(c Correction) bool { return c.Amount == 0 })
	logged := len(r.Returns)+len(r.Spent)+len(r.Corrections) > 0 ||
		elapsed(h.request.answeredAt, now.Mono) >= KeepAlive
	revised, unconfirmed := r.Revision != c.revision, false
	for i := range h.states {
		l, n := &h.states[i], h.states[i].held()
		if l.life == 0 || l.concurrent {
			continue
		}
		if len(c.pending) > 0 || l.unsent != nil && len(l.unsent.late) > 0 { // n omits those credits
			unconfirmed = true
			continue
		}
		j := slices.IndexFunc(r.Asks, func(a Ask) bool { return a.Limit == i })
		due := logged && j < 0 || (n > 0 || c.unconfirmed) && (revised || len(r.Asks) == 0)
		if due && l.leased && len(r.Corrections) < MaxCorrections {
			r.Corrections = append(r.Corrections, Correction{Life: l.life, Held: n})
		} else {
			unconfirmed = unconfirmed || c.unconfirmed
		}
		if j >= 0 {
			ask := &r.Asks[j]
			if !h.missedWaits || l.reserves { // only a waiting caller is sure to spend an exact grant
				n += ask.Need
			}
			if n < math.MaxUint32 { // otherwise the cluster's upper bound stays
				ask.HeldBelow = uint32(n + 1)
			}
			unconfirmed = unconfirmed || ask.Want > ask.Need
		}
		unconfirmed = unconfirmed || n > 0
	}
	c.unconfirmed, c.revision, c.sentAt = unconfirmed, r.Revision, now.Mono
}

// held returns the credits that callers may still spend, including what reservations may refund.
func (l *limitState) held() budget.Credits {
	n := l.live
	for _, leases := range [...][]heldLease{l.leases, l.pledged} {
		for j := range leases {
			n += leases[j].reserved
		}
	}
	return min(n, budget.MaxAmount)
}
