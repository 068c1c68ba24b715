package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
)

type (
	// LimitParts describes the parts of one limit of a regional budget.
	LimitParts = ledger.LimitParts
	// PartsHolder is a session that holds or wants parts of a limit.
	PartsHolder = parts.Holder
)

// Parts describes the limits of a budget that use parts at now, in the budget's order.
func (s *State) Parts(name string, now budget.Instant) (all []LimitParts) {
	if p := s.budgets[name]; p != nil {
		for _, l := range p.states {
			if status, ok := l.Parts(max(now, s.t)); ok {
				all = append(all, status)
			}
		}
	}
	return all
}

// BudgetsWithParts returns the sorted names of the budgets of which sessions may hold parts.
func (s *State) BudgetsWithParts() []string { return s.ledger.BudgetsWithParts() }

// askParts applies a request's asks for parts, and returns one grant for each.
func (s *State) askParts(ss *session, sc *scope, r *lease.Request) []lease.PartsGrant {
	grants := make([]lease.PartsGrant, len(r.Parts))
	for i, ask := range r.Parts {
		l := s.ledger.Limit(ask.Limit)
		if l == nil || l.Budget() != ss.Budget || sc.hierarchy == nil && !l.Retired() {
			grants[i].Limit = ask.Limit
			continue
		}
		if ss.Amount != 0 { // parts would bypass the session's own, lower amount
			ask.Need, ask.Want = 0, 0
		}
		if grants[i] = l.AskParts(ss.ID, r.Seq, ask); grants[i].Size == 0 || l.Retired() {
			continue
		}
		rec := ss.limitRecord(ask.Limit)
		if rec == nil {
			rec = s.addLimitRecord(ss, sc, l)
		}
		rec.Parts = true
		s.meterParts(rec, l)
	}
	s.endRetiredParts(grants)
	return grants
}

// endRetiredParts makes the holder stop using its parts of retired limits (P5 Edit). Cluster time
// stands still without a leader, so the remaining TTL could move the holder's deadline, and let it
// spend more than the successors count.
func (s *State) endRetiredParts(grants []lease.PartsGrant) {
	for i := range grants {
		if l := s.ledger.Limit(grants[i].Limit); l == nil || l.Retired() {
			grants[i].TTL, grants[i].Target = 0, 0
		}
	}
}

// meterParts directs the corrections of a session that has had parts to the current hour, since
// they report its recent usage. Those of a retired limit stay in the hour of the last renewal.
func (s *State) meterParts(rec *limitRecord, l *ledger.Limit) {
	if rec != nil && rec.Parts && l != nil && !l.Retired() {
		rec.Hour = s.meterGrant(s.budgets[l.Budget()], l, "", 0)
	}
}

// partsProblem says how a command's asks for parts are malformed, or returns "".
func partsProblem(asks []lease.PartsAsk, opens bool) string {
	if len(asks) > parts.MaxAsks {
		return fmt.Sprintf("parts: %d, at most %d", len(asks), parts.MaxAsks)
	}
	if opens {
		return fmt.Sprintf("parts: %d, must be none with open", len(asks))
	}
	for i, a := range asks {
		if slices.ContainsFunc(asks[:i], func(b lease.PartsAsk) bool { return a.Limit == b.Limit }) {
			return fmt.Sprintf("parts[%d].limit: is %d again, must be asked once", i, a.Limit)
		}
		if err := a.Validate(); err != nil {
			return fmt.Sprintf("parts[%d].%v", i, err)
		}
	}
	return ""
}

func hasCooldown(a lease.PartsAsk) bool { return a.Cooldown != parts.Cooldown{} }
