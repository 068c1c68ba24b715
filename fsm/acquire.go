package fsm

import (
	"fmt"

	"github.com/leased-io/leased/lease"
)

// acquire decides a request for credits, in the order of Code (TLA+: Commit, "reserve").
func (s *State) acquire(r *lease.Request) Result {
	ss, at := s.session(r.Session)
	switch {
	case ss == nil:
		return Result{Code: CodeUnknownSession}
	case r.Seq < ss.Seq:
		return Result{Code: CodeStale}
	case r.Seq == ss.Seq: // a retry: R8, R5
		ss = s.touch(ss)
		again := ss.Decided.answer(s.t)
		s.emitReplay(ss, again.Grants)
		return again
	case at.hierarchy == nil:
		ss = s.touch(ss)
		if s.version.has(featureRetiredLimits) {
			s.returned = s.takeReturns(s.returned[:0], ss, r.Returns)
			s.settleEnded(ss, r)
		}
		return Result{Code: CodeUnknownBudget}
	}
	if r.Revision == at.revision {
		// Command.problem cannot know these: they need the state. Under another revision the ask may have
		// been right.
		for i, a := range r.Asks {
			if a.Limit >= len(at.states) {
				return Result{Code: CodeInvalid, Detail: fmt.Sprintf(
					"asks[%d].limit: is %d, and the budget has %d limits", i, a.Limit, len(at.states))}
			}
			if a.Keep > 0 && !at.limits[a.Limit].Concurrent() {
				return Result{Code: CodeInvalid, Detail: fmt.Sprintf(
					"asks[%d].keep: is %d, and limit %d has no slots", i, a.Keep, a.Limit)}
			}
		}
	}
	ss = s.touch(ss)
	s.hintAccounts(ss)
	if len(r.Spent) > 0 {
		if _, is := s.refuseAccounts(ss.Client, s.newAccounts(&at, r.Asks)); !is {
			s.takeSpent(ss, r.Spent) // once: the request will be remembered
		}
	}
	s.returned = s.takeReturns(s.returned[:0], ss, r.Returns)
	s.settleEnded(ss, r)
	res := s.decide(ss, &at, r)
	res.Revision = at.revision
	if res.Code == CodeFull {
		return res
	}
	ss.Seq, ss.Decided = r.Seq, decision{At: s.t, Result: res}
	return res // may be shared, since decision.answer returns a copy
}

// decide grants what the asks need, in all budgets of the hierarchy, or nothing at all.
func (s *State) decide(ss *session, at *scope, r *lease.Request) Result {
	if r.Revision != at.revision {
		return Result{Code: CodeChanged, Limits: at.limitsForKeys(), Lives: s.livesOf(at),
			Levels: at.levels, Rules: at.rules}
	}
	if refused, is := s.prepare(ss, at, r.Asks); is {
		return refused
	}
	s.recordDemand(ss, at, r.Asks)
	refused, spared := s.unmet(ss, at, r.Asks)
	if refused != nil {
		l, key := at.limit(refused.Limit)
		s.emitDeny(ss, r.Seq, l, key, *refused)
		return Result{Code: CodeDenied, Denial: refused, Refusal: l.refusal(key, refused, s.t)}
	}
	return Result{Code: CodeDone, Grants: s.grant(ss, at, r), Denial: spared}
}
