package fsm

import (
	"slices"
	"strings"

	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// RecordBatch records the leader's result of a batch of direct decisions. It queues the denied
// items that wait, and recalls the idle credits of the accounts that have denied an item.
func (w *Waitlist) RecordBatch(b *direct.Batch, res *Result) {
	if len(b.Waits)+len(b.Withdrawn) > 0 {
		w.queues.RecordTickets(b.Withdrawn, func(view unreplicated.View) []unreplicated.Ticket {
			if res.Decided == nil || len(res.Decided.Denials) == 0 && !w.queues.Waiting() {
				return nil
			}
			return view.(stateView).s.answeredTickets(b, res.Decided.Answers)
		})
	}
	if res.Decided == nil || len(res.Decided.Denials) == 0 {
		return
	}
	denials := res.Decided.Denials
	if denials[len(denials)-1].Item == len(denials)-1 && len(denials) == b.Len() {
		w.queues.RecordDeniedBatch(b.Sessions[0].ID)
	}
	if w.queues.HasSpares() || w.queues.HasSlotHolders() {
		w.queues.Recall(deniedAccounts(res))
	}
}

// deniedAccounts returns the accounts that have denied items of a batch.
func deniedAccounts(res *Result) (accounts []unreplicated.AccountID) {
	for _, d := range res.Decided.Denials {
		if d.Reason != ReasonTooLarge {
			accounts = append(accounts, unreplicated.AccountID{Limit: d.Limit, Key: d.Key})
		}
	}
	return accounts
}

// AnsweredBatch records that the answers to a batch were sent to a client. The session of a denied
// item then gets a Notice if its account has enough credits before the retry delay is over.
func (w *Waitlist) AnsweredBatch(client *Listener, b *direct.Batch, answers []byte) {
	var a direct.Answer
	for r := direct.NewAnswerReader(answers); r.Next(&a); {
		if a.Verdict == direct.Denied {
			requests := make([]lease.Request, len(b.Waits))
			for i, wait := range b.Waits {
				requests[i] = ticketRequest(wait)
			}
			client.AnsweredTickets(requests)
			client.DeniedDirectly(func(view unreplicated.View) []unreplicated.DirectDenial {
				return view.(stateView).s.directDenials(b, answers)
			})
			return
		}
	}
}

// directDenials finds the accounts that have denied items of a batch, on any replica.
func (s *State) directDenials(b *direct.Batch, answers []byte) (all []unreplicated.DirectDenial) {
	sessions := s.peekSessions(b)
	if sessions == nil {
		return nil
	}
	var items direct.ItemReader
	items.Reset(string(b.Items))
	var a direct.Answer
	for r, item := direct.NewAnswerReader(answers), 0; r.Next(&a); item++ {
		parts := items.Next()
		if a.Verdict != direct.Denied {
			continue
		}
		limit := a.Limit // within the first of the remaining parts
		for len(parts) > 0 && limit >= len(parts[0].Cost) {
			limit, parts = limit-len(parts[0].Cost), parts[1:]
		}
		if len(parts) == 0 {
			continue
		}
		if a.Guess && !a.Balances[a.Limit].Blocked {
			a.Duration = 0 // clients do not cache such a denial
		}
		if p, bs := &parts[0], &sessions[parts[0].Session]; bs.resolve(p) == "" {
			account := bs.accountID(limit)
			account.Key = strings.Clone(account.Key)
			need := max(1, p.Cost[limit]) + bs.scope.withheld(limit, bs.amountOf(p, limit)) +
				s.withheldFromTenant(account, a.Balances[a.Limit].Left)
			var ticket direct.Ticket
			if i, waits := slices.BinarySearchFunc(b.Waits, item,
				func(w direct.Wait, item int) int { return w.Item - item }); waits {
				ticket = b.Waits[i].Ticket
			}
			all = append(all, unreplicated.DirectDenial{Item: item, Ticket: ticket, Session: bs.ID,
				Account: account, RetryAfter: a.Duration, Need: need})
		}
	}
	return all
}
