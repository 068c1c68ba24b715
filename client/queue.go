package client

import (
	"maps"

	"github.com/leased-io/leased/client/internal/inside"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// MaxWaiters is the maximum number of callers waiting on one limiter. Beyond it, Wait fails
// immediately with ErrOverloaded. Each waiter occupies a goroutine, and callers in a longer queue
// would not be served in time.
const MaxWaiters = 65_536

// waiter is a caller that waits in the queue.
type waiter struct {
	admission admission
	cost      lease.Cost // of the admission, in the current layout
	patience  patience
	since     int64         // Mono
	done      chan struct{} // closed once decision is set
	decision  Decision
	span      inside.Span // nil: it is not traced

	place link[waiter] // in the queue
}

// queue has the callers that wait, first come first served.
type queue struct {
	list[waiter]
	length   int
	deciding int        // those with the patience untilDecided
	total    lease.Cost // the sum of all costs
}

// push puts w at the end.
func (q *queue) push(w *waiter) {
	q.list.push(w, &w.place)
	q.length++
	if w.patience == untilDecided {
		q.deciding++
	}
	for i, n := range w.cost {
		q.total[i] += n
	}
}

// remove takes w out, wherever it stands.
func (q *queue) remove(w *waiter) {
	q.list.remove(&w.place)
	q.length--
	if w.patience == untilDecided {
		q.deciding--
	}
	for i, n := range w.cost {
		q.total[i] -= n
	}
}

// resolveLocked takes w out of the queue, counts its decision and returns that to its caller.
func (l *Limiter) resolveLocked(w *waiter, d Decision) {
	l.queue.remove(w)
	l.countLocked(d)
	w.decision = d
	close(w.done)
}

// queueLocked puts an admission that was not decided into the queue. Its cost is in scratch.
func (l *Limiter) queueLocked(
	now lease.Reading, a admission, p patience, span inside.Span,
) (*waiter, error) {
	if l.queue.length >= MaxWaiters {
		return nil, rpc.Named("budget", l.budget, ErrOverloaded)
	}
	a.byMetric = maps.Clone(a.byMetric)
	l.usage.counts.Waited++
	w := &waiter{admission: a, patience: p, since: now.Mono, done: make(chan struct{}),
		cost: append(lease.Cost(nil), l.scratch...), span: span}
	if l.queue.length > 0 {
		l.holder.RecordDemand(now, w.cost) // the holder was not asked to admit it
	}
	l.queue.push(w)
	l.tellBacklogLocked()
	l.wakeLocked()
	if l.phase == calling || l.phase == pausing {
		l.client.scheduler.lookIn(l.outageWaitLocked(now), l)
	}
	return w, nil
}

// leave takes w out of the queue because its caller's context has ended. If w was served meanwhile,
// that stands.
func (l *Limiter) leave(w *waiter, cause error) (Decision, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.leaveLocked(w) {
		return w.decision, nil
	}
	if w.patience == untilAdmitted {
		if why := l.whyLocked(l.clock.now()); why != nil {
			return l.undecided(), rpc.Errorf("%w: %w", why, cause)
		}
	}
	return l.undecided(), rpc.Named("budget", l.budget, cause)
}

// leaveLocked takes w out of the queue, and reports false if w was served meanwhile.
func (l *Limiter) leaveLocked(w *waiter) bool {
	if w.place.of == nil {
		return false
	}
	l.queue.remove(w)
	l.tellBacklogLocked()
	l.serveLocked()
	l.wakeLocked() // the next one may need less than is left
	return true
}

// leaveUndecided takes w out of the queue because its patience has ended, and decides on it as in
// an outage.
func (l *Limiter) leaveUndecided(w *waiter) Decision {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.leaveLocked(w) {
		return w.decision
	}
	d, now := Decision{Verdict: Unavailable, Decider: l.by}, l.clock.now()
	if l.failOpenLocked(now, w.cost) {
		d.Verdict = FailedOpen
		l.holdLocked(now, w.admission, w.cost, d.Verdict)
	}
	l.countLocked(d)
	return d
}

// serveLocked admits waiters in order until one has to wait on. Those who wait for a decision alone
// get the decision on that one, since nobody overtakes.
func (l *Limiter) serveLocked() {
	before := l.queue.length
	for l.queue.length > 0 {
		if d, stays := l.serveHeadLocked(); stays {
			l.answerLocked(d)
			break
		}
	}
	if l.queue.length != before {
		l.tellBacklogLocked()
	}
}

// serveHeadLocked decides on the head of the queue, and reports whether it stays there.
func (l *Limiter) serveHeadLocked() (d Decision, stays bool) {
	w := l.queue.first()
	now := l.clock.now() // R10: again for each waiter, since the queue may be long
	d = Decision{Verdict: Allowed, Decider: l.by}
	if l.blind { // w.cost is empty until the limits are known, so the holder would admit it
		d = l.judgeBlindLocked(now, w.admission)
	} else if v := l.spendLocked(now, w.admission, w.cost, true); v != lease.Admitted {
		d = l.shadeLocked(now, l.explainLocked(now, v, w.cost), w.cost)
	}
	if untilAdmitted.stays(d.Verdict) {
		return d, true
	}
	if d.Allowed() {
		l.holdLocked(now, w.admission, w.cost, d.Verdict)
	}
	l.resolveLocked(w, d)
	return d, false
}

// answerLocked gives all who wait for a decision alone the one on the head of the queue.
func (l *Limiter) answerLocked(d Decision) {
	if l.queue.deciding == 0 || untilDecided.stays(d.Verdict) {
		return
	}
	for w := l.queue.first(); w != nil; {
		next := w.place.after()
		if w.patience == untilDecided {
			l.resolveLocked(w, d)
		}
		w = next
	}
}

// failAllLocked ends all waiting with d.
func (l *Limiter) failAllLocked(d Decision) {
	if l.queue.length == 0 {
		return
	}
	for l.queue.length > 0 {
		l.resolveLocked(l.queue.first(), d)
	}
	l.tellBacklogLocked()
}

// tellBacklogLocked tells the holder what the queue wants in sum.
func (l *Limiter) tellBacklogLocked() {
	if l.queue.length == 0 {
		l.holder.SetBacklog(nil)
		return
	}
	l.holder.SetBacklog(l.queue.total)
}

// requeueLocked writes the costs of all waiters anew after the layout changed. Waiters whose cost
// does not fit any more are refused, wherever they stand.
func (l *Limiter) requeueLocked() {
	waiting := l.queue.list
	l.queue = queue{total: make(lease.Cost, len(l.layout.limits))}
	for w := waiting.first(); w != nil; w = waiting.first() {
		waiting.remove(&w.place)
		w.cost = make(lease.Cost, len(l.layout.limits))
		err := l.layout.write(w.cost, w.admission)
		l.queue.push(w)
		if err != nil {
			l.resolveLocked(w, l.invalid(err))
		} else if isFree(w.cost) { // its metrics are unlimited now
			l.holdLocked(l.clock.now(), w.admission, w.cost, Allowed)
			l.resolveLocked(w, Decision{Verdict: Allowed, Decider: l.by})
		} else if l.exceededLocked(w.cost) >= 0 {
			l.resolveLocked(w, l.explainLocked(l.clock.now(), lease.Oversized, w.cost))
		}
	}
	l.tellBacklogLocked()
}
