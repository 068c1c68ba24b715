package wallet

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// maxWaiters bounds the waiting requests of one account.
const maxWaiters = 1 << 14

// waiter is a request that needs a hold of its own. The Reporter's mu guards it.
type waiter struct {
	wallet  *Wallet
	account *account
	id      uint64
	asked   uint64 // the number of the last report with its ask
	// The request can cost maximum. It wants as much of that as its limits hold, and asks for amount,
	// which is less if that cannot be had.
	maximum, wants, amount, least budget.Credits
	enough, typical               budget.Credits
	waits, elastic                bool
	refillsSoon                   bool      // see Reservation.RefillsSoon
	queued                        bool      // it has waited for the reservations of others
	since, deadline               time.Time // deadline may be zero

	// err is the latest rejection, and final once done is closed.
	err         error
	reservation *Reservation
	done        chan struct{}
	finished    bool
	depth       *queuedepth.Waiter // set after the first denial
}

// await asks the cluster for a hold, and returns it or the reason why there is none.
func (w *Wallet) await(
	ctx context.Context, q Request, amount, typical budget.Credits,
) (*Reservation, error) {
	untilOutage, decision, shadow := w.Policy.Timeouts(q.Wait)
	waits := q.Wait && !shadow
	wt := &waiter{wallet: w, maximum: amount, wants: amount, amount: amount, typical: typical,
		least: min(cmp.Or(clamp(q.Least), amount), amount), waits: waits, elastic: q.Elastic,
		since: time.Now(), done: make(chan struct{}), enough: cmp.Or(clamp(q.Enough), amount)}
	if shadow {
		wt.least = amount // shadow mode must not shorten a response
	}
	wt.deadline, _ = ctx.Deadline()
	if err := w.join(wt, untilOutage <= 0); err != nil {
		return nil, err
	}
	if w.Waiting != nil {
		w.Waiting.Add(1)
		defer w.Waiting.Add(-1)
	}
	timer := time.NewTimer(min(untilOutage, decision))
	defer timer.Stop()
	for {
		select {
		case <-wt.done:
			return wt.reservation, wt.err
		case <-ctx.Done():
			return w.leave(wt, nil, ctx.Err())
		case <-timer.C:
		}
		// A cluster that fell silent just after the request arrived is down, not overloaded.
		if untilOutage, _, _ = w.Policy.Timeouts(q.Wait); untilOutage <= 0 {
			return w.leave(wt, ErrOutage, nil)
		} else if !waits && time.Since(wt.since) >= 2*decision {
			return w.leave(wt, nil, ErrOverloaded)
		}
		timer.Reset(min(untilOutage, decision))
	}
}

// join queues a waiter, or says why it cannot get a hold.
func (w *Wallet) join(wt *waiter, outage bool) (err error) {
	r := w.Reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	a, err := w.accountLocked()
	switch {
	case err != nil:
		return err
	case r.refusal != nil:
		return r.refusal
	case len(a.waiters) >= maxWaiters, len(r.queue) >= maxQueued:
		return ErrOverloaded
	case outage:
		return ErrOutage
	}
	r.lastWaiter++
	wt.account, wt.id, a.waiters = a, r.lastWaiter, append(a.waiters, wt)
	if d := a.denial; d != nil && wt.amount > d.Left && wt.since.Before(a.recheck) && !wt.deny(d) {
		return nil // it was rejected, or waits for the next poll
	}
	r.askLocked(a)
	return nil
}

// leave ends a wait with an error, or else with the latest rejection, or else with a fallback.
func (w *Wallet) leave(wt *waiter, err, fallback error) (*Reservation, error) {
	w.Reporter.mu.Lock()
	defer w.Reporter.mu.Unlock()
	wt.finish(nil, cmp.Or(err, wt.err, fallback))
	return wt.reservation, wt.err
}

// finish removes the waiter from its queue with a result. Only the first call counts.
func (wt *waiter) finish(res *Reservation, err error) {
	if wt.finished {
		return
	}
	a := wt.account
	i := slices.Index(a.waiters, wt)
	a.waiters = slices.Delete(a.waiters, i, i+1)
	if wt.reservation, wt.err, wt.finished = res, err, true; res != nil {
		res.queued, res.refillsSoon = wt.queued, wt.refillsSoon
	}
	wt.depth.Leave()
	close(wt.done)
}

// deny applies a decision that is no grant. It reports whether to ask again at once, for less.
func (wt *waiter) deny(d *spend.Decision) (again bool) {
	rejection := &Rejection{Decision: *d, Need: wt.least}
	rest, refunds := d.Left-d.Shortfall, d.Held-d.Stalled
	switch {
	case d.Outcome == spend.Undecided:
		return true
	case d.Outcome == spend.TooLarge && wt.least <= d.Left:
		wt.takeRest(d.Left, d.Balances[d.Limit].Limit.Per <= spend.ShortWait)
		wt.wants, wt.elastic = wt.amount, true
		return true
	case d.Outcome != spend.Denied || d.Balances[d.Limit].Limit.Blocked:
		wt.finish(nil, rejection)
		return false
	case d.RefillsSoon() && !wt.elastic:
		rejection.Need = wt.wants
	case wt.least <= rest && rest < wt.amount && d.Left+refunds < wt.wants && refunds < d.Left:
		wt.takeRest(rest, d.RefillsSoon()) // waiting would not even double these last dollars
		return true
	}
	wt.amount, wt.err, wt.queued = wt.wants, rejection, wt.queued || rejection.Pending()
	inTime := wt.deadline.IsZero() || d.RetryAfter <= max(time.Until(wt.deadline), spend.ShortWait)
	if !wt.waits || !rejection.Pending() && !inTime {
		wt.finish(nil, rejection)
	}
	wt.track()
	return false
}

// takeRest has the waiter ask for less than its maximum, of what a limit has left.
func (wt *waiter) takeRest(left budget.Credits, refillsSoon bool) {
	wt.amount, wt.refillsSoon = min(left, max(left/2, wt.enough, wt.least)), refillsSoon
}

// expected returns the typical cost of the amount that the waiter asks for. An under-reserved
// request always has headroom, because its shortfall ends with that after a crash.
func (wt *waiter) expected() budget.Credits {
	if wt.amount < wt.maximum {
		return min(wt.typical, wt.amount-1)
	}
	return wt.typical
}

// track adds a waiter that was denied to the queue depth, unless it has finished.
func (wt *waiter) track() {
	if wt.finished || wt.depth != nil {
		return
	}
	a := wt.wallet.Account()
	wt.depth = wt.wallet.Depth.Join(queuedepth.AccountOf(a.Budget, a.Key, a.Labels), nil, nil)
}
