package unreplicated

import (
	"container/list"
	"iter"
	"sync"
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Waitlist queues the denied sessions of the clients that are connected to this node, in one FIFO
// queue per account. When credits are returned, it notifies as many sessions as the credits can
// serve, oldest first. That only reduces latency: a session that is not notified retries anyway.
//
// The server opens a Listener for each client, passes it the responses to the client's sessions,
// and calls Dispatch when Changed is signalled.
type Waitlist struct {
	state   State
	changed chan struct{} // size 1: signals are coalesced

	// mu guards the fields below and every Listener. It is taken before the state's lock.
	mu        sync.Mutex
	listeners map[*Listener]struct{}
	queues    map[AccountID]*queue // none is empty
	pending   map[*queue]struct{}  // the queues that Dispatch has to examine
	waiters   int                  // in all queues
	// freedAt has the time of the last return to each account, for at most maxFreedAt accounts.
	freedAt map[AccountID]budget.Instant
}

const (
	// MaxWaiting bounds the waiters of one node. Further sessions retry on their own timers.
	MaxWaiting = 100_000
	// maxFreedAt bounds the memory for sessions that were denied just before credits were returned.
	maxFreedAt = 1024
	// maxQueues and maxScanned bound one call of Dispatch, which delays log entries: the queues that
	// it examines, and the waiters in each.
	maxQueues, maxScanned = 64, 1024
	// retryTimeout is how long a notified session has to retry before others are notified in its
	// place. It is several round trips, even between continents.
	retryTimeout = 100 * time.Millisecond
	// overbooking multiplies the number of notified sessions after each round with a timeout, so a
	// thousand sessions that have given up are skipped in half a second.
	overbooking = 4
	// maxAvailable caps the credits that are counted, so that no product overflows.
	maxAvailable budget.Credits = 1 << 40
)

// queue has the waiters of one account.
type queue struct {
	account AccountID
	waiters list.List      // of *waiter, oldest first
	returns uint64         // counts the times that credits were returned
	factor  budget.Credits // multiplies the credits that are offered: see overbooking
}

// waiter is a denied session in a queue.
type waiter struct {
	session  lease.SessionID
	listener *Listener
	queue    *queue
	element  *list.Element
	need     budget.Credits
	returns  uint64        // queue.returns at its last denial
	notified time.Duration // when it was told to retry; 0: not since its last denial
}

// NewWaitlist returns an empty wait list.
func NewWaitlist(state State) *Waitlist {
	return &Waitlist{state: state, changed: make(chan struct{}, 1),
		listeners: map[*Listener]struct{}{}, queues: map[AccountID]*queue{},
		pending: map[*queue]struct{}{}, freedAt: map[AccountID]budget.Instant{}}
}

// Freed reports that credits were returned to some accounts at cluster time t.
func (w *Waitlist) Freed(t budget.Instant, accounts []AccountID) {
	if len(accounts) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.listeners) == 0 {
		return
	}
	if len(w.freedAt)+len(accounts) > maxFreedAt {
		clear(w.freedAt)
	}
	for _, account := range accounts[:min(len(accounts), maxFreedAt)] {
		w.freedAt[account] = t
		w.freedLocked(w.queues[account])
	}
}

// FreedAll reports that credits may have been returned to any account.
func (w *Waitlist) FreedAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, q := range w.queues {
		w.freedLocked(q)
	}
}

func (w *Waitlist) freedLocked(q *queue) {
	if q == nil {
		return
	}
	q.returns++
	w.pending[q] = struct{}{}
	signal(w.changed)
}

// Changed returns a channel that is signalled when Dispatch has work to do.
func (w *Waitlist) Changed() <-chan struct{} { return w.changed }

// Dispatch notifies the sessions that should retry. Now is the time since any fixed instant.
// Dispatch returns the delay until its next call, or 0 if that can wait for Changed.
func (w *Waitlist) Dispatch(now time.Duration) (delay time.Duration) {
	now++ // 0 means never
	out := outbox{}
	defer out.send()
	w.mu.Lock()
	defer w.mu.Unlock()
	view := w.state.RLock()
	defer w.state.RUnlock()
	examined := 0
	for q := range w.pending { // in any order, since accounts are independent
		if examined++; examined > maxQueues {
			return time.Nanosecond
		}
		if w.offerLocked(view, q, now, out) {
			delay = retryTimeout
		} else {
			q.factor = 1
			delete(w.pending, q)
		}
	}
	return delay
}

// offerLocked notifies the waiters that the available credits can serve, and removes those that
// have ended or timed out. It reports whether any retries are outstanding.
func (w *Waitlist) offerLocked(
	view View, q *queue, now time.Duration, out outbox,
) (outstanding bool) {
	available := min(view.Available(q.account), maxAvailable)
	unclaimed, timedOut := available*q.factor, false
	for r := range q.front() {
		switch _, exists := view.Session(r.session); {
		case !exists:
			w.removeLocked(r)
		case r.notified > 0 && now-r.notified >= retryTimeout:
			w.removeLocked(r)
			timedOut = true
		case r.notified > 0:
			unclaimed -= r.need
			outstanding = true
		}
	}
	if available == 0 {
		return outstanding
	}
	if timedOut {
		unclaimed += available * q.factor * (overbooking - 1)
		q.factor = min(q.factor*overbooking, maxScanned)
	}
	for r := range q.front() {
		if r.notified == 0 && r.returns < q.returns && r.need <= min(available, unclaimed) {
			r.notified, outstanding = now, true
			unclaimed -= r.need
			out.to(r.listener).Again = append(out.to(r.listener).Again, r.session)
		}
	}
	return outstanding
}

// front yields the first maxScanned waiters. The caller may remove the one that it is given.
func (q *queue) front() iter.Seq[*waiter] {
	return func(yield func(*waiter) bool) {
		for n, next := 0, q.waiters.Front(); n < maxScanned && next != nil; n++ {
			r := next.Value.(*waiter)
			if next = next.Next(); !yield(r) {
				return
			}
		}
	}
}

// enqueueLocked appends a session to an account's queue.
func (w *Waitlist) enqueueLocked(l *Listener, id lease.SessionID, account AccountID) *waiter {
	q := w.queues[account]
	if q == nil {
		q = &queue{account: account, factor: 1}
		w.queues[account] = q
	}
	r := &waiter{session: id, listener: l, queue: q}
	r.element = q.waiters.PushBack(r)
	l.waiters[id] = r
	w.waiters++
	return r
}

// removeLocked takes a waiter out of its queue. It does nothing with nil.
func (w *Waitlist) removeLocked(r *waiter) {
	if r == nil {
		return
	}
	delete(r.listener.waiters, r.session)
	r.queue.waiters.Remove(r.element)
	w.waiters--
	if r.queue.waiters.Len() == 0 {
		delete(w.queues, r.queue.account)
		delete(w.pending, r.queue)
	}
}
