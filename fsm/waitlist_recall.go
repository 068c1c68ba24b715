package fsm

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/internal/direct"
)

// This file finds the accounts behind denials, whose unspent leases may have to be recalled.

// RecordHoldings records what sessions may have left unspent after their responses. The listener is
// nil if their client has no stream to this node.
func (w *Waitlist) RecordHoldings(client *Listener, holdings []Unspent) {
	w.queues.RecordHoldings(client, holdings)
}

// Recall takes the leader's result of a command. If unspent leases have caused a denial, it
// recalls them and shortens the result's retry time. It reports whether the command must be in the
// log, so that followers pass the recall on to their clients.
func (w *Waitlist) Recall(c Command, res *Result) (needsLog bool) {
	if !w.mayRecall(res) {
		return false
	}
	var items []int
	states := w.queues.RecallFor(func(v unreplicated.View) (all []unreplicated.Shortfall) {
		all, items = v.(stateView).s.shortfalls(c, res, false)
		return all
	})
	var sum unreplicated.RecallState
	for _, s := range states {
		sum = unreplicated.RecallState{Unspent: sum.Unspent || s.Unspent,
			Pending: sum.Pending || s.Pending, Fresh: sum.Fresh || s.Fresh, Remote: sum.Remote || s.Remote}
	}
	switch {
	case !sum.Unspent && !sum.Pending:
	case c.Decide != nil:
		res.Decided = new(*res.Decided) // the state may share the original
		res.Decided.Answers = markAnswers(res.Decided.Answers, items, states)
	default:
		d := *res.Denial
		d.Unspent, d.Recalling = sum.Unspent, sum.Fresh
		if sum.Pending {
			d.Shortened = max(d.RetryAfter, d.Refilled) > unreplicated.RecallRetry
			d.RetryAfter = min(d.RetryAfter, unreplicated.RecallRetry)
			d.Refilled = min(d.Refilled, unreplicated.RecallRetry)
		}
		res.Denial = &d
	}
	return sum.Remote
}

// relayRecalls is Recall on a follower, for the results of a log entry.
func (w *Waitlist) relayRecalls(e *Entry, results []Result) {
	if !w.queues.HasHoldings() || w.queues.Leads() {
		return
	}
	for i := range results {
		if w.mayRecall(&results[i]) {
			w.queues.RecallFor(func(v unreplicated.View) []unreplicated.Shortfall {
				all, _ := v.(stateView).s.shortfalls(e.Commands[i], &results[i], true)
				return all
			})
		}
	}
}

// mayRecall reports whether a result has a denial that unspent leases may have caused. It does not
// take the state's lock.
func (w *Waitlist) mayRecall(res *Result) bool {
	if !w.queues.HasHoldings() {
		return false
	}
	if res.Decided != nil {
		return len(res.Decided.Denials) > 0 && w.queues.HasHoldingsOf(deniedAccounts(res))
	}
	return res.Denial != nil
}

// shortfalls returns the needs that a command was denied. For a batch of direct decisions,
// it also returns the item of each. The log omits Ask.Standby, so a logged ask with a Need or a Due
// counts as a standby ask.
func (s *State) shortfalls(
	c Command, res *Result, fromLog bool,
) (all []unreplicated.Shortfall, items []int) {
	switch {
	case c.Decide != nil:
		for _, d := range s.directDenials(c.Decide, res.Decided.Answers) {
			// The session may itself hold credits that do not cover the cost, so it is not exempt.
			// A guess has no retry time, so the account decides whether a recall helps.
			all = append(all, unreplicated.Shortfall{Account: d.Account, Need: d.Need,
				RetryAfter: cmp.Or(d.RetryAfter, budget.MaxWait)})
			items = append(items, d.Item)
		}
		return all, items
	case c.Acquire != nil:
		id := c.Acquire.Session
		accounts := stateView{s}.Accounts(id, res.Revision)
		for _, ask := range c.Acquire.Asks {
			if ask.Limit == res.Denial.Limit && ask.Limit < len(accounts) {
				a := &accounts[ask.Limit]
				standby := ask.Standby || fromLog && max(ask.Need, ask.Due) > 0
				// A non-standby prefetch recalls nothing, but its denial must not be cached as final.
				all = append(all, unreplicated.Shortfall{Session: id, Account: a.ID,
					Need: max(1, ask.Need) + a.Class.Withheld, Standby: standby,
					Prefetch: ask.Need == 0 && !standby})
			}
		}
	case c.Reserve != nil:
		ss, at, refused := s.newSession(&c.Reserve.Whom)
		if refused.Code != 0 || at.costProblem(c.Reserve) != "" {
			break
		}
		asks, _ := at.asks(c.Reserve.Cost)
		accounts := at.accounts(ss)
		for _, ask := range withNeed(asks) {
			if a := &accounts[ask.Limit]; a.Limit.Same(res.Limits[0]) {
				all = append(all, unreplicated.Shortfall{Account: a.ID, Need: ask.Need + a.Class.Withheld})
			}
		}
	}
	for i := range all {
		all[i].Need += s.withheldFromTenant(all[i].Account, res.Denial.Left)
		if all[i].RetryAfter = max(res.Denial.RetryAfter, res.Denial.Refilled); res.Denial.Guess {
			all[i].RetryAfter = budget.MaxWait // the account decides, not the polling interval
		}
	}
	return all, nil
}

// markAnswers returns a copy of a batch's answers, in which some items have the given states.
func markAnswers(answers []byte, items []int, states []unreplicated.RecallState) (marked []byte) {
	var a direct.Answer
	for r, item := direct.NewAnswerReader(answers), 0; r.Next(&a); item++ {
		if i, found := slices.BinarySearch(items, item); found {
			if a.Unspent, a.Recalling = states[i].Unspent, states[i].Fresh; states[i].Pending {
				a.Duration = min(a.Duration, unreplicated.RecallRetry)
			}
		}
		marked = direct.AppendAnswer(marked, &a)
	}
	return marked
}
