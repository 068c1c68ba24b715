package fsm

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// This file is Waitlist.Screen for batches of direct decisions. It only reads the state.

// concernsBatch reports whether a batch may compete with a waiter, or be denied entirely.
func (w *Waitlist) concernsBatch(b *direct.Batch) bool {
	return b.Serial != 0 && len(b.Sessions) > 0 &&
		(w.queues.Waiting() || w.queues.DeniedLately(b.Sessions[0].ID))
}

// screenBatch adjusts a Decide to the queues, and returns its result unless it needs the log.
func (w *Waitlist) screenBatch(
	tx *unreplicated.Tx, s *State, c *Command, now budget.Instant,
) Result {
	sessions := s.peekSessions(c.Decide)
	if sessions == nil {
		return Result{}
	}
	tx.Withdraw(c.Decide.Withdrawn) // the items of the same batch need not leave credits for them
	if w.queues.Waiting() {
		if reserved := reservedForWaiters(tx, sessions, c.Decide); reserved != nil {
			c.Decide = new(*c.Decide)
			c.Decide.Reserved = reserved
		}
	}
	for i := range sessions {
		if now.Sub(sessions[i].Touched) > maxUnlogged {
			return Result{}
		}
	}
	res, _ := s.peekBatch(c.Decide, now) // it is zero if the batch needs the log
	return res
}

// peekSessions returns the sessions of a batch, or nil if the batch is invalid or one of them has
// no accounts.
func (s *State) peekSessions(b *direct.Batch) []batchSession {
	if b.Validate() != nil {
		return nil
	}
	sessions := make([]batchSession, len(b.Sessions))
	for i, named := range b.Sessions {
		ss := s.sessions[named.ID]
		if ss == nil {
			return nil
		}
		sc, ok := s.scopeOf(ss)
		if !ok || sc.hierarchy == nil {
			return nil
		}
		sessions[i] = newBatchSession(ss, &sc)
	}
	return sessions
}

// reservedForWaiters returns the value of Batch.Reserved.
func reservedForWaiters(
	tx *unreplicated.Tx, sessions []batchSession, b *direct.Batch,
) (reserved []direct.Reserved) {
	type use struct {
		account unreplicated.AccountID
		session lease.SessionID
		class   unreplicated.Class
	}
	known := map[use]budget.Credits{} // of accounts with a queue, which may be long
	waits := b.Waits
	var items direct.ItemReader
	items.Reset(string(b.Items))
	for item, parts := 0, items.Next(); parts != nil; item, parts = item+1, items.Next() {
		if len(waits) > 0 && waits[0].Item == item {
			if t, valid := ticketOf(sessions, b, parts, waits[0]); valid {
				reserved = reservedForTicket(reserved, tx, &t, item)
			}
			waits = waits[1:]
			continue
		}
		first := 0 // the index of the part's first cost in the item
		for i := range parts {
			p, bs := &parts[i], &sessions[parts[i].Session]
			if bs.needsLease || bs.resolve(p) != "" {
				break // the item is not charged
			}
			for j, cost := range p.Cost {
				u := use{account: bs.accountID(j), session: bs.ID}
				if cost == 0 || !tx.HasQueue(u.account) {
					continue
				}
				u.class.Withheld = bs.scope.withheld(j, bs.amountOf(p, j))
				if who := bs.requester(j); who != nil {
					u.class.Tenant, u.class.Priority = who.Tenant, who.Priority
				}
				amount, found := known[u]
				if !found {
					amount = tx.ReservedForWaiters(u.account, u.class, u.session)
					known[u] = amount
				}
				if amount > 0 {
					reserved = append(reserved, direct.Reserved{Item: item, Limit: first + j, Amount: amount})
				}
			}
			first += len(p.Cost)
		}
	}
	return reserved
}

// accountID returns the account in limit i of the part that was resolved last.
func (bs *batchSession) accountID(i int) unreplicated.AccountID {
	l, key := bs.scope.limit(i)
	return unreplicated.AccountID{Limit: l.Serial(), Key: key}
}
