package wallet

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A busy account keeps a hold for its next requests, so that they need no round trip. Refunds go
// back to that hold. It is small and short-lived, because other processes cannot use it.

const (
	// An account is busy after busyRequests requests, each within busyGap of the one before.
	busyRequests = 4
	busyGap      = time.Second
	// A prefetched hold is replaced at its first use after renewAfter, and returned after keepFor.
	renewAfter = time.Second
	keepFor    = 2 * time.Second
)

// prefetch is the part of an account that decides what to reserve ahead.
type prefetch struct {
	prefetched *hold // nil if there is none
	size       budget.Credits

	last   lease.Reading  // of the latest request
	streak int            // requests without a busyGap, up to busyRequests
	need   budget.Credits // of the latest request
	demand budget.Credits // the most that was needed at once since the last ask

	due      bool      // the next report asks for a hold
	asked    bool      // the report in flight does
	notUntil time.Time // after an ask that got nothing
}

// takePrefetched reserves without asking the cluster, or returns nil.
func (w *Wallet) takePrefetched(amount, typical budget.Credits) (res *Reservation) {
	r := w.Reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	a, err := w.accountLocked()
	if err != nil {
		return nil
	}
	now, h := a.used, a.prefetched // R10: the clock was read under the lock
	if since(a.last, now) > busyGap {
		a.streak, a.demand = 0, 0
	}
	a.last, a.need, a.streak = now, amount, min(a.streak+1, busyRequests)
	renew := true
	if a.demand = max(a.demand, amount); h != nil {
		a.demand = max(a.demand, a.size-h.free+amount)
		if age := since(h.admitted.Reading, now); age < min(h.life, keepFor) && h.free >= amount {
			res, a.change = w.takeLocked(h, amount, typical), a.change-amount
			r.enqueueLocked(h) // the cluster must know what a crash would cost
			renew = age >= renewAfter || h.free < max(amount, a.size/4)
		} else {
			r.returnPrefetchedLocked(a)
		}
	}
	if renew && a.streak == busyRequests && !a.asked && a.denial == nil &&
		!time.Now().Before(a.notUntil) {
		if a.due = true; res != nil { // otherwise it goes with the request's own ask
			r.askLocked(a)
		}
	}
	return res
}

// returnPrefetchedLocked gives up what is free of an account's prefetched hold.
func (r *Reporter) returnPrefetchedLocked(a *account) {
	if h := a.prefetched; h != nil {
		a.prefetched, h.free = nil, 0
		r.enqueueLocked(h)
	}
}

// Invalidate drops what is prefetched and cached for a budget, because it or its keys have changed.
func (r *Reporter) Invalidate(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.invalidated = true
	for _, a := range r.accounts {
		affected := a.Budget == name
		for _, b := range a.balances {
			affected = affected || b.Budget == name
		}
		if affected {
			r.returnPrefetchedLocked(a)
			a.recheck = time.Time{}
		}
	}
}
