package keys

import (
	"cmp"
	"iter"
	"slices"
)

// Settings are the plan, the block and the overrides of one key. They are immutable, because
// snapshots and other keys share them. A nil pointer represents empty settings, and every exported
// method accepts it.
type Settings struct {
	plan      string
	block     *Override   // of the whole key; its lineage and amount are 0
	overrides []*Override // sorted by lineage
}

// NewSettings returns the given settings, or nil if they are empty. It keeps overrides, and sorts
// the slice by lineage unless it is sorted already.
func NewSettings(plan string, block *Override, overrides []*Override) *Settings {
	if plan == "" && block == nil && len(overrides) == 0 {
		return nil
	}
	if !slices.IsSortedFunc(overrides, byLineage) { // a snapshot may be reading a sorted slice
		slices.SortFunc(overrides, byLineage)
	}
	return &Settings{plan, block, overrides}
}

func byLineage(o, p *Override) int { return cmp.Compare(o.lineage, p.lineage) }

// Plan returns the name of the key's plan, or "".
func (k *Settings) Plan() string {
	if k == nil {
		return ""
	}
	return k.plan
}

// Block returns the block of the whole key, or nil.
func (k *Settings) Block() *Override {
	if k == nil {
		return nil
	}
	return k.block
}

// Overrides returns the key's overrides, by lineage. The caller must not modify the slice.
func (k *Settings) Overrides() []*Override {
	if k == nil {
		return nil
	}
	return k.overrides
}

// Override returns the key's override of a lineage, or nil.
func (k *Settings) Override(lineage uint64) *Override {
	for _, o := range k.Overrides() {
		if o.lineage == lineage {
			return o
		}
	}
	return nil
}

// With returns a copy of k in which o replaces the override of a lineage, or the block if lineage
// is 0. A nil o removes it.
func (k *Settings) With(lineage uint64, o *Override) *Settings {
	if lineage == 0 {
		return NewSettings(k.Plan(), o, k.Overrides())
	}
	overrides := slices.DeleteFunc(slices.Clone(k.Overrides()),
		func(o *Override) bool { return o.lineage == lineage })
	if o != nil {
		overrides = append(overrides, o)
	}
	return NewSettings(k.Plan(), k.Block(), overrides)
}

// Equal compares blocks and overrides by identity: a command reuses those that it does not change.
func (k *Settings) Equal(other *Settings) bool {
	return k.Block() == other.Block() && k.SameAmounts(other)
}

// SameAmounts is like Equal, but ignores blocks.
func (k *Settings) SameAmounts(other *Settings) bool {
	return k.Plan() == other.Plan() && slices.Equal(k.Overrides(), other.Overrides())
}

// all yields the block and the overrides.
func (k *Settings) all() iter.Seq[*Override] {
	return func(yield func(*Override) bool) {
		if k == nil || k.block != nil && !yield(k.block) {
			return
		}
		for _, o := range k.overrides {
			if !yield(o) {
				return
			}
		}
	}
}

// has reports whether o is the key's block or one of its overrides.
func (k *Settings) has(o *Override) bool {
	return k != nil && (k.block == o || slices.Contains(k.overrides, o))
}

// onlyBlocks reports whether the settings have no plan, and no override with a positive amount.
func (k *Settings) onlyBlocks() bool {
	return k.plan == "" &&
		!slices.ContainsFunc(k.overrides, func(o *Override) bool { return o.amount > 0 })
}
