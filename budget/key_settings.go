package budget

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// KeySettings are all settings of one key of a budget. With only Key set, the key has none.
//
// A limit has the first amount in this order for the key: a block of the key, a block for all
// keys, the key's override, the plan's amount, an override for all keys, the budget's amount.
//
// The settings of a key apply in every alternative of a rule, those of an IPv6 address apply to the
// network that counts it, and those of a network to its members. A network's override of 0
// outranks their own amounts.
type KeySettings struct {
	Key string `json:"key" cbor:"1,keyasint"`
	// Plan names a plan of the budget. Empty means none.
	Plan string `json:"plan,omitempty" cbor:"2,keyasint,omitempty"`
	// Blocked blocks the key on every limit of the budget, including limits that are added later.
	Blocked bool `json:"blocked,omitempty" cbor:"3,keyasint,omitempty"`
	// BlockedFor is the remaining duration of the block: 0..MaxPer. 0 means until it is unblocked.
	BlockedFor time.Duration `json:"blocked_for,omitempty" cbor:"4,keyasint,omitempty"`
	// Overrides has at most one override for each limit.
	Overrides []KeyOverride `json:"overrides,omitempty" cbor:"5,keyasint,omitempty"`
	// Record says which configuration has written which setting, like Source.Record. It is no setting:
	// it outlives them, only KeyRecord selects it, and Empty and Equal ignore it.
	Record string `json:"record,omitempty" cbor:"6,keyasint,omitempty"`
}

// KeyOverride is a key's own amount of one limit.
type KeyOverride struct {
	LimitAmount
	// For is the remaining duration of the override: 0..MaxPer. 0 means until it is cleared.
	For time.Duration `json:"for,omitempty" cbor:"6,keyasint,omitempty"`
}

// KeyFields is a set of the fields of KeySettings.
type KeyFields uint8

// The fields of KeySettings. KeyBlock stands for Blocked and BlockedFor, and KeyAll for all
// settings.
const (
	KeyPlan KeyFields = 1 << iota
	KeyBlock
	KeyOverrides
	KeyRecord

	KeyAll = KeyPlan | KeyBlock | KeyOverrides
)

// Empty reports whether the key has no settings.
func (k KeySettings) Empty() bool { return k.Plan == "" && !k.Blocked && len(k.Overrides) == 0 }

// Clears reports whether writing the given fields of k removes all settings of the key. Only such a
// write also removes its dormant overrides.
func (k KeySettings) Clears(fields KeyFields) bool { return fields&KeyAll == KeyAll && k.Empty() }

// Merge returns k with the given fields replaced by those of next.
func (k KeySettings) Merge(next KeySettings, fields KeyFields) KeySettings {
	k.Key = next.Key
	if fields&KeyPlan != 0 {
		k.Plan = next.Plan
	}
	if fields&KeyBlock != 0 {
		k.Blocked, k.BlockedFor = next.Blocked, next.BlockedFor
	}
	if fields&KeyOverrides != 0 {
		k.Overrides = next.Overrides
	}
	if fields&KeyRecord != 0 {
		k.Record = next.Record
	}
	return k
}

// Validate returns every problem of k as settings of a key of b, each a *FieldError, joined, or
// nil.
func (k KeySettings) Validate(b Budget) error { return k.validate(b, true) }

// ValidateUnpaced is Validate before cluster version 8, when no override could make a limit Paced.
func (k KeySettings) ValidateUnpaced(b Budget) error { return k.validate(b, false) }

func (k KeySettings) validate(b Budget, allowPaced bool) error {
	if err := ValidateKey(true, k.Key); err != nil {
		return err
	}
	if err := ValidateKey(b.Keyed || b.Template != "", k.Key); err != nil {
		return err
	}
	found := textProblems("record", k.Record, MaxKeyRecordLen)
	if _, ok := b.Plan(k.Plan); !ok && k.Plan != "" {
		found = append(found, &FieldError{Field: "plan", Value: Quote(k.Plan), Allowed: b.allowedPlan()})
	}
	if k.BlockedFor < 0 || k.BlockedFor > MaxPer || k.BlockedFor != 0 && !k.Blocked {
		found = append(found, &FieldError{Field: "blocked_for", Value: k.BlockedFor.String(),
			Allowed: "0s..400d, and only for a blocked key"})
	}
	amounts := make([]LimitAmount, len(k.Overrides))
	for i, o := range k.Overrides {
		if amounts[i] = o.LimitAmount; o.For < 0 || o.For > MaxPer {
			found = append(found, &FieldError{Field: fmt.Sprintf("limits[%d].for", i),
				Value: o.For.String(), Allowed: "0s..400d"})
		}
	}
	return joined(append(found, amountProblems("limits", amounts, b.Limits, allowPaced)...))
}

// allowedPlan names the budget's first plans, for an error.
func (b Budget) allowedPlan() string {
	const shown = 10
	if len(b.Plans) == 0 {
		return "none, since the budget has no plans"
	}
	var names []string
	for _, p := range b.Plans[:min(len(b.Plans), shown)] {
		names = append(names, p.Name)
	}
	if more := len(b.Plans) - shown; more > 0 {
		names = append(names, fmt.Sprintf("or %d more", more))
	}
	return "one of the budget's plans: " + strings.Join(names, ", ")
}

// Canonical returns a copy of k whose overrides are in the canonical order of b's limits, with
// period, kind and burst filled in. The cluster returns settings in this form.
func (k KeySettings) Canonical(b Budget) KeySettings {
	overrides := []KeyOverride(nil)
	for _, o := range k.Overrides {
		if i, p := o.find(b.Limits); p == nil && o.Problem(b.Limits[i].canonical()) == nil {
			o.LimitAmount = o.ResolveAmong(b.Limits[i].canonical(), b.Limits)
		}
		overrides = append(overrides, o)
	}
	slices.SortStableFunc(overrides, func(o, p KeyOverride) int { return o.compare(p.LimitAmount) })
	k.Overrides = overrides
	return k
}

// Equal reports whether k and m have the same key and settings, overrides in the same order.
func (k KeySettings) Equal(m KeySettings) bool {
	return k.Key == m.Key && k.Plan == m.Plan && k.Blocked == m.Blocked &&
		k.BlockedFor == m.BlockedFor && slices.Equal(k.Overrides, m.Overrides)
}
