package unreplicated

import "github.com/leased-io/leased/lease"

// Ticket is a direct decision whose caller waits, in the form of a session's request.
type Ticket struct {
	Request lease.Request
	// Accounts is indexed like Ask.Limit. With the Asks, it may be missing unless Denial is set.
	Accounts []Account
	Granted  bool
	Denial   *lease.Denial
}

// RecordTickets is Record for the tickets that find returns, and removes the withdrawn ones. Find
// must not keep the view.
func (w *Waitlist) RecordTickets(withdrawn []lease.SessionID, find func(View) []Ticket) {
	tx := w.begin()
	defer tx.end()
	tx.Withdraw(withdrawn)
	for _, t := range find(tx.view) {
		switch r := w.waiters[t.Request.Session]; {
		case r != nil && t.Request.Seq < r.seq:
		case t.Granted:
			tx.served(r)
		case t.Denial == nil || t.Accounts[t.Denial.Limit].NoRoom:
			tx.abandon(r)
		default:
			a := lease.Answer{Outcome: lease.Denied, Denial: t.Denial}
			tx.enqueue(t.Request.Session, &t.Request, &a, t.Accounts, true)
		}
	}
}

// Withdraw removes the waiters of tickets.
func (tx *Tx) Withdraw(tickets []lease.SessionID) {
	for _, id := range tickets {
		tx.abandon(tx.list.waiters[id])
	}
}

// AnsweredTickets is Answered for the requests of tickets.
func (l *Listener) AnsweredTickets(requests []lease.Request) {
	tx := l.list.begin()
	defer tx.end()
	for i := range requests {
		if r := l.list.waiters[requests[i].Session]; r != nil && requests[i].Seq >= r.seq {
			tx.attach(r, l, requests[i].Seq)
		}
	}
}
