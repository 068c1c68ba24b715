package lease

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// A reservation is an admission whose cost is known only afterwards. Its credits are spent when it
// is admitted, like any others. What turns out not to have been used is refunded: it goes back to
// the leases that it was taken from, for others to spend, as long as these live. So it is never
// spent in another window, and a credit that is spent again was not used before.
//
// What was used beyond the reservation is debt of the limit. The next credits that the holder gets
// repay it before anybody is admitted. The debt of an ancestor's limit is capped: see overrun.go.

// RefundWithin is how long credits are kept for callers that do not come, on a limit that
// reservations are made on. What they refund is of use to others within a second.
const RefundWithin = 750 * time.Millisecond

// refundEvery is how soon at the earliest after an answer reservations have a request made that
// gives credits back: one for each settlement would have the coordinator do more than the callers.
const refundEvery = 50 * time.Millisecond

// refundPoll is for how long at most a limit that reservations are made on caches a denial. The
// leader does not notify a key without a session of refunds.
const refundPoll = 500 * time.Millisecond

// Reservation is what one offer has taken and may give back. The zero value has taken nothing. It
// must not be copied.
type Reservation struct {
	// Transit may be set before Reserve. A sliding window then counts the credits that much later, but
	// not after their settlement or the end of their lease: see budget.Limit.Transit.
	Transit time.Duration

	serial  uint64    // numbers the holder's reservations, for the trace
	session SessionID // in which it was made, or 0
	// limits, lives and levels were in force when it was made. Its costs are in their order.
	limits []budget.Limit
	lives  []uint64 // may be empty, as Config.Lives
	levels budget.Levels
	taken  []taken // in few, if they are
	few    [3]taken
}

// taken is a part of a reservation: n credits of one lease of one limit.
type taken struct {
	limit int
	lease ID
	n     budget.Credits
	early time.Duration // before the end of the lease, as in Spent; 0 if that is not reported
	parts *takenParts   // if it is set, the credits are parts, and lease is 0
}

// settling is what a limit has of reservations and their settlements.
type settling struct {
	// debt was used and never leased: at most the limit's bound. No credit is live while there is any.
	debt budget.Credits
	// refunded is how many of the live credits reservations gave back, as far as they are still there.
	refunded budget.Credits
	// reserves says that reservations are made on the limit.
	reserves bool
	// transit is that of the latest reservation. New leases outlast it.
	transit time.Duration
	// pledgedEnd is where the first of the pledged leases ends, or writeOff is due.
	pledgedEnd Reading
	tally      Tally // without Held
}

// Reserve is Offer for an offer that is settled later, once, by Settle. It notes in r, which is
// empty, what was taken. A cost of nothing is admitted, and may be settled with debt.
func (h *Holder) Reserve(now Reading, cost Cost, r *Reservation, c Caller) Verdict {
	h.reservations++
	r.serial, r.limits, r.levels, r.taken = h.reservations, h.limits, h.levels, r.few[:0]
	r.lives, r.session = h.lives, h.rec.session
	if !slices.ContainsFunc(cost, func(n budget.Credits) bool { return n != 0 }) {
		return Admitted
	}
	for i := range h.states {
		l := &h.states[i]
		l.transit = l.limit.Transit(r.Transit)
		if !l.reserves {
			l.beginReserving(h.observe(now), &h.rec)
		}
		if l.timed && i < len(cost) && cost[i] > 0 {
			l.returnAged(h.observe(now), &h.rec)
		}
	}
	h.reserving = r
	v := h.Offer(now, cost, c)
	h.reserving = nil
	return v
}

// reserveOf takes n credits of limit i for a reservation. There are as many.
func (h *Holder) reserveOf(i int, n budget.Credits, r *Reservation) {
	l := &h.states[i]
	l.draw(n, &h.rec, func(d *heldLease, part budget.Credits) {
		d.reserved += part
		r.taken = append(r.taken, taken{limit: i, lease: d.id, n: part, early: l.earlyBy(d, h.latest)})
		h.rec.reserved(d, part, r.serial)
	})
}

// draw takes n credits, from the lease that ends first, and tells each what was taken of a lease.
// There are as many.
func (l *limitState) draw(
	n budget.Credits, rec *recorder, each func(d *heldLease, part budget.Credits),
) {
	if l.refills {
		l.refill(rec.now)
	}
	l.live -= n
	l.tally.Spent += n
	l.forgetSpent()
	emptied := false
	for i := 0; n > 0; i++ {
		d := &l.leases[i]
		if part := min(n, d.left); part > 0 {
			n -= part
			d.left -= part
			emptied = emptied || d.left == 0
			each(d, part)
		}
	}
	l.refunded = min(l.refunded, l.live)
	if emptied {
		l.endSpent(rec)
	}
}

// Settle says that a reservation has used what is in used, in the order of the limits that it was
// made under. Of each limit the rest is refunded, or what is more becomes debt. Slots are not
// settled but released. From then on the reservation has taken nothing: whatever a later Settle
// says was used is debt.
func (h *Holder) Settle(now Reading, r *Reservation, used Cost) {
	now = h.observe(now)
	for i := range h.states {
		h.states[i].expire(now, &h.rec)
	}
	for i, n := range h.capSettled(r, used) {
		if i >= len(r.limits) || r.limits[i].Concurrent() {
			continue
		}
		if h.optsIn {
			h.settleStock(r, i, n)
		}
		if n < used[i] {
			h.correctReserved(r, i, used[i]-n)
		}
		n -= r.reserved(i)
		if n > 0 {
			h.owe(r, i, n)
		}
		h.refund(now, r, i, max(0, -n))
	}
	r.taken, h.hasSettled = nil, true
	if h.parts != nil {
		h.advanceParts(now)
	}
}

// refund gives n credits of limit i back to the leases that a reservation took them from, the last
// one first. So those that end before it are used up for good, and not emptied and filled by each
// reservation. What a lease that is over would get stays used, unless the limit slides.
func (h *Holder) refund(now Reading, r *Reservation, i int, n budget.Credits) {
	for _, t := range slices.Backward(r.taken) {
		if t.limit != i {
			continue
		}
		if t.parts != nil {
			n -= h.refundParts(r, t.parts, min(n, t.n))
			continue
		}
		l, d := h.leaseOf(t.lease)
		if d == nil {
			continue
		}
		part, unreported := d.release(t.n, min(n, t.n))
		n -= part
		if transit := l.limit.Transit(r.Transit); transit > 0 {
			t.early = min(t.early, max(t.early-transit, l.earlyBy(d, now)))
		}
		l.tell(d, t.early, unreported)
		l.notePending(d, unreported, now.Mono)
		h.rec.refunded(d, part, r.serial)
		l.refund(now, d, part, &h.rec)
	}
	if n > 0 {
		h.correctReserved(r, i, -n)
	}
}

// refund makes n credits of lease d live again, or ends a lease that has nothing left to wait for.
func (l *limitState) refund(now Reading, d *heldLease, n budget.Credits, rec *recorder) {
	pledged := d.left == 0
	d.left += n
	l.tally.Spent -= n
	if l.isLate(d, now) {
		l.live += n
		l.returnLate(d, rec)
		if d.reserved == 0 {
			rec.expired(d)
			l.unpledge(d.id)
		}
		return
	}
	switch {
	case !pledged:
		l.live += n
	case n > 0:
		back := *d
		l.unpledge(d.id)
		l.insert(now, back)
	case d.reserved == 0:
		rec.expired(d)
		l.unpledge(d.id)
	}
	l.refunded += n
	l.policy.reported += n
	l.repay(rec)
}

// Record spends a cost that was used without asking: live credits as far as there are any, and the
// rest becomes debt. It reports false if the cost does not fit the limits, or the holder is closed.
func (h *Holder) Record(now Reading, cost Cost) bool {
	now = h.observe(now)
	if len(cost) != len(h.states) || h.state == Closed ||
		slices.ContainsFunc(cost, func(n budget.Credits) bool { return n < 0 }) {
		return false
	}
	if h.parts != nil {
		rest := h.splitCost(now, cost, Blocking)
		h.spendParts(cost)
		h.rec.admissionMade()
		cost = rest
	}
	for i, n := range h.capRecorded(cost) {
		l := &h.states[i]
		h.rec.corrections.add(l, cost[i]-n)
		if n < cost[i] && l.debt == 0 && !l.concurrent {
			h.rec.owes(l) // the trace checker expects equal levels in a session without this event
		}
		if n == 0 || l.concurrent {
			continue
		}
		l.expire(now, &h.rec)
		l.recordDemand(now.Mono, n)
		if live := min(n, l.live); live > 0 {
			l.spend(live, &h.rec)
			h.rec.admissionMade()
			n -= live
		}
		l.owe(n, &h.rec)
	}
	return true
}

// keepFor returns how many credits of a lease may be returned after the ones that are given up now:
// all that it still has, where reservations may refund some, or the lease may be reported later.
func (l *limitState) keepFor(d *heldLease) budget.Credits {
	if l.concurrent || !l.reserves && !d.timed && !d.refundsLate {
		return 0
	}
	return d.left + d.reserved + l.unsent.deferredOf(d.id)
}

// leaseOf returns a live lease and its limit, or nil.
func (h *Holder) leaseOf(id ID) (*limitState, *heldLease) {
	for i := range h.states {
		l := &h.states[i]
		for j := range l.leases {
			if l.leases[j].id == id {
				return l, &l.leases[j]
			}
		}
		if j, found := l.findPledged(id); found {
			return l, &l.pledged[j]
		}
	}
	return nil, nil
}
