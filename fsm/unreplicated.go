package fsm

import (
	"cmp"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/lease"
)

// This file connects an FSM to the unreplicated state that a node keeps beside it.

type (
	// Watch records which of its budgets have changed. Its channel Changed is signalled when Take has
	// revisions to return, and Close ends it.
	Watch = unreplicated.Watch
	// Revision is the latest revision of a budget and its ancestors, or 0 if it does not exist.
	Revision = unreplicated.Revision
	// Listener connects the sessions of one client to a Waitlist. Its method Answered records the
	// responses that were sent to them, and Close ends it.
	Listener = unreplicated.Listener
	// Reply summarises the response to a session's request.
	Reply = unreplicated.Reply
	// Unspent is what a session may have left unspent of one limit.
	Unspent = unreplicated.Holding
	// Notice lists the sessions of one client that should retry (Again), return what is idle (Wanted)
	// or return all unspent credits (Recalled).
	Notice = unreplicated.Notice
)

// MaxWatched bounds the budgets of one watch.
const MaxWatched = unreplicated.MaxWatched

// ErrWatches is returned when a replica has unreplicated.MaxWatches watches.
var ErrWatches = unreplicated.ErrWatches

// Watch starts a watch on 1..MaxWatched budgets, which need not exist. All of them initially count
// as changed. It fails with ErrWatches if there are too many watches. The caller closes the watch.
func (f *FSM) Watch(budgets []string) (*Watch, error) { return f.watches.Add(budgets) }

// Revised returns a channel, for one reader, that is signalled when any budget has changed or a
// calendar leap was announced.
func (f *FSM) Revised() <-chan struct{} { return f.watches.Changed() }

// lockedState implements unreplicated.State.
type lockedState struct{ f *FSM }

func (l lockedState) RLock() unreplicated.View {
	l.f.mu.RLock()
	return stateView{l.f.state}
}

func (l lockedState) RUnlock() { l.f.mu.RUnlock() }

// stateView implements unreplicated.View.
type stateView struct{ s *State }

func (v stateView) Now() budget.Instant { return v.s.t }

func (v stateView) Epoch() uint64 { return v.s.epoch }

func (v stateView) Revision(name string) uint64 {
	if p := v.s.budgets[name]; p != nil {
		return p.hierarchy.revision
	}
	return 0
}

func (v stateView) Accounts(id lease.SessionID, revision uint64) []unreplicated.Account {
	ss, at := v.s.scopeByID(id)
	if at.hierarchy == nil || !at.isCurrent(revision) {
		return nil
	}
	return at.accounts(ss)
}

func (v stateView) Slots(id lease.SessionID) (slots []unreplicated.AccountID, exists bool) {
	ss := v.s.sessions[id]
	if ss == nil {
		return nil, false
	}
	for _, h := range ss.Leases {
		if h.Until == 0 {
			continue
		}
		if l := v.s.ledger.Limit(h.Limit); l != nil {
			slots = append(slots, unreplicated.AccountID{Limit: h.Limit, Key: v.s.accountKey(ss, l)})
		}
	}
	return slots, true
}

func (v stateView) Limit(id unreplicated.AccountID) (budget.Limit, bool) {
	l := v.inForce(id)
	if l == nil {
		return budget.Limit{}, false
	}
	return l.ForKey(id.Key), true
}

func (v stateView) Left(id unreplicated.AccountID, t budget.Instant) budget.Credits {
	l := v.inForce(id)
	if l == nil {
		return 0
	}
	return l.Available(id.Key, t)
}

func (v stateView) Parts(id unreplicated.AccountID, t budget.Instant) budget.Credits {
	l := v.inForce(id)
	if l == nil {
		return 0
	}
	return l.PartsAt(t)
}

func (v stateView) ReadyAt(
	id unreplicated.AccountID, need budget.Credits, t budget.Instant,
) budget.Instant {
	l := v.inForce(id)
	if l == nil {
		return never
	}
	return l.ReadyAt(id.Key, min(need, l.ForKey(id.Key).Capacity()), t)
}

// inForce returns the limit of an account, or nil if it was removed.
func (v stateView) inForce(id unreplicated.AccountID) *ledger.Limit {
	if l := v.s.ledger.Limit(id.Limit); l != nil && !l.Retired() {
		return l
	}
	return nil
}

// scopeByID returns a session and what it draws on, without changing the state. The scope has no
// hierarchy if the session has no accounts.
func (s *State) scopeByID(id lease.SessionID) (*session, scope) {
	ss := s.sessions[id]
	if ss == nil || ss.Family != nil {
		return nil, scope{}
	}
	at, _ := ss.scope(s.budgets[ss.Budget]) // it is empty after an error
	return ss, at
}

// accounts describes the accounts of a session.
func (sc *scope) accounts(ss *session) []unreplicated.Account {
	accounts := make([]unreplicated.Account, len(sc.states))
	for i := range accounts {
		l, key := sc.view(i)
		accounts[i] = unreplicated.Account{ID: unreplicated.AccountID{Limit: l.Serial(), Key: key},
			Limit: l.ForKey(key), Level: sc.policyIndex[i], Shared: l.Sharing() != nil}
		if l.Sharing() != nil {
			accounts[i].Class = unreplicated.Class{Tenant: ss.Tenant(l.Sharing().By), Priority: ss.Priority}
		}
		accounts[i].Class.Withheld = sc.withheld(i, sc.amountOf(i))
		if sc.isWaivable(i) && l.NeedsAccount(key) { // other limits reject instead of denying
			accounts[i].NoRoom, _ = l.CheckRoom(key, ss.Client)
		}
	}
	return accounts
}

// addGrantEffects records which accounts the leases of an entry have left low, and what sessions
// were granted.
func (s *State) addGrantEffects(commands []Command, results []Result, to *effects) {
	for i := range results {
		res, r := &results[i], commands[i].Acquire
		if r == nil || len(res.Grants) == 0 {
			continue
		}
		_, at := s.scopeByID(cmp.Or(r.Session, res.Session))
		if at.hierarchy == nil || len(res.Balances) != len(at.states) {
			continue
		}
		for _, g := range res.Grants {
			if g.Limit >= len(at.states) {
				continue
			}
			l, key := at.view(g.Limit)
			account := unreplicated.AccountID{Limit: l.Serial(), Key: key}
			if unreplicated.IsLow(l.ForKey(key), res.Balances[g.Limit].Left) {
				to.low = append(to.low, account)
			}
			for _, ask := range r.Asks {
				if ask.Limit == g.Limit {
					to.grants = append(to.grants, unreplicated.Grant{
						Session: r.Session, Account: account, Amount: g.Amount, Need: ask.Need})
				}
			}
		}
	}
}
