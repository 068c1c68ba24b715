// Package tentative tracks the credits that requests with several limits reserve while their other
// limits decide. Such credits may be refunded within a round trip, so a denial that they have
// caused is not final.
//
// A Table owns, for each account, the list of tickets in the order in which they began. It has an
// entry only for accounts with a ticket, so the callers in flight bound it. No admission depends on
// it: it only tells a denied caller whether to ask again.
//
// Package client has one Table for each KeyedLimiter and standalone Limiter, which AdmitAll uses.
package tentative

import (
	"container/list"
	"context"
	"sync"
)

// Table has the tickets of one budget's accounts. The zero Table is empty. It is safe for
// concurrent use.
type Table struct {
	mu       sync.Mutex
	accounts map[string]*account
}

type account struct {
	tickets list.List // of *Ticket, oldest first
	begun   uint64    // the number of tickets so far
	refunds uint64    // likewise, of those that ended with a refund
	// changed is closed after a refund, or the end of the oldest ticket. It is nil if nobody waits.
	changed chan struct{}
}

// Ticket stands for one caller's reservations on an account, from before it asks for them until
// they are spent or refunded.
type Ticket struct {
	table   *Table
	key     string
	account *account
	place   *list.Element
	serial  uint64
	refunds uint64 // those of the account that are no news to the caller
	last    uint64 // the serial of the latest ticket when this one ended
}

// Begin returns a ticket for an account. The caller must call End once.
func (t *Table) Begin(key string) *Ticket {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.accounts[key]
	if a == nil {
		if a = new(account); t.accounts == nil {
			t.accounts = map[string]*account{}
		}
		t.accounts[key] = a
	}
	a.begun++
	ticket := &Ticket{table: t, key: key, account: a, serial: a.begun, refunds: a.refunds}
	ticket.place = a.tickets.PushBack(ticket)
	return ticket
}

// End notes that the caller reserves nothing any more, and whether it has refunded credits.
func (k *Ticket) End(refunded bool) {
	k.table.mu.Lock()
	defer k.table.mu.Unlock()
	a := k.account
	if refunded {
		a.refunds++
		k.refunds++
	}
	if a.changed != nil && (refunded || a.tickets.Front() == k.place) {
		close(a.changed)
		a.changed = nil
	}
	k.last = a.begun
	if a.tickets.Remove(k.place); a.tickets.Len() == 0 {
		delete(k.table.accounts, k.key)
	}
}

// AwaitRefund reports whether another caller has refunded credits since Begin. It blocks until that
// is so, all tickets that overlapped this one have ended, or ctx is done. It must follow the End of
// all of the caller's tickets, so that no two callers wait for each other.
func (k *Ticket) AwaitRefund(ctx context.Context) bool {
	for {
		refunded, changed := k.poll()
		if changed == nil {
			return refunded
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// poll returns the result of AwaitRefund, or a channel to wait for.
func (k *Ticket) poll() (refunded bool, changed <-chan struct{}) {
	k.table.mu.Lock()
	defer k.table.mu.Unlock()
	a := k.account
	oldest := a.tickets.Front()
	if a.refunds != k.refunds || oldest == nil || oldest.Value.(*Ticket).serial > k.last {
		return a.refunds != k.refunds, nil
	}
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return false, a.changed
}
