package keys

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/keymatch"
)

// resolution is what a table needs to find the settings of an account by the rules of package
// keymatch. It is derived state, which snapshots omit.
type resolution struct {
	byName   bool // false before cluster version 9, when an account has only its own settings
	template budget.Template
	// byNetwork is false before cluster version 10, when only the block of a network applies to its
	// members.
	byNetwork bool
	// pinnedAccount has the settings pinned in place of its own: see Pin.
	pinnedAccount string
	pinned        *Settings
}

// ResolveByName makes the settings of names and networks apply to their accounts, in a budget with
// the given key template.
func (t *Table) ResolveByName(template budget.Template) { t.byName, t.template = true, template }

// ResolveByNetwork makes the plans and overrides of networks apply to their members.
func (t *Table) ResolveByNetwork() { t.byNetwork = true }

// Effective returns the settings that apply to an account, or nil. The table may be nil.
func (t *Table) Effective(account string) *Settings {
	if t == nil {
		return nil
	}
	return t.resolve(account, t.byNetwork)
}

// Own is Effective without the plans and overrides of the networks that contain the account.
func (t *Table) Own(account string) *Settings { return t.resolve(account, false) }

func (t *Table) resolve(account string, byNetwork bool) *Settings {
	k, pinned := t.index[account], t.pinnedAccount == account && account != ""
	if pinned {
		k = t.pinned
	}
	if !t.byName || len(t.index) == 0 {
		return k
	}
	for _, source := range t.names.AppendSources(make([]keymatch.Source, 0, 4), t.template, account) {
		switch other := t.index[source.Key]; {
		case source.Wider && byNetwork:
			k = k.inherit(other, source.Block, source.HasAmounts(k.Plan())).withZerosOf(other)
		case !pinned:
			k = k.inherit(other, source.Block, !source.Wider)
		}
	}
	return k
}

// Name returns the key whose change, besides that of a network, concerns an account.
func (t *Table) Name(account string) string {
	if !t.byName {
		return account
	}
	return keymatch.Name(t.template, account)
}

// Sources returns the other keys whose settings apply to an account, in order of precedence.
func (t *Table) Sources(account string) (keys []string) {
	for _, source := range t.names.AppendSources(nil, t.template, account) {
		if t.byName && t.index[source.Key] != nil && (t.byNetwork || !source.Wider || source.Block) {
			keys = append(keys, source.Key)
		}
	}
	return keys
}

// Pin makes Own return k for one account until Unpin. After a change of the table, it lets
// the ledger refill each affected token bucket at its previous rate.
func (t *Table) Pin(account string, k *Settings) { t.pinnedAccount, t.pinned = account, k }

// Unpin reverses Pin.
func (t *Table) Unpin() { t.pinnedAccount, t.pinned = "", nil }

// inherit returns k with the fields that it lacks taken from other, and with the longer block. It
// ignores the block of other unless blocks is set, and its plan and overrides unless amounts is.
func (k *Settings) inherit(other *Settings, blocks, amounts bool) *Settings {
	switch {
	case other == nil:
		return k
	case k == nil && (blocks || other.block == nil) &&
		(amounts || other.plan == "" && len(other.overrides) == 0):
		return other
	}
	block := k.Block()
	if b := other.block; blocks && b != nil &&
		(block == nil || block.until != 0 && (b.until == 0 || b.until > block.until)) {
		block = b
	}
	if !amounts {
		return NewSettings(k.Plan(), block, k.Overrides())
	}
	overrides := slices.Clone(k.Overrides())
	for _, o := range other.overrides {
		if k.Override(o.lineage) == nil {
			overrides = append(overrides, o)
		}
	}
	return NewSettings(cmp.Or(k.Plan(), other.plan), block, overrides)
}

// withZerosOf returns k with a network's overrides of 0, which outrank any positive amount.
func (k *Settings) withZerosOf(network *Settings) *Settings {
	for _, o := range network.Overrides() {
		if own := k.Override(o.lineage); o.amount == 0 && (own == nil || own.amount > 0) {
			k = k.With(o.lineage, o)
		}
	}
	return k
}

// indexFields adds the fields of a key's settings to the index of names, or removes them.
func (t *Table) indexFields(key string, k *Settings, present bool) {
	if k.Plan() != "" {
		t.names.Set(key, keymatch.Plan, present)
	}
	for o := range k.all() {
		t.names.Set(key, keymatch.Override(o.lineage, o.amount), present) // or keymatch.Block
	}
}
