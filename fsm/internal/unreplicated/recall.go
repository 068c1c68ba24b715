package unreplicated

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// IsLow reports whether an account has so little left that spare credits are recalled.
func IsLow(l budget.Limit, left budget.Credits) bool { return 4*left < l.Capacity() }

// HasSpares reports whether any client of this node holds spare credits.
func (w *Waitlist) HasSpares() bool { return !w.spareHolders.empty() }

// HasSlotHolders reports whether any client of this node holds slots.
func (w *Waitlist) HasSlotHolders() bool { return !w.slotHolders.empty() }

// Recall notifies the holders of spare credits of accounts that have run low.
func (w *Waitlist) Recall(accounts []AccountID) {
	if len(accounts) == 0 {
		return
	}
	tx := w.begin()
	defer tx.end()
	for _, account := range accounts {
		tx.recall(account, 0)
	}
}

// recall asks the holders of an account's slots or spare credits to return them, except for the
// session that needs them.
func (tx *Tx) recall(account AccountID, except lease.SessionID) {
	keep := func(id lease.SessionID) bool { return id == except }
	for _, holders := range [...]*registry{&tx.list.slotHolders, &tx.list.spareHolders} {
		for _, h := range holders.take(tx.view, account, keep) {
			tx.wanted(h.listener, h.session)
			if r, known := tx.list.holdings.byAccount[account][h.session]; known {
				r.returnsSpare = true
				tx.list.holdings.byAccount[account][h.session] = r
			}
		}
	}
}

func holdsSlots(view View, account AccountID, r registration) bool {
	slots, _ := view.Slots(r.session)
	return slices.Contains(slots, account)
}

func sessionExists(view View, _ AccountID, r registration) bool {
	_, exists := view.Slots(r.session)
	return exists
}

// registerHolder records what a session holds after a response, or recalls it at once if others
// already need it.
func (tx *Tx) registerHolder(l *Listener, reply *Reply) {
	w, id, wanted := tx.list, reply.Session, false
	slots, _ := tx.view.Slots(id)
	for _, account := range slots {
		q := w.queues[account]
		if q != nil && (len(q.entries) > 1 || q.entries[0].waiter.session != id) {
			wanted = true
		} else {
			w.slotHolders.add(tx.view, account, registration{session: id, listener: l, at: tx.now})
		}
	}
	if reply.Spare != 0 {
		for i, a := range tx.view.Accounts(id, reply.Revision) {
			switch {
			case reply.Spare&(1<<i) == 0:
			case IsLow(a.Limit, tx.left(&a, tx.now)):
				wanted = true
			default:
				w.spareHolders.add(tx.view, a.ID, registration{session: id, listener: l, at: tx.now})
			}
		}
	}
	if wanted {
		tx.wanted(l, id)
	}
}

// registerDenial records that a session caches a denial by an account.
func (tx *Tx) registerDenial(l *Listener, reply *Reply, a *Account) {
	w, id := tx.list, reply.Session
	r := registration{session: id, listener: l, at: tx.now, forStandby: reply.Standby,
		limit: reply.Limit, prefetches: reply.Prefetches && !a.Limit.Concurrent(), // see slotHolders
		until: tx.now.Add(min(reply.RetryAfter, denialMemory))}
	if w.leading && !a.Shared && w.waiters[id] == nil {
		// Credits may have been returned since the denial.
		left := tx.left(a, tx.now)
		if left-w.queues[a.ID].reserved(a, tx.nextPosition(id, 0), left) >= max(1, reply.Need) {
			tx.endDenial(a.ID, r)
			return
		}
	}
	if reply.Need > 0 || reply.Standby {
		r.need = max(1, reply.Need) + a.Class.Withheld
	}
	w.denied.add(tx.view, a.ID, r)
	tx.recheckIfOvertaken(a.ID, r)
}

// cachesDenial reports whether a session may still rely on a denial.
func cachesDenial(view View, account AccountID, r registration) bool {
	return view.Now().Sub(r.at) < denialMemory && sessionExists(view, account, r)
}

// invalidateDenials notifies the sessions that an account has denied and that do not wait. They are
// offered nothing, since they ask again only for a new caller or to prefetch.
func (tx *Tx) invalidateDenials(account AccountID) {
	waits := func(id lease.SessionID) bool { return tx.list.waiters[id] != nil }
	for _, r := range tx.list.denied.take(tx.view, account, waits) {
		tx.endDenial(account, r)
	}
	tx.invalidateDirectDenials(account)
}

// endDenial tells a session that its denial no longer holds.
func (tx *Tx) endDenial(account AccountID, denial registration) {
	if denial.prefetches {
		tx.expectPrefetch(account, denial)
	}
	tx.again(denial.listener, denial.session)
}
