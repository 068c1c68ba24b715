package unreplicated

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Listener connects the sessions of one client to a Waitlist.
type Listener struct {
	list   *Waitlist
	notify func(Notice)

	closed  bool
	waiters map[lease.SessionID]*waiter
	// trips has the last two times from a notice to the client's request, if any was measured.
	trips    [2]time.Duration
	measured bool
}

// Notice is a notification for some sessions of one client.
type Notice struct {
	// Again were denied, and should retry: their turn has come, credits were returned, or the
	// leader has changed.
	Again []lease.SessionID
	// Wanted hold slots or spare credits that others need: they should return the idle ones.
	Wanted []lease.SessionID
	// Recalled hold credits that a denied request needs: they should return all that are unspent, and
	// report what they have left.
	Recalled []Recall
}

// Reply summarises the response to a session's request.
type Reply struct {
	Session  lease.SessionID
	Seq      uint64
	Revision uint64 // under which the request was decided
	// Denied means that Limit had fewer credits than Need. Served means that the session was granted
	// credits. If neither is set, it requested none.
	Denied, Served bool
	Limit          int
	Need           budget.Credits
	Standby        bool          // lease.Ask.Standby of the denied ask
	RetryAfter     time.Duration // the longer of the denial's RetryAfter and Refilled
	// Prefetches means that the request had a report of holdings, and that the denied ask wanted more
	// than the reported callers need. It has no meaning for a concurrency limit.
	Prefetches bool
	// NoWait means that the client has said that it does not wait for credits.
	NoWait bool
	// Spare has one bit for each limit of which the session was granted spare credits.
	Spare uint64
}

// Listen registers a client. Notify is called from any goroutine and must not block. The caller
// closes the listener.
func (w *Waitlist) Listen(notify func(Notice)) *Listener {
	return &Listener{list: w, notify: notify, waiters: map[lease.SessionID]*waiter{}}
}

// Close unregisters the client and removes its sessions from their queues.
func (l *Listener) Close() {
	w := l.list
	w.mu.Lock()
	defer w.mu.Unlock()
	l.closed = true
	for _, r := range l.waiters {
		w.removeLocked(r)
	}
}

// Answered records responses to the client's sessions. Call it after they were sent, so that no
// notice overtakes the denial that it refers to.
func (l *Listener) Answered(replies []Reply) {
	tx := l.list.begin()
	defer tx.end()
	for i := range replies {
		reply := &replies[i]
		denied := tx.deniedBy(reply)
		if !l.list.leading {
			tx.relay(reply, denied)
		}
		if r := l.list.waiters[reply.Session]; r != nil && reply.Seq >= r.seq {
			tx.attach(r, l, reply.Seq)
		}
		if denied != nil {
			tx.registerDenial(l, reply, denied)
		}
		tx.registerHolder(l, reply)
	}
}

// deniedBy returns the account that has denied a request, or nil.
func (tx *Tx) deniedBy(reply *Reply) *Account {
	if !reply.Denied {
		return nil
	}
	accounts := tx.view.Accounts(reply.Session, reply.Revision)
	if reply.Limit < 0 || reply.Limit >= len(accounts) || accounts[reply.Limit].NoRoom {
		return nil
	}
	return &accounts[reply.Limit]
}

// attach records that a waiter has received a response through a listener.
func (tx *Tx) attach(r *waiter, l *Listener, seq uint64) {
	if l.closed {
		tx.list.removeLocked(r)
		return
	}
	if r.listener != l {
		if r.listener != nil {
			delete(r.listener.waiters, r.session)
		}
		r.listener, l.waiters[r.session] = l, r
		for _, e := range r.entries { // its lead has changed
			tx.list.touchLocked(e.queue)
		}
	}
	r.answered = max(r.answered, seq)
	tx.notify(r)
}

// relay updates the queues for a request that another node has decided.
func (tx *Tx) relay(reply *Reply, denied *Account) {
	w, id := tx.list, reply.Session
	if denied != nil {
		tx.recall(denied.ID, id)
	}
	if reply.Served {
		tx.served(w.waiters[id])
	} else if reply.NoWait {
		tx.abandon(w.waiters[id])
	}
	if denied == nil || reply.NoWait {
		return
	}
	repeated := w.waiters[id] != nil
	if repeated && w.waiters[id].seq >= reply.Seq {
		return
	}
	r := w.waiterLocked(tx.nextPosition(id, 0))
	if r == nil {
		return
	}
	w.leaveAllLocked(r)
	need := max(1, reply.Need)
	r.demands = []demand{{*denied, reply.Limit, need, need}}
	if tx.blockedByParts(r.demands[0]) { // Dispatch would dismiss it with a notice
		w.removeLocked(r)
		return
	}
	r.seq, r.denied, r.implicit, r.deadline = reply.Seq, reply.Limit, true, never
	// The leader may keep the credits for its own waiters, or for other tenants. So after one attempt
	// the session waits for a return, and is not notified and denied in a loop.
	if repeated || denied.Shared {
		r.notBefore = never
	}
	tx.place(r)
}

// observe records the time from a notice to the client's request.
func (l *Listener) observe(trip time.Duration) {
	trip = min(trip, maxRoundTrip)
	if !l.measured {
		l.trips[0], l.measured = trip, true
	}
	l.trips = [2]time.Duration{trip, l.trips[0]}
}
