package client

import (
	"context"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// This file blocks a request between two attempts.

const (
	// maxTicketPause bounds the time between two items of a waiter, so that the leader keeps it.
	maxTicketPause = time.Minute
	// noticeGrace is how long after its retry time a waiter asks again if no notice has come.
	noticeGrace = 2 * time.Millisecond
)

// takeTurn reports whether the request may send the item for some parts now. If it waits for
// credits, it first joins a queue: that of an account whose earlier callers it must not overtake.
func (r *request) takeTurn(ctx context.Context, parts []*part) bool {
	var p *part
	for _, candidate := range parts {
		if candidate.waitPolicy().waitsForCredits() && (p == nil || r.waiter.isIn(candidate) ||
			!r.waiter.isIn(p) && candidate.waiters.isContended(candidate.id)) {
			p = candidate
		}
	}
	if p == nil {
		return true
	}
	if !r.join(ctx, p, false) {
		r.ended = ErrOverloaded
		return false
	}
	return p.waiters.mayAsk(r.waiter)
}

// join puts the request into the queue of a part, or parks it there. It reports false if the
// limiter has too many waiters.
func (r *request) join(ctx context.Context, p *part, parked bool) bool {
	r.beginWait(ctx, p)
	if r.waiter == nil {
		r.waiter = newWaiter(r.since, r.span, queuedepth.TicketOf(ctx))
	}
	r.waiter.deadline = noDeadline
	if deadline, ok := ctx.Deadline(); ok { // contexts do not follow a clock given to WithClock
		r.waiter.deadline = p.client.scheduler.uptime() + time.Until(deadline)
	}
	return p.waiters.join(r.waiter, p, parked)
}

// decisionDeadline returns the Mono at which a caller that waits only for a decision gives up, or 0
// if its context has a deadline. The time that it has waited for credits before does not count.
func (r *request) decisionDeadline(ctx context.Context, s *setup) int64 {
	if _, hasDeadline := ctx.Deadline(); hasDeadline {
		return 0
	}
	return max(r.since, r.resumed) + int64(s.decisionTimeout())
}

// wait blocks until another attempt may admit the part that has rejected the request. It may set
// r.ended, or replace the part's decision with a final denial.
func (r *request) wait(ctx context.Context, p *part) error {
	decides, d := !p.waitPolicy().waitsForCredits(), p.decision
	r.beginWait(ctx, p)
	timeout := maxTicketPause
	if deadline := r.decisionDeadline(ctx, p.setup); decides && deadline != 0 {
		if timeout = time.Duration(deadline - p.clock.now().Mono); timeout <= 0 {
			p.awaitOutage(ctx)
			r.ended = errTimedOut
			return nil
		}
	}
	if r.again {
		r.again, r.ended = false, ctx.Err()
		r.waiter.askAgain()
		return nil
	}
	if r.waiter.isIn(p) && d.Verdict == Pending && !p.exact && r.waiter.hasTicketInQueue() {
		d = r.waiter.denial // it has only looked at its cache
	}
	if d.Verdict == Pending && p.grant.partsDenial.Verdict != 0 {
		d = p.grant.partsDenial // its followers are rate limited too, and do not fail open
	}
	// A caller that only the end of an outage can help does not hold up the others.
	parked := decides && !p.exact || d.Verdict == Unavailable ||
		p.grant.needsCluster && p.knowsOutage()
	joined := r.waiter.isIn(p)
	if !r.join(ctx, p, parked) {
		return rpc.Named("budget", p.budget, ErrOverloaded)
	}
	w := r.waiter
	follows := p.waiters.rejected(w, p, d)
	if !joined && (p.exact || parked || p.path == nil) {
		if r.moves++; r.moves > len(r.parts) { // its parts reject it in turn
			_ = p.client.cluster.Pause(ctx, busyTickInterval)
		}
		r.ended = ctx.Err()
		return nil // it tries again, now that it is told of changes
	}
	if r.moves = 0; !follows {
		// Every response signals the channel, which a denied caller needs only in an outage.
		if d.Verdict != Denied || p.client.detector.Suspected() {
			p.client.detector.Notify(w.wake)
			defer p.client.detector.StopNotify(w.wake)
		}
		timeout = shortest(timeout, r.nextAttemptIn(p))
		if d.Verdict == Unavailable && !p.knowsOutage() { // the outage may have ended before Notify
			timeout = shortest(timeout, busyTickInterval)
		}
	}
	w.wakesAt.Store(p.clock.now().Mono + int64(timeout))
	defer w.wakesAt.Store(0)
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-w.wake:
	case <-timer.C:
	case <-ctx.Done():
		r.ended = ctx.Err()
	}
	if !decides {
		r.resumed = p.clock.now().Mono
	}
	if denial := p.waiters.takeDenial(w); denial.Verdict != 0 && r.ended == nil {
		p.decision, p.Request.Wait = denial, WaitForDecision
	}
	return nil
}

// nextAttemptIn returns after how long the decision on a waiting part may change without a wake-up
// call, or 0.
func (r *request) nextAttemptIn(p *part) time.Duration {
	now, wait := p.clock.now(), p.grant.retryIn
	if !p.exact {
		wait = r.waiter.untilRetry(now)
	}
	if !p.client.detector.Owed() && !p.starting.Load() && p.decision.Verdict != Pending {
		return wait
	}
	threshold := p.unavailableAfter
	parksInOutage := p.grant.needsCluster && !p.knowsOutage()
	if p.waitPolicy().waitsForCredits() && !parksInOutage {
		threshold = p.maxInterruption
	}
	if untilOutage := p.untilOutage(now, threshold); untilOutage > 0 {
		return shortest(wait, max(untilOutage, time.Millisecond))
	}
	return shortest(wait, shortest(p.decision.RetryAfter, p.outside.untilRefill(p.id, now)))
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
