package wallet

import (
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// Reservation is the money of one admitted request. It never expires. Only the first call of
// Settle, Cancel or Detach counts. It is safe for concurrent use, and a nil one does nothing.
type Reservation struct {
	wallet      *Wallet
	hold        *hold // nil if the request was admitted without one
	amount      budget.Credits
	typical     budget.Credits       // at most amount
	admitted    moment               // set without a hold
	settled     func(budget.Credits) // see Policy.Decide
	queued      bool                 // see Queued
	refillsSoon bool                 // see RefillsSoon
	cause       error                // why it has no hold
	done        bool                 // guarded by the Reporter's mu
}

// moment is a point in time, by the client's clock and by the wall clock.
type moment struct {
	lease.Reading
	wall time.Time
}

// hold is this process's view of a hold in the cluster. Without a number, it only collects the
// costs of an entry.
type hold struct {
	account  *account
	number   uint64
	admitted moment        // when its ask was sent
	life     time.Duration // for which it admits requests from then on
	// free is there for further requests, and reserved belongs to those in flight. typical is the
	// expected cost of those.
	free, reserved, typical budget.Credits
	// spent and estimated are not reported yet.
	spent, estimated budget.Credits

	job     *spend.JobID
	note    string
	endsJob bool

	period period    // of an element of Reporter.unreserved
	queued time.Time // when it joined Reporter.queue; zero if it is not there
}

// period identifies requests without a hold that are reported together. No calendar window begins
// within a minute.
type period struct {
	account ID
	minute  int64
}

func (h *hold) add(cost budget.Credits, estimated bool) {
	h.spent = min(h.spent+cost, budget.MaxAmount)
	if estimated {
		h.estimated = min(h.estimated+cost, budget.MaxAmount)
	}
}

// takeLocked reserves free money of a hold.
func (w *Wallet) takeLocked(h *hold, amount, typical budget.Credits) *Reservation {
	typical = min(typical, amount)
	h.free, h.reserved, h.typical = h.free-amount, h.reserved+amount, h.typical+typical
	h.account.open++
	w.Reporter.unsettled.Add(1)
	return &Reservation{wallet: w, hold: h, amount: amount, typical: typical}
}

// Amount returns what is reserved.
func (res *Reservation) Amount() int64 { return int64(res.amount) }

// Begin marks the start of the work, which selects the period of a reservation without a hold. It
// reports false if that is too late, because the period that was charged may be over.
func (res *Reservation) Begin() bool {
	if res == nil {
		return true
	}
	r := res.wallet.Reporter
	if h := res.hold; h != nil {
		return since(h.admitted.Reading, r.config.Now()) < h.life
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	res.admitted = r.moment()
	return true
}

// Cancel is Settle with a cost of 0.
func (res *Reservation) Cancel() { res.Settle(0, false) }

// Settle records the request's cost, whatever was reserved, and refunds the rest. estimated means
// that the provider has not reported the usage. Settle does not block.
func (res *Reservation) Settle(cost int64, estimated bool) {
	if res != nil && res.settle(clamp(cost), estimated) && res.settled != nil {
		res.settled(clamp(cost))
	}
}

func (res *Reservation) settle(cost budget.Credits, estimated bool) (first bool) {
	r, h := res.wallet.Reporter, res.hold
	r.mu.Lock()
	defer r.mu.Unlock()
	if res.done {
		return false
	}
	res.finishLocked()
	if r.closed {
		if cost > 0 {
			r.logLost(res.wallet.Account(), cost)
		}
		return true
	}
	if h != nil {
		a := h.account
		h.reserved, h.typical = h.reserved-res.amount, h.typical-res.typical
		a.open, a.change, a.used = a.open-1, a.change+res.amount-cost, r.config.Now()
		if a.prefetched == h {
			h.free = max(0, h.free+res.amount-cost)
		}
		if a.recheck = (time.Time{}); len(a.waiters) > 0 {
			r.askLocked(a)
		}
	} else if cost > 0 {
		h = res.periodLocked()
	}
	if h != nil {
		h.add(cost, estimated)
		r.enqueueLocked(h)
	}
	return true
}

// finishLocked marks the reservation as done, and wakes a Close that waits for it.
func (res *Reservation) finishLocked() {
	res.done = true
	if r := res.wallet.Reporter; r.unsettled.Add(-1) == 0 && r.draining {
		r.signalProgressLocked()
	}
}

// periodLocked returns where the cost of a request without a hold is collected, or nil if its
// account is invalid.
func (res *Reservation) periodLocked() *hold {
	r := res.wallet.Reporter
	p := period{res.wallet.ID, res.admitted.wall.Unix() / 60}
	if len(r.queue) >= maxQueued/2 { // a long outage with many accounts
		p.minute -= p.minute % 15 // the smallest difference between time zones
	}
	h := r.unreserved[p]
	if h == nil {
		a, err := res.wallet.accountLocked()
		if err != nil {
			return nil
		}
		h = &hold{account: a, period: p, admitted: res.admitted}
		r.unreserved[p] = h
	}
	if res.admitted.Mono > h.admitted.Mono {
		h.admitted = res.admitted
	}
	return h
}

// Detach hands the money of an Exclusive reservation to a job in the cluster, where its typical
// cost counts as estimated spend until some process calls SettleJob. This process must call it too,
// and sends heartbeats until then. The note is cut to spend.MaxNote bytes. Detach does not block.
func (res *Reservation) Detach(id spend.JobID, note string) {
	if res == nil {
		return
	}
	r, h := res.wallet.Reporter, res.hold
	r.mu.Lock()
	defer r.mu.Unlock()
	if res.done {
		return
	}
	res.finishLocked()
	a, err := res.wallet.accountLocked()
	if err != nil {
		return
	}
	if h == nil {
		h = &hold{account: a, admitted: res.admitted, reserved: res.amount, typical: res.typical}
	} else {
		h.account.open--
	}
	if res.typical < res.amount {
		r.jobs[id] = a
	}
	h.job, h.note = &id, strings.ToValidUTF8(note[:min(len(note), spend.MaxNote)], "")
	r.enqueueLocked(h)
}
