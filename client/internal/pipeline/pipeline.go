package pipeline

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// maxLate bounds the grants for one caller that arrive too late. The TTL grows after each, so more
// than two mean that the round trip is too long for a limit.
const maxLate = 3

// The errors of Decide, besides those of its context and of package rpc.
var (
	// ErrTimeout is returned when the cluster has not responded within the session's timeout, or
	// the caller's deadline has passed. It is an *rpc.Undecided.
	ErrTimeout error = &rpc.Undecided{Endpoint: "leader", Cause: errors.New("no response in time")}
	// ErrLate is returned when maxLate grants in a row have expired in transit.
	ErrLate = errors.New("pipeline: the grants expired in transit")
	// ErrOutdated is returned when the cluster decided nothing because a session has ended, or its
	// budget has changed. SessionConfig.Responded has been called by then.
	ErrOutdated = errors.New("pipeline: the session or its terms are outdated")
)

// Config configures a Pipeline. Send is called without the pipeline's lock.
type Config struct {
	// Send makes one attempt, as rpc.Batcher.Send does.
	Send func(*rpc.Request)
	// Now reads the clocks. DriftPPM is their drift, which applies if the cluster's is lower.
	Now      func() lease.Reading
	DriftPPM int64
	// RTT returns the initial estimate of the round trip. It may be zero.
	RTT func() lease.RTT
	// Sink takes trace events, whose At is a Reading.Mono. It may be nil.
	Sink trace.Sink
	// Log takes the errors that no caller receives.
	Log *slog.Logger
}

// Part is a part of a decision. Its Session is ignored.
type Part struct {
	direct.Part
	Terms *Terms
	// Hold, unless it is nil, keeps the part's charges open. Decide sets its Item, its Part and
	// its ID, or its Nonce if it is named.
	Hold *direct.Hold
}

// Result is the cluster's decision. If its verdict is direct.Granted, the request was admitted.
type Result struct {
	// Answer has durations that count from when the cluster responded. The caller must not modify it.
	*direct.Answer
	// At is the clock reading of the response, and Sent that of the attempt that it answers.
	At, Sent lease.Reading
	// Order increases with the serial of the batch, and with the position in that batch.
	Order uint64
	// Refunding says that the session has unused grants that are not refunded yet, so a denial may end
	// at any time.
	Refunding bool

	elapsed  time.Duration // as in direct.Response
	driftPPM int64
}

// Life returns for how long from Sent a lease may be used that the decision has granted for ttl
// (R5, R6).
func (r *Result) Life(ttl time.Duration) time.Duration {
	return lease.Life(ttl-r.elapsed, r.driftPPM)
}

// Pipeline batches the direct decisions of a client. It is safe for concurrent use.
type Pipeline struct {
	cfg  Config
	born time.Time

	mu        sync.Mutex
	closed    bool
	waiters   int
	unsent    []*batch // in order; the last one of each timeout is open
	sent      []*batch // not finished, in order; at most maxInFlight
	order     uint64   // counts the batches that were sent
	responses uint64   // so far
	failing   bool     // the latest attempt had no response
	driftPPM  int64    // the larger of the client's and the cluster's

	// carrier numbers the next batch. If it is nil, the session of that batch's first decision does.
	// carriers has the sessions that may have something to confirm.
	carrier  *Session
	carriers []*Session

	policy policy
	outbox outbox

	timer   *time.Timer   // calls pump; nil before its first use
	timerAt time.Duration // the uptime at which it fires, or never
	changed chan struct{} // closed when an attempt ends; nil unless await is blocked
}

// New returns a pipeline without batches.
func New(cfg Config) *Pipeline {
	return &Pipeline{cfg: cfg, born: time.Now(), driftPPM: cfg.DriftPPM}
}

// Caller describes who waits for a decision.
type Caller struct {
	// Span is the caller's span, or nil.
	Span rpc.Span
	// Deadline is the Mono at which the caller gives up with ErrTimeout, or 0. It does not apply to a
	// caller's first wait, which the session's timeout bounds without a timer for each caller.
	Deadline int64
	// Waited says that the caller has waited before this call.
	Waited bool
	// Wait queues the decision if it is denied, unless its Ticket is 0. Its Item is ignored.
	Wait direct.Wait
}

// Decide blocks until the cluster has decided on 1..direct.MaxParts parts, all or nothing. Each
// part has a valid key, and one cost for each limit of its budget. Decide does not retain parts.
//
// After an error the request is not admitted, and whatever it was charged is refunded if the
// cluster can be reached in time. The error is ctx's, one of this package, an *rpc.Refusal or
// rpc.ErrClosed.
func (p *Pipeline) Decide(ctx context.Context, c Caller, parts ...Part) (Result, error) {
	for late := 0; late < maxLate; c.Waited = true {
		if err := ctx.Err(); err != nil { // a canceled request must not be charged
			return Result{}, err
		}
		var timeout <-chan time.Time
		if c.Deadline != 0 && c.Waited {
			timeout = time.After(time.Duration(c.Deadline - p.cfg.Now().Mono))
		}
		for _, part := range parts {
			// The refund of an earlier grant must not cancel this one's hold.
			if part.Hold != nil && part.Hold.Named {
				part.Hold.Nonce = mathrand.Uint64() | 1
			} else if part.Hold != nil {
				rand.Read(part.Hold.ID[:]) // it never fails
			}
		}
		b, i, err := p.join(&c, parts)
		if err != nil {
			return Result{}, err
		}
		select {
		case <-b.done:
		case <-timeout:
			err = p.leave(b, i, ErrTimeout)
		case <-ctx.Done():
			err = p.leave(b, i, ctx.Err())
		}
		switch {
		case err != nil:
			return Result{}, err
		case b.culprit != nil &&
			!slices.ContainsFunc(parts, func(part Part) bool { return part.Terms.session == b.culprit }):
		case b.err != nil:
			return Result{}, b.err
		case b.items[i].late:
			late++
		default:
			index := b.items[i].index
			return Result{Answer: &b.answers[index], At: b.at, Sent: b.sentAt, elapsed: b.elapsed,
				Order: b.order*direct.MaxItems + uint64(index), Refunding: b.refunding,
				driftPPM: b.driftPPM}, nil
		}
	}
	return Result{}, ErrLate
}

// join appends a decision to the open batch, and returns its place.
func (p *Pipeline) join(c *Caller, parts []Part) (*batch, int, error) {
	p.mu.Lock()
	if slices.ContainsFunc(parts, func(part Part) bool { return part.Terms.session.closed }) {
		p.mu.Unlock()
		return nil, 0, rpc.ErrClosed
	}
	p.waiters++
	first := parts[0].Terms
	b := p.openBatchLocked(first.session.cfg.Timeout)
	opens := b == nil || !b.add(c, parts)
	if opens {
		if b != nil || len(p.unsent) >= maxOpen {
			p.flushLocked()
		}
		b = p.openLocked(first)
		b.add(c, parts)
	}
	i := len(b.items) - 1
	var next *rpc.Request
	if opens || p.policy.endsLinger(p.waiters) {
		next = p.nextLocked()
	}
	p.mu.Unlock()
	if next != nil {
		p.cfg.Send(next)
		p.pump()
	}
	return b, i, nil
}

// maxOpen bounds the unsent batches among which a caller looks for one with its timeout.
const maxOpen = 16

// openBatchLocked returns the latest unsent batch with a timeout, or nil.
func (p *Pipeline) openBatchLocked(timeout time.Duration) *batch {
	for _, b := range slices.Backward(p.unsent[max(0, len(p.unsent)-maxOpen):]) {
		if b.timeout == timeout {
			return b
		}
	}
	return nil
}

// openLocked appends an empty batch to the unsent ones, for a decision with the terms t.
func (p *Pipeline) openLocked(t *Terms) *batch {
	if p.policy.rtt.Smoothed == 0 {
		p.policy.rtt = p.cfg.RTT()
	}
	if p.carrier == nil {
		p.carrier = t.session
	}
	b := newBatch(p.carrier.terms, p.policy.expected)
	b.responses, b.timeout = p.responses, t.session.cfg.Timeout
	b.timer = time.AfterFunc(b.timeout, func() { p.expire(b) })
	p.unsent = append(p.unsent, b)
	return b
}

// leave removes the caller of item i from a batch and returns cause. If the batch has finished
// meanwhile, its decision stands, and leave returns nil.
func (p *Pipeline) leave(b *batch, i int, cause error) error {
	p.mu.Lock()
	if b.finished {
		p.mu.Unlock()
		<-b.done
		return nil
	}
	b.items[i].left = true
	p.waiters--
	if b.waiters--; b.waiters == 0 {
		p.abandonLocked(b, cause)
		close(b.done)
	}
	p.mu.Unlock()
	p.pump()
	return cause
}

// expire ends a batch that has waited for its timeout. If the cluster has responded to nothing
// in that time, it ends all others too, so that their callers learn of the outage at once. That
// also holds if the batch's own callers have left.
func (p *Pipeline) expire(b *batch) {
	p.mu.Lock()
	var expired []*batch
	switch {
	case p.responses == b.responses && !p.closed:
		expired = slices.DeleteFunc(p.unfinishedLocked(),
			func(other *batch) bool { return other.timeout > b.timeout })
	case !b.finished:
		expired = []*batch{b}
	default:
		p.mu.Unlock()
		return
	}
	for _, b := range expired {
		p.abandonLocked(b, errors.Join(b.lastErr, ErrTimeout))
	}
	p.mu.Unlock()
	for _, b := range expired {
		close(b.done)
	}
	p.pump()
}

func (p *Pipeline) unfinishedLocked() []*batch {
	return append(append([]*batch(nil), p.sent...), p.unsent...)
}

// await sends what is due, and blocks until done reports true or ctx is done. It calls done with
// the lock held.
func (p *Pipeline) await(ctx context.Context, done func() bool) {
	for p.pump(); ; {
		p.mu.Lock()
		if done() || ctx.Err() != nil {
			p.mu.Unlock()
			return
		}
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// Close stops all sending. The sessions must be closed first.
func (p *Pipeline) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.setTimerLocked(0, never)
}

// Status describes a pipeline.
type Status struct {
	// Idle says that no batch is unfinished, and no confirmation or update is due.
	Idle bool
	// Failing says that the latest attempt had no response.
	Failing bool
	// RTT is the estimated round trip.
	RTT lease.RTT
}

// Status returns the pipeline's status.
func (p *Pipeline) Status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	confirms := slices.ContainsFunc(p.carriers,
		func(s *Session) bool { return s.confirmations.pending() })
	return Status{Idle: len(p.unsent)+len(p.sent)+p.outbox.len() == 0 && !confirms,
		Failing: p.failing, RTT: p.policy.rtt}
}
