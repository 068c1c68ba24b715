package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/trace"
)

// changeKey replaces a key's settings. The caller must revise the budget.
func (s *State) changeKey(p *policy, key string, next *keys.Settings) {
	old, accounts := p.settings.Get(key), []string{key}
	if s.version.has(featureCallerNames) {
		accounts = append(accounts, p.bucketsOf(key)...)
	}
	if !p.Keyed { // the settings are dormant
		accounts = nil
	}
	s.ledger.ChangeNetworks(p.Name, appendNetwork(nil, key), func() {
		s.adaptAccounts(p, accounts, func() { s.keys.Put(p.settings, key, next) })
	})
	if s.sink != nil && (old.Plan() != next.Plan() || old.Block() != next.Block()) {
		s.emit(keyEvent(p.Name, key, next))
	}
	s.ledger.EmitOverrides(p.Name, key, old, next)
}

// bucketsOf returns the other accounts whose token buckets may refill at a key's rate.
func (p *policy) bucketsOf(key string) []string {
	if !slices.ContainsFunc(p.Limits, budget.Limit.Refills) {
		return nil
	}
	return slices.DeleteFunc(keymatch.Accounts(p.template, key)[1:],
		func(account string) bool { return !p.states[0].StoresAccount(account) })
}

// adaptAccounts calls change, which modifies the budget's key settings, and adapts distinct
// accounts to their own new settings.
func (s *State) adaptAccounts(p *policy, accounts []string, change func()) {
	before := make([]*keys.Settings, len(accounts))
	for i, account := range accounts {
		before[i] = p.settings.Own(account)
	}
	change()
	for i, account := range accounts {
		after := p.settings.Own(account)
		p.settings.Pin(account, before[i])
		s.ledger.ChangeKey(p.Name, account, before[i], after, p.settings.Unpin)
	}
}

// resolveByName tells the budget's key table how the cluster's version resolves settings.
func (s *State) resolveByName(p *policy) {
	if s.version.has(featureCallerNames) {
		p.settings.ResolveByName(p.template)
	}
	if !s.version.before10() {
		p.settings.ResolveByNetwork()
	}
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
		if p := s.budgets[name]; s.keys.Sweep(p.settings, p.knowsLineage) {
			return
		}
	}
}

// limitIndex returns the index of the budget's limit with the given lineage, or -1.
func (p *policy) limitIndex(lineage uint64) int {
	return slices.IndexFunc(p.states, func(l *ledger.Limit) bool { return l.Lineage() == lineage })
}
