package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/lease"
)

// From version 9 on, each level of a hierarchy has its own mode. A shadow limit has accounts, and
// grants and denies like any other. A request that it denies is decided again with its shadow
// limits waived: it is then charged to the enforced limits only.
//
// Limiters waive the shadow limits of leases and direct decisions themselves, by requesting 0 of
// them. The state machine does so for durable reservations and spend holds.

// applyModes marks the shadow levels of a mixed hierarchy, and selects its outage policy.
func (h *hierarchy) applyModes() {
	h.levelModes = true
	chain := make([]*budget.Budget, len(h.policies))
	for i, p := range h.policies {
		chain[i] = &p.Budget
	}
	levels, rules := shadow.Hierarchy(chain)
	h.mixed = slices.ContainsFunc(levels, func(l budget.Level) bool { return l.Shadow })
	if !h.mixed {
		return
	}
	h.levels = levels
	if h.isShadow() {
		// Clients of 0.4.0 and earlier ignore Level.Shadow, and would otherwise enforce this budget.
		rules.Mode = budget.ModeShadow
		h.rules = &rules
	}
}

// completeLabels adds placeholders to a new session's labels, and reports whether it added any.
func (ss *session) completeLabels(p *policy) bool {
	labels := shadow.CompleteSorted(p.hierarchy.levels, ss.labels())
	if labels != nil && labels.Validate() == nil {
		ss.setKey("", labels)
		ss.Completed = true
	}
	return ss.Completed
}

// givenLabels returns a command's key or labels as labels, without the placeholders.
func (c *OpenSession) givenLabels() budget.Labels {
	labels := slices.Clone((&session{Key: c.Key, Labels: c.Labels}).labels())
	return slices.DeleteFunc(labels,
		func(l budget.Label) bool { return l.Value == shadow.Placeholder })
}

// isShadow reports whether the requested budget itself is in shadow mode.
func (h *hierarchy) isShadow() bool { return h.rules != nil && h.rules.Mode == budget.ModeShadow }

// isShadowLimit reports whether limit i has its own mode, and that is shadow mode.
func (h *hierarchy) isShadowLimit(i int) bool {
	return h.levelModes && h.policies[h.policyIndex[i]].Mode == budget.ModeShadow
}

// isWaivable reports whether a request proceeds although limit i denies it.
func (sc *scope) isWaivable(i int) bool {
	if !sc.levelModes {
		return sc.isShadow()
	}
	return sc.isShadowLimit(i) && !sc.isKeyBlocked(i)
}

// waivesFor reports whether the state machine applies shadow mode to a reservation. Agents and
// gateways apply it themselves if every level is in shadow mode.
func (sc *scope) waivesFor(c *Reserve) bool {
	return sc.levelModes && (sc.mixed || sc.isShadow() && (!c.HonorsShadowMode || sc.hasKeyBlock()))
}

// reserveByMode makes a reservation that no shadow limit denies, and adds it to the shadow report.
func (s *State) reserveByMode(c *Reserve) Result {
	var sc scope
	if p := s.budgets[c.Whom.Budget]; p != nil && (p.hierarchy.mixed || p.hierarchy.isShadow()) {
		var ss *session
		if ss, sc, _ = s.newSession(&c.Whom); ss.Completed { // the reservation stores its labels
			c = new(*c)
			c.Whom.Key, c.Whom.Labels = ss.Key, ss.Labels
		}
	}
	if sc.hierarchy == nil || !sc.waivesFor(c) {
		return c.markEnforced(s.reserve(c, false))
	}
	isRetry := s.reservation(c.ID) != nil
	res, denier := s.reserve(c, false), uint64(0)
	if res.Refusal.Shadow {
		denier = res.Refusal.Limit
		res = s.reserve(c, true)
	}
	if res.Code == CodeDone && !isRetry {
		asks, _ := sc.asks(c.Cost)
		s.recordShadow(&c.Whom, &sc, 1, asks, denier)
	}
	return res
}

// recordShadow adds what the state machine has admitted to the shadow report. denier is the serial
// number of the shadow limit that was waived, or 0.
func (s *State) recordShadow(
	whom *OpenSession, sc *scope, requests int64, asks []lease.Ask, denier uint64,
) {
	if s.expireDemand(); !s.usage.ClockSet() {
		return
	}
	e := shadow.Entry{Requests: requests,
		Account: shadow.Account{Budget: whom.Budget, Key: whom.Key, Labels: whom.Labels}}
	in := s.newShadowImport()
	for i, l := range sc.states {
		if !sc.isShadowLimit(i) {
			continue
		}
		d := shadow.Draw{Limit: in.limit(l).id}
		if l.Serial() == denier {
			e.Denied, d.Denied = 1, 1
		}
		if j := slices.IndexFunc(asks, func(a lease.Ask) bool { return a.Limit == i }); j >= 0 {
			cost := min(asks[j].Need, budget.MaxAmount)
			if cost > 0 {
				d.Samples = []shadow.Sample{{Cost: cost}}
			}
			if denier != 0 {
				d.Unmetered = cost
			}
		}
		e.Draws = append(e.Draws, d)
	}
	in.addEntry(&e)
}
