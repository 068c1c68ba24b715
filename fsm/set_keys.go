package fsm

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/documents"
)

// SetKeys atomically replaces the selected fields in the settings of a batch of keys. Result.Keys
// counts the keys whose settings or record changed.
type SetKeys struct {
	Budget string `cbor:"1,keyasint"`
	// Keys has 1..MaxKeysPerCommand different keys.
	Keys []budget.KeySettings `cbor:"2,keyasint"`
	// Fields are the fields to replace: at least one. The other fields of Keys are ignored.
	Fields budget.KeyFields `cbor:"3,keyasint"`
	// Expect is the revision that the budget must have; 0 matches any.
	Expect uint64 `cbor:"4,keyasint,omitempty"`
	// Edits take the place of Keys and Fields if State.Merge has made the command. Version 10 knows
	// them.
	Edits []documents.KeyEdit `cbor:"5,keyasint,omitempty"`
}

// KeyNames returns the keys that the command is about.
func (c *SetKeys) KeyNames() (names []string) {
	for _, k := range c.Keys {
		names = append(names, k.Key)
	}
	for _, edit := range c.Edits {
		names = append(names, edit.Key)
	}
	return names
}

// Bounds of key settings. A command that would exceed a capacity is refused with CodeFull.
const (
	// MaxKeysPerCommand keeps the time that one SetKeys holds the state to a few milliseconds.
	MaxKeysPerCommand = 1000
	// MaxKeys bounds the keys with settings in all budgets together. One budget may have all of them.
	MaxKeys = keys.MaxKeys
	// ExtraBlockedKeys is the capacity beyond MaxKeys that only blocks may use.
	ExtraBlockedKeys = keys.ExtraBlocked
	// MaxKeyOverrides bounds the overrides of all keys in all budgets. Blocks may exceed it.
	MaxKeyOverrides = keys.MaxOverrides
)

// Validate returns the first field of c that is invalid regardless of the state, as a
// *budget.FieldError.
func (c SetKeys) Validate() error {
	fieldError := func(field string, value any, allowed string) error {
		return &budget.FieldError{Field: field, Value: fmt.Sprint(value), Allowed: allowed}
	}
	switch {
	case len(c.Edits) > 0 && len(c.Keys) > 0:
		return fieldError("keys", len(c.Keys), "none with edits")
	case len(c.Edits) > 0:
		return validateEdits(c.Edits)
	case len(c.Keys) < 1 || len(c.Keys) > MaxKeysPerCommand:
		return fieldError("keys", len(c.Keys), fmt.Sprintf("1..%d keys", MaxKeysPerCommand))
	case c.Fields == 0 || c.Fields&^(budget.KeyAll|budget.KeyRecord) != 0:
		return fieldError("fields", c.Fields, "at least one of plan, block and overrides")
	case c.Expect == ExpectAbsent:
		return fieldError("expect", "absent", "a revision: keys are set in a budget that exists")
	}
	seen := make(map[string]bool, len(c.Keys))
	for _, k := range c.Keys {
		if err := budget.ValidateKey(true, k.Key); err != nil {
			return err
		}
		if seen[k.Key] {
			return fieldError("key", budget.Quote(k.Key), "each key once")
		}
		seen[k.Key] = true
	}
	return nil
}

// setKeys validates all keys and the capacity, and only then changes the keys.
func (s *State) setKeys(c *SetKeys) Result {
	p := s.budgets[c.Budget]
	switch {
	case p == nil:
		return Result{Code: CodeUnknownBudget}
	case !p.matchesRevision(c.Expect):
		return p.conflictResult()
	case len(c.Edits) > 0:
		return s.editKeys(p, c.Edits)
	case !s.acceptsKeys(p, c):
		return Result{Code: CodeKeyNotAllowed, Detail: unexpectedKey(c.Keys[0].Key)}
	}
	b := p.definition()
	b.Keyed = true // see acceptsKeys
	var changes []keys.Change
	for _, k := range c.Keys {
		k = budget.KeySettings{}.Merge(k, c.Fields)
		old := p.settings.Get(k.Key)
		if err := s.validateKey(b, old, k); err != nil {
			return Result{Code: CodeInvalid, Detail: "key " + budget.Quote(k.Key) + ": " + oneLine(err)}
		}
		if next := s.mergeKey(p, old, k, c.Fields); !next.Equal(old) {
			changes = append(changes, keys.Change{Key: k.Key, Settings: next})
		}
	}
	res := s.changeKeys(p, changes, p.states...)
	if res.Code == CodeDone && c.Fields&budget.KeyRecord != 0 {
		s.storeKeyRecords(p, c.Keys, changes, &res)
	} else if res.Code == CodeDone && p.settings.HasRecords() {
		s.recordSetKeys(p, c, changes)
	}
	return res
}

// mergeKey returns a key's settings with some fields replaced by those of k, which is valid.
func (s *State) mergeKey(
	p *policy, old *keys.Settings, k budget.KeySettings, fields budget.KeyFields,
) *keys.Settings {
	plan, block, overrides := old.Plan(), old.Block(), old.Overrides()
	if fields&budget.KeyPlan != 0 {
		plan = k.Plan
	}
	switch until := s.expiryAfter(k.BlockedFor); {
	case fields&budget.KeyBlock == 0:
	case !k.Blocked:
		block = nil
	case block == nil || block.Until() != until:
		block = keys.NewOverride(p.Name, keys.OverrideItem{Key: k.Key, Until: until})
	}
	if fields&budget.KeyOverrides != 0 {
		overrides = nil
		if !k.Clears(fields) {
			overrides = p.dormantOverrides(old)
		}
		for _, want := range k.Overrides {
			i, _ := want.Find(p.Limits)
			l := p.states[i]
			a := want.Resolve(l.Definition())
			o := l.NewOverride(old.Override(l.Lineage()),
				k.Key, a.Amount, a.Burst, s.expiryAfter(want.For))
			overrides = append(overrides, o)
		}
	}
	return keys.NewSettings(plan, block, overrides)
}

// changeKeys applies new settings to distinct keys, if there is capacity for all of them. The
// changes affect the given limits.
func (s *State) changeKeys(p *policy, changes []keys.Change, limits ...*ledger.Limit) Result {
	if len(changes) == 0 {
		return Result{Code: CodeDone, Revision: p.revision}
	}
	if s.version.has(featureKeySettings) { // before that, MaxOverrides applies
		if resource, bound := s.keys.Exceeds(p.settings, changes); resource != "" {
			return tableFull(resource, bound)
		}
	}
	if bound := s.keys.MaxNetworkChanges(); p.changesNetworkRate(changes) &&
		s.ledger.NetworkChanges() >= bound {
		return tableFull("recent changes of networks", bound)
	}
	changed := make([]string, len(changes))
	for i, c := range changes {
		s.changeKey(p, c.Key, c.Settings)
		changed[i] = c.Key
	}
	s.reviseKeys(p, changed)
	return Result{Code: CodeDone, Revision: p.revision, Changed: true, Keys: len(changed),
		Complies: s.ledger.RemainingTTL(limits...)}
}

// validateKey validates the settings of a key of b by the rules of the cluster's version. The key
// may keep the plan of its old settings, even if that is dormant.
func (s *State) validateKey(b budget.Budget, old *keys.Settings, k budget.KeySettings) error {
	if k.Plan == old.Plan() {
		k.Plan = ""
	}
	if s.version.has(featurePacedBuckets) {
		return k.Validate(b)
	}
	return k.ValidateUnpaced(b)
}
