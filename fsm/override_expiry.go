package fsm

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// expiryAfter returns the expiry time of an override that lasts for d. If d is 0 it returns 0,
// which means that the override does not expire.
func (s *State) expiryAfter(d time.Duration) budget.Instant {
	if d == 0 {
		return 0
	}
	return s.t.Add(d)
}

// clearDefaultOverride removes the override for all keys from limit i, which reverts to its
// definition.
func (s *State) clearDefaultOverride(p *policy, i int) {
	p.states[i].ClearOverride()
	p.setLimits(p.states)
	s.revise(p)
}

// expireOverrides removes expired overrides and blocks. It runs before the entry's commands, so no
// command sees an expired override.
func (s *State) expireOverrides() {
	var changed []string // keys that expire together get one revision
	for o := s.keys.NextExpiring(); o != nil && o.Until() <= s.t; o = s.keys.NextExpiring() {
		p := s.budgets[o.Budget()]
		if o.Key() == "" {
			s.clearDefaultOverride(p, p.limitIndex(o.Lineage()))
			continue
		}
		s.changeKey(p, o.Key(), s.settingsAfterExpiry(p, o))
		changed = append(changed, o.Key())
		next := s.keys.NextExpiring()
		if !s.version.has(featureKeySettings) || len(changed) == MaxKeysPerCommand ||
			next.Until() != o.Until() || next.Budget() != o.Budget() || next.Key() == "" {
			s.reviseKeys(p, changed)
			changed = changed[:0]
		}
	}
	s.sweepKeys()
}

// NextExpiry returns when the next override expires, or 0 if none does. The first entry at or after
// that time removes the override.
func (s *State) NextExpiry() budget.Instant { return s.keys.NextExpiring().Until() }
