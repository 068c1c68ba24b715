package unreplicated

import (
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A direct decision without a ticket arrives behind all waiters. If it is denied, it recalls idle
// credits, and its session is notified if the denial ends early.

const (
	// minNotifiedDelay is the shortest retry delay that is worth a notice.
	minNotifiedDelay = 10 * time.Millisecond
	// maxCachedDenial is how long a direct denial is remembered. Clients cache one for less time.
	maxCachedDenial = 2 * time.Second
)

// DirectDenial is the denial of a direct decision.
type DirectDenial struct {
	Item       int // its index in the batch
	Session    lease.SessionID
	Ticket     lease.SessionID // 0 unless its caller waits
	Account    AccountID
	Need       budget.Credits // positive; includes what Class.Withheld describes
	RetryAfter time.Duration
}

// HasQueue reports whether any session waits for an account.
func (tx *Tx) HasQueue(account AccountID) bool { return tx.list.queues[account] != nil }

// ReservedForWaiters returns what a direct decision of a session must leave in an account that is
// not shared among tenants.
func (tx *Tx) ReservedForWaiters(
	account AccountID, class Class, id lease.SessionID,
) budget.Credits {
	q := tx.list.queues[account]
	if q == nil {
		return 0
	}
	limit, exists := tx.view.Limit(account)
	if !exists {
		return 0
	}
	a := Account{ID: account, Limit: limit, Class: class}
	return q.reserved(&a, tx.nextPosition(id, 0), tx.left(&a, tx.now))
}

// RecordDeniedBatch records that every item of a session's batch was denied. It takes no lock.
func (w *Waitlist) RecordDeniedBatch(id lease.SessionID) {
	now, _ := w.clock()
	w.recently.add(id, now)
}

// DeniedDirectly records denials that were sent to the client. Find returns them, and must not keep
// the view. The listener stores their keys.
func (l *Listener) DeniedDirectly(find func(View) []DirectDenial) {
	w := l.list
	tx := w.begin()
	defer tx.end()
	for _, d := range find(tx.view) {
		if !w.leading { // the leader has recalled from its own clients
			tx.recall(d.Account, 0)
		}
		if !w.leading && d.Ticket != 0 { // only the leader has its place in the queue
			w.directDenials.add(tx.view, d.Account,
				registration{session: d.Ticket, listener: l, need: d.Need, until: tx.now.Add(maxWait)})
		}
		switch {
		case d.RetryAfter < minNotifiedDelay:
		case w.leading && tx.canGrant(d.Account, d.Session, d.Need): // returned since the denial
			tx.again(l, d.Session)
		default:
			r := registration{session: d.Session, listener: l, need: d.Need,
				until: tx.now.Add(min(d.RetryAfter, maxCachedDenial))}
			if old := w.directDenials.byAccount[d.Account][d.Session]; old.until > tx.now {
				r.need, r.until = min(r.need, old.need), max(r.until, old.until)
			}
			w.directDenials.add(tx.view, d.Account, r)
			tx.recheckIfOvertaken(d.Account, r)
		}
	}
}

func (tx *Tx) canGrant(account AccountID, id lease.SessionID, need budget.Credits) bool {
	return tx.view.Left(account, tx.now)-tx.ReservedForWaiters(account, Class{}, id) >= need
}

// cachesDirectDenial reports whether the retry delay of a direct denial is still running.
func cachesDirectDenial(view View, _ AccountID, r registration) bool {
	return view.Now() < r.until
}

// invalidateDirectDenials notifies the sessions whose denied need an account can grant again. A
// notice makes a client forget the denials of all keys, so confirmations, which free credits all
// the time but only in the future, must not cause one.
func (tx *Tx) invalidateDirectDenials(account AccountID) {
	denials := &tx.list.directDenials
	stillDenied := func(id lease.SessionID) bool {
		r := denials.byAccount[account][id]
		return tx.now < r.until && tx.view.Left(account, tx.now) < r.need
	}
	for _, r := range denials.take(tx.view, account, stillDenied) {
		tx.again(r.listener, r.session)
	}
}
