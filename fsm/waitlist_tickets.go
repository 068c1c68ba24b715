package fsm

import (
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// To the queues, an item that waits is a request for exactly its costs, from a session whose ID is
// the item's ticket. So it has one place in the queues of all its accounts.

// ticketOf converts an item that waits. The index of an ask and of an account is as in
// direct.Answer.Limit. It returns false if the item is not valid.
func ticketOf(
	sessions []batchSession, b *direct.Batch, parts []direct.Part, w direct.Wait,
) (t unreplicated.Ticket, valid bool) {
	t.Request = ticketRequest(w)
	for i := range parts {
		p, bs := &parts[i], &sessions[parts[i].Session]
		if bs.resolve(p) != "" {
			return t, false
		}
		for j, a := range bs.scope.accounts(&session{Key: bs.key, Labels: bs.labels,
			Client: bs.Client, Priority: bs.Priority}) {
			a.ID.Key, a.Class.Tenant = strings.Clone(a.ID.Key), strings.Clone(a.Class.Tenant)
			a.Class.Withheld = bs.scope.withheld(j, bs.amountOf(p, j))
			if a.ID.Key == "" { // an exhausted key must not hold up a limit that all keys share
				a.Level += budget.MaxLevels
			}
			t.Accounts = append(t.Accounts, a)
			if p.Cost[j] > 0 {
				t.Request.Asks = addAsk(t.Request.Asks, t.Accounts, p.Cost[j])
			}
		}
	}
	for i := range t.Request.Asks {
		t.Request.Asks[i].TTL = b.TTL
	}
	return t, true
}

// ticketRequest returns the request of a wait, without asks. Waited grows with each new attempt.
func ticketRequest(w direct.Wait) lease.Request {
	return lease.Request{Session: w.Ticket, Seq: uint64(w.Waited) + 1, Wait: w.Wait, Waited: w.Waited}
}

// addAsk adds a cost in the last of some accounts. Costs in the same account share one ask.
func addAsk(asks []lease.Ask, accounts []unreplicated.Account, n budget.Credits) []lease.Ask {
	last := len(accounts) - 1
	i := slices.IndexFunc(asks,
		func(a lease.Ask) bool { return accounts[a.Limit].ID == accounts[last].ID })
	if i < 0 {
		return append(asks, lease.Ask{Limit: last, Need: n, Want: n})
	}
	asks[i].Need, asks[i].Want = asks[i].Need+n, asks[i].Want+n
	return asks
}

// reservedForTicket appends what an item that waits must leave for the waiters before it.
func reservedForTicket(
	reserved []direct.Reserved, tx *unreplicated.Tx, t *unreplicated.Ticket, item int,
) []direct.Reserved {
	for _, a := range tx.Adjust(&t.Request, t.Accounts).Asks {
		if a.Reserved > 0 {
			reserved = append(reserved, direct.Reserved{Item: item, Limit: a.Limit, Amount: a.Reserved})
		}
	}
	return reserved
}

// answeredTickets returns the items of a batch that wait, with their answers.
func (s *State) answeredTickets(b *direct.Batch, answers []byte) (all []unreplicated.Ticket) {
	sessions, waits := s.peekSessions(b), b.Waits
	var items direct.ItemReader
	items.Reset(string(b.Items))
	var a direct.Answer
	for r, item := direct.NewAnswerReader(answers), 0; len(waits) > 0 && r.Next(&a); item++ {
		parts, w := items.Next(), waits[0]
		if w.Item != item {
			continue
		}
		waits = waits[1:]
		t := unreplicated.Ticket{Request: ticketRequest(w), Granted: a.Verdict == direct.Granted}
		// A block may deny an item that has no cost in its limit. Only a notice or its time ends it.
		if a.Verdict == direct.Denied && !a.Balances[a.Limit].Blocked && sessions != nil {
			if denied, valid := ticketOf(sessions, b, parts, w); valid {
				t = denied
				t.Denial = &lease.Denial{RetryAfter: a.Duration, Guess: a.Guess,
					Limit: slices.IndexFunc(t.Accounts,
						func(o unreplicated.Account) bool { return o.ID == t.Accounts[a.Limit].ID })}
			}
		}
		all = append(all, t)
	}
	return all
}
