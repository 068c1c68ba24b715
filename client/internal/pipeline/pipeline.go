package pipeline

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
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
	// ErrOverloaded is returned when Config.MaxWaiters callers are waiting.
	ErrOverloaded = errors.New("pipeline: too many waiters")
	// ErrTimeout is returned when the cluster has not responded within Config.Timeout, or the
	// caller's deadline has passed. It is an *rpc.Undecided.
	ErrTimeout error = &rpc.Undecided{Endpoint: "leader", Cause: errors.New("no response in time")}
	// ErrLate is returned when maxLate grants in a row have expired in transit.
	ErrLate = errors.New("pipeline: the grants expired in transit")
	// ErrOutdated is returned when the cluster decided nothing because a session has ended, or its
	// budget has changed. Config.Responded has been called by then.
	ErrOutdated = errors.New("pipeline: the session or its terms are outdated")
)

// Config configures a Pipeline. The functions are called without the pipeline's lock, except for
// Now and Sink.
type Config struct {
	// Session is the session that numbers the batches. It is the first of all Terms.
	Session lease.SessionID
	// Send makes one attempt, as rpc.Batcher.Send does.
	Send func(*rpc.Request)
	// Now reads the clocks. DriftPPM is their drift, which applies if the cluster's is lower.
	Now      func() lease.Reading
	DriftPPM int64
	// RTT is the initial estimate of the round trip. It may be zero.
	RTT lease.RTT
	// Timeout is how long a batch waits for a response, including retries.
	Timeout time.Duration
	// MaxWaiters bounds the waiting callers.
	MaxWaiters int
	// Sink takes trace events, whose At is a Reading.Mono. It may be nil.
	Sink trace.Sink
	// Attempted takes the end of each attempt.
	Attempted func(Attempt)
	// Responded takes the outcome of each batch that the cluster has responded to or refused, before
	// its callers return. A refusal counts as lease.UnknownSession. session is an index into t.
	Responded func(t *Terms, session int, outcome lease.Outcome)
}

// Attempt describes an attempt that has ended.
type Attempt struct {
	// Retry says that the batch was sent before.
	Retry bool
	// Err is as rpc.Cluster.Attempt returns it.
	Err error
}

// Budget is a session, with the limits of its budget at the session's revision.
type Budget struct {
	direct.Session
	Limits []budget.Limit
}

// Terms are the budgets that the parts of a decision refer to by index. Decisions share a batch if
// they have the same *Terms. Terms are immutable.
type Terms struct {
	budgets   []Budget
	sessions  []direct.Session
	minTTL    time.Duration
	responded func(session int, outcome lease.Outcome) // nil unless JoinTerms has made them
}

// NewTerms returns the terms of 1..direct.MaxSessions budgets. It retains their limits.
func NewTerms(budgets ...Budget) *Terms {
	t := &Terms{budgets: budgets, minTTL: minTTL(budgets)}
	for _, b := range budgets {
		t.sessions = append(t.sessions, b.Session)
	}
	return t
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
}

// Pipeline batches the direct decisions of one session. It is safe for concurrent use.
type Pipeline struct {
	cfg  Config
	born time.Time

	mu        sync.Mutex
	closed    bool
	waiters   int
	unsent    []*batch // in order; the last one of each Terms is open
	sent      []*batch // not finished, by serial; at most maxInFlight
	serial    uint64   // of the latest batch that was sent
	responses uint64   // so far
	failing   bool     // the latest attempt had no response
	driftPPM  int64    // the larger of the client's and the cluster's

	policy        policy
	confirmations confirmations

	timer   *time.Timer   // calls pump; nil before its first use
	timerAt time.Duration // the uptime at which it fires, or never
	drained chan struct{} // closed when Close has nothing left to wait for; nil if Close does not wait
}

// New returns a pipeline without batches.
func New(cfg Config) *Pipeline {
	return &Pipeline{cfg: cfg, born: time.Now(), driftPPM: cfg.DriftPPM, policy: policy{rtt: cfg.RTT}}
}

// uptime is the time base of the timers, which do not follow Config.Now. It is positive.
func (p *Pipeline) uptime() time.Duration { return time.Since(p.born) + 1 }

// Caller describes who waits for a decision.
type Caller struct {
	// Span is the caller's span, or nil.
	Span rpc.Span
	// Deadline is the Mono at which the caller gives up with ErrTimeout, or 0. It does not apply to a
	// caller's first wait, which Config.Timeout bounds without a timer for each caller.
	Deadline int64
	// Waited says that the caller has waited before this call.
	Waited bool
}

// Decide blocks until the cluster has decided on 1..direct.MaxParts parts, all or nothing. Each
// part has a valid key, and one cost for each limit of its budget. Decide does not retain parts.
//
// After an error the request is not admitted, and whatever it was charged is refunded if the
// cluster can be reached in time. The error is ctx's, one of this package, an *rpc.Refusal,
// rpc.ErrUnknownBudget or rpc.ErrClosed.
func (p *Pipeline) Decide(
	ctx context.Context, t *Terms, c Caller, parts ...direct.Part,
) (Result, error) {
	select {
	case <-ctx.Done(): // a request that nobody waits for would be charged, and then refunded
		return Result{}, ctx.Err()
	default:
	}
	for late := range maxLate {
		var timeout <-chan time.Time
		if c.Deadline != 0 && (c.Waited || late > 0) {
			timeout = time.After(time.Duration(c.Deadline - p.cfg.Now().Mono))
		}
		b, i, err := p.join(t, c.Span, parts)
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
		case b.err != nil:
			return Result{}, b.err
		case !b.items[i].late:
			index := b.items[i].index
			return Result{Answer: &b.answers[index], At: b.at, Sent: b.sentAt,
				Order: b.serial*direct.MaxItems + uint64(index), Refunding: b.refunding}, nil
		case ctx.Err() != nil:
			return Result{}, ctx.Err()
		}
	}
	return Result{}, ErrLate
}

// join appends a decision to the open batch, and returns its place.
func (p *Pipeline) join(t *Terms, span rpc.Span, parts []direct.Part) (*batch, int, error) {
	p.mu.Lock()
	switch {
	case p.closed:
		p.mu.Unlock()
		return nil, 0, rpc.ErrClosed
	case p.waiters >= p.cfg.MaxWaiters:
		p.mu.Unlock()
		return nil, 0, ErrOverloaded
	}
	p.waiters++
	b := p.openBatchLocked(t)
	opens := b == nil || !b.add(span, parts)
	if opens {
		if b != nil || len(p.unsent) >= maxOpen {
			p.flushLocked()
		}
		b = p.openLocked(t)
		b.add(span, parts)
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

// openLocked appends an empty batch to the unsent ones.
func (p *Pipeline) openLocked(t *Terms) *batch {
	b := newBatch(t, p.policy.expected)
	b.responses = p.responses
	b.timeout = time.AfterFunc(p.cfg.Timeout, func() { p.expire(b) })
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

// expire ends a batch that has waited for Config.Timeout. If the cluster has responded to nothing
// in that time, it ends all others too, so that their callers learn of the outage at once. That
// also holds if the batch's own callers have left.
func (p *Pipeline) expire(b *batch) {
	p.mu.Lock()
	var expired []*batch
	switch {
	case p.responses == b.responses && !p.closed:
		expired = p.unfinishedLocked()
	case !b.finished:
		expired = []*batch{b}
	default:
		p.mu.Unlock()
		return
	}
	for _, b := range expired {
		p.abandonLocked(b, ErrTimeout)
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

// Close makes waiting and future callers return rpc.ErrClosed. It then blocks until the cluster has
// taken the unused grants and the last confirmation, or ctx is done. It returns the number of
// grants that may not have been refunded. It must be called at most once.
func (p *Pipeline) Close(ctx context.Context) (unrefunded int) {
	drained := make(chan struct{})
	p.mu.Lock()
	p.closed, p.drained = true, drained
	for _, b := range p.unfinishedLocked() {
		p.abandonLocked(b, rpc.ErrClosed)
		close(b.done)
	}
	p.confirmations.hurry()
	p.mu.Unlock()
	p.pump()
	select {
	case <-drained:
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	unrefunded = len(p.confirmations.unused)
	p.confirmations.discard()
	if p.timer != nil {
		p.timer.Stop()
	}
	return unrefunded
}

// Status describes a pipeline.
type Status struct {
	// Waiting is the number of waiting callers.
	Waiting int
	// Idle says that no batch is unfinished, and no confirmation is due.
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
	return Status{Waiting: p.waiters, Idle: p.isIdleLocked(), Failing: p.failing, RTT: p.policy.rtt}
}

func (p *Pipeline) isIdleLocked() bool {
	return len(p.unsent)+len(p.sent) == 0 && !p.confirmations.pending()
}
