package unreplicated

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// Listener connects the sessions of one client to a Waitlist.
type Listener struct {
	list   *Waitlist
	notify func(Notice)

	waiters     map[lease.SessionID]*waiter
	slotHolders map[lease.SessionID]struct{}
}

// Notice is a notification for some sessions of one client.
type Notice struct {
	// Again were denied by a limit that has credits again: they should retry.
	Again []lease.SessionID
	// Wanted hold slots that others wait for: they should return their idle ones.
	Wanted []lease.SessionID
}

// Reply summarises the response to a session's request.
type Reply struct {
	Session  lease.SessionID
	Seq      uint64
	Revision uint64 // of the request
	// Denied means that Limit had fewer credits than Need. Served means that the session was granted
	// credits. If neither is set, it requested none.
	Denied, Served bool
	Limit          int
	Need           budget.Credits
}

// Listen registers a client. Notify is called from any goroutine and must not block. The caller
// closes the listener.
func (w *Waitlist) Listen(notify func(Notice)) *Listener {
	l := &Listener{list: w, notify: notify, waiters: map[lease.SessionID]*waiter{},
		slotHolders: map[lease.SessionID]struct{}{}}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listeners[l] = struct{}{}
	return l
}

// Close unregisters the client and removes its sessions from their queues.
func (l *Listener) Close() {
	w := l.list
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.listeners, l)
	for _, r := range l.waiters {
		w.removeLocked(r)
	}
}

// Answered records responses to the client's sessions. Call it after they were sent, so that no
// notice overtakes the denial that it refers to.
func (l *Listener) Answered(replies []Reply) {
	w, out := l.list, outbox{}
	defer out.send()
	w.mu.Lock()
	defer w.mu.Unlock()
	view := w.state.RLock()
	defer w.state.RUnlock()
	for i := range replies {
		r := &replies[i]
		session, exists := view.Session(r.Session)
		if r.Served || !exists {
			w.removeLocked(l.waiters[r.Session])
		}
		if len(session.SlotLimits) > 0 {
			l.slotHolders[r.Session] = struct{}{}
			if w.contendedLocked(view, r.Session, session.SlotLimits) {
				out.to(l).Wanted = append(out.to(l).Wanted, r.Session)
			}
		} else {
			delete(l.slotHolders, r.Session)
		}
		if exists && r.Denied {
			l.deniedLocked(view, session, r, out)
		}
	}
}

// deniedLocked queues a denied session. One that already waits at the account keeps its position.
func (l *Listener) deniedLocked(view View, session Session, r *Reply, out outbox) {
	w := l.list
	limit, ok := view.Limit(r.Session, r.Revision, r.Limit)
	if !ok {
		return // the client learns from its watch that the budget has changed
	}
	account, _ := view.Account(r.Session, limit)
	queued := l.waiters[r.Session]
	if queued != nil && queued.queue.account != account.ID {
		w.removeLocked(queued)
		queued = nil
	}
	if queued == nil {
		if w.waiters >= MaxWaiting {
			return
		}
		queued = w.enqueueLocked(l, r.Session, account.ID)
		if account.Limit.Concurrent() && queued.queue.waiters.Len() == 1 {
			w.notifyHoldersLocked(view, account.ID, r.Session, out)
		}
	}
	queued.need, queued.notified, queued.returns = max(1, r.Need), 0, queued.queue.returns
	// Credits may have been returned since the denial; Freed reports the returns that this node has
	// not applied yet. A shared account may withhold the credits for other tenants, so a notified
	// session could be denied again, and notified again, without delay.
	if freed, ok := w.freedAt[account.ID]; ok && !account.Shared && session.Seq == r.Seq &&
		freed >= session.DecidedAt {
		w.freedLocked(queued.queue)
	}
}

// contendedLocked reports whether other sessions wait for slots that a session holds.
func (w *Waitlist) contendedLocked(view View, id lease.SessionID, limits []uint64) bool {
	return slices.ContainsFunc(limits, func(limit uint64) bool {
		account, _ := view.Account(id, limit)
		q := w.queues[account.ID]
		return q != nil && (q.waiters.Len() > 1 || q.waiters.Front().Value.(*waiter).session != id)
	})
}

// notifyHoldersLocked tells the other sessions that hold slots of an account that one is waiting.
func (w *Waitlist) notifyHoldersLocked(
	view View, wanted AccountID, waiting lease.SessionID, out outbox,
) {
	for l := range w.listeners {
		for id := range l.slotHolders {
			session, _ := view.Session(id)
			if id == waiting || !slices.Contains(session.SlotLimits, wanted.Limit) {
				continue
			}
			if account, _ := view.Account(id, wanted.Limit); account.ID == wanted {
				out.to(l).Wanted = append(out.to(l).Wanted, id)
			}
		}
	}
}

// outbox collects notices, which are sent after all locks are released.
type outbox map[*Listener]*Notice

func (o outbox) to(l *Listener) *Notice {
	if o[l] == nil {
		o[l] = &Notice{}
	}
	return o[l]
}

func (o outbox) send() {
	for l, notice := range o {
		l.notify(*notice)
	}
}
