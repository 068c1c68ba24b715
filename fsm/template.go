package fsm

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
)

// A key template only computes the names of keys. An edit of it retires the budget's limits,
// because a lease is charged to the key that its limit's template builds. With
// featureNamedAccounts, each key of the new limits inherits the usage, credits and overrides of the
// key with the same name, and nothing else.

// withTemplateOf returns the definition old as budget.CarryOver must see it when next replaces it.
func (s *State) withTemplateOf(old, next budget.Budget) budget.Budget {
	if s.version.has(featureNamedAccounts) && old.Keyed {
		old.Template = next.Template
	}
	return old
}

// holdsSlots reports whether a session has a live lease of slots, from version 10. Such a session
// may have labels that its budget no longer uses, so that an edit of the template revokes no slot.
func (s *State) holdsSlots(ss *session) bool {
	return !s.version.before10() && slices.ContainsFunc(ss.Leases,
		func(held ledger.Lease) bool { return held.Until > s.t && held.Amount > 0 })
}

// relabel gives a session the result of labelsOfSlots.
func (s *State) relabel(ss *session) *session {
	ss = s.writable(ss)
	ss.setKey("", s.labelsOfSlots(ss))
	s.leaseholders = leaseholderIndex{}
	return ss
}

// labelsOfSlots returns a session's labels, and those from which its budget's new template builds
// the key of its slots. The old labels stay for the leases of the replaced limits.
func (s *State) labelsOfSlots(ss *session) budget.Labels {
	all := ss.labels()
	for _, held := range ss.Leases {
		l := s.ledger.Limit(held.Limit)
		if l == nil || held.Until <= s.t || s.budgets[l.Budget()] == nil {
			continue
		}
		added, _ := s.budgets[l.Budget()].template.Match(s.accountKey(ss, l))
		labels := slices.Concat(all, added)
		slices.SortFunc(labels, func(a, b budget.Label) int { return cmp.Compare(a.Name, b.Name) })
		if labels = slices.Compact(labels); labels.Validate() == nil {
			all = labels
		}
	}
	return all
}

// mayDrain reports whether a session may still return its leases once its labels no longer fit its
// budget.
func (s *State) mayDrain(ss *session) bool {
	return s.version.has(featureNamedAccounts) && ss.Family == nil
}

// returningSession returns the session for a command that only returns leases, or nil.
func (s *State) returningSession(id lease.SessionID) *session {
	ss := s.liveSession(id)
	if ss != nil && !s.mayDrain(ss) {
		ss, _ = s.session(id)
	}
	return ss
}

// drainMisfit answers a request of a session whose labels no longer fit its budget, and grants
// nothing. The session first learns that its limits have changed. It ends with the request that
// returns its leases, so that its key is not charged for unspent credits. drainMisfit ends a parent
// session, a session with a stale request, or any session below cluster version 9 at once.
func (s *State) drainMisfit(ss *session, r *lease.Request) Result {
	if !s.mayDrain(ss) || r.Seq < ss.Seq {
		s.endSession(ss, false)
		return Result{Code: CodeUnknownSession}
	}
	if r.Seq == ss.Seq {
		return s.replay(ss, &scope{})
	}
	ss = s.touch(ss)
	s.applySpendReports(ss, r.Spent)
	s.meterCorrections(ss, r.Corrections)
	s.returnBuf = s.applyReturns(s.returnBuf[:0], ss, r.Returns)
	s.applyHeldReports(ss, r.Corrections)
	s.settleEnded(ss, r)
	parts := s.askParts(ss, &scope{}, r)
	sc := scope{hierarchy: s.budgets[ss.Budget].hierarchy}
	if r.Revision >= sc.common {
		s.endSession(ss, false)
		return Result{Code: CodeUnknownSession}
	}
	res := s.changedResult(&sc)
	if len(parts) > 0 {
		res.Parts = parts
	}
	ss.Seq, ss.Decided = r.Seq, s.newDecision(&res)
	return res
}
