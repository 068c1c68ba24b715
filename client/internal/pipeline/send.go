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

// attempt is one send of a batch, of a confirmation, or of updates alone.
type attempt struct {
	batch   *batch   // nil unless it has items
	terms   []*Terms // the carrier's first; empty if it has only updates
	number  uint64   // among the attempts of its batch, from 1
	floor   uint64
	updates []*Update
	// queue is that of its records, or nil. lastRecord is the Seq of the last one.
	queue      *recordQueue
	lastRecord uint64

	// Set by the sender's goroutine.
	sent     lease.Reading
	response direct.Response
	answers  []direct.Answer
	// staleIsExpected says that lease.Stale would not be a sign of another client in the session.
	staleIsExpected bool
}

// pump sends all that is due, and sets the timer for the rest.
func (p *Pipeline) pump() {
	for {
		p.mu.Lock()
		next := p.nextLocked()
		dropped := p.outbox.dropped
		p.outbox.dropped = 0
		p.mu.Unlock()
		if dropped > 0 {
			p.cfg.Log.Error("usage may be missing, because the cluster has not acknowledged it",
				"reports", dropped)
		}
		if next == nil {
			return
		}
		p.cfg.Send(next)
	}
}

// nextLocked returns a request that is due. If there is none, it sets the timer and returns nil.
func (p *Pipeline) nextLocked() *rpc.Request {
	if p.closed {
		return nil
	}
	now, wakeAt := p.uptime(), never
	p.outbox.dropped += p.outbox.records.dropExpired(now)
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
		at := p.policy.sendAt(p.waiters, p.unsent[0].due, len(p.sent))
		if at <= now {
			return p.attemptLocked(p.sealLocked(now))
		}
		wakeAt = min(wakeAt, at)
	} else if o := &p.outbox; o.isDue() { // otherwise the next batch carries them
		at := max(o.retryAt, p.policy.sendAt(0, false, len(p.sent)+o.alone))
		if at <= now {
			o.alone++
			p.policy.lastSend = now
			return p.requestLocked(&attempt{number: 1}, direct.Batch{})
		}
		wakeAt = min(wakeAt, at)
	}
	p.carriers = slices.DeleteFunc(p.carriers,
		func(s *Session) bool { return s != p.carrier && p.isConfirmedLocked(s) })
	for _, s := range p.carriers {
		if len(p.unsent) > 0 && p.unsent[0].carrier() == s { // that batch carries the confirmation
			continue
		}
		at := s.confirmations.sendAt(p.floorLocked(s), now+p.policy.confirmDelay())
		if at <= now || at != never && s.closed && s.confirmations.failures == 0 {
			return p.confirmationLocked(s)
		}
		wakeAt = min(wakeAt, at)
	}
	p.setTimerLocked(now, wakeAt)
	return nil
}

// isConfirmedLocked reports whether a session has no batch in flight, and nothing to confirm.
func (p *Pipeline) isConfirmedLocked(s *Session) bool {
	return p.floorLocked(s) > s.serial && !s.confirmations.pending()
}

// sealLocked moves the oldest unsent batch to the sent ones, and returns it.
func (p *Pipeline) sealLocked(now time.Duration) *batch {
	b := p.unsent[0]
	if !b.due {
		p.flushLocked()
	}
	p.unsent, p.sent = slices.Delete(p.unsent, 0, 1), append(p.sent, b)
	s := b.carrier()
	if !slices.Contains(p.carriers, s) {
		p.carriers = append(p.carriers, s)
	}
	s.serial++
	p.order++
	b.order = p.order
	b.seal(s.serial, p.policy.ttl(b.activeTerms(), p.driftPPM))
	p.policy.sent(now, b.count)
	return b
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

// attemptLocked returns the next attempt of a sealed batch.
func (p *Pipeline) attemptLocked(b *batch) *rpc.Request {
	b.attempts, b.undecided, b.retryAt = b.attempts+1, b.undecided+1, 0
	r := p.requestLocked(&attempt{batch: b, terms: b.terms, number: b.attempts},
		direct.Batch{Serial: b.serial, TTL: b.ttl, Items: b.encoded, Holds: b.holds,
			Waits: b.waits})
	r.Waiting = b.spans
	return r
}

// confirmationLocked returns a batch without items. It names only the carrier, so that the node
// cannot reject it because of another session.
func (p *Pipeline) confirmationLocked(s *Session) *rpc.Request {
	s.confirmations.inFlight++
	r := p.requestLocked(&attempt{terms: []*Terms{s.terms}, number: 1}, direct.Batch{})
	if s.closed {
		r.Timeout = closingTimeout
	}
	return r
}

// requestLocked completes a message, and returns its request.
func (p *Pipeline) requestLocked(a *attempt, message direct.Batch) *rpc.Request {
	for _, t := range a.terms {
		message.Sessions = append(message.Sessions,
			direct.Session{ID: t.session.ID(), Revision: t.revision})
	}
	if len(a.terms) > 0 {
		s := a.terms[0].session
		message.Floor, message.Unused = s.confirmations.attach(p.floorLocked(s))
		a.floor = message.Floor
	}
	timeout := p.outbox.attach(a, &message, p.uptime())
	return &rpc.Request{
		Method: rpc.Decide, Message: wire.EncodeDecide(message), Timeout: timeout,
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
	case a.response.Session >= max(1, len(a.terms)):
		err = fmt.Errorf("session: is %d, must be below %d", a.response.Session, len(a.terms))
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
	switch {
	case len(a.terms) == 0:
		p.outbox.alone--
	case b == nil:
		a.terms[0].session.confirmations.inFlight--
	case b.finished: // R9
		b = nil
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
	if len(a.updates) > 0 || a.queue != nil {
		p.outbox.attempted(a, err, undecided, p.uptime())
	}
	if p.failing = failed; !failed {
		p.responses++
	}
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
	driftPPM := p.driftPPM
	p.mu.Unlock()
	if !errors.Is(err, rpc.ErrClosed) && len(a.terms) > 0 {
		a.report(err, failed)
	}
	if err == nil {
		a.reportRenewals(driftPPM)
	}
	if b != nil {
		close(b.done)
	}
	p.pump()
}

// report calls the functions of the attempt's sessions.
func (a *attempt) report(err error, failed bool) {
	active := a.terms
	if a.batch != nil {
		active = a.batch.activeTerms()
	}
	for _, t := range active {
		t.session.cfg.Attempted(Attempt{Retry: a.number > 1, Err: err})
	}
	for i, t := range a.terms {
		switch outcome := a.response.Outcome; {
		case failed:
		case err != nil:
			t.session.cfg.Responded(t, lease.UnknownSession)
		case outcome == lease.Granted,
			i == a.response.Session && (outcome != lease.Stale || !a.staleIsExpected):
			t.session.cfg.Responded(t, outcome)
		}
	}
}

// failedLocked schedules a retry after an attempt without a decision. b is nil if no caller waits.
func (p *Pipeline) failedLocked(b *batch, a *attempt, err *rpc.Undecided) {
	if len(a.terms) == 0 {
		return
	}
	now, carrier := p.uptime(), a.terms[0].session
	carrier.confirmations.failed(now, err, a.batch == nil, carrier.closed)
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
	if len(a.terms) == 0 {
		return
	}
	if b != nil {
		b.undecided--
		p.abandonLocked(b, err)
	}
	carrier := a.terms[0].session
	p.dropCarrierLocked(carrier)
	if a.batch == nil || errors.Is(err, rpc.ErrClosed) {
		carrier.confirmations.discard()
	} else {
		carrier.confirmations.hurry()
	}
}

// flushLocked makes the unsent batches due. The policy treats them as one.
func (p *Pipeline) flushLocked() {
	for i := len(p.unsent) - 1; i >= 0 && !p.unsent[i].due; i-- {
		p.unsent[i].due = true
	}
}
