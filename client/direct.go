package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/recent"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// A request that holds nothing and may wait for the cluster can be decided directly, without a
// lease. direct_key.go and direct_strict.go say which requests are. Whatever a direct decision
// does not cover falls back to a Limiter: waiting for credits, outages and refused sessions.

const (
	// A sliding window counts a grant until its confirmation, up to a round trip after it was spent.
	// So a caller waits out a denial that ends within imminentRoundTrips, and imminentSlack for the
	// confirmation, but no more than one imminentFraction-th of the period.
	imminentRoundTrips = 3
	imminentSlack      = 2 * time.Millisecond
	imminentFraction   = 16
	// recallPatience bounds how long a caller awaits the recall of unspent credits.
	recallPatience = 500 * time.Millisecond
)

// directState is the state of the direct decisions of a KeyedLimiter or a standalone Limiter.
type directState struct {
	path    atomic.Pointer[directPath] // the latest one, or nil
	counts  directCounts
	tickets atomic.Uint64 // see caller.ticket

	mu       sync.Mutex
	closed   bool
	session  lease.SessionID
	pipeline *pipeline.Pipeline // of session; nil before the first path
}

// directPath makes direct decisions under one session and one revision of the budget.
type directPath struct {
	*setup
	session    lease.SessionID
	terms      *terms
	batchTerms *pipeline.Terms
	pipeline   *pipeline.Pipeline
	recent     *recent.Table
	// exhausted has the Decider of each limit for a denial with nothing left.
	exhausted []Decider
	// needsLease says that the cluster decides nothing directly under these terms.
	needsLease atomic.Bool
	// clockOffset is the wall clock minus the monotonic clock, to within minSuspend.
	clockOffset atomic.Int64
}

// directOwner is the limiter whose session carries the batches.
type directOwner interface {
	// directResponded takes the outcome of a batch. t is nil if the batch's terms were replaced.
	directResponded(session lease.SessionID, t *terms, outcome lease.Outcome)
}

// matches reports whether p, which may be nil, is the path for a session and its terms.
func (p *directPath) matches(id lease.SessionID, t *terms) bool {
	return p != nil && p.session == id && p.terms == t
}

// directPathLocked returns the path for a session and its terms, or nil after closeDirect. A new
// path remembers the answers of the given number of keys.
//
// The caller holds s.direct.mu, and has read id since it took that lock. A stale id would give a
// session a second pipeline, which would reuse its serials (R8).
func (s *setup) directPathLocked(
	o directOwner, id lease.SessionID, t *terms, keys int,
) *directPath {
	d := s.direct
	if p := d.path.Load(); d.closed || p.matches(id, t) {
		return p
	}
	if d.session != id { // the previous pipeline finishes its batches by itself
		s.client.sessions.putDirect(d, d.session, id)
		d.session, d.pipeline = id, s.newPipeline(o, id)
	}
	limits := t.layout.Limits()
	p := &directPath{setup: s, session: id, terms: t, pipeline: d.pipeline,
		recent: s.newRecentTable(limits, keys), exhausted: make([]Decider, len(limits)),
		batchTerms: pipeline.NewTerms(pipeline.Budget{
			Session: direct.Session{ID: id, Revision: t.Revision}, Limits: limits})}
	for i, limit := range limits {
		p.exhausted[i] = t.layout.describe(i, s.budget)
		p.exhausted[i].refused = s.record.limit(limit)
	}
	d.path.Store(p)
	return p
}

// newRecentTable returns a table that keeps an answer for as long as an idle key stays open.
func (s *setup) newRecentTable(limits []budget.Limit, keys int) *recent.Table {
	if s.keys == nil {
		return recent.New(limits, keys)
	}
	return recent.New(limits, keys).Retaining(s.keys.options.forgetAfter)
}

func (s *setup) newPipeline(o directOwner, id lease.SessionID) *pipeline.Pipeline {
	c := s.client
	return pipeline.New(pipeline.Config{
		Session: id, Send: c.batcher.Send, Now: s.clock.now, DriftPPM: c.driftPPM,
		RTT: c.batcher.RoundTrip(), Timeout: s.unavailableAfter, MaxWaiters: MaxWaiters, Sink: s.sink,
		Attempted: func(a pipeline.Attempt) {
			s.direct.counts.attempted(a)
			s.record.direct.attempted(a)
		},
		Responded: func(batchTerms *pipeline.Terms, _ int, outcome lease.Outcome) {
			var t *terms
			if p := s.direct.path.Load(); p != nil && p.batchTerms == batchTerms {
				t = p.terms
			}
			o.directResponded(id, t, outcome)
		},
	})
}

// status returns the status of the current pipeline.
func (d *directState) status() pipeline.Status {
	d.mu.Lock()
	p := d.pipeline
	d.mu.Unlock()
	if p == nil {
		return pipeline.Status{Idle: true}
	}
	return p.Status()
}

// dropDenials has the next request of every key sent to the cluster.
func (d *directState) dropDenials() {
	if p := d.path.Load(); p != nil {
		p.recent.Invalidate()
	}
}

// closeDirect ends direct decisions. It waits until the cluster has refunded the grants that no
// caller used, or ctx is done, and returns the number of those that may stay charged. It must
// precede the closing of the session, which confirms all of its batches.
func (s *setup) closeDirect(ctx context.Context) (unrefunded int) {
	d := s.direct
	d.mu.Lock()
	d.closed = true
	d.path.Store(nil)
	last := d.pipeline
	s.client.sessions.putDirect(d, d.session, 0)
	d.mu.Unlock()
	if last != nil {
		unrefunded = last.Close(ctx)
	}
	return unrefunded
}

// directStep says how a request goes on after an attempt to decide it directly.
type directStep uint8

const (
	stepDone       directStep = iota // it has a decision or an error
	stepPromote                      // likewise, and a lease would pay for its key
	stepUseLimiter                   // a Limiter must decide it
	stepRetry                        // the session or its terms were outdated
)

// decide decides on a request for a valid key, which is empty under a Limiter's own session.
func (p *directPath) decide(
	ctx context.Context, key string, r Request, c *caller,
) (d Decision, step directStep, err error) {
	if p.needsLease.Load() {
		return d, stepUseLimiter, nil
	}
	var buf [budget.MaxLimits]budget.Credits
	cost, now := lease.Cost(buf[:len(p.exhausted)]), p.clock.now()
	switch invalid := p.terms.layout.resolve(cost, r, held{}); {
	case invalid != nil:
		d = p.invalid(invalid)
	case isFree(cost) && p.keys == nil: // a standalone Limiter knows whether it is blocked
		step = stepUseLimiter
	default:
		d, step, err = p.askOrAwait(ctx, key, cost, r.Wait, c, now)
	}
	if lay := p.terms.layout; lay.Mixed() && step <= stepPromote && err == nil {
		var would Decision
		var enforced [budget.MaxLimits]budget.Credits
		if rest := append(enforced[:0], cost...); lay.waive(rest, d) {
			would, d = d, Decision{Verdict: Allowed, Decider: p.by}
			if !isFree(rest) {
				d, step, err = p.askOrAwait(ctx, key, rest, r.Wait, c, p.clock.now())
			}
		}
		if d.Allowed() {
			return p.reportMixed(key, cost, d, would), step, nil
		}
	}
	shadow := p.terms.Rules.Mode == budget.ModeShadow
	switch {
	case step > stepPromote, d.Verdict == Denied && r.Wait.waitsForCredits() && !shadow:
		return Decision{}, max(step, stepUseLimiter), nil
	case err != nil:
		known, denied := p.denialAfterError(key, cost, err)
		if denied && (shadow || !r.Wait.waitsForCredits()) {
			return p.report(key, cost, known, shadow), step, nil
		}
		if !shadow {
			return Decision{Decider: p.by}, step, rpc.Named("budget", p.budget, err)
		}
		d = Decision{Verdict: Pending, Decider: p.by}
	}
	return p.report(key, cost, d, shadow), step, nil
}

// askOrAwait is ask, but waits out a denial that is about to end.
func (p *directPath) askOrAwait(
	ctx context.Context, key string, cost lease.Cost, wait WaitPolicy, c *caller, now lease.Reading,
) (Decision, directStep, error) {
	d, step, err := p.ask(ctx, key, cost, wait, c, now)
	if step == stepDone && wait == WaitForDecision && p.isImminent(d) {
		p.beginDirectWait(ctx, c, now)
		if p.client.cluster.Pause(ctx, d.RetryAfter) == nil {
			return p.ask(ctx, key, cost, wait, c, p.clock.now())
		}
	}
	return d, step, err
}

// ask returns the cluster's decision on a cost, or a recent denial that it would repeat.
func (p *directPath) ask(
	ctx context.Context, key string, cost lease.Cost, wait WaitPolicy, c *caller, now lease.Reading,
) (Decision, directStep, error) {
	if denial, found := p.cachedDenial(key, cost, now); found {
		return p.denied(denial), stepDone, nil
	}
	waited := c.waited
	p.beginDirectWait(ctx, c, now)
	if wait.waitsForCredits() && c.ticket == 0 {
		c.ticket = p.direct.tickets.Add(1)
	}
	waiting := pipeline.Caller{Span: c.span, Deadline: p.decisionDeadline(ctx, c), Waited: waited}
	epoch, denialsEpoch := p.recent.Epoch(), p.client.denials.Epoch()
	var lowered [budget.MaxLimits]budget.Credits
	part := p.part(key, cost, &lowered)
	res, err := p.pipeline.Decide(ctx, p.batchTerms, waiting, part)
	for err == nil && res.Recalling && wait == WaitForDecision && p.awaitRecall(ctx, c) {
		epoch, denialsEpoch, waiting.Waited = p.recent.Epoch(), p.client.denials.Epoch(), true
		res, err = p.pipeline.Decide(ctx, p.batchTerms, waiting, part)
	}
	if err != nil {
		return p.failed(ctx, c, err)
	}
	switch res.Verdict {
	case direct.NeedsLease:
		p.needsLease.Store(true)
		return Decision{}, stepUseLimiter, nil
	case direct.Full:
		return p.noRoom(res.Answer), stepDone, nil
	case direct.Invalid, direct.Forbidden:
		return p.refusal(res.Answer), stepDone, nil
	}
	if isFree(cost) && res.Verdict == direct.Granted &&
		blocks.HasBlockedLevel(p.limitsOf(res.Answer), p.terms.layout.Levels()) {
		return Decision{}, stepUseLimiter, nil // before version 10, the cluster grants this to any key
	}
	step := stepDone
	if p.recent.Record(key, cost, recent.Observation{Answer: res.Answer, Sent: res.Sent.Mono,
		At: res.At.Mono, Order: res.Order, Epoch: epoch, Refunding: res.Refunding}) {
		step = stepPromote
	}
	d := p.answered(res.Answer, cost)
	p.rememberAnswer(key, cost, res.Answer, d, res.At.Mono, denialsEpoch)
	return d, step, nil
}

// awaitRecall pauses a caller while other processes return their unspent credits, and reports
// whether it should ask again. The pauses double, and leave time for the next request.
func (p *directPath) awaitRecall(ctx context.Context, c *caller) bool {
	waited := time.Duration(p.clock.now().Mono - c.since)
	pause, left := max(time.Millisecond, waited), min(recallPatience, p.decisionTimeout())-waited
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	return 2*pause < left && p.client.cluster.Pause(ctx, pause) == nil
}

// minSuspend is the shortest suspend after which cached denials are dropped.
const minSuspend = time.Second

// cachedDenial returns the recent denial that the cluster would repeat for a cost. It drops all
// denials after a suspend, because the monotonic clock has missed that time.
func (p *directPath) cachedDenial(
	key string, cost lease.Cost, now lease.Reading,
) (recent.Denial, bool) {
	offset := now.Wall - now.Mono
	if step := time.Duration(offset - p.clockOffset.Load()); step.Abs() > minSuspend {
		if step > 0 {
			p.recent.Invalidate()
		}
		p.clockOffset.Store(offset)
	}
	return p.recent.Fresh(key, cost, now.Mono)
}

// failed returns the results of ask after an error of the pipeline.
func (p *directPath) failed(
	ctx context.Context, c *caller, err error,
) (Decision, directStep, error) {
	switch {
	case errors.Is(err, pipeline.ErrOutdated):
		return Decision{}, stepRetry, nil
	case errors.Is(err, pipeline.ErrOverloaded):
		return Decision{}, stepDone, ErrOverloaded
	case errors.Is(err, ErrClosed):
		return Decision{Verdict: Closed, Decider: p.by}, stepDone, nil
	case errors.Is(err, pipeline.ErrTimeout):
		c.timedOut = true
	case ctx.Err() != nil:
		return Decision{}, stepDone, ctx.Err()
	}
	return Decision{}, stepUseLimiter, nil
}

// isImminent reports whether d is a denial that an exact counter might not have given.
func (p *directPath) isImminent(d Decision) bool {
	if d.Verdict != Denied || d.Kind != budget.KindSliding || d.Blocked || d.RetryAfter <= 0 ||
		d.RetryAfter > d.Per/imminentFraction {
		return false
	}
	rtt := p.pipeline.Status().RTT.Smoothed
	return rtt > 0 && d.RetryAfter <= imminentRoundTrips*rtt+imminentSlack
}

// beginDirectWait notes that a caller starts to wait, unless it has before.
func (s *setup) beginDirectWait(ctx context.Context, c *caller, now lease.Reading) {
	if !c.waited {
		c.waited, c.since, c.span = true, now.Mono, s.spanOf(ctx)
		s.direct.counts.waited.Add(1)
		s.record.direct.waited.Add(1)
	}
}

// decisionDeadline returns the Mono at which a caller that has begun to wait gives up, or 0 if its
// context has a deadline.
func (s *setup) decisionDeadline(ctx context.Context, c *caller) int64 {
	if _, hasDeadline := ctx.Deadline(); hasDeadline {
		return 0
	}
	return c.since + int64(s.decisionTimeout())
}

// mayGoDirect reports whether the kind of a request allows a direct decision.
func (r Request) mayGoDirect() bool { return r.Hold.isNothing() && r.Wait != NoWait }

// canBeBypassedLocked reports whether a direct decision would overtake no caller that waits for
// credits, leave no held credits unused, and bypass no debt.
func (l *Limiter) canBeBypassedLocked() bool {
	if l.closed || l.queue.length > l.queue.deciding {
		return false
	}
	for i := range l.layout.Limits() {
		if tally, owed, _ := l.holder.TallyOf(i); tally.Held > 0 || owed > 0 {
			return false
		}
	}
	return true
}
