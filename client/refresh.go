package client

import (
	"errors"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

const (
	// idleMost is the longest time between two looks at a limiter.
	idleMost = time.Minute
	// idleLeast is the shortest time to the next look at a limiter that nothing happens to, so that
	// no rounding of instants can keep the scheduler busy.
	idleLeast = time.Millisecond
	// lookEvery is how often at most a limiter that runs low is looked at while it admits callers.
	// It is well within the shortest time that a holder asks ahead for, and rare enough to cost
	// nothing.
	lookEvery = time.Millisecond
	// lookAfter is how soon a limiter is looked at after any decision, which may have given the
	// holder something to report or to return.
	lookAfter = 5 * time.Millisecond
	// reportEvery is how often admissions are handed to the trace.
	reportEvery = 50 * time.Millisecond
	// faultMax is the longest pause after an answer that let nothing go on, such as a lost session.
	// Waiting for a new leader does not help, so it is longer than the pauses between the attempts of
	// one call.
	faultMax = 2 * time.Second
)

// refresh is how a limiter gets credits. The scheduler looks at the limiter when it is due or was
// woken, and then sends what the holder has to ask for. One call is under way at a time, and is
// repeated until it is decided.
type refresh struct {
	phase phase
	// nextLook says how soon a look was already asked for, so that most decisions need not tell the
	// scheduler.
	nextLook nextLook
	call     *call         // under way, or to be repeated after a pause; nil: there is none
	resume   time.Duration // the uptime when a pause is over
	// tries paces the attempts of one call. faults paces the calls whose decision was of no use, so
	// that no fault can keep a limiter busy.
	tries, faults rpc.Backoff
	looked        int64         // Mono of the latest look
	reported      int64         // Mono of the latest report to the trace
	sentAt        int64         // Mono of the latest attempt of a request for credits
	first         chan struct{} // closed with the first decision; nil: nobody waits for it

	// Guarded by the scheduler's mu.
	due   time.Duration // the uptime when the scheduler looks next
	place int           // in its timetable
	ready link[Limiter] // in its ready list
}

// phase is what a limiter's refresh does now.
type phase uint8

const (
	resting phase = iota // nothing is to be sent; the scheduler looks again when that may change
	woken                // the scheduler looks next
	calling              // a call is under way
	pausing              // the latest call came to nothing, and none is sent before resume
	over                 // the limiter was closed and has given back what it could
)

// nextLook is an upper bound on the time until the scheduler looks at a limiter.
type nextLook uint8

const (
	lookUnscheduled nextLook = iota
	lookLater                // within lookAfter
	lookSoon                 // within lookEvery
)

// call is a request to the coordinator, with what is to be done with the decision.
type call struct {
	rpc.Request
	// decided takes the decision, which is nil or a refusal, and reports whether it was of use. The
	// limiter's mu is held.
	decided func(err error) (useful bool)
	sent    bool  // at least once
	since   int64 // Mono at which it was first given to the batcher
}

func (l *Limiter) newCall(r rpc.Request, decided func(err error) (useful bool)) *call {
	c := &call{Request: r, decided: decided}
	c.Waiting = l.spansLocked()
	c.Done = func(err error) { l.called(c, err) }
	return c
}

// look does what is due: it serves the callers that wait, sends what there is to ask for, and tells
// the scheduler when to look again. Only the scheduler calls it.
func (l *Limiter) look() {
	l.mu.Lock()
	uptime := l.client.scheduler.uptime()
	if l.phase != over && l.closeBy > 0 && uptime >= l.closeBy {
		l.giveUpLocked(ErrUnavailable)
	}
	if l.phase == woken || l.phase == pausing && uptime >= l.resume {
		l.phase = resting
	}
	overdue := l.endOverdueLocked(l.clock.now())
	l.serveLocked()
	now := l.clock.now()
	l.reportLocked(now)
	l.observeUseLocked(now)
	var next *call
	if l.phase == resting {
		next = l.nextCallLocked(now)
	}
	l.noteLostSlotsLocked()
	l.looked, l.nextLook = now.Mono, lookUnscheduled
	if l.phase == over {
		l.mu.Unlock()
		l.warnOverdue(overdue)
		l.client.scheduler.forget(l)
		return
	}
	wait := l.waitLocked(uptime, now)
	forget := l.keys != nil && !l.closed && l.idleLocked(now, l.keys.options.forgetAfter) &&
		l.holder.Owed() == nil
	slow := l.checkLatencyLocked()
	l.mu.Unlock()
	l.warnOverdue(overdue)
	l.warnSlow(slow)
	if next != nil {
		l.client.batcher.Send(&next.Request)
	}
	if forget {
		l.keys.forget(l)
	}
	l.client.scheduler.lookIn(max(wait, idleLeast), l)
}

// waitLocked returns how long nothing is due for the limiter if nothing happens to it meanwhile. A
// call that is under way ends with a look of its own.
func (l *Limiter) waitLocked(uptime time.Duration, now lease.Reading) time.Duration {
	wait := idleMost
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
	if l.queue.length > 0 {
		wait = min(wait, l.outageWaitLocked(now))
	}
	if r := l.reservations.first(); r != nil {
		wait = min(wait, time.Duration(r.overAt-now.Mono))
	}
	idle := l.idleTimeLocked(now)
	if l.reports() && idle < reportEvery {
		wait = min(wait, reportEvery)
	}
	if l.keys != nil && idle < l.keys.options.forgetAfter {
		wait = min(wait, l.keys.options.forgetAfter-idle)
	}
	if l.closeBy > 0 {
		wait = min(wait, l.closeBy-uptime)
	}
	return wait
}

// wakeLocked has the scheduler look at the limiter at once, unless it will after a call or a
// pause.
func (l *Limiter) wakeLocked() {
	if l.phase == resting {
		l.phase = woken
		l.client.scheduler.lookIn(0, l)
	}
}

// wakeSoonLocked has the scheduler look at the limiter within lookEvery, for what others can wait
// for that long.
func (l *Limiter) wakeSoonLocked(now lease.Reading) {
	if since := time.Duration(now.Mono - l.looked); since < lookEvery {
		l.lookSoonLocked(lookEvery - since)
	} else if l.nextLook != lookSoon {
		l.wakeLocked()
	}
}

// lookSoonLocked schedules a look after delay, which is at most lookEvery, unless one is scheduled.
func (l *Limiter) lookSoonLocked(delay time.Duration) {
	if l.phase == resting && l.nextLook != lookSoon {
		l.nextLook = lookSoon
		l.client.scheduler.lookIn(delay, l)
	}
}

// wakeAfterLocked schedules a look after a decision, because the holder may have something to send:
// at once if a request can help the caller, soon if credits run low, and otherwise later.
func (l *Limiter) wakeAfterLocked(now lease.Reading, v Verdict) {
	if l.phase != resting {
		return
	}
	since := time.Duration(now.Mono - l.looked)
	switch {
	case v == Pending, v == UnknownBudget, v == NotAllowed, since >= reportEvery && l.reports():
		l.wakeLocked()
	case l.nextLook == lookSoon:
	case l.holder.BelowLowWater(now): // this may be the last caller for a while
		l.wakeSoonLocked(now)
	case l.nextLook == lookUnscheduled:
		l.nextLook = lookLater
		l.client.scheduler.lookIn(lookAfter, l)
	}
}

// nextCallLocked returns the call to send now, or nil if there is nothing to ask for.
func (l *Limiter) nextCallLocked(now lease.Reading) *call {
	if l.closed && l.call != nil && l.call.Method == rpc.OpenSession {
		l.call = nil // nobody needs the session any more
	}
	if l.call == nil {
		switch {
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
		l.outage.begin(now)
		l.usage.counts.Calls++
		if c.sent {
			l.usage.counts.Retries++
		}
	}
	if c.Method == rpc.Acquire && l.session != 0 {
		l.client.sessions.put(l, l.session)
	}
	if !c.sent {
		c.sent, c.since = true, now.Mono
	}
	return c
}

// called takes the outcome of a call, and has the scheduler look at what is next: at once after a
// decision that was of use, and otherwise after a pause. The batcher calls it.
func (l *Limiter) called(c *call, err error) {
	undecided, failed := errors.AsType[*rpc.Undecided](err)
	if l.keys != nil { // first, so that the key's waiters are not served as in an outage that is over
		l.keys.parent.called(c.since, err)
	}
	l.mu.Lock()
	if l.phase == over {
		l.mu.Unlock()
		return
	}
	before := l.healthLocked()
	pause := time.Duration(0)
	if failed {
		pause = l.tries.After(undecided)
		l.undecidedLocked(c, undecided)
	} else {
		useful := c.decided(err)
		l.call, l.tries = nil, rpc.Backoff{}
		switch {
		case !useful:
			pause = l.faults.Next()
		case c.Method == rpc.Acquire: // and not for a session that is opened again each time it is lost
			l.faults = rpc.Backoff{Max: faultMax}
		}
	}
	if l.phase != over {
		l.phase, l.resume = pausing, l.client.scheduler.uptime()+pause
	}
	after := l.healthLocked()
	l.mu.Unlock()
	if l.keys == nil {
		l.logChange(before, after, err)
	}
	l.client.scheduler.lookIn(pause, l)
}

// undecidedLocked notes an attempt that came to no decision.
func (l *Limiter) undecidedLocked(c *call, err *rpc.Undecided) {
	if c.Method == rpc.Return {
		l.notReturnedLocked()
		return
	}
	if !err.Harmless {
		l.usage.counts.Unknown++
	}
	l.outage.failed(l.clock.now(), err, l.unavailableAfter)
	l.serveLocked() // a limiter that fails open may do so from now on
}

func (l *Limiter) on() string { return l.budget }

// changed has the limiter ask the coordinator if it does not know a revision of its budget yet.
func (l *Limiter) changed(revision uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && l.holder.NotifyRevision(l.clock.now(), revision) {
		l.wakeLocked()
	}
}
