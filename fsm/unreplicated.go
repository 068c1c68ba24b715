package fsm

import (
	"time"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/unreplicated"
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
	// Notice lists the sessions of one client that should retry (Again) or return idle slots (Wanted).
	Notice = unreplicated.Notice
)

const (
	// MaxWatches bounds the watches of one replica.
	MaxWatches = unreplicated.MaxWatches
	// MaxWatched bounds the budgets of one watch.
	MaxWatched = unreplicated.MaxWatched
	// MaxWaiting bounds the sessions that wait at one replica.
	MaxWaiting = unreplicated.MaxWaiting
)

// ErrWatches is returned when a replica has MaxWatches watches.
var ErrWatches = unreplicated.ErrWatches

// Watch starts a watch on 1..MaxWatched budgets, which need not exist. All of them initially count
// as changed. It fails with ErrWatches if there are too many watches. The caller closes the watch.
func (f *FSM) Watch(budgets []string) (*Watch, error) { return f.watches.Add(budgets) }

// Revised returns a channel, for one reader, that is signalled when any budget has changed.
func (f *FSM) Revised() <-chan struct{} { return f.watches.Changed() }

// Waitlist returns the sessions that wait at this replica.
func (f *FSM) Waitlist() *Waitlist { return &f.waitlist }

// Waitlist tells denied sessions when to retry. It grants nothing and is not replicated.
type Waitlist struct {
	queues *unreplicated.Waitlist
	turns  *unreplicated.Turns
}

// Listen registers a client. Notify is called from any goroutine and must not block. The caller
// closes the listener.
func (w *Waitlist) Listen(notify func(Notice)) *Listener { return w.queues.Listen(notify) }

// Changed returns a channel that is signalled when Tell has work to do.
func (w *Waitlist) Changed() <-chan struct{} { return w.queues.Changed() }

// Tell notifies the sessions that returned credits can serve. Now is the time since any fixed
// instant. Tell returns the delay until its next call, or 0 if that can wait for Changed.
func (w *Waitlist) Tell(now time.Duration) time.Duration { return w.queues.Dispatch(now) }

// Turn records the result of a request, and returns the delay after which the session should retry.
// That is 0 unless a token bucket denied the request for lack of credits.
func (w *Waitlist) Turn(r *lease.Request, res *Result) time.Duration {
	switch {
	case res.Code == CodeDone:
		w.turns.Granted(r.Session, res.Grants)
	case res.Code == CodeDenied && res.Refusal.Reason == ReasonUsedUp && !res.Denial.Guess:
		return w.turns.Denied(r, res.Refusal.Limit, res.Denial)
	}
	return 0
}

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

func (v stateView) Revision(name string) uint64 {
	if p := v.s.budgets[name]; p != nil {
		return p.hierarchy.revision
	}
	return 0
}

func (v stateView) Session(id lease.SessionID) (unreplicated.Session, bool) {
	ss := v.s.sessions[id]
	if ss == nil {
		return unreplicated.Session{}, false
	}
	session := unreplicated.Session{Seq: ss.Seq, DecidedAt: ss.Decided.At}
	for _, h := range ss.Leases {
		if h.Until > 0 {
			session.SlotLimits = append(session.SlotLimits, h.Limit)
		}
	}
	return session, true
}

func (v stateView) Limit(id lease.SessionID, revision uint64, index int) (uint64, bool) {
	ss := v.s.sessions[id]
	if ss == nil {
		return 0, false
	}
	at, err := ss.scope(v.s.budgets[ss.Budget])
	if err != nil || at.hierarchy == nil || at.revision != revision || index >= len(at.states) {
		return 0, false
	}
	return at.states[index].serial, true
}

func (v stateView) Account(id lease.SessionID, limit uint64) (unreplicated.Account, bool) {
	ss, l := v.s.sessions[id], v.s.limits[limit]
	if ss == nil || l == nil {
		return unreplicated.Account{}, false
	}
	return unreplicated.Account{ID: unreplicated.AccountID{Limit: limit, Key: v.s.keyOf(ss, l)},
		Limit: l.Limit, Shared: l.sharing != nil}, true
}

func (v stateView) Available(account unreplicated.AccountID) budget.Credits {
	l := v.s.limits[account.Limit]
	if l == nil || l.gone != nil {
		return 0
	}
	a := l.present(account.Key, v.s.t)
	return l.left(&a, account.Key, v.s.t)
}
