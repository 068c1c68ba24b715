package fsm

import (
	"fmt"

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

func (s *State) setKeys(*SetKeys) Result { return Result{Code: CodeUnknownBudget} }
