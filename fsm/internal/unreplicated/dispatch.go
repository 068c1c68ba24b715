package unreplicated

import (
	"container/heap"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// maxQueues bounds the queues that one call of Dispatch examines, since it delays log entries.
	maxQueues = 64
	// claimTimeout, plus two of its round trips, is how long a waiter has to claim an offer.
	claimTimeout = 100 * time.Millisecond
	// commitTimeout is how long an offer lasts while the claim is on its way through the log.
	commitTimeout = time.Second
	// maxRoundTrip caps measured round trips, and maxAssumedTrip those that are inferred from a TTL.
	maxRoundTrip, maxAssumedTrip = time.Second, 250 * time.Millisecond
	// maxMisses caps queue.misses. From the second miss on, each one quadruples the credits that are
	// offered, so a thousand waiters that have gone are skipped in seven timeouts.
	maxMisses = 6
	// maxLeft caps the credits that are counted, so that no product overflows.
	maxLeft budget.Credits = 1 << 50
	// batches is the number of rounds of offers per horizon for an account whose credits come back
	// quickly, and maxBatchInterval the longest pause between two rounds.
	batches          = 256
	maxBatchInterval = 250 * time.Millisecond
)

// batchInterval returns how long credits accumulate before they are offered to a waiter that wants
// more than it needs. One request per credit would be too many for a large limit.
func batchInterval(l budget.Limit) time.Duration {
	if !l.Timed() || l.Capacity() < 2*batches {
		return 0
	}
	return min(l.MaxTTL()/batches, maxBatchInterval)
}

// Dispatch notifies the waiters whose turn has come. Local is the time since any fixed instant,
// which a node without cluster clock needs. Dispatch returns the delay until its next call, or 0 if
// that can wait for Changed.
func (w *Waitlist) Dispatch(local time.Duration) (delay time.Duration) {
	tx := w.begin()
	defer tx.end()
	if !w.leading {
		if w.anchor.cluster != tx.view.Now() {
			w.anchor = anchor{tx.view.Now(), local}
		}
		w.now = max(w.now, w.anchor.cluster.Add(local-w.anchor.local))
		tx.now = w.now
	}
	for examined := 0; len(w.timers) > 0; examined++ {
		q := w.timers[0]
		switch {
		case q.wake == never:
			return 0
		case q.wake > tx.now:
			return q.wake.Sub(tx.now)
		case examined == maxQueues:
			return time.Nanosecond
		}
		if wake := tx.examine(q); len(q.entries) > 0 {
			q.wake = wake
			heap.Fix(&w.timers, q.index)
		}
	}
	return 0
}

// round is one examination of a queue.
type round struct {
	*Tx
	queue *queue
	limit budget.Limit
	wake  budget.Instant
	// taken is what was offered to waiters, or is kept for those that another limit holds up.
	taken budget.Credits
	// tooLarge is the least need that did not fit, plus what is withheld from its waiter.
	tooLarge budget.Credits
	// blocked has the classes in which a waiter holds back the later ones.
	blocked []Class
}

// examine removes the waiters that have timed out, and offers credits to the others in order. It
// returns when the queue has to be examined again if nothing else happens.
func (tx *Tx) examine(q *queue) budget.Instant {
	limit, exists := tx.view.Limit(q.account)
	p := round{Tx: tx, queue: q, limit: limit, wake: never, tooLarge: maxLeft << 10}
	before := len(q.entries)
	p.expire(exists)
	if before > maxScanned && len(q.entries) < before {
		return tx.now // others have moved up
	}
	offered := false
	for _, e := range slices.Clone(q.front()) {
		if !e.waiter.offered() && !slices.Contains(p.blocked, e.Class) {
			offered = p.consider(e) || offered
		}
	}
	if offered && q.batchUntil <= tx.now {
		q.batchUntil = tx.now.Add(batchInterval(limit))
	}
	return p.wake
}

// expire removes the waiters whose offers or deadlines are over, or whose limit has changed.
func (p *round) expire(exists bool) {
	missed := false
	for _, e := range slices.Clone(p.queue.front()) {
		switch r := e.waiter; {
		case !exists || e.need > p.limit.Bound() && !p.limit.Blocked || p.blockedByParts(*e.demand):
			p.dismiss(r)
		case r.offered() && p.now < r.offer.until:
			p.taken += e.offered
			p.wakeAt(r.offer.until)
		case r.offered():
			if r.reserves && r.offer.notified && !r.offer.claimed {
				p.demote(r.session)
			}
			missed = true
			p.list.removeLocked(r)
		case p.now < r.deadline:
			p.wakeAt(r.deadline)
		default: // the holder asks again by itself if later callers still wait
			p.abandon(r)
		}
	}
	if missed {
		p.queue.misses, p.queue.batchUntil = min(p.queue.misses+1, maxMisses), 0
	}
}

// consider offers credits to a waiter if all its accounts have enough, and reports whether it did.
func (p *round) consider(e *entry) bool {
	r, q := e.waiter, p.queue
	if p.now < r.notBefore {
		p.wakeAt(r.notBefore)
		p.holdBack(e)
		return false
	}
	if e.need+e.Class.Withheld >= p.tooLarge {
		p.holdBack(e)
		return false
	}
	lead := r.lead(p.limit)
	left := min(p.left(&e.Account, p.now.Add(lead)), maxLeft)
	if e.need > left || p.taken+e.need > left<<(2*max(0, q.misses-1)) {
		ready := p.readyAt(&e.Account, p.taken+e.need, p.now.Add(lead))
		if ready <= p.now.Add(lead) { // an estimate, or earlier waiters have to claim first
			ready = p.now.Add(lead + claimTimeout)
		}
		p.wakeAt(ready.Add(-lead))
		p.tooLarge = e.need + e.Class.Withheld
		p.holdBack(e)
		return false
	}
	if p.now < q.batchUntil && e.need < e.want && left-p.taken < e.want &&
		q.batchUntil.Add(claimTimeout) < r.deadline {
		p.wakeAt(q.batchUntil)
		p.blocked = append(p.blocked, e.Class)
		return false
	}
	for i := range r.demands {
		if d := &r.demands[i]; d != e.demand && p.waitFor(r, d) > 0 {
			if p.place(r); r.reserves && r.entryFor(e.index) != nil {
				p.taken += e.need
			}
			return false
		}
	}
	p.offer(e, left)
	return true
}

// holdBack keeps later waiters behind one that cannot be served yet, if credits accumulate for it.
func (p *round) holdBack(e *entry) {
	if e.waiter.reserves && !isFixedWindow(p.limit) {
		e.waiter.blocking = e.demand
		p.blocked = append(p.blocked, e.Class)
	}
}

func (p *round) wakeAt(t budget.Instant) { p.wake = min(p.wake, t) }

// offer gives a waiter its turn in all its accounts. This round's account has left credits.
func (p *round) offer(e *entry, left budget.Credits) {
	r := e.waiter
	e.offered = e.share(left, p.taken)
	p.taken += e.offered
	for i := range r.demands {
		if d := &r.demands[i]; d != e.demand {
			other, has := p.join(r, d), p.left(&d.Account, p.now)
			other.offered = other.share(has, other.queue.reserved(&d.Account, r.position, has))
			p.list.touchLocked(other.queue)
		}
	}
	r.offer.until = p.now.Add(claimTimeout + 2*r.roundTrip())
	p.wakeAt(r.offer.until)
	p.notify(r)
}

// share returns what a waiter is offered of left credits, of which some are taken: an equal part,
// or one batch if that is more.
func (e *entry) share(left, taken budget.Credits) budget.Credits {
	part := max(left/budget.Credits(len(e.queue.entries)), e.Limit.Capacity()/batches)
	return max(e.need, min(e.want, part, left-taken))
}

// notify tells a waiter of its offer, once its denial has been sent.
func (tx *Tx) notify(r *waiter) {
	if r.offered() && !r.offer.notified && r.listener != nil && r.answered >= r.seq {
		r.offer.notified, r.offer.notifiedAt = true, tx.now
		tx.again(r.listener, r.session)
	}
}

// roundTrip returns a generous estimate of the time from a notice to the waiter's request.
func (r *waiter) roundTrip() time.Duration {
	if l := r.listener; l != nil && l.measured {
		return max(l.trips[0], l.trips[1])
	}
	return min(r.ttl, maxAssumedTrip)
}

// lead returns how early a waiter is notified of credits that time frees, so that its request
// arrives just after them. It errs on the late side, since an early request has to be repeated.
func (r *waiter) lead(l budget.Limit) time.Duration {
	switch {
	case !l.Timed() || r.listener == nil:
		return 0
	case r.listener.measured:
		return min(r.listener.trips[0], r.listener.trips[1], r.ttl) * 15 / 16
	case r.ttl <= min(l.MaxTTL()/4, maxAssumedTrip): // a short TTL is just over a round trip
		return r.ttl / 2
	}
	return 0
}
