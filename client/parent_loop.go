package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// retryParentAfter is how often a KeyedLimiter opens its parent session again while the cluster
// refuses one. The permissions or the budget may have changed since.
const retryParentAfter = 4 * time.Minute

// parentLoop is the goroutine that opens the parent session, refreshes its terms, and resumes the
// keys after an outage.
type parentLoop struct {
	task   sync.WaitGroup
	cancel context.CancelFunc // nil until the loop is started
	signal chan struct{}      // size 1: one signal is enough, more are dropped

	// Guarded by the parent's mu. Instants are Mono.
	retryAt int64 // see retryParentAfter
	busy    bool  // the loop is sending a request or resuming keys
}

// wake has the loop check whether a request is due. It does not block.
func (l *parentLoop) wake() {
	select {
	case l.signal <- struct{}{}:
	default:
	}
}

// start starts the loop.
func (p *parent) start() {
	ctx, cancel := context.WithCancel(context.Background())
	p.loop.cancel = cancel
	p.mu.Lock()
	p.publishLocked()
	p.mu.Unlock()
	p.loop.task.Go(func() { p.run(ctx) })
}

// stop ends the loop and waits for it. The parent takes no batches from then on.
func (p *parent) stop() {
	if p.loop.cancel != nil {
		p.loop.cancel()
	}
	p.loop.task.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.keys.client.detector.StopNotify(p.loop.signal)
	p.publishLocked()
}

func (p *parent) run(ctx context.Context) {
	timer := time.NewTimer(maxTickInterval)
	defer timer.Stop()
	faults := rpc.Backoff{Max: faultMax}
	for ctx.Err() == nil {
		p.mu.Lock()
		now := p.keys.clock.now()
		wait, reopen := p.waitLocked(now), p.untilRetryLocked(now) <= 0
		id, changes, resume := p.id, p.changes, p.resumesLocked()
		p.parked = p.parked && !resume
		p.loop.busy = resume || wait <= 0
		p.mu.Unlock()
		switch {
		case resume:
			p.keys.resume()
		case wait > 0:
			timer.Reset(wait)
			select {
			case <-ctx.Done():
			case <-p.loop.signal:
			case <-timer.C:
			}
		case id == 0 || reopen:
			p.open(ctx, changes)
		case p.refresh(ctx, id, changes):
			faults = rpc.Backoff{Max: faultMax}
		default:
			_ = p.keys.client.cluster.Pause(ctx, faults.Next()) // it fails only when ctx is done
		}
	}
}

// waitLocked returns how long it takes until the parent's next request is due.
func (p *parent) waitLocked(now lease.Reading) time.Duration {
	if p.changes != p.confirmed || p.id == 0 && !p.refused {
		return 0
	}
	return p.untilRetryLocked(now)
}

// untilRetryLocked returns how long it takes until the parent repeats a refused request to open.
func (p *parent) untilRetryLocked(now lease.Reading) time.Duration {
	if !p.refused {
		return maxTickInterval
	}
	return time.Duration(p.loop.retryAt - now.Mono)
}

// resumesLocked reports whether keys wait for a parent that is ready now. If they wait for the end
// of an outage, that will wake the loop.
func (p *parent) resumesLocked() bool {
	if !p.parked || p.closed {
		return false
	}
	p.keys.client.detector.Notify(p.loop.signal) // first, so that the end is not missed
	return !p.keys.knowsOutage()
}

// rests reports whether the parent has nothing to do now or, in an outage, knows of it.
func (p *parent) rests(outage bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return outage && p.keys.client.detector.LastError() != nil ||
		!p.loop.busy && !p.resumesLocked() && p.waitLocked(p.keys.clock.now()) > 0
}

// open opens a parent session in place of the current one, or learns that the cluster refuses it.
func (p *parent) open(ctx context.Context, changes uint64) {
	k := p.keys
	s, err := k.client.openParent(ctx, k.budget, k.options.priority, k.noteAttempt)
	if ctx.Err() != nil && err != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.id != 0 {
		k.client.batcher.Post(closeRequest(p.id))
	}
	p.id, p.refused = s.ID, err != nil
	p.loop.retryAt = k.clock.now().Mono + int64(retryParentAfter)
	if err == nil {
		p.revision = s.Revision // which may be lower in a restored cluster
		p.learnLocked(s)
	} else if errors.Is(err, ErrInvalid) || errors.Is(err, ErrUnknownBudget) {
		p.dropKeyLabelsLocked()
	}
	p.confirmLocked(changes)
}

// dropKeyLabelsLocked stops the use of placeholder labels, because the budget no longer has keys.
func (p *parent) dropKeyLabelsLocked() {
	if s := p.keys.terms.Load().Session; len(s.Levels) > 0 && len(s.Levels[0].KeyLabels) > 0 {
		s.Levels = slices.Clone(s.Levels)
		s.Levels[0].KeyLabels = nil
		p.keys.terms.Store(newTerms(s))
	}
}

// refresh requests the budget's terms, which the cluster returns if they have changed for all keys.
// It reports whether the session is usable.
func (p *parent) refresh(ctx context.Context, id lease.SessionID, changes uint64) bool {
	known := p.keys.terms.Load().Session
	request := lease.Request{Seq: 1, Revision: known.Revision, Open: &lease.Open{Parent: id}}
	var a lease.Answer
	err := p.keys.client.batcher.Call(ctx, &rpc.Request{
		Method: rpc.Acquire, Message: wire.EncodeRequest(request),
		Read: func(m proto.Message) (err error) {
			a, err = wire.DecodeAnswer(m.(*leasedv1.AcquireResponse), request)
			return err
		},
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	// After a refusal, opening another session shows what is wrong.
	if _, refused := errors.AsType[*rpc.Refusal](err); refused || a.Outcome == lease.UnknownSession {
		p.dropLocked()
	}
	if err != nil || p.id != id {
		return false
	}
	if a.Outcome == lease.Changed {
		known.Revision, known.Limits, known.Lives = a.Revision, a.Limits, a.Lives
		known.Levels, known.Rules, known.DriftPPM = a.Levels, a.Rules, a.DriftPPM
		p.revision = max(p.revision, a.Revision)
		p.learnLocked(known)
	}
	p.confirmLocked(changes)
	return true
}

// learnLocked replaces the terms. The loop then passes them on to the keys without session.
func (p *parent) learnLocked(s wire.Session) {
	t := newTerms(s)
	p.keys.terms.Store(t)
	p.keys.limits.dropDefaults(t.layout, p.keys.budget)
	p.parked = true
	p.keys.client.learn(p.keys.budget, s)
}

func (p *parent) confirmLocked(changes uint64) {
	p.confirmed, p.usedAt = changes, p.keys.clock.now().Mono
	p.publishLocked()
}

// close ends the parent session, after the loop has stopped and all keys have ended. It makes one
// attempt: the session holds no credits, and otherwise expires by itself.
func (p *parent) close(ctx context.Context) {
	p.mu.Lock()
	id, unavailable := p.id, p.keys.knowsOutage()
	p.id = 0
	p.mu.Unlock()
	if id == 0 || unavailable || ctx.Err() != nil {
		return
	}
	_ = p.keys.client.batcher.Attempt(ctx, closeRequest(id))
}
