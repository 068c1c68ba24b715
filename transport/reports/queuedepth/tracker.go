package queuedepth

import (
	"container/list"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/leased-io/leased/transport/leasedv1"
)

// maxQueues bounds the accounts of a Tracker. Calls that wait for further ones are not counted.
const maxQueues = 16_384

// Tracker has the waiting calls of one client. It runs a goroutine and sends RPCs only while there
// are some. It is safe for concurrent use.
type Tracker struct {
	connect func() (leasedv1.QueuesClient, error)
	source  uint64
	running sync.WaitGroup

	mu     sync.Mutex
	queues map[uint64]*queue  // by Account.id; an empty one stays until the next report
	stop   context.CancelFunc // ends run; nil if it is not running
	closed bool
}

type queue struct {
	account Account
	waiters list.List // of *Waiter, oldest first

	changed  bool      // since the last report
	reported time.Time // zero: never

	// remote has the calls of other processes as of fetched. It is polled until fetchUntil.
	remote              groups
	fetched, fetchUntil time.Time
}

// Waiter is a waiting call. A nil Waiter is not counted.
type Waiter struct {
	tracker *Tracker
	queue   *queue
	element *list.Element
	ticket  *Ticket // may be nil
	arrived time.Time
	// localAhead and remoteAhead count the calls that were ahead on arrival.
	localAhead, remoteAhead int
}

// NewTracker returns a tracker that calls connect for each RPC. It must be closed.
func NewTracker(connect func() (leasedv1.QueuesClient, error)) *Tracker {
	return &Tracker{connect: connect, source: rand.Uint64(), queues: map[uint64]*queue{}}
}

// Join counts a call until Leave. The call is last, or else ahead of next, which must be waiting
// for the same account. t, ticket and next may be nil. Join does not block.
func (t *Tracker) Join(a Account, ticket *Ticket, next *Waiter) *Waiter {
	if t == nil {
		return nil
	}
	id := a.id()
	t.mu.Lock()
	defer t.mu.Unlock()
	q, now := t.queues[id], time.Now()
	if t.closed || q == nil && len(t.queues) >= maxQueues {
		return nil
	}
	if q == nil {
		q = &queue{account: a}
		t.queues[id] = q
	}
	w := &Waiter{tracker: t, queue: q, ticket: ticket, arrived: now, localAhead: q.waiters.Len()}
	w.element, q.changed = q.waiters.PushBack(w), true
	if next != nil {
		w.moveBeforeLocked(next)
	}
	if ticket != nil {
		q.fetchUntil = now.Add(maxLag)
		if now.Sub(q.fetched) <= reportInterval {
			w.remoteAhead = q.remote.arrivedBy(now)
		}
	}
	if t.stop == nil {
		ctx, stop := context.WithCancel(context.Background())
		t.stop = stop
		t.running.Go(func() { t.run(ctx) })
	}
	return w
}

func (w *Waiter) moveBeforeLocked(next *Waiter) {
	w.queue.waiters.MoveBefore(w.element, next.element)
	w.arrived = next.arrived
	for e := next.element; e != nil; e = e.Next() {
		e.Value.(*Waiter).localAhead++
		w.localAhead--
	}
}

// Leave ends the wait. A call that waits several times keeps its first position.
func (w *Waiter) Leave() {
	if w == nil {
		return
	}
	w.tracker.mu.Lock()
	defer w.tracker.mu.Unlock()
	w.queue.waiters.Remove(w.element)
	w.queue.changed = true
	if w.ticket != nil {
		w.ticket.position.CompareAndSwap(0, int64(1+w.localAhead+w.remoteAhead))
	}
}

// Depth describes the fleet's queue for an account.
type Depth struct {
	// Waiting counts the queued calls and the backlogs. Position is 1-based, and ignores backlogs.
	Waiting, Position int
	// FleetWide is false if the leader did not respond, so that only this process is counted.
	FleetWide bool
}

// Read returns an account's depth without the backlog of one client. The position is that of this
// process's call with a ticket ID, or else of a call that arrives now.
func (t *Tracker) Read(ctx context.Context, a Account, omit Client, ticketID string) Depth {
	var remote *leasedv1.QueueDepth
	depths, err := t.get(ctx, []*leasedv1.QueueAccount{a.encode()}, t.source, omit.source())
	if err == nil {
		remote = depths[0]
	}
	now := time.Now()
	others := decodeGroups(now, remote.GetGroups())
	d := Depth{Waiting: others.arrivedBy(now) + int(remote.GetBacklog()), FleetWide: err == nil}
	t.mu.Lock()
	defer t.mu.Unlock()
	ahead, arrived := 0, now
	if q := t.queues[a.id()]; q != nil {
		d.Waiting += q.waiters.Len()
		ahead, arrived = q.find(ticketID, now)
	}
	d.Position = 1 + ahead + others.arrivedBy(arrived)
	return d
}

// find returns the index and arrival time of the call with a ticket ID, or else of a new call.
func (q *queue) find(ticketID string, now time.Time) (int, time.Time) {
	for i, e := 0, q.waiters.Front(); ticketID != "" && e != nil; i, e = i+1, e.Next() {
		if w := e.Value.(*Waiter); w.ticket != nil && w.ticket.id == ticketID {
			return i, w.arrived
		}
	}
	return q.waiters.Len(), now
}
