package wallet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

var (
	// ErrUnreported is returned when a flush has failed.
	ErrUnreported = errors.New("spend has not reached the cluster")

	// A Policy translates the errors below.

	// ErrOutage means that the cluster does not respond.
	ErrOutage = errors.New("the cluster does not respond")
	// ErrOverloaded means that a request was not decided in time, or that a queue is full.
	ErrOverloaded = errors.New("the spend ledger is overloaded")
	// ErrClosed means that the Reporter was closed.
	ErrClosed = errors.New("the spend ledger is closed")
)

// Policy is the limiter of an account, which knows the budget's mode and outage policy.
type Policy interface {
	// Timeouts returns the time until a request stops waiting because the cluster is silent, and for
	// how long one that does not wait for money waits for a decision. In shadow mode none waits.
	Timeouts(wait bool) (untilOutage, decision time.Duration, shadow bool)
	// Decide gets the result of each request that has asked the cluster, with a nil cause if it has a
	// hold. It returns the caller's error, or nil to admit the request. settle, if set, must be called
	// with the request's cost.
	Decide(amount budget.Credits, cause error) (settle func(budget.Credits), err error)
}

// Rejection is the error of a request that the cluster has decided against.
type Rejection struct {
	spend.Decision
	// Need is the least amount that the request could use.
	Need budget.Credits
	// Err is the same rejection as an error of package client. The Policy sets it.
	Err error
}

// Pending reports whether the request may fit once the requests in flight have settled.
func (r *Rejection) Pending() bool { return r.Held > 0 && r.Left+r.Held >= r.Need }

func (r *Rejection) Error() string { return fmt.Sprint(r.Err) }

// Unwrap returns Err.
func (r *Rejection) Unwrap() error { return r.Err }

// ID identifies an account within a client.
type ID struct {
	Budget, Key string
	Priority    budget.Priority
}

// Wallet reserves and records the money of one account. It is safe for concurrent use.
type Wallet struct {
	Reporter *Reporter
	ID       ID
	// Account returns the account that ID stands for.
	Account func() spend.Account
	Policy  Policy
	// Waiting, if set, counts the requests that wait for a hold.
	Waiting *atomic.Int64
	// Depth, if set, tracks the requests that keep waiting after a denial.
	Depth *queuedepth.Tracker
}

// Request says how much money to reserve.
type Request struct {
	// Amount is the most that the work can cost. Least, if not 0, is the least with which it can run.
	// A request gets less than Amount only if refunds cannot soon make room for all of it. It is then
	// under-reserved, and the cluster admits no second such request while it runs.
	Amount, Least int64
	// Enough, if not 0, is what the work needs at the likely size of its input. If it is
	// under-reserved, it takes only that or half of what is left, so that cheap requests can go on.
	Enough int64
	// Typical is the expected price of the request: its estimated input and a typical response. It is
	// at most Amount, and 0 means Amount. The cluster charges it if this process dies meanwhile.
	Typical int64
	// Elastic means that a smaller reservation does not shorten the response. Such a request takes one
	// even from a limit that refills soon.
	Elastic bool
	// Wait waits for money until the context ends, unless that is futile.
	Wait bool
	// Exclusive gives the request a hold of its own, which Reservation.Detach needs.
	Exclusive bool

	probe bool
}

// Probe returns the request that only tests whether money is left. The caller cancels it at once,
// and the cluster charges nothing for it if this process dies first.
func Probe() Request { return Request{Amount: 1, Exclusive: true, probe: true} }

// Reserve returns a reservation, which the caller must settle, cancel or detach. The error is
// one of client.Limiter.Reserve. A rejection also matches *Rejection.
func (w *Wallet) Reserve(ctx context.Context, q Request) (*Reservation, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	amount := max(1, clamp(q.Amount))
	typical := min(cmp.Or(clamp(q.Typical), amount), amount)
	if q.probe {
		typical = 0
	}
	if !q.Exclusive {
		if res := w.takePrefetched(amount, typical); res != nil {
			return res, nil
		}
	}
	res, cause := w.await(ctx, q, amount, typical)
	if res != nil {
		amount = res.amount
	}
	settle, err := w.Policy.Decide(amount, cause)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("%w: %w", err, ctx.Err())
	case err != nil:
		return nil, err
	case res == nil:
		res = w.Unreserved(q.Amount)
		res.settled, res.cause, res.typical = settle, cause, min(typical, res.amount)
	}
	return res, nil
}

// Cause returns why the policy had to admit the request without a hold, or nil.
func (res *Reservation) Cause() error { return res.cause }

// Queued reports whether the request has waited for money that other requests had reserved.
func (res *Reservation) Queued() bool { return res != nil && res.queued }

// RefillsSoon reports whether the request is under-reserved by a limit that soon has money again.
func (res *Reservation) RefillsSoon() bool { return res.refillsSoon }

// Unreserved returns a reservation without a hold, for work that runs whatever the budget has left.
// The caller must settle, cancel or detach it.
func (w *Wallet) Unreserved(amount int64) *Reservation {
	w.Reporter.unsettled.Add(1)
	n := clamp(amount)
	return &Reservation{wallet: w, amount: n, typical: n, admitted: w.Reporter.moment()}
}

// Balances returns the account's limits on money as of the cluster's last answer, corrected by what
// this process has reserved and refunded since. It returns nil if they are unknown.
func (w *Wallet) Balances() []spend.Balance {
	r := w.Reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	a := cmp.Or(r.accounts[w.ID], r.idle[w.ID])
	if a == nil {
		return nil
	}
	age := since(a.answered, r.config.Now())
	balances := make([]spend.Balance, len(a.balances))
	for i, b := range a.balances {
		if b.Limit.Metric == spend.Cost {
			b.Left = max(0, b.Left+a.change)
		}
		b.Reset = max(0, b.Reset-age)
		balances[i] = b
	}
	return balances
}

// Job returns the note of a job, and whether the job is still to be settled.
func (w *Wallet) Job(ctx context.Context, id spend.JobID) (note string, open bool, err error) {
	return w.Reporter.config.Job(ctx, id)
}

// SettleJob charges a job's cost to all accounts that have reserved for it. It does not block. Only
// the first settlement counts, whichever process sends it.
func (w *Wallet) SettleJob(id spend.JobID, cost int64, estimated bool) {
	r := w.Reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.jobs, id)
	if a, err := w.accountLocked(); err == nil {
		h := &hold{account: a, job: &id, endsJob: true, admitted: r.moment()}
		h.add(clamp(cost), estimated)
		r.enqueueLocked(h)
	}
}

// InOutage reports whether the cluster has been silent for longer than an election takes. A nil
// wallet cannot reach it either.
func (w *Wallet) InOutage() bool {
	if w == nil {
		return true
	}
	untilOutage, _, _ := w.Policy.Timeouts(true)
	return untilOutage <= 0
}

// account is what a Reporter keeps of an account that is in use. The Reporter's mu guards it.
type account struct {
	spend.Account
	used    lease.Reading
	open    int       // reservations that have a hold
	waiters []*waiter // oldest first
	asking  bool      // it is in Reporter.asking

	// denial is the cluster's last answer if that was one. It stands until recheck.
	denial  *spend.Decision
	recheck time.Time
	// balances were received at answered. change is what this process has gained since.
	balances []spend.Balance
	answered lease.Reading
	change   budget.Credits

	prefetch
}

func (w *Wallet) accountLocked() (*account, error) {
	r := w.Reporter
	if r.closed {
		return nil, ErrClosed
	}
	a := r.accounts[w.ID]
	if a == nil {
		if a = r.idle[w.ID]; a == nil {
			a = &account{Account: w.Account()}
		}
		if err := a.Validate(); err != nil { // the cluster would reject the whole report
			return nil, &Rejection{Decision: spend.Decision{Outcome: spend.Invalid, Detail: err.Error()}}
		}
		r.accounts[w.ID], a.denial = a, nil
		delete(r.idle, w.ID)
		r.startLocked()
	}
	a.used = r.config.Now()
	return a, nil
}

func clamp(n int64) budget.Credits { return min(max(budget.Credits(n), 0), budget.MaxAmount) }

// since returns the time between two readings, by the clock that has advanced more (R6).
func since(from, now lease.Reading) time.Duration {
	return time.Duration(max(now.Mono-from.Mono, now.Wall-from.Wall))
}
