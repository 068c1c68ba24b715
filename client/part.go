package client

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// This file has the state of a request, which the steps of admit share.

// request is one call of a limiter's method or of AdmitAll. Only its caller's goroutine uses it.
type request struct {
	parts []part
	// waited says that the caller has waited for the cluster or in a queue, from the Mono since on.
	waited bool
	since  int64
	// resumed is the Mono at which its latest wait for credits has ended, or 0.
	resumed int64
	span    rpc.Span // nil: it is not traced
	waiter  *waiter  // nil until it joins a queue
	// ended is why the caller stops waiting: the error of its context, or errTimedOut.
	ended    error
	failure  error // of its latest item that has timed out
	outdated int   // see maxOutdated
	moves    int   // to another queue, since it has last slept
	again    bool  // the next attempt is due at once
	delayed  bool  // it has waited out an imminent denial
}

// part is what a request asks of one account.
type part struct {
	handle
	Request
	names Cost // backs Request.Cost, so that the caller's map does not escape to the heap
	// admitted says that a cost of 0 passes a block: see cost.AlreadyAdmitted.
	admitted bool
	transit  time.Duration          // of a reservation, as of this attempt: see cost.WithTransit
	named    *internalapi.NamedHold // nil unless the caller has chosen the ID of its hold
	offered  int64                  // the Mono at which its cache has counted it as demand, or 0
	// needsLease says that the cluster has not decided on it directly, and will not.
	needsLease bool

	// route sets these for each attempt. The layout is the cache's if hasOwnLimits is set.
	path         *directPath // nil while the cluster makes no direct decisions
	cache        *leaseCache // may be nil
	exact        bool        // only a lease can admit it
	shadow       bool        // the whole budget is in shadow mode
	layout       *layout
	hasOwnLimits bool
	cost         lease.Cost // in the order of layout
	buf          [budget.MaxLimits]budget.Credits

	// decision is that of enforcement, without shadow mode. It has no verdict until it is made.
	decision Decision
	would    Decision // the rejection for which its shadow limits are waived, or zero
	grant    grant
	rejected bool // it has rejected the request for good

	amounts [budget.MaxLimits]budget.Credits // backs direct.Part.Amounts, and other short-lived costs
	// epoch is that of the path's table before the item was sent, and denialsEpoch the client's.
	epoch, denialsEpoch uint64
	cacheAnswers        uint32 // leaseCache.answers at that time
}

// errTimedOut ends the wait of a caller whose context has no deadline.
var errTimedOut = errors.New("no decision in time")

var requestPool = sync.Pool{New: func() any { return new(request) }}

// newRequest returns a request without parts. The caller must release it.
func newRequest() *request { return requestPool.Get().(*request) }

// add adds a part. It does not retain asked.Cost.
func (r *request) add(h handle, asked Request) {
	if len(r.parts) == cap(r.parts) {
		r.parts = append(r.parts, part{})[:len(r.parts)]
	}
	r.parts = r.parts[:len(r.parts)+1]
	p := &r.parts[len(r.parts)-1]
	p.handle, p.N, p.Request.Wait, p.Hold = h, asked.N, asked.Wait, asked.Hold
	if asked.Cost != nil {
		if p.names == nil {
			p.names = Cost{}
		}
		maps.Copy(p.names, asked.Cost)
		p.Cost = p.names
	}
}

func (r *request) release() {
	for i := range r.parts {
		p := &r.parts[i]
		clear(p.Cost)
		*p = part{names: p.names}
	}
	*r = request{parts: r.parts[:0]}
	requestPool.Put(r)
}

// undecided yields the parts that have no decision.
func (r *request) undecided(yield func(*part) bool) {
	for i := range r.parts {
		if p := &r.parts[i]; p.decision.Verdict == 0 && !yield(p) {
			return
		}
	}
}

// resolve sets the part's cost in the order of a layout, without its waived limits. The decision
// has no verdict unless the cost is invalid.
func (p *part) resolve(lay *layout, hasOwnLimits bool) (invalid Decision) {
	p.layout, p.hasOwnLimits, p.cost = lay, hasOwnLimits, p.buf[:len(lay.Limits())]
	if err := lay.resolve(p.cost, p.Request); err != nil {
		return p.invalid(err)
	}
	if p.would.Verdict != 0 && !lay.DropShadow(p.cost) {
		p.would = Decision{} // the modes have changed
	}
	if hasOwnLimits && lay.HasBlocked() && !p.admitted {
		lay.DrawOnBlock(p.cost, lay.Limits(), p.shadow)
	}
	return Decision{}
}

// waitPolicy returns how long the part waits. In shadow mode no caller waits for credits.
func (p *part) waitPolicy() WaitPolicy {
	if p.shadow && p.Request.Wait.waitsForCredits() {
		return WaitForDecision
	}
	return p.Request.Wait
}

func (p *part) hasShadow() bool { return p.shadow || p.layout.Mixed() }

// waitsForCredits reports whether the request stays after a denial of some part.
func (r *request) waitsForCredits() bool {
	for i := range r.parts {
		if r.parts[i].waitPolicy().waitsForCredits() {
			return true
		}
	}
	return false
}

// grant is what a part has been given in the current attempt.
type grant struct {
	// direct says that an item was granted, and hold is what the cluster keeps open of it, or nil.
	direct bool
	hold   *hold
	// reservation and slot are from the cache, and can be refunded. Each may be nil.
	reservation *Reservation
	slot        *Slot
	// failedOpen says that the outage policy has admitted it, with draws on its shares at the Mono at.
	failedOpen bool
	draws      []draw
	at         int64

	// missing says that the part fits, but its item was rejected because of another part.
	missing bool
	// covered says that it was its turn when its cache was checked together with the others.
	covered bool
	// failing says that the latest call of its cache has failed.
	failing bool
	// drained says that its denial may end at once, because its cache returns its credits.
	drained bool
	// named says that the cluster has named a limit of this part as the one that denies the item.
	named bool
	// recalling says that the retry time of its denial is shortened by a recall.
	recalling bool
	// These come from a cache that has not admitted the part: after how long it may without the
	// cluster, that it never will, and the denial of a region whose share is in use.
	retryIn      time.Duration
	needsCluster bool
	partsDenial  Decision
}

func (g *grant) isEmpty() bool {
	return !g.direct && g.reservation == nil && g.slot == nil && !g.failedOpen
}
