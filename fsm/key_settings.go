package fsm

import (
	"slices"

	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/trace"
)

// changeKey replaces a key's settings. The caller must revise the budget.
func (s *State) changeKey(p *policy, key string, next *keys.Settings) {
	old := p.settings.Get(key)
	s.ledger.ChangeKey(p.Name, key, old, next, func() {
		s.keys.Put(p.settings, key, next)
		if s.sink != nil && (old.Plan() != next.Plan() || old.Block() != next.Block()) {
			s.emit(keyEvent(p.Name, key, next))
		}
	})
}

func keyEvent(budgetName, key string, settings *keys.Settings) trace.Event {
	return trace.Event{Kind: trace.KindKey, Budget: budgetName, Key: key, Plan: settings.Plan(),
		Blocked: settings.Block() != nil, Lapse: int64(settings.Block().Until())}
}

// dropKeys removes the settings of all keys of a budget.
func (s *State) dropKeys(p *policy) {
	if p.settings.Len() > 0 && s.sink != nil && s.version.has(featureKeySettings) {
		s.emit(trace.Event{Kind: trace.KindKey, Budget: p.Name})
	}
	s.keys.Clear(p.settings)
}

// Before version 7, one step of the sweep must remove all overrides of a removed limit.
const _ = uint(keys.SweepBatch - MaxOverrides)

// sweepKeys runs one step of the sweep, in the first budget that needs it. Commands may have
// removed a budget's last stale override since it was queued.
func (s *State) sweepKeys() {
	for name, ok := s.keys.NextSweep(); ok; name, ok = s.keys.NextSweep() {
		if p := s.budgets[name]; s.keys.Sweep(p.settings, p.hasLineage) {
			return
		}
	}
}

// limitIndex returns the index of the budget's limit with the given lineage, or -1.
func (p *policy) limitIndex(lineage uint64) int {
	return slices.IndexFunc(p.states, func(l *ledger.Limit) bool { return l.Lineage() == lineage })
}

func (p *policy) hasLineage(lineage uint64) bool { return p.limitIndex(lineage) >= 0 }
