package fsm

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// prepareAccounts creates the accounts that the request needs, and repays their debts. It rejects
// the request if it needs more than a limit can ever grant, or exceeds the account quota.
func (s *State) prepareAccounts(
	ss *session, sc *scope, limitReqs []lease.Ask,
) (res Result, rejected bool) {
	for _, lr := range limitReqs {
		l, key := sc.limit(lr.Limit)
		if spec := l.ForKey(key); lr.Need > spec.Bound() && !spec.Blocked {
			return Result{Code: CodeTooLarge, Limit: lr.Limit,
				Refusal: Refusal{l.Serial(), ReasonTooLarge, sc.isWaivable(lr.Limit)}}, true
		}
	}
	if n, rejection := s.checkNewAccounts(ss, sc, limitReqs); rejection != nil {
		return *rejection, true
	} else if n > 0 {
		for _, lr := range limitReqs {
			l, key := sc.limit(lr.Limit)
			l.AddAccount(key, s.creatorToRecord(ss, key))
		}
	}
	for _, lr := range limitReqs {
		l, key := sc.limit(lr.Limit)
		if s.countHolder(ss, sc, l, key); lr.HeldBelow > 0 {
			ss.limitRecord(l.Serial()).HeldBelow = budget.Credits(lr.HeldBelow)
		}
		l.RepayDebt(key)
	}
	return Result{}, false
}

// checkNewAccounts returns how many accounts the limit requests would create. The rejection is nil
// if there is room for them. It names a limit in shadow mode if only such limits lack room.
func (s *State) checkNewAccounts(
	ss *session, sc *scope, limitReqs []lease.Ask,
) (n int, rejection *Result) {
	for _, lr := range limitReqs {
		if lr.Limit >= len(sc.states) { // the request has an outdated revision
			continue
		}
		if l, key := sc.limit(lr.Limit); l.NeedsAccount(key) {
			n++
			switch problem := roomProblem(l, key, ss.Client); {
			case problem == "":
			case !sc.isWaivable(lr.Limit):
				return 0, &Result{Code: CodeFull, Detail: problem}
			default:
				rejection = &Result{Code: CodeFull, Detail: problem, Limit: lr.Limit,
					Refusal: Refusal{l.Serial(), ReasonUsedUp, true}}
			}
		}
	}
	if n > 0 && rejection == nil {
		if res, rejected := s.checkAccountQuota(ss.Client, n); rejected {
			rejection = new(res)
		}
	}
	return n, rejection
}

// hintAccounts passes the session's cached account rows to the limits, to speed up lookups.
func (s *State) hintAccounts(ss *session) {
	for _, rec := range ss.Asked {
		if l := s.ledger.Limit(rec.Limit); l != nil {
			l.SetRowHint(rec.row)
		}
	}
}

// countHolder creates the session's account in a limit, and counts the session as one of its
// holders, once in each window.
func (s *State) countHolder(ss *session, sc *scope, l *ledger.Limit, key string) {
	rec := ss.limitRecord(l.Serial())
	if rec == nil {
		rec = s.addLimitRecord(ss, sc, l)
	}
	var newHolder ledger.Holder
	if rec.Window != l.Window() {
		rec.Window, rec.Charged = l.Window(), s.heldInWindow(ss, l)
		if !ss.reserves { // a reservation makes one request, for exactly what it needs
			newHolder = ss
		}
	}
	rec.row = l.CountHolder(key, newHolder)
}

// addLimitRecord adds a record for l to the session. It first drops the records of limits that no
// longer exist and, if there are still too many, of limits that have left the hierarchy.
func (s *State) addLimitRecord(ss *session, sc *scope, l *ledger.Limit) *limitRecord {
	ss.Asked = slices.DeleteFunc(ss.Asked,
		func(rec limitRecord) bool { return s.ledger.Limit(rec.Limit) == nil })
	if len(ss.Asked) >= budget.MaxLimits {
		ss.Asked = slices.DeleteFunc(ss.Asked, func(rec limitRecord) bool {
			return !slices.Contains(sc.states, s.ledger.Limit(rec.Limit))
		})
	}
	ss.Asked = append(ss.Asked, limitRecord{Limit: l.Serial(), Window: -1})
	s.leaseholders.add(ss, l)
	return &ss.Asked[len(ss.Asked)-1]
}

// checkLimits checks each limit request against the available credits. It returns a denial if a
// limit has less than the request needs, or if no limit can grant anything. The denial names the
// first limit with the latest retry time. partialDenial likewise names a limit that can grant
// nothing while others can, if the request's Need for it is 0.
func (s *State) checkLimits(
	ss *session, sc *scope, limitReqs []lease.Ask,
) (denial, partialDenial *lease.Denial) {
	estimated := false // the retry time is a guess
	laterDenial := func(d *lease.Denial, lr lease.Ask, available budget.Credits) *lease.Denial {
		l, key := sc.limit(lr.Limit)
		retry, uncertain := l.RetryAfter(key, lr, sc.shares[lr.Limit])
		estimated = estimated || uncertain
		if d != nil && d.RetryAfter >= retry {
			return d
		}
		return &lease.Denial{Limit: lr.Limit, Left: available, RetryAfter: retry}
	}
	satisfied := len(limitReqs) == 0
	for _, lr := range limitReqs {
		l, key := sc.limit(lr.Limit)
		lr, renewing := s.leaseToRenew(ss, l, lr)
		switch available := l.Grantable(key, lr, sc.shares[lr.Limit]); {
		case available < lr.Need:
			denial = laterDenial(denial, lr, available)
		case available == 0 && renewing == nil:
			partialDenial = laterDenial(partialDenial, lr, available)
		default:
			satisfied = true
		}
	}
	if denial == nil && !satisfied {
		denial, partialDenial = partialDenial, nil
	}
	if denial != nil {
		denial.Guess = estimated
		if !estimated {
			denial.Refilled = s.refillDelay(sc, limitReqs, s.t)
		}
	}
	return denial, partialDenial
}

// refillDelay returns the value of lease.Denial.Refilled for a request that is denied at t.
func (s *State) refillDelay(sc *scope, limitReqs []lease.Ask, t budget.Instant) time.Duration {
	if !s.version.has(featureRefillTime) {
		return 0
	}
	refilled := t + 1 // 0 would mean that the time is unknown
	for _, lr := range limitReqs {
		l, key := sc.limit(lr.Limit)
		if !l.Spec().Refills() {
			continue
		}
		when, known := l.RefilledAt(key, lr, t)
		if !known {
			return 0
		}
		refilled = max(refilled, when)
	}
	return min(refilled.Sub(t), budget.MaxWait)
}

// grant issues a lease for each limit request that has credits available. The caller must have
// called checkLimits.
func (s *State) grant(ss *session, sc *scope, r *lease.Request) []lease.Grant {
	s.pruneLeases(ss)
	var grants []lease.Grant // nil if empty, as in a decision restored from a snapshot
	for _, lr := range r.Asks {
		l, key := sc.limit(lr.Limit)
		lr, renewing := s.leaseToRenew(ss, l, lr)
		g, held := l.Grant(key, ss, lr, sc.shares[lr.Limit], renewing)
		if g.Lease == 0 {
			continue
		}
		if sc.rules != nil && !ss.reserves {
			if ttl := sc.rules.Regional.LeaseTTL(); ttl > 0 && lr.TTL >= ttl {
				l.Extend(key, &g, &held, ttl)
			}
		}
		var renewed lease.ID
		if renewing != nil {
			renewed = renewing.ID
			ss.Leases = slices.DeleteFunc(ss.Leases,
				func(held ledger.Lease) bool { return held.ID == renewed })
		}
		amount := held.Amount - lr.Keep
		if !held.Timed() && s.version.has(featureRetiredLimits) {
			ss.recordCharge(l, amount)
		}
		if !ss.reserves {
			held.Hour = s.meterGrant(sc.policies[sc.policyIndex[lr.Limit]], l, key, amount)
		}
		if held.Hour != 0 {
			ss.addMetered(l, held.Hour, amount)
		}
		reported := lr.HeldBelow > 0 && amount == lr.Need
		if !reported && (held.Hour != 0 || !s.version.before10()) { // a reset concerns every limit
			ss.addHeld(l, amount)
		}
		s.countLease(ss, l, &held, g.TTL)
		grants = append(grants, g)
		s.addLease(ss, held)
		s.emitGrant(ss, r.Seq, l, key, g, renewed, lr.Keep, sc.amountOf(lr.Limit))
	}
	return grants
}
