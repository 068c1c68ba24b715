package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/lease"
)

// maxOutdated bounds how often one request finds its session or its terms outdated. Then its
// cache decides, whose own session shows what is wrong.
const maxOutdated = 3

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

// admit is the one path of every decision that misses the lock-free pool. It charges all parts or
// none, and writes a result for each. The error is nil if there is a decision.
func (r *request) admit(ctx context.Context, results []Result) (err error) {
	for i := range r.parts {
		p := &r.parts[i]
		p.admitted = p.Hold == HoldReservation && cost.IsAlreadyAdmitted(ctx)
		if p.Hold != HoldSlot {
			p.named = internalapi.NamedHoldOf(ctx).ForPart(i)
		}
	}
	var why Decision // of the latest rejection that the caller has waited on
	for {
		r.route()
		r.takeCached()
		r.askCluster(ctx)
		if r.applyPolicies() {
			continue // without the limits that shadow mode has waived
		}
		p := r.slowestRejection()
		if p == nil || !r.shouldWait() {
			err = r.errorAfter(p, why)
			break
		}
		if p.decision.Verdict != Pending {
			why = p.decision
		}
		if p.decision.Verdict != Pending || !p.exact && !r.again { // it waits for more than a response
			r.refund()
		}
		if err = r.wait(ctx, p); err != nil {
			break
		}
		if !r.shouldWait() && r.ended == nil { // the head of its queue has passed on a denial
			break
		}
		r.reset()
	}
	r.finish(results, err)
	return err
}

// admitOne is admit for a request of one part, which is valid.
func (h handle) admitOne(ctx context.Context, asked Request) (Result, error) {
	if h.setup == nil {
		return Result{Decision: closedDecision}, nil
	}
	if err := ctx.Err(); err != nil && !h.isClosed.Load() {
		return Result{Decision: Decision{Decider: h.by}}, rpc.Named("budget", h.budget, err)
	}
	if h.hasAmount && asked.Wait != NoWait && h.lookup() == nil {
		h.releaseOtherAmounts(ctx)
	}
	r := newRequest()
	defer r.release()
	r.add(h, asked)
	var results [1]Result
	err := r.admit(ctx, results[:])
	return results[0], err
}

// undecided yields the parts that have no decision.
func (r *request) undecided(yield func(*part) bool) {
	for i := range r.parts {
		if p := &r.parts[i]; p.decision.Verdict == 0 && !yield(p) {
			return
		}
	}
}

// route checks the identity of each undecided part, and finds its cache and its path to the
// cluster. It opens a cache for a part that only a lease can admit.
func (r *request) route() {
	var client *Client // a batch has the parts of one client
	for p := range r.undecided {
		if p.setup == nil || p.isClosed.Load() {
			p.decision = closedDecisionOf(p.setup)
			continue
		}
		t, refused := p.terms.Load(), false
		p.shadow, p.cache, p.path, p.exact = p.isShadow(), p.use(), nil, p.Request.Wait == NoWait
		if p.exact {
			p.path = p.currentPath() // for its recent denials
		} else {
			p.path, refused = p.currentOrNewPath()
			if p.path != nil {
				t = p.path.terms
			}
			p.exact = refused || p.needsLease || r.outdated >= maxOutdated ||
				p.takesLease(t, len(r.parts)) || client != nil && client != p.client
		}
		if !p.exact {
			client = p.client
		}
		if p.named.BypassesCache() && !p.exact && p.path != nil && !p.knowsOutage() {
			p.cache = nil // only the cluster can recognize a retry
		}
		if p.Hold == HoldReservation && p.reservations.count.Load() >= MaxReservations {
			r.ended, p.decision = ErrOverloaded, Decision{Verdict: Pending, Decider: p.by}
		} else if p.cache == nil {
			p.decision = p.openCache()
		}
		if p.decision.Verdict == 0 && p.cache == nil {
			p.decision = p.resolve(t.layout, false)
		} else if p.layout == nil {
			p.layout = t.layout
		}
	}
}

// takesLease reports whether one of n parts needs state that only a lease holder has: the pacer of
// a small burst, the parts and stock of a region, the gradual refunds of a token bucket, or the
// idle slots of a standalone limiter. Several parts take their slots in one item, so that none is
// held while another is awaited.
func (p *part) takesLease(t *terms, n int) bool {
	switch {
	case t.layout.paced || p.client.regional && t.Rules.Regional.Enabled() ||
		p.path.needsLease(p.needsHold()):
		return true
	case p.Hold.isNothing():
		return false
	case p.named != nil: // it must outlive the process, unless that would throttle a bucket
		return slices.ContainsFunc(t.layout.Limits(), fillsQuickly)
	}
	return p.Hold == HoldReservation && t.layout.refills ||
		t.layout.HasSlots() && p.keys == nil && n == 1
}

// openCache validates the key of a part without cache, and opens one if the part needs it. In an
// outage a new cache could admit nothing. The decision has no verdict unless the key is rejected.
func (p *part) openCache() (refusal Decision) {
	if p.exact && !p.knowsOutage() {
		p.cache, refusal = p.keys.find(p.handle)
	} else if !p.isValid() {
		refusal = p.invalidKey()
	}
	return refusal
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

// rejects reports whether a part keeps the request from being admitted now. Shadow mode waits for
// the cluster's response, which is what enforcement would act on.
func (r *request) rejects(p *part) bool {
	d := &p.decision
	return d.Verdict != 0 && !d.Allowed() &&
		(r.awaitsResponse(p) || !d.withShadowMode(p.shadow).Allowed())
}

func (r *request) awaitsResponse(p *part) bool {
	return p.decision.Verdict == Pending && (p.Request.Wait != NoWait || r.again) && r.ended == nil
}

// slowestRejection returns the rejecting part with the longest wait, or nil. On a tie, a waiting
// request keeps its queue.
func (r *request) slowestRejection() (slowest *part) {
	for i := range r.parts {
		p := &r.parts[i]
		if !r.rejects(p) {
			continue
		}
		// The cluster knows best, even if it only guesses how long. A part without a path holds up the
		// item, and only its own limiter tells when that ends.
		if p.grant.named || p.decision.Verdict == Pending && !p.exact && p.path == nil {
			return p
		}
		if wait := p.decision.duration(); slowest == nil || wait > slowest.decision.duration() ||
			wait == slowest.decision.duration() && r.waiter.isIn(p) {
			slowest = p
		}
	}
	return slowest
}

// duration returns how long a rejection lasts, as far as that is known.
func (d *Decision) duration() time.Duration {
	switch {
	case d.Verdict == Pending:
		return -1
	case d.Verdict == TooLarge || d.Blocked && d.RetryAfter == 0:
		return noDeadline
	}
	return d.RetryAfter
}

// shouldWait reports whether every rejecting part is to be waited for.
func (r *request) shouldWait() bool {
	for i := range r.parts {
		if p := &r.parts[i]; r.rejects(p) && !r.awaitsResponse(p) &&
			!p.waitPolicy().shouldWait(p.decision) {
			return false
		}
	}
	return r.ended == nil
}

// reset prepares the next attempt. A part that has taken credits of its cache keeps them.
func (r *request) reset() {
	for i := range r.parts {
		if p := &r.parts[i]; p.grant.isEmpty() {
			p.decision, p.grant = Decision{}, grant{}
		}
	}
}

// errorAfter returns the error of a request that stops with the rejection of p, which may be nil.
// There is none unless its context has ended first. why is the latest reason for its wait.
func (r *request) errorAfter(p *part, why Decision) error {
	if p == nil || r.ended == nil || errors.Is(r.ended, errTimedOut) {
		return nil
	}
	if p.decision.Verdict != Pending {
		why = p.decision
	}
	// A request that is shed still gets the denial that the limiter knows.
	switch canceled := errors.Is(r.ended, context.Canceled) && !errors.Is(r.ended, ErrOverloaded); {
	case p.waitPolicy().waitsForCredits() && why.Verdict != 0:
		return rpc.Errorf("%w: %w", why.Err(), r.ended)
	case p.decision.Verdict == Pending || p.decision.Verdict == Unavailable || canceled:
		return rpc.Named("budget", p.budget, r.ended)
	}
	return nil
}

// beginWait notes that the caller starts to wait for a part, unless it has before.
func (r *request) beginWait(ctx context.Context, p *part) {
	if r.waited {
		return
	}
	r.waited, r.since = true, p.clock.now().Mono
	if tracer := p.client.tracer; tracer != nil {
		r.span = tracer.Wait(ctx, p.budget)
	}
	for i := range r.parts {
		if s := r.parts[i].setup; s != nil {
			s.counts.waited.Add(1)
			s.record.counts.waited.Add(1)
		}
	}
}
