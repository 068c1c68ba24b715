package unreplicated

import (
	"cmp"
	"container/heap"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// maxScanned bounds the waiters of one queue that are examined while log entries wait. Later ones
// keep their positions, and are considered once they have moved up.
const maxScanned = 1024

// position orders waiters, in the same way in all queues. So two waiters never wait for each other.
type position struct {
	arrival budget.Instant
	ticket  uint64 // orders equal arrival times
	session lease.SessionID
}

func (p position) compare(o position) int {
	return cmp.Or(cmp.Compare(p.arrival, o.arrival), cmp.Compare(p.ticket, o.ticket))
}

// waiter is a denied session.
type waiter struct {
	position
	demands []demand
	denied  int      // the index of the limit that denied it
	entries []*entry // in the queues of some of its demands: see place
	// reserves says that callers wait for the credits, so later requests must not take them. A
	// limiter that prefetches is only notified in turn, and so is a client that sends no Wait.
	reserves bool
	// implicit says that the client sends no Wait, so it does not report when it stops waiting.
	implicit bool
	deadline budget.Instant
	// notBefore delays the next offer, unless credits are returned. It is set if the wait list cannot
	// tell whether the session would be granted the credits that are left.
	notBefore budget.Instant
	// blocking is the demand for which credits have accumulated while later waiters were held back.
	blocking *demand
	offer    offer
	ttl      time.Duration // of its ask: an upper bound of its round trip; 0 if unknown

	listener *Listener // nil if the client has no stream to this node
	// seq is the number of its last denied request, and answered that of the last response on the
	// stream. A notice must not overtake the denial, so it waits until they are equal.
	seq, answered uint64
}

// offer is the turn of a waiter. The zero value means that it has none.
type offer struct {
	until      budget.Instant
	notifiedAt budget.Instant
	notified   bool
	claimed    bool // the waiter's request has arrived
}

func (r *waiter) offered() bool { return r.offer.until > 0 }

// demand is what a waiter asks of one account.
type demand struct {
	Account
	index      int            // as in lease.Ask
	need, want budget.Credits // 1 <= need <= want
}

// entry is the membership of a waiter in a queue.
type entry struct {
	*demand
	waiter  *waiter
	queue   *queue
	offered budget.Credits // need..want during an offer, and 0 otherwise
}

// queue has the waiters of one account.
type queue struct {
	account AccountID
	entries []*entry       // by position
	wake    budget.Instant // when Dispatch examines it next
	index   int            // in Waitlist.timers
	// batchUntil delays offers that could be larger, while credits accumulate: see batchInterval.
	batchUntil budget.Instant
	// misses counts the rounds of offers that have timed out since the last claim.
	misses int
}

func (q *queue) front() []*entry { return q.entries[:min(len(q.entries), maxScanned)] }

func (q *queue) search(p position) int {
	i, _ := slices.BinarySearchFunc(q.entries, p,
		func(e *entry, p position) int { return e.waiter.compare(p) })
	return i
}

// reserved returns the credits that a request at a position must leave in an account that has left
// credits: what was offered to others, and the needs of earlier waiters. The queue may be nil.
func (q *queue) reserved(a *Account, at position, left budget.Credits) (sum budget.Credits) {
	if q == nil {
		return 0
	}
	bound, fixed := a.Limit.Capacity(), isFixedWindow(a.Limit)
	for _, e := range q.front() {
		switch r := e.waiter; {
		case !r.reserves || r.session == at.session || e.Class != a.Class:
		case e.offered > 0:
			sum += e.offered
		case r.compare(at) < 0 && (!fixed || sum+e.need <= left):
			sum += e.need
		}
		if sum >= bound {
			return bound
		}
	}
	return sum
}

// isFixedWindow reports whether credits expire unused instead of accumulating. The rest of a window
// is of no use to a waiter that needs more, so others may take it.
func isFixedWindow(l budget.Limit) bool { return l.Kind == budget.KindWindow }

// entryFor returns the waiter's entry in the queue of the limit with an index, or nil.
func (r *waiter) entryFor(index int) *entry {
	for _, e := range r.entries {
		if e.index == index {
			return e
		}
	}
	return nil
}

// join adds a waiter to the queue of one of its demands, unless it is there.
func (tx *Tx) join(r *waiter, d *demand) *entry {
	if e := r.entryFor(d.index); e != nil {
		return e
	}
	w := tx.list
	q := w.queues[d.ID]
	if q == nil {
		q = &queue{account: d.ID, wake: never, batchUntil: tx.now.Add(batchInterval(d.Limit))}
		w.queues[d.ID] = q
		heap.Push(&w.timers, q)
	}
	e := &entry{demand: d, waiter: r, queue: q}
	q.entries = slices.Insert(q.entries, q.search(r.position), e)
	r.entries = append(r.entries, e)
	w.touchLocked(q)
	return e
}

// leaveLocked removes an entry from its queue and its waiter. It does nothing with nil.
func (w *Waitlist) leaveLocked(e *entry) {
	if e == nil {
		return
	}
	q, r := e.queue, e.waiter
	r.entries = slices.DeleteFunc(r.entries, func(o *entry) bool { return o == e })
	if i := q.search(r.position); i == 0 { // the usual case, which need not move the others
		q.entries[0], q.entries = nil, q.entries[1:]
	} else {
		q.entries = slices.Delete(q.entries, i, i+1)
	}
	if len(q.entries) > 0 {
		w.touchLocked(q)
		return
	}
	delete(w.queues, q.account)
	heap.Remove(&w.timers, q.index)
}

// leaveAllLocked removes a waiter from its queues, and withdraws its offer.
func (w *Waitlist) leaveAllLocked(r *waiter) {
	for len(r.entries) > 0 {
		w.leaveLocked(r.entries[0])
	}
	r.offer = offer{}
}

// removeLocked forgets a waiter. It does nothing with nil.
func (w *Waitlist) removeLocked(r *waiter) {
	if r == nil {
		return
	}
	w.leaveAllLocked(r)
	if r.listener != nil {
		delete(r.listener.waiters, r.session)
	}
	delete(w.waiters, r.session)
	w.waiting.Store(int64(len(w.waiters)))
}

// waiterLocked returns the waiter of a session, or a new one. It returns nil if there are too many.
func (w *Waitlist) waiterLocked(at position) *waiter {
	r := w.waiters[at.session]
	if r == nil && len(w.waiters) < MaxWaiting {
		r = &waiter{position: at}
		w.waiters[at.session] = r
		w.waiting.Store(int64(len(w.waiters)))
	}
	return r
}

// touchLocked makes Dispatch examine a queue at once.
func (w *Waitlist) touchLocked(q *queue) {
	if q.wake != 0 {
		q.wake = 0
		heap.Fix(&w.timers, q.index)
		signal(w.changed)
	}
}

// timers is a heap of queues, by wake.
type timers []*queue

func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, j int) bool { return t[i].wake < t[j].wake }

func (t timers) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].index, t[j].index = i, j
}

func (t *timers) Push(q any) {
	q.(*queue).index = len(*t)
	*t = append(*t, q.(*queue))
}

func (t *timers) Pop() any {
	last := len(*t) - 1
	q := (*t)[last]
	(*t)[last], *t = nil, (*t)[:last]
	return q
}
