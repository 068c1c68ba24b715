package transport

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"sync/atomic"
	"time"
)

const (
	// MaxCalls is how many calls a second one client may make, unless Config says otherwise: twice
	// what a process makes on the fastest networks, because its limiters share their calls.
	MaxCalls = 10_000
	// rateCells is how many rates are counted. Callers with the same one share it, so one in as many
	// is refused together with a program that makes too many calls.
	rateCells = 1 << 14
	// usualBatch is how many requests of a batch count as one call.
	usualBatch = 32
)

// While others call too, each client has a pace: a paceShare-th of its rate, or one call in each
// paceTime if that is more. Whoever is ahead of it has its next calls read later, a few at a time.
// Hundreds of calls that are read at once keep the processors busy for many milliseconds, and each
// step of another client's call waits for that.
const (
	paceShare = 4
	paceTime  = 400 * time.Microsecond
	// maxAhead is by how many calls a client may be ahead. maxHurry bounds for how long it pays for
	// what it did before. Its streams on the same connection wait as well, so that is short beside the
	// life of a lease.
	maxAhead = 20
	maxHurry = 100 * time.Millisecond
	// crowdedFor is how long two clients count as present after one has called after the other.
	crowdedFor = time.Second
)

// Lists of budgets have their own pace, because one list can cost as much as a hundred calls.
const (
	// listCostPerBudget allows 10,000 budgets per second. A list reads every budget, whichever ones
	// its caller may see.
	listCostPerBudget = 100 * time.Microsecond
	// maxListCost caps the cost of one list, so that a client which sends one list at a time never
	// waits longer. It is also the burst tolerance.
	maxListCost = 100 * time.Millisecond
	// listRetryInterval is short enough for waiting lists to use the whole pace.
	listRetryInterval = maxListCost / 2
	// maxListWait is below the default attempt timeout, after which a client avoids the leader. The
	// wait ends between two retries.
	maxListWait = time.Second - listRetryInterval/2
)

// rates bound how many calls a second each caller makes. A second's worth may come at once. They
// take one atomic step for a call, and no lock.
type rates struct {
	every   time.Duration // one call's share of a second
	began   time.Time
	seed    maphash.Seed
	refused atomic.Uint64 // calls
	full    *tooFast
	// paid has the time since began at which what each cell's callers have made is paid for, and paced
	// likewise at their pace while others call too.
	paid, paced [rateCells]atomic.Int64
	listed      [rateCells]atomic.Int64 // like paced, for lists of budgets
	last        atomic.Uint64           // the cell of the last call
	crowded     atomic.Int64            // until when others count as present
}

func newRates(most int) *rates {
	err := fmt.Errorf("%w: more than %d per second", ErrTooFast, most)
	return &rates{every: max(1, time.Second/time.Duration(most)), began: time.Now(),
		seed: maphash.MakeSeed(), full: &tooFast{err, toStatus(err)}}
}

// tooFast refuses a call, which may come very often: its status is made once.
type tooFast struct {
	error
	status error
}

// Unwrap returns the refusal, which matches ErrTooFast.
func (t *tooFast) Unwrap() error { return t.error }

// enter counts n calls of a caller, or fails with ErrTooFast. The node itself may make any number.
func (r *rates) enter(c Caller, n int) error {
	if c == (Caller{}) {
		return nil
	}
	cell := r.cell(c)
	paid := &r.paid[cell]
	now := int64(time.Since(r.began))
	if r.last.Load() != cell {
		r.last.Store(cell)
		r.crowded.Store(now + int64(crowdedFor))
	}
	for {
		before := paid.Load()
		after := max(before, now) + int64(n)*int64(r.every)
		if after-now > int64(time.Second) {
			r.refused.Add(1)
			return r.full
		}
		if paid.CompareAndSwap(before, after) {
			return nil
		}
	}
}

// hurry notes a call, and returns for how long the caller's next ones should wait. Of two calls at
// the same moment one may not count.
func (r *rates) hurry(c Caller) time.Duration {
	if c == (Caller{}) {
		return 0
	}
	paced := &r.paced[r.cell(c)]
	now := time.Since(r.began)
	pace := min(paceShare*r.every, paceTime)
	ahead := min(max(time.Duration(paced.Load())-now, 0)+pace, maxHurry)
	paced.Store(int64(now + ahead))
	if now >= time.Duration(r.crowded.Load()) {
		return 0
	}
	return max(0, ahead-maxAhead*pace)
}

// allowList reports whether a caller may list n budgets now, and charges the list only if so.
// Pausing the connection is unsuitable: concurrent lists share one pause, which also stops the
// caller's lease requests.
func (r *rates) allowList(c Caller, n int) bool {
	now := int64(time.Since(r.began))
	if c == (Caller{}) || now >= r.crowded.Load() {
		return true
	}
	listed, cost := &r.listed[r.cell(c)], min(time.Duration(n)*listCostPerBudget, maxListCost)
	for {
		before := listed.Load()
		if before-now > int64(maxListCost) {
			return false
		}
		if listed.CompareAndSwap(before, max(before, now)+int64(cost)) {
			return true
		}
	}
}

func (r *rates) cell(c Caller) uint64 {
	return maphash.String(r.seed, cmp.Or(c.Process, c.Name)) % rateCells
}
