package fsm

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/lease"
)

// Waitlist returns the sessions that wait at this replica.
func (f *FSM) Waitlist() *Waitlist { return &f.waitlist }

// Waitlist queues denied sessions in FIFO order, and tells them when to retry. It grants nothing
// and is not replicated. A server passes each command through Screen before it proposes it, each
// result through Recall, each result of an Acquire through Turn or Queue, and each result of a
// Decide through RecordBatch. It calls Tell when Changed is signalled.
type Waitlist struct{ queues *unreplicated.Waitlist }

// SetClock sets the function that returns the leader's cluster time and its open epoch, or an epoch
// of 0 if this node does not lead. Call it before the FSM is used. Without a clock, Screen does
// nothing.
func (w *Waitlist) SetClock(clock func() (now budget.Instant, epoch uint64)) {
	w.queues.SetClock(clock)
}

// Listen registers a client. Notify is called from any goroutine and must not block. The caller
// closes the listener.
func (w *Waitlist) Listen(notify func(Notice)) *Listener { return w.queues.Listen(notify) }

// Changed returns a channel that is signalled when Tell has work to do.
func (w *Waitlist) Changed() <-chan struct{} { return w.queues.Changed() }

// Wake signals Changed. Call it when the leader has changed or the clock has jumped.
func (w *Waitlist) Wake() { w.queues.Wake() }

// Tell notifies the sessions whose turn has come. Now is the time since any fixed instant. Tell
// returns the delay until its next call, or 0 if that can wait for Changed.
func (w *Waitlist) Tell(now time.Duration) time.Duration { return w.queues.Dispatch(now) }

// Turn records the result of a request of a client that gets no notices, and returns the value of
// lease.Answer.Turn. It marks the result's denial as a guess if its retry time is uncertain.
func (w *Waitlist) Turn(r *lease.Request, res *Result) time.Duration {
	return w.record(r, res, false)
}

// Queue is Turn for a client that has a Listener.
func (w *Waitlist) Queue(r *lease.Request, res *Result) time.Duration {
	return w.record(r, res, true)
}

func (w *Waitlist) record(r *lease.Request, res *Result, stream bool) time.Duration {
	if d := res.Denial; d != nil && !d.Guess && isUncertain(res) {
		res.Denial = new(*d) // the state shares the original
		res.Denial.Guess = true
	}
	a := lease.Answer{Denial: res.Denial, Revision: res.Revision}
	switch res.Code {
	case CodeDone:
		a.Outcome = lease.Granted
	case CodeDenied:
		a.Outcome = lease.Denied
	case CodeChanged, CodeTooLarge, CodeUnknownBudget:
		a.Outcome = lease.Changed // each of them ends the wait
	default: // the request had no effect, and may not be the session's own
		return 0
	}
	return w.queues.Record(r, &a, stream)
}

// isUncertain reports whether a denial is for credits that are reserved for waiters, who may give
// up, or for a block without end. The state machine marks the latter only if nothing is granted.
// It marks the uncertain denials of a shared limit itself.
func isUncertain(res *Result) bool {
	d := res.Denial
	return d.RetryAfter >= budget.MaxWait || res.Refusal.Reason != ledger.ReasonShared &&
		d.Limit < len(res.Balances) && d.Left < res.Balances[d.Limit].Left
}

// applied updates the queues after a log entry. The caller does not hold the state's lock.
func (w *Waitlist) applied(e *Entry, results []Result, changed *effects) {
	if len(changed.grants) > 0 {
		w.queues.CountGrants()
	}
	w.queues.Recall(changed.low)
	w.queues.RecallAll(changed.reset)
	w.relayRecalls(e, results)
	w.queues.Freed(changed.freed)
	if changed.leapApplied {
		w.queues.FreedAligned()
	}
	if e.Open && (w.queues.Waiting() || w.queues.HasHoldings()) {
		w.queues.Wake()
	}
	if !w.queues.Waiting() {
		return
	}
	if len(changed.revised) > 0 {
		w.queues.FreedAll()
	}
	for i := range results {
		if c := e.Commands[i].Return; c != nil && c.Close && results[i].Code == CodeDone {
			w.queues.Closed(c.Session)
		}
	}
}
