package unreplicated

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Waiting reports whether any session is queued.
func (w *Waitlist) Waiting() bool { return w.waiting.Load() > 0 }

// Screen calls f with the wait list and the state locked, if this node leads and its epoch is open.
// F gets the state and the present cluster time, and must not keep its arguments.
func (w *Waitlist) Screen(f func(tx *Tx, view View, now budget.Instant)) {
	tx := w.begin()
	defer tx.end()
	if w.leading {
		f(&tx, tx.view, tx.now)
	}
}

// Adjust returns the request that the leader should propose in place of req, which draws on the
// given accounts. That is req itself if no queue concerns it. Otherwise it is a copy whose asks
// leave the credits of earlier waiters, or take those that the session was offered.
func (tx *Tx) Adjust(req *lease.Request, accounts []Account) *lease.Request {
	r, at := tx.list.waiters[req.Session], tx.positionOf(req.Session, req)
	claims := r != nil && r.offered() && askOf(req, r.denied).Want > 0
	if claims {
		tx.claim(r)
	}
	adjusted := req
	for i, ask := range req.Asks {
		q := tx.list.queues[accounts[ask.Limit].ID]
		if q == nil || ask.Want == 0 {
			continue
		}
		var e *entry
		if claims {
			e = r.entryFor(ask.Limit)
		}
		if e != nil && ask.Need <= e.offered {
			// Nothing is reserved, since the claims of earlier waiters may be ahead in the log.
			if len(q.entries) > 1 {
				ask.Want = min(ask.Want, e.offered)
			}
			ask.Due = min(ask.Want, max(ask.Due, min(e.offered, e.Limit.Capacity()/batches)))
		} else {
			ask.Reserved = q.reserved(&accounts[ask.Limit], at, tx.left(&accounts[ask.Limit], tx.now))
		}
		if ask != req.Asks[i] {
			if adjusted == req {
				adjusted = new(*req)
				adjusted.Asks = slices.Clone(req.Asks)
			}
			adjusted.Asks[i] = ask
		}
	}
	return adjusted
}

// claim records that the request of a waiter with an offer has arrived.
func (tx *Tx) claim(r *waiter) {
	if r.offer.claimed {
		return
	}
	if r.offer.notified {
		r.listener.observe(tx.now.Sub(r.offer.notifiedAt))
	}
	r.offer.claimed, r.offer.until = true, tx.now.Add(commitTimeout)
	for _, e := range r.entries {
		e.queue.misses = 0
	}
}

// ReservedForLarger returns what the waiters with larger needs have reserved in an account. It is
// for requests that cannot queue: they must not starve large waiters, or be starved by equal ones.
func (tx *Tx) ReservedForLarger(a *Account, need budget.Credits) budget.Credits {
	q := tx.list.queues[a.ID]
	if q == nil {
		return 0
	}
	for _, e := range q.front() {
		if e.waiter.reserves && e.need > need && e.Class == a.Class &&
			(!isFixedWindow(a.Limit) || e.need <= tx.left(a, tx.now)) {
			return e.need
		}
	}
	return 0
}

// recentDenials remembers which sessions were denied lately. Only their requests are worth
// evaluating before they are proposed, so other requests do not wait for the state's lock. It is a
// lock-free filter of fixed size, in which a collision costs one needless evaluation.
type recentDenials struct {
	until [4096]atomic.Int64 // cluster time
}

// denialMemory is how long recentDenials remembers a denial.
const denialMemory = 2 * time.Minute

// add records the denial of a session's request.
func (d *recentDenials) add(id lease.SessionID, now budget.Instant) {
	d.slot(id).Store(int64(now.Add(denialMemory)))
}

func (d *recentDenials) slot(id lease.SessionID) *atomic.Int64 {
	return &d.until[uint64(id)%uint64(len(d.until))]
}

// DeniedLately reports whether a session may have been denied in the last minutes. It takes no
// lock.
func (w *Waitlist) DeniedLately(id lease.SessionID) bool {
	slot := w.recently.slot(id)
	until := slot.Load()
	if until == 0 {
		return false
	}
	if now, _ := w.clock(); int64(now) >= until {
		slot.CompareAndSwap(until, 0)
		return false
	}
	return true
}
