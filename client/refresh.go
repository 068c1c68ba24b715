package client

import (
	"errors"
	"time"

	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

const (
	// maxTickInterval is the longest time between two ticks of a limiter.
	maxTickInterval = time.Minute
	// minTickInterval is the shortest time between two ticks of an idle limiter, so that rounding
	// cannot keep the scheduler busy.
	minTickInterval = time.Millisecond
	// busyTickInterval is the shortest time between two ticks of a limiter that is low on credits and
	// admits callers. It is well below a holder's shortest prefetch time, and costs little.
	busyTickInterval = time.Millisecond
	// decisionTickDelay is the longest time from a decision to the next tick. A decision may give the
	// holder something to report or to return.
	decisionTickDelay = 5 * time.Millisecond
	// reportEvery is how often admissions are written to the trace.
	reportEvery = 50 * time.Millisecond
	// faultMax is the longest pause after a response that made no progress, such as a lost session.
	// A new leader would not help, so it is longer than the backoff between the attempts of one call.
	faultMax = 2 * time.Second
	// warnAfterPending is the least number of Pending verdicts after which the log advises Decide.
	warnAfterPending = 4
)

// refresh is the state of a limiter's requests for credits. The scheduler calls tick when the
// limiter is due or was woken, and tick sends the holder's next request. One call is in flight at a
// time, and is retried until it is decided.
type refresh struct {
	phase phase
	// nextTick says how soon a tick is already scheduled, so that most decisions need not call the
	// scheduler.
	nextTick nextTick
	call     *call         // in flight, or to be retried after a pause; may be nil
	resume   time.Duration // the uptime at which a pause ends
	// tries is the backoff between the attempts of one call. faults is the backoff between calls that
	// made no progress, so that a fault cannot cause a busy loop.
	tries, faults rpc.Backoff
	lastTick      int64         // Mono of the latest tick
	lastCall      int64         // Mono of the end of the latest attempt
	reported      int64         // Mono of the latest report to the trace
	first         chan struct{} // closed once the first credits are leased; nil if no caller waits
	catchingUp    *catchingUp   // the changes that wait for the limiter; nil if none does

	// Guarded by the scheduler's mu.
	due   time.Duration    // the uptime of the next tick
	place int              // in its timetable
	ready link[leaseCache] // in its ready list
}

// phase is what a limiter's refresh does now.
type phase uint8

const (
	resting phase = iota // there is nothing to send; a tick is scheduled for when that may change
	woken                // a tick is scheduled immediately
	calling              // a call is in flight
	pausing              // the latest call made no progress, and none is sent before resume
	over                 // the limiter was closed and has returned the credits that it could
)

// nextTick is an upper bound on the time until a limiter's next tick.
type nextTick uint8

const (
	tickUnscheduled nextTick = iota
	tickLater                // within decisionTickDelay
	tickSoon                 // within busyTickInterval
)

// call is a request to the coordinator, with the handler of its result.
type call struct {
	rpc.Request
	// decided handles the result, which is nil or a refusal, and reports whether the call made
	// progress. It is called with the limiter's mu held.
	decided func(err error) (useful bool)
	sent    bool  // at least once
	since   int64 // Mono at which it was first given to the batcher
}

func (l *leaseCache) newCall(r rpc.Request, decided func(err error) (useful bool)) *call {
	c := &call{Request: r, decided: decided}
	c.Waiting = l.spans()
	c.Done = func(err error) { l.called(c, err) }
	return c
}

// tick sends the holder's next request and schedules the next tick.
// Only the scheduler calls it.
func (l *leaseCache) tick() {
	l.mu.Lock()
	uptime := l.client.scheduler.uptime()
	if l.phase != over && l.closeBy > 0 && uptime >= l.closeBy {
		l.giveUpLocked(ErrUnavailable)
	}
	if l.phase == woken || l.phase == pausing && uptime >= l.resume {
		l.phase = resting
	}
	now := l.clock.now()
	l.reportLocked(now)
	var next *call
	if l.phase == resting {
		next = l.nextCallLocked(now)
	}
	if l.first != nil && (l.lost || l.phase == resting) {
		close(l.first)
		l.first = nil
	}
	l.holder.SlotsExpireIn(now) // drops the expired slots, also during a call or a pause
	l.noteLostSlotsLocked()
	l.lastTick, l.nextTick = now.Mono, tickUnscheduled
	if l.phase == over {
		l.mu.Unlock()
		l.client.scheduler.forget(l)
		return
	}
	wait := max(l.waitLocked(uptime, now), minTickInterval)
	forget := l.keys != nil && !l.closed && l.idleLocked(now, l.forgetAfterLocked()) &&
		l.holder.Owed() == nil
	slow, pending := l.checkLatencyLocked(), l.noWaitPending.Load() // of all keys
	oftenPending := pending >= warnAfterPending &&
		10*pending > l.holder.Reclaim(now).Admitted+l.counts.verdicts[Allowed].Load()
	l.mu.Unlock()
	l.warnSlow(slow)
	if oftenPending && !l.warnedPending.Swap(true) {
		l.log.Warn("Allow often finds no leased credits and returns Pending: use Decide")
	}
	if next != nil {
		l.client.batcher.Send(&next.Request)
	}
	if forget {
		l.keys.forget(l)
	}
	l.client.scheduler.schedule(wait, l)
}

// waitLocked returns how long nothing is due for the limiter if nothing happens to it meanwhile. A
// call in flight schedules its own tick when it ends.
func (l *leaseCache) waitLocked(uptime time.Duration, now lease.Reading) time.Duration {
	wait := maxTickInterval
	switch l.phase {
	case resting:
		if d, known := l.holder.WakeAfter(now); known {
			wait = min(wait, d)
		}
	case pausing:
		wait = min(wait, l.resume-uptime)
	}
	if in, used := l.holder.SlotsExpireIn(now); used {
		wait = min(wait, in)
	}
	idle := l.idleTimeLocked(now)
	if l.sink != nil && idle < reportEvery {
		wait = min(wait, reportEvery)
	}
	if l.keys != nil && idle < l.keys.options.forgetAfter {
		wait = min(wait, l.keys.options.forgetAfter-idle)
	}
	if l.keys != nil && idle < keySessionIdle && l.hasSessionLocked() {
		wait = min(wait, keySessionIdle-idle)
	}
	if l.closeBy > 0 {
		wait = min(wait, l.closeBy-uptime)
	}
	return wait
}

// wakeLocked schedules a tick immediately, unless one will follow a call or a pause.
func (l *leaseCache) wakeLocked() {
	if l.phase == resting {
		l.phase = woken
		l.client.scheduler.schedule(0, l)
	}
}

// retryNow ends the backoff after an attempt without a decision.
func (l *leaseCache) retryNow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.phase == pausing && l.call != nil {
		l.phase = resting
		l.wakeLocked()
	}
}

// wakeSoonLocked schedules a tick within busyTickInterval, for work that is not urgent.
func (l *leaseCache) wakeSoonLocked(now lease.Reading) {
	if since := time.Duration(now.Mono - l.lastTick); since < busyTickInterval {
		l.tickSoonLocked(busyTickInterval - since)
	} else if l.nextTick != tickSoon {
		l.wakeLocked()
	}
}

// tickSoonLocked schedules a tick after delay, which is at most busyTickInterval, unless one is
// scheduled.
func (l *leaseCache) tickSoonLocked(delay time.Duration) {
	if l.phase == resting && l.nextTick != tickSoon {
		l.nextTick = tickSoon
		l.client.scheduler.schedule(delay, l)
	}
}

// wakeAfterLocked schedules a tick after a decision, because the holder may have something to send:
// at once if a request can help the caller, soon if credits run low, and otherwise later.
func (l *leaseCache) wakeAfterLocked(now lease.Reading, urgent bool) {
	if l.phase != resting {
		// In an outage, the tick that follows the call would be too late for the trace.
		if l.sink != nil && l.phase != over && l.nextTick == tickUnscheduled {
			l.nextTick = tickLater
			l.client.scheduler.schedule(decisionTickDelay, l)
		}
		return
	}
	since := time.Duration(now.Mono - l.lastTick)
	switch {
	case urgent, since >= reportEvery && l.sink != nil:
		l.wakeLocked()
	case l.nextTick == tickSoon:
	case l.holder.BelowLowWater(now): // this may be the last caller for a while
		l.wakeSoonLocked(now)
	case l.nextTick == tickUnscheduled:
		l.nextTick = tickLater
		l.client.scheduler.schedule(decisionTickDelay, l)
	}
}

// nextCallLocked returns the call to send now, or nil if there is nothing to ask for.
func (l *leaseCache) nextCallLocked(now lease.Reading) *call {
	if l.closed && l.call != nil &&
		(l.call.Method == rpc.OpenSession || l.call.Method == rpc.Acquire && l.isFullLocked()) {
		l.call = nil // it is no longer needed, and has leased nothing
	}
	if l.call == nil {
		switch {
		case l.flushing:
		case l.closed:
			l.call = l.returnCallLocked(now)
		case l.keys != nil:
			l.call = l.nextKeyCallLocked(now)
		case l.lost:
			l.call = l.openCall()
		default:
			if request, due := l.holder.Poll(now); due {
				l.call = l.acquireCallLocked(request)
			}
		}
	}
	c := l.call
	if c == nil {
		return nil
	}
	l.phase = calling
	if c.Method != rpc.Return {
		for _, counts := range l.allCounts() {
			counts.attempted(pipeline.Attempt{Retry: c.sent})
		}
	}
	if c.Method == rpc.Acquire {
		l.client.sessions.put(l, l.session)
	}
	if !c.sent {
		c.sent, c.since = true, now.Mono
	}
	return c
}

// calledSince reports whether a call has been due or in flight at any time since a Mono.
func (l *leaseCache) calledSince(mono int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.phase == woken || l.phase == calling || l.lastCall >= mono
}

// called handles the result of a call, and schedules the next tick: immediately if the call made
// progress, and otherwise after a pause. The batcher calls it.
func (l *leaseCache) called(c *call, err error) {
	undecided, failed := errors.AsType[*rpc.Undecided](err)
	l.noteAttempt(err)
	l.mu.Lock()
	if l.phase == over {
		l.mu.Unlock()
		return
	}
	before := l.healthLocked()
	pause := time.Duration(0)
	l.lastCall = l.clock.now().Mono
	if failed {
		pause = l.tries.After(undecided)
		l.undecidedLocked(c, undecided)
	} else {
		useful := c.decided(err)
		l.call, l.tries = nil, rpc.Backoff{}
		switch {
		case l.catchingUp != nil && l.continuesCatchUpLocked(c, useful):
		case !useful:
			pause = l.faults.Next()
		case c.Method == rpc.Acquire: // and not for a session that is opened again each time it is lost
			l.faults = rpc.Backoff{Max: faultMax}
		}
	}
	switch {
	case l.phase == over:
	case pause == 0 && l.holder.HasBacklog():
		// The waiters take their credits first, so that the next request asks for the next head's cost.
		l.phase, pause = resting, minTickInterval
		l.wakeWaitersLocked()
	default:
		l.phase, l.resume = pausing, l.client.scheduler.uptime()+pause
	}
	after := l.healthLocked()
	l.mu.Unlock()
	if l.keys == nil {
		l.logChange(before, after, err)
	}
	l.client.scheduler.schedule(pause, l)
}

// undecidedLocked records an attempt that ended without a decision.
func (l *leaseCache) undecidedLocked(c *call, err *rpc.Undecided) {
	if c.Method == rpc.Return {
		l.notReturnedLocked()
		return
	}
	if !err.Harmless {
		l.counts.unknown.Add(1)
		l.record.counts.unknown.Add(1)
	}
	l.failure = failure{err: err}
	l.wakeWaitersLocked()
}

// changed triggers a request to the coordinator if a revision of the budget is new to the limiter.
func (l *leaseCache) changed(revision uint64) {
	l.direct.dropDenials()
	defer l.waiters.wakeAll(nil)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && l.holder.NotifyRevision(l.clock.now(), revision) {
		l.wakeLocked()
	}
}

// spans returns the spans of callers that wait for the cache.
func (l *leaseCache) spans() []rpc.Span {
	if l.client.tracer == nil {
		return nil
	}
	return l.waiters.spans(l.key.id)
}
