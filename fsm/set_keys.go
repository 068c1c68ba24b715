package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// SetKeys replaces some fields of the settings of some keys of a budget, for all of the keys or for
// none. Result.Keys counts the keys whose settings changed.
type SetKeys struct {
	Budget string `cbor:"1,keyasint"`
	// Keys has 1..MaxKeysPerCommand different keys.
	Keys []budget.KeySettings `cbor:"2,keyasint"`
	// Fields are the fields to replace: at least one. The other fields of Keys are ignored.
	Fields budget.KeyFields `cbor:"3,keyasint"`
	// Expect is the revision that the budget must have; 0 stands for any.
	Expect uint64 `cbor:"4,keyasint,omitempty"`
}

// Bounds of key settings. A command that would exceed a capacity is refused with CodeFull.
const (
	// MaxKeysPerCommand keeps the time that one SetKeys holds the state to a few milliseconds.
	MaxKeysPerCommand = 1000
	// MaxKeys bounds the keys with settings in all budgets together. One budget may have all of them.
	MaxKeys = 2_000_000
	// ExtraBlockedKeys is the capacity beyond MaxKeys that only blocks may use.
	ExtraBlockedKeys = 100_000
	// MaxKeyOverrides bounds the overrides of all keys in all budgets. Blocks may exceed it.
	MaxKeyOverrides = 2 * MaxKeys
)

// Validate returns the first field of c that is not allowed, whatever the state is, as a
// *budget.FieldError.
func (c SetKeys) Validate() error {
	refuse := func(field string, value any, allowed string) error {
		return &budget.FieldError{Field: field, Value: fmt.Sprint(value), Allowed: allowed}
	}
	switch {
	case len(c.Keys) < 1 || len(c.Keys) > MaxKeysPerCommand:
		return refuse("keys", len(c.Keys), fmt.Sprintf("1..%d keys", MaxKeysPerCommand))
	case c.Fields == 0 || c.Fields&^budget.KeyAll != 0:
		return refuse("fields", c.Fields, "at least one of plan, block and overrides")
	case c.Expect == ExpectAbsent:
		return refuse("expect", "absent", "a revision: keys are set in a budget that exists")
	}
	seen := make(map[string]bool, len(c.Keys))
	for _, k := range c.Keys {
		if err := budget.ValidateKey(true, k.Key); err != nil {
			return err
		}
		if seen[k.Key] {
			return refuse("key", budget.Quote(k.Key), "each key once")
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
	case !p.matches(c.Expect):
		return p.conflict()
	case !p.Keyed:
		return Result{Code: CodeKeyNotAllowed,
			Detail: fmt.Sprintf("key: is %.40q, and the budget has no keys", c.Keys[0].Key)}
	}
	b := p.asPut()
	var changes []keyEntry
	for _, k := range c.Keys {
		k = budget.KeySettings{}.Merge(k, c.Fields)
		if err := k.Validate(b); err != nil {
			return Result{Code: CodeInvalid, Detail: fmt.Sprintf("key %.40q: %s", k.Key, oneLine(err))}
		}
		old := p.settings.get(k.Key)
		if next := s.mergeKey(p, old, k, c.Fields); !next.equal(old) {
			changes = append(changes, keyEntry{k.Key, next})
		}
	}
	return s.changeKeys(p, changes, p.states...)
}

// mergeKey returns a key's settings with some fields replaced by those of k, which is valid.
func (s *State) mergeKey(
	p *policy, old *keySettings, k budget.KeySettings, fields budget.KeyFields,
) *keySettings {
	next := old.value()
	if fields&budget.KeyPlan != 0 {
		next.plan = k.Plan
	}
	switch until := s.expiryAfter(k.BlockedFor); {
	case fields&budget.KeyBlock == 0:
	case !k.Blocked:
		next.block = nil
	case next.block == nil || next.block.until != until:
		next.block = &override{budget: p.Name, key: k.Key, until: until}
	}
	if fields&budget.KeyOverrides != 0 {
		next.overrides = nil
		for _, want := range k.Overrides {
			i, _ := want.Find(p.Limits)
			l := p.states[i]
			a := want.Resolve(l.asPut())
			o := l.newOverride(k.Key, a.Amount, a.Burst, s.expiryAfter(want.For))
			if was := old.override(l.lineage); l.sameOverride(was, o) {
				o = was
			}
			next.overrides = append(next.overrides, o)
		}
		slices.SortFunc(next.overrides, byLineage)
	}
	return next.orNil()
}

// changeKeys puts new settings of different keys into force, if there is capacity for all of them.
// The changes affect the given limits.
func (s *State) changeKeys(p *policy, changes []keyEntry, limits ...*limit) Result {
	if len(changes) == 0 {
		return Result{Code: CodeDone, Revision: p.revision}
	}
	if refused, is := s.refuseKeys(p, changes); is {
		return refused
	}
	keys := make([]string, len(changes))
	for i, e := range changes {
		s.changeKey(p, e.key, e.settings)
		keys[i] = e.key
	}
	s.reviseKeys(p, keys)
	return Result{Code: CodeDone, Revision: p.revision, Changed: true, Keys: len(keys),
		Complies: s.outstanding(limits...)}
}

// refuseKeys refuses changes that exceed a capacity. Blocks may use the extra capacity, and need
// none for a key that has settings already.
func (s *State) refuseKeys(p *policy, changes []keyEntry) (refused Result, is bool) {
	if !s.version.has(featureKeySettings) {
		return Result{}, false // MaxOverrides applies
	}
	keys, overrides := s.keyTotals.keys, s.keyTotals.overrides
	var addsKey, addsBlockedKey, addsAmount bool
	for _, e := range changes {
		old := p.settings.get(e.key)
		switch {
		case e.settings == nil:
			keys--
		case old == nil && e.settings.onlyBlocks():
			keys, addsBlockedKey = keys+1, true
		case old == nil:
			keys, addsKey = keys+1, true
		}
		overrides += len(e.settings.value().overrides) - len(old.value().overrides)
		for o := range e.settings.all() {
			addsAmount = addsAmount || o.amount > 0 && old.override(o.lineage) == nil
		}
	}
	switch most, withBlocks := s.keyCapacity(); {
	case addsKey && keys > most:
		return full("keys", most), true
	case addsBlockedKey && keys > withBlocks:
		return full("keys", withBlocks), true
	case addsAmount && overrides > most*(MaxKeyOverrides/MaxKeys):
		return full("overrides", most*(MaxKeyOverrides/MaxKeys)), true
	}
	return Result{}, false
}

// keyCapacity returns how many keys may have settings, and how many with the capacity for blocks.
func (s *State) keyCapacity() (most, withBlocks int) {
	most = cmp.Or(s.keyTotals.capacity, MaxKeys)
	return most, most + most/(MaxKeys/ExtraBlockedKeys)
}
