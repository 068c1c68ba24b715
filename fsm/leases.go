package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// returnCredits handles a Return command: it applies the returns, and closes the session if Close
// is set (TLA+: Commit, "return").
func (s *State) returnCredits(c *Return) Result {
	ss := s.returningSession(c.Session)
	if ss == nil {
		return Result{Code: CodeUnknownSession}
	}
	ss = s.touch(ss)
	if c.Close {
		s.applySpendReports(ss, c.Spent)
	}
	taken := s.applyReturns(nil, ss, c.Returns)
	if c.Close {
		s.meterCorrections(ss, c.Corrections)
		if len(c.Parts) > 0 {
			s.ledger.ReleaseParts(ss.Budget, ss.ID, c.Parts)
		}
		s.closeSession(ss)
	}
	return Result{Code: CodeDone, Taken: taken}
}

// applyReturns refunds returned credits. For each return it appends the accepted amount to taken,
// which must be empty: the whole amount, or 0 (R8). The rest of a returned lease counts as spent,
// except for the part that Return.Keep retains.
func (s *State) applyReturns(
	taken []budget.Credits, ss *session, returns []lease.Return,
) []budget.Credits {
	taken = slices.Grow(taken, len(returns))[:len(returns)]
	clear(taken)
	for i, r := range returns {
		idx := slices.IndexFunc(ss.Leases, func(held ledger.Lease) bool { return held.ID == r.Lease })
		ok := idx >= 0 && s.canReturn(ss.Leases[idx], r)
		s.emitReturn(ss, r, idx, ok)
		if !ok {
			if idx >= 0 {
				s.meterLateReturn(ss, &ss.Leases[idx], r)
			}
			continue
		}
		held := ss.Leases[idx]
		l := s.ledger.Limit(held.Limit)
		key := s.accountKey(ss, l)
		l.Return(key, ss, &ss.Leases[idx], r.Amount, s.retainedAmount(held, r))
		s.returnCarried(ss, l, held.ID, r.Amount)
		s.removeLeaseIfEmpty(ss, idx)
		if s.version.has(featureRetiredLimits) && held.Window == l.Window() && !held.Timed() {
			s.recordReturn(ss, l, r.Amount)
		}
		s.meterReturn(ss, l, key, held, r.Amount)
		taken[i] = r.Amount
	}
	return taken
}

// applySpendReports applies a session's reports of when it spent credits. Reports are not
// idempotent, because a lease may be reported in parts, so the caller must not pass those of a
// request that a retry would execute again.
func (s *State) applySpendReports(ss *session, spent []lease.Spent) {
	for _, sp := range spent {
		idx := slices.IndexFunc(ss.Leases, func(held ledger.Lease) bool { return held.ID == sp.Lease })
		if idx < 0 {
			s.emitSpent(ss, sp, idx, 0, false)
			continue
		}
		until, ok := s.ledger.CheckSpent(ss.Leases[idx], sp)
		if !ok {
			s.emitSpent(ss, sp, idx, until, false)
			continue
		}
		l := s.ledger.Limit(ss.Leases[idx].Limit)
		key := s.accountKey(ss, l)
		l.CompactBeforeSpent(key, ss.Leases[idx], until)
		s.emitSpent(ss, sp, idx, until, true)
		l.ApplySpent(key, &ss.Leases[idx], sp)
		if held := ss.Leases[idx]; !s.version.before10() && !held.Timed() && held.Window == l.Window() {
			ss.recordCharge(l, -sp.Amount) // so that a settlement does not move it again
		}
		s.removeLeaseIfEmpty(ss, idx)
	}
}

// removeLeaseIfEmpty removes ss.Leases[idx] if it has nothing left to return or to settle.
func (s *State) removeLeaseIfEmpty(ss *session, idx int) {
	if held := ss.Leases[idx]; held.Amount == 0 && (held.Unreturned == 0 || held.Expires <= s.t) {
		ss.Leases = slices.Delete(ss.Leases, idx, idx+1)
	}
}

// retainedAmount returns how much of a lease stays returnable after r. A lease whose credits are
// reserved by calls in progress is returned in parts, as the calls end. Each credit is still
// returned only once (R8), because a duplicate return exceeds what is left.
func (s *State) retainedAmount(held ledger.Lease, r lease.Return) budget.Credits {
	if !s.version.has(featurePartialReturns) || held.Until > 0 {
		return 0
	}
	return r.Keep
}

// canReturn reports whether r is a valid return (R8): the lease must be returnable, and the amount
// between 1 and what the lease holds and does not retain.
func (s *State) canReturn(held ledger.Lease, r lease.Return) bool {
	return s.ledger.Returnable(held) && r.Window == held.Window && r.Amount >= 1 &&
		r.Amount <= held.Amount-s.retainedAmount(held, r)
}

// addLease adds a lease to the session. If the session has MaxSessionLeases, addLease first writes
// off an expired lease, or else the oldest.
func (s *State) addLease(ss *session, held ledger.Lease) {
	if held.Until > 0 {
		ss.pruned = 0
	}
	if len(ss.Leases) >= MaxSessionLeases {
		oldest := max(0, slices.IndexFunc(ss.Leases,
			func(held ledger.Lease) bool { return !s.ledger.Spendable(held) }))
		s.ledger.WriteOff(ss.Leases[oldest])
		ss.Leases = slices.Delete(ss.Leases, oldest, oldest+1)
	}
	ss.Leases = append(ss.Leases, held)
}

// pruneLeases removes the leases that can no longer be returned. It skips the scan unless a window
// or a limit has ended since the last one, or the session has slot leases, which expire at any
// time.
func (s *State) pruneLeases(ss *session) {
	if ss.pruned == s.ledger.ExpiryEpoch() {
		return
	}
	ss.Leases = slices.DeleteFunc(ss.Leases, s.ledger.Obsolete)
	ss.pruned = s.ledger.ExpiryEpoch()
	if slices.ContainsFunc(ss.Leases, func(held ledger.Lease) bool { return held.Until > 0 }) {
		ss.pruned = 0
	}
}

// A slot lease lasts one period from its grant, regardless of window boundaries. The holder renews
// it with heartbeats (SlotLease!Hold), which are requests that replace the lease with a new one. A
// session outlives its slot leases, because each was granted by one of the session's commands at
// most MaxSlotPer ago.
const _ = uint64(SessionTTL - budget.MaxSlotPer) // does not compile if it is negative

// leaseToRenew returns the slot lease that lr renews, or nil. If that lease has expired, or is
// charged to another account, it rewrites lr as a request for new slots: after a late heartbeat, a
// holder gets slots only if they are free (SlotLease!Room).
func (s *State) leaseToRenew(
	ss *session, l *ledger.Limit, lr lease.Ask,
) (lease.Ask, *ledger.Lease) {
	if lr.Keep == 0 {
		return lr, nil
	}
	i := slices.IndexFunc(ss.Leases, func(held ledger.Lease) bool {
		return held.ID == lr.Lease && held.Until > 0 && s.ledger.Returnable(held)
	})
	if i >= 0 && ss.Leases[i].Amount >= lr.Keep {
		granter := s.ledger.Limit(ss.Leases[i].Limit)
		if l.SharesAccounts(granter) && s.accountKey(ss, granter) == s.accountKey(ss, l) {
			return lr, &ss.Leases[i]
		}
	}
	lr.Need, lr.Want, lr.Keep = lr.Need+lr.Keep, lr.Want+lr.Keep, 0
	return lr, nil
}
