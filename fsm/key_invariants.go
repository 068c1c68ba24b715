package fsm

import (
	"cmp"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// checkOverrides checks that every override, block and plan assignment is valid and counted, that
// those which expire have timers, and that a limit differs from its definition only by an override
// for all keys.
func checkOverrides(s *State) error {
	var tables []*keys.Table
	commonTimers := 0
	for name, p := range s.budgets {
		if err := cmp.Or(p.definition().Validate(), s.checkSources(p), s.checkDormant(p)); err != nil {
			return err
		}
		env := p.keysEnv(s.t, s.last.Limit)
		env.Dormancy = !s.version.before10()
		if err := s.ledger.CheckBudget(p.Budget, p.settings, p.states); err != nil {
			return err
		}
		for _, l := range p.states {
			o := l.Override()
			if o == nil {
				continue
			}
			if err := s.keys.CheckOverride("", o, env); err != nil {
				return fmt.Errorf("limit %d: %w", l.Serial(), err)
			}
			if o.Until() != 0 {
				commonTimers++
			}
		}
		if err := s.keys.CheckTable(p.settings, env); err != nil {
			return fmt.Errorf("budget %q: %w", name, err)
		}
		if !s.version.has(featureKeySettings) &&
			(p.countOverrides() > MaxOverrides || p.settings.NeedsSweep(p.knowsLineage)) {
			return fmt.Errorf("budget %q: %d overrides at version %d", name, p.countOverrides(), s.version)
		}
		tables = append(tables, p.settings)
	}
	return s.keys.CheckTotals(tables, commonTimers)
}

// keysEnv describes the budget for the checks of package keys. An override must name a limit that
// has existed. If it was set on an active limit, it has a burst exactly if it needs one.
func (p *policy) keysEnv(now budget.Instant, lastLimit uint64) keys.Env {
	fits := func(o *keys.Override) bool {
		i := p.limitIndex(o.Lineage())
		ownLimit := i >= 0 && p.states[i].Serial() == o.Lineage()
		return o.Lineage() <= lastLimit &&
			(!ownLimit || (o.Burst() > 0) == (o.Amount() > 0 && p.states[i].Spec().Refills()))
	}
	return keys.Env{Budget: p.Budget, Now: now, Live: p.knowsLineage, FitsLimit: fits}
}
