package fsm

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// acquire handles a request for credits (TLA+: Commit, "reserve"). Its checks follow the precedence
// that Code documents.
func (s *State) acquire(r *lease.Request) Result {
	if r.Open != nil {
		return s.acquireForKey(r)
	}
	ss := s.liveSession(r.Session)
	if ss == nil {
		return Result{Code: CodeUnknownSession}
	}
	sc, fits := s.scopeOf(ss)
	if !fits && s.holdsSlots(ss) {
		ss = s.relabel(ss)
		sc, fits = s.scopeOf(ss)
	}
	switch {
	case !fits:
		return s.drainMisfit(ss, r)
	case ss.Family != nil:
		return Result{Code: CodeInvalid, Detail: fmt.Sprintf(
			"session: is %d, a parent session; must be named in open.parent", ss.ID)}
	case r.Seq < ss.Seq:
		return Result{Code: CodeStale}
	case r.Seq == ss.Seq:
		return s.replay(ss, &sc)
	case sc.hierarchy == nil:
		ss = s.touch(ss)
		if s.version.has(featureRetiredLimits) {
			s.returnBuf = s.applyReturns(s.returnBuf[:0], ss, r.Returns)
			s.settleEnded(ss, r)
		}
		s.askParts(ss, &sc, r) // the limits have retired, so only releases apply
		return Result{Code: CodeUnknownBudget}
	}
	current := sc.isCurrent(r.Revision) || ss.knowsLimits(&sc, r.Revision)
	if current { // the limit indexes may be valid for an outdated revision
		if reason := sc.invalidReason(r.Asks); reason != "" {
			return Result{Code: CodeInvalid, Detail: reason}
		}
	}
	ss = s.touch(ss)
	s.hintAccounts(ss)
	if len(r.Spent)+len(r.Corrections) > 0 {
		if _, res := s.checkNewAccounts(ss, &sc, r.Asks); res == nil || isShadowFull(res, r) {
			s.applySpendReports(ss, r.Spent) // applied once, because the decision is cached for retries
			s.meterCorrections(ss, r.Corrections)
		}
	}
	s.returnBuf = s.applyReturns(s.returnBuf[:0], ss, r.Returns)
	s.applyHeldReports(ss, r.Corrections)
	s.settleEnded(ss, r)
	var res Result
	if current {
		res = s.decide(ss, &sc, r)
	} else {
		res = s.changedResult(&sc)
	}
	res.Revision = sc.revision
	if res.Code == CodeFull {
		return res
	}
	if len(r.Parts) > 0 {
		res.Parts = s.askParts(ss, &sc, r)
	}
	ss.Seq, ss.Decided = r.Seq, s.newDecision(&res)
	s.addBalances(&res, &sc)
	return res // may be shared, since decision.answer returns a copy
}

// replay answers a retry with the session's last decision (R8, R5).
func (s *State) replay(ss *session, sc *scope) Result {
	ss = s.touch(ss)
	res := ss.Decided.answer(s.t)
	s.endRetiredParts(res.Parts)
	s.emitReplay(ss, res.Grants)
	if sc.hierarchy != nil && sc.isCurrent(res.Revision) { // otherwise the indexes may differ
		s.addBalances(&res, sc)
		if len(res.Limits) > 0 && sc.hasKeyBlock() { // before version 10, snapshots omit KeyBlocked
			res.Limits = sc.limitsForKeys()
		}
	}
	return res
}

// invalidReason returns why the limit requests are invalid for the scope, or "". It has the checks
// that Command.invalidReason cannot make without the state.
func (sc *scope) invalidReason(limitReqs []lease.Ask) string {
	for i, lr := range limitReqs {
		if lr.Limit >= len(sc.states) {
			return fmt.Sprintf("asks[%d].limit: is %d, and the budget has %d limits",
				i, lr.Limit, len(sc.states))
		}
		if lr.Keep > 0 && !sc.limits[lr.Limit].Concurrent() {
			return fmt.Sprintf("asks[%d].keep: is %d, and limit %d has no slots", i, lr.Keep, lr.Limit)
		}
	}
	return ""
}

// limitsResult returns a result with the given code that describes the scope's limits.
func (s *State) limitsResult(code Code, sc *scope) Result {
	return Result{Code: code, Revision: sc.revision, Limits: sc.limitsForKeys(),
		Lives: s.reportedSerials(sc), Levels: sc.levels, Rules: sc.rules}
}

// changedResult returns the result for a request with an outdated revision.
func (s *State) changedResult(sc *scope) Result { return s.limitsResult(CodeChanged, sc) }

// addBalances adds the balances to a result that grants or denies.
func (s *State) addBalances(res *Result, sc *scope) {
	if res.Code == CodeDone || res.Code == CodeDenied {
		res.Balances = sc.balancesAt(s.t)
	}
}

// balancesAt returns the balance of each limit of a scope at t.
func (sc *scope) balancesAt(t budget.Instant) []lease.Balance {
	balances := make([]lease.Balance, len(sc.states))
	for i := range balances {
		l, key := sc.view(i)
		balances[i] = l.Balance(key, t)
	}
	return balances
}

// decide grants the request in all budgets of the hierarchy, or in none. For a request with Open
// set, it also starts the child session if the key needs one.
func (s *State) decide(ss *session, sc *scope, r *lease.Request) Result {
	sc.lowerLimits()
	defer sc.restoreLimits()
	if res, rejected := s.prepareAccounts(ss, sc, r.Asks); isShadowFull(&res, r) {
		return s.decideWithoutRoom(ss, sc, r, res)
	} else if rejected {
		return res
	}
	s.recordDemand(ss, sc, r.Asks)
	denial, partialDenial := s.checkLimits(ss, sc, r.Asks)
	if r.Open != nil && (r.Open.Waits || denial == nil && len(r.Asks) > 0) {
		s.startChild(ss, sc)
	}
	if denial != nil {
		l, key := sc.limit(denial.Limit)
		if ss.ID != 0 {
			s.emitDeny(ss, r, l, key, *denial, sc.amountOf(denial.Limit))
		}
		return Result{Code: CodeDenied, Denial: denial,
			Refusal: Refusal{l.Serial(), l.DenialReason(key, denial.Left), sc.isWaivable(denial.Limit)}}
	}
	return Result{Code: CodeDone, Grants: s.grant(ss, sc, r), Denial: partialDenial}
}

// peekRequest returns the session and scope that acquire would pass to decide at t, or false if
// acquire would not call decide or the request has Open set. It does not modify the state.
func (s *State) peekRequest(r *lease.Request, t budget.Instant) (ss *session, sc scope, ok bool) {
	ss = s.sessions[r.Session]
	if next := s.NextExpiry(); r.Open != nil || ss == nil || ss.expires() <= t ||
		ss.Family != nil || next != 0 && next <= t || acquireProblem(r) != "" {
		return nil, scope{}, false
	}
	if sc, ok = s.scopeOf(ss); !ok || sc.hierarchy == nil {
		return nil, scope{}, false
	}
	return ss, sc, r.Seq > ss.Seq && sc.isCurrent(r.Revision) && sc.invalidReason(r.Asks) == ""
}

// SessionOf returns the session that a request belongs to, which is the parent if Open is set.
func SessionOf(r *lease.Request) lease.SessionID {
	if r.Open != nil {
		return r.Open.Parent
	}
	return r.Session
}
