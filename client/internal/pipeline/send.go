package pipeline

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// attempt is one send of a batch, or of a confirmation.
type attempt struct {
	batch  *batch // nil for a confirmation
	terms  *Terms
	number uint64 // among the attempts of its batch, from 1
	floor  uint64

	// Set by the sender's goroutine.
	sent     lease.Reading
	response direct.Response
	answers  []direct.Answer
	// staleIsExpected says that lease.Stale would not be a sign of another client in the session.
	staleIsExpected bool
}

// sessions returns the sessions that the attempt names. A confirmation names only its own, so that
// the node cannot reject it because of another.
func (a *attempt) sessions() []direct.Session {
	if a.batch == nil {
		return a.terms.sessions[:1]
	}
	return a.terms.sessions
}

// pump sends all that is due, and sets the timer for the rest.
func (p *Pipeline) pump() {
	for {
		p.mu.Lock()
		next := p.nextLocked()
		p.mu.Unlock()
		if next == nil {
			return
		}
		p.cfg.Send(next)
	}
}

// nextLocked returns a request that is due. If there is none, it sets the timer and returns nil.
func (p *Pipeline) nextLocked() *rpc.Request {
	now, wakeAt := p.uptime(), never
	for _, b := range p.sent {
		switch {
		case b.retryAt == 0:
		case b.retryAt <= now:
			return p.attemptLocked(b)
		default:
			wakeAt = min(wakeAt, b.retryAt)
		}
	}
	if len(p.unsent) > 0 {
		b := p.unsent[0]
		at := p.policy.sendAt(p.waiters, b.due, len(p.sent))
		if at <= now {
			if !b.due {
				p.flushLocked()
			}
			p.unsent, p.sent = slices.Delete(p.unsent, 0, 1), append(p.sent, b)
			p.serial++
			b.seal(p.serial, p.policy.ttl(b.terms, p.driftPPM))
			p.policy.sent(now, b.count)
			return p.attemptLocked(b)
		}
		wakeAt = min(wakeAt, at)
	} else { // otherwise the next batch carries the confirmation
		at := p.confirmations.sendAt(p.floorLocked(), now+p.policy.confirmDelay())
		if at <= now || at != never && p.closed && p.confirmations.failures == 0 {
			return p.confirmationLocked()
		}
		wakeAt = min(wakeAt, at)
	}
	p.setTimerLocked(now, wakeAt)
	if p.drained != nil && p.isIdleLocked() {
		close(p.drained)
		p.drained = nil
	}
	return nil
}

// setTimerLocked has pump called at an uptime. It stops the timer if that is never.
func (p *Pipeline) setTimerLocked(now, at time.Duration) {
	switch {
	case at == p.timerAt:
	case p.timer == nil && at != never:
		p.timer = time.AfterFunc(at-now, p.pump)
	case at != never:
		p.timer.Reset(at - now)
	case p.timer != nil:
		p.timer.Stop()
	}
	p.timerAt = at
}

// floorLocked returns the lowest serial that is not finished.
func (p *Pipeline) floorLocked() uint64 {
	if len(p.sent) > 0 {
		return p.sent[0].serial
	}
	return p.serial + 1
}

// attemptLocked returns the next attempt of a sealed batch.
func (p *Pipeline) attemptLocked(b *batch) *rpc.Request {
	b.attempts, b.undecided, b.retryAt = b.attempts+1, b.undecided+1, 0
	p.confirmations.terms = b.terms
	r := p.requestLocked(&attempt{batch: b, terms: b.terms, number: b.attempts},
		direct.Batch{Serial: b.serial, TTL: b.ttl, Items: b.encoded})
	r.Waiting = b.spans
	return r
}

// confirmationLocked returns a batch without items.
func (p *Pipeline) confirmationLocked() *rpc.Request {
	p.confirmations.inFlight++
	a := &attempt{terms: p.confirmations.terms, number: 1}
	r := p.requestLocked(a, direct.Batch{})
	if p.closed {
		r.Timeout = closingTimeout
	}
	return r
}

// requestLocked adds the floor and the unused grants to a message, and returns its request.
func (p *Pipeline) requestLocked(a *attempt, message direct.Batch) *rpc.Request {
	message.Sessions = a.sessions()
	message.Floor, message.Unused = p.confirmations.attach(p.floorLocked())
	a.floor = message.Floor
	return &rpc.Request{
		Method: rpc.Decide, Message: wire.EncodeDecide(message),
		Sending: func() {
			a.sent = p.cfg.Now() // R7
			p.traceSend(a)
		},
		Read: a.read,
		Done: func(err error) { p.attempted(a, err) },
	}
}

// read decodes and checks the response.
func (a *attempt) read(m proto.Message) (err error) {
	switch a.response, err = wire.DecodeDecided(m.(*leasedv1.DecideResponse)); {
	case err != nil:
	case a.response.Session >= len(a.sessions()):
		err = fmt.Errorf("session: is %d, must be below %d", a.response.Session, len(a.sessions()))
	case a.batch != nil && a.response.Outcome == lease.Granted:
		a.answers, err = a.batch.decode(&a.response)
	}
	return err
}

// attempted takes the end of an attempt.
func (p *Pipeline) attempted(a *attempt, err error) {
	undecided, failed := errors.AsType[*rpc.Undecided](err)
	p.mu.Lock()
	b := a.batch
	if b == nil {
		p.confirmations.inFlight--
	} else if b.finished { // R9
		b = nil
	}
	if p.failing = failed; !failed {
		p.responses++
	}
	switch {
	case failed:
		p.failedLocked(b, a, undecided)
		b = nil
	case err != nil:
		p.refusedLocked(b, a, err)
	default:
		p.respondedLocked(b, a)
	}
	p.mu.Unlock()
	if !errors.Is(err, rpc.ErrClosed) {
		p.report(a, err, failed)
	}
	if b != nil {
		close(b.done)
	}
	p.pump()
}

// report calls the functions of the Config.
func (p *Pipeline) report(a *attempt, err error, failed bool) {
	p.cfg.Attempted(Attempt{Retry: a.number > 1, Err: err})
	switch outcome := a.response.Outcome; {
	case failed:
	case err != nil:
		p.reportOutcome(a.terms, 0, lease.UnknownSession)
	case outcome != lease.Stale || !a.staleIsExpected:
		p.reportOutcome(a.terms, a.response.Session, outcome)
	}
}

// failedLocked schedules a retry after an attempt without a decision. b is nil if no caller waits.
func (p *Pipeline) failedLocked(b *batch, a *attempt, err *rpc.Undecided) {
	now := p.uptime()
	p.confirmations.failed(now, err, a.batch == nil, p.closed)
	if b == nil {
		return
	}
	if err.Harmless {
		b.undecided--
	}
	b.retryAt, b.lastErr = now+b.backoff.After(err), err
}

// refusedLocked ends an attempt that the cluster has refused. If it had items, those may be the
// reason, so a confirmation follows without them. b is nil if no caller waits.
func (p *Pipeline) refusedLocked(b *batch, a *attempt, err error) {
	if b != nil {
		b.undecided--
		p.abandonLocked(b, err)
	}
	if a.batch == nil || errors.Is(err, rpc.ErrClosed) {
		p.confirmations.discard()
	} else {
		p.confirmations.hurry()
	}
}
