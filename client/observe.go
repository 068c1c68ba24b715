package client

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

const (
	// maxEvents bounds the events that wait for an observer. More are dropped, and counted.
	maxEvents = 4096
	// observerGrace is how long closing a client waits for an observer that is told the last events.
	observerGrace = 100 * time.Millisecond
)

// Event describes a limiter's activity to the observer set by WithObserver. Fields that do not
// apply to its kind are zero.
type Event struct {
	Kind   EventKind
	Budget string
	Key    string // as in Status
	// Waited is set with EventWaited: how long the caller waited. Verdict is the outcome, or zero if
	// the caller's context was done first.
	Waited  time.Duration
	Verdict Verdict
	// Reserved and Used are set with EventSettled: the reserved cost and the settled cost. They must
	// not be modified. Err is the error that Settle returned.
	Reserved, Used Cost
	Err            error
	// Limits has the usage since the previous event with EventUsed, and the current debt with
	// EventOwed. Limits for which the value is zero are omitted.
	Limits []LimitUse
	// Dropped is the number of events that this client has dropped so far because the observer was
	// slow.
	Dropped uint64
}

// LimitUse is a number of credits of one limit.
type LimitUse struct {
	Budget  string // the budget that defines the limit, possibly an ancestor
	Metric  string
	Per     time.Duration
	Credits budget.Credits
}

// EventKind is the type of an Event.
type EventKind uint8

// The kinds of events.
const (
	// EventWaited reports that a caller has stopped waiting for the cluster or for credits.
	EventWaited EventKind = iota + 1
	// EventUsed reports the credits used since the last event of this kind. The number is negative if
	// more were refunded. The event is sent at most 20 times per second, shortly after the usage.
	EventUsed
	// EventSettled reports that a reservation was settled, or canceled with zero usage.
	EventSettled
	// EventOwed reports that the debt has changed. Empty Limits mean that all debt is repaid.
	EventOwed
)

// observer tells events to a hook, from a goroutine of its own: a hook that is slow, hangs or
// panics delays no decision. Its methods take a nil observer, which tells nothing.
type observer struct {
	hook    func(Event)
	log     *slog.Logger
	events  chan Event // size maxEvents: what does not fit is dropped
	dropped atomic.Uint64

	started sync.Once
	stop    chan struct{}
	done    chan struct{}
}

func newObserver(o options) *observer {
	if o.observer == nil {
		return nil
	}
	return &observer{hook: o.observer, log: o.logger, events: make(chan Event, maxEvents),
		stop: make(chan struct{}), done: make(chan struct{})}
}

// tell has the hook told e, and never blocks.
func (o *observer) tell(e Event) {
	if o == nil {
		return
	}
	o.started.Do(func() { go o.run() })
	select {
	case o.events <- e:
	default:
		o.dropped.Add(1)
	}
}

// run calls the hook until the observer is closed, and has no more events.
func (o *observer) run() {
	defer close(o.done)
	for {
		select {
		case e := <-o.events:
			o.call(e)
		case <-o.stop:
			for len(o.events) > 0 {
				o.call(<-o.events)
			}
			return
		}
	}
}

func (o *observer) call(e Event) {
	defer func() {
		if problem := recover(); problem != nil {
			o.log.Error("observer panicked", keyError, fmt.Sprint(problem))
		}
	}()
	e.Dropped = o.dropped.Load()
	o.hook(e)
}

// close ends the observer. One that hangs is left behind.
func (o *observer) close() {
	if o == nil {
		return
	}
	o.started.Do(func() { close(o.done) }) // nothing was ever told
	close(o.stop)
	timer := time.NewTimer(observerGrace)
	defer timer.Stop()
	select {
	case <-o.done:
	case <-timer.C:
	}
}

// event returns an event of the limiter.
func (l *Limiter) event(kind EventKind) Event {
	return Event{Kind: kind, Budget: l.budget, Key: l.account.String()}
}

// endWait records the wait of a caller that has its result. of returns the caller's account.
func (s *setup) endWait(c *caller, of func() account, v Verdict, err error) {
	took := time.Duration(s.clock.now().Mono - c.since)
	s.record.wait(took)
	if c.span != nil {
		c.span.End(v.String(), err)
	}
	if o := s.client.observer; o != nil {
		o.tell(Event{Kind: EventWaited, Budget: s.budget, Key: of().String(), Waited: took, Verdict: v})
	}
}

// observeSettledLocked reports a settlement, and never blocks. The lock keeps the events in the
// order of the settlements: a refund may admit a waiting caller, which may settle at once.
func (l *Limiter) observeSettledLocked(r *Reservation, used Cost, err error) {
	if l.client.observer == nil {
		return
	}
	e := l.event(EventSettled)
	e.Reserved, e.Used, e.Err = r.Cost(), used.clone(), err
	l.client.observer.tell(e)
}

// observed is what was told of a limiter's use.
type observed struct {
	at   int64 // Mono
	owed lease.Cost
}

// observeUseLocked tells what was used and what is owed since the last time, every reportEvery.
func (l *Limiter) observeUseLocked(now lease.Reading) {
	o := l.client.observer
	if o == nil || now.Mono-l.observed.at < int64(reportEvery) {
		return
	}
	l.observed.at = now.Mono
	if used := l.layout.uses(l.holder.TakeUsed(now), l.budget); len(used) > 0 {
		e := l.event(EventUsed)
		e.Limits = used
		o.tell(e)
	}
	if owed := l.holder.Owed(); !slices.Equal(owed, l.observed.owed) {
		e := l.event(EventOwed)
		e.Limits = l.layout.uses(owed, l.budget)
		o.tell(e)
		l.observed.owed = owed
	}
}

// uses returns the nonzero entries of a cost. own is the limiter's budget.
func (lay *layout) uses(cost lease.Cost, own string) (uses []LimitUse) {
	for i, n := range cost {
		if n != 0 {
			limit := lay.Limits()[i]
			uses = append(uses, LimitUse{Budget: lay.Owner(i, own), Metric: limit.Metric,
				Per: limit.Per, Credits: n})
		}
	}
	return uses
}
