package client

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// account names the accounts that a session draws on: by a key, or by labels.
type account struct {
	key      string
	labels   map[string]string
	priority budget.Priority
	amount   budget.Credits // see Key.WithAmount; 0: there is none
}

// String returns the key, or all labels in order.
func (a account) String() string {
	text := a.key
	for _, l := range budget.LabelsOf(a.labels) {
		if text != "" {
			text += ","
		}
		text += l.Name + "=" + l.Value
	}
	return text
}

// openRequest returns the request that opens a session, which is written to s. If its answer is
// lost, a session stays behind that holds nothing and expires by itself.
func openRequest(budget string, of account, s *wire.Session) rpc.Request {
	return rpc.Request{
		Method: rpc.OpenSession,
		Message: &leasedv1.OpenSessionRequest{Budget: budget, Key: of.key, Labels: of.labels,
			Priority: string(of.priority), Amount: int64(of.amount)},
		Read: func(answer proto.Message) (err error) {
			*s, err = wire.DecodeSession(answer.(*leasedv1.OpenSessionResponse))
			return err
		},
	}
}

// openCall returns the call that opens another session after the limiter has lost its own.
func (l *leaseCache) openCall() *call {
	var opened wire.Session
	return l.newCall(openRequest(l.budget, l.account, &opened), func(err error) bool {
		if err != nil {
			l.notOpenedLocked(err)
			return false
		}
		l.restartLocked(opened)
		return true
	})
}

// restartLocked continues with another session, or without one if s has no ID. What the limiter
// held in the lost one is forgotten: it stays charged until its window ends.
func (l *leaseCache) restartLocked(s wire.Session) {
	l.failure = failure{}
	l.holder.Reset(l.clock.now(), s.ID, s.Revision, s.Limits,
		max(s.DriftPPM, l.client.driftPPM), s.Levels...)
	l.holder.SetLives(s.Lives)
	l.holder.SetRules(s.Rules)
	l.noteLostSlotsLocked()
	l.layOutLocked() // reports what is not reported yet under the lost session
	l.session, l.lost = s.ID, false
	if l.budgetUnknown && l.keys == nil {
		l.wantOneLocked()
	}
	l.budgetUnknown = false
	l.publishPathLocked()
	switch {
	case l.keys == nil:
		l.client.learn(l.budget, s)
	case s.ID != 0:
		l.keys.parent.checkRevision(s.Revision)
	}
}

// notOpenedLocked tells the callers that wait that the coordinator refused a session.
func (l *leaseCache) notOpenedLocked(err error) {
	if d, refused := l.sessionRefusal(err); refused {
		if l.keys != nil && !l.failure.refused && d.Verdict != NotAllowed {
			l.keys.parent.checkRevision(0) // the budget is deleted, or has another key template
		}
		l.failure = failure{err: err, refused: true, at: l.clock.now().Mono}
		l.waiters.wakeAccount(l.key.id)
	}
}

// lastRefusalLocked returns the decision that follows from the last attempt to open a session. It
// reports false unless that attempt was refused.
func (l *leaseCache) lastRefusalLocked() (Decision, bool) {
	if !l.lost || !l.failure.refused {
		return Decision{}, false
	}
	return l.sessionRefusal(l.failure.err)
}

func (l *leaseCache) lastRefusal() (Decision, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastRefusalLocked()
}

// sessionRefusal returns the decision for callers while opening a session fails with err. It
// reports false if err is not a refusal.
func (l *leaseCache) sessionRefusal(err error) (Decision, bool) {
	switch {
	case errors.Is(err, ErrUnknownBudget):
		return Decision{Verdict: UnknownBudget, Decider: l.by}, true
	case errors.Is(err, ErrNotAllowed):
		return l.notAllowed(err), true
	case errors.Is(err, ErrInvalid), errors.Is(err, rpc.ErrUnsupported):
		d := l.invalid(err)
		d.noIdentity = true
		return d, true
	}
	return Decision{}, false
}

// layOutLocked takes over the holder's limits after they changed.
func (l *leaseCache) layOutLocked() {
	l.layout = l.layoutOf(l.holder.Limits(), l.holder.Levels(), l.holder.Rules())
	if l.keys == nil {
		rules := l.holder.Rules()
		l.terms.Store(&terms{Session: wire.Session{Revision: l.holder.Revision(), Rules: rules,
			Limits: l.layout.Limits(), Levels: l.layout.Levels()}, layout: l.layout,
			policy: newOutagePolicy(rules, l.layout.Limits(), l.layout.Levels())})
	}
	l.scratch = make(lease.Cost, len(l.layout.Limits()))
	l.denial, l.tooLarge = denial{}, 0
	if l.holder.Session() != 0 {
		l.updateBlock(l.key.id, l.layout, l.clock.now().Mono, l.layout.Limits)
		if l.keys != nil {
			l.rememberLimitsLocked()
		}
	}
	l.waiters.wakeAccount(l.key.id)
}

// layoutOf returns the layout of these limits. Keys without override share one.
func (l *leaseCache) layoutOf(
	limits []budget.Limit, levels budget.Levels, rules budget.Rules,
) *layout {
	if l.keys != nil {
		if shared := l.keys.terms.Load().layout; shared.Matches(limits, levels, rules) {
			return shared
		}
	}
	return newLayout(limits, levels, rules)
}
