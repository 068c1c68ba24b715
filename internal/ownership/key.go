package ownership

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// KeyText is what a source says about one key.
type KeyText struct {
	// Settings are canonical, and empty if the source does not list the key.
	Settings budget.KeySettings
	IsListed bool
	// IsRepeated says that the source has written these settings before, but without a record.
	IsRepeated bool
	// IsAdopted says that the source only records its text, because it is a Guest of the budget.
	IsAdopted bool
	// Fields are those that the source has columns for. Prune and Unblock change no others.
	Fields budget.KeyFields
}

// keyMerge is the state of one MergeKey.
type keyMerge struct {
	Writer
	KeyText
	source  string
	records record
}

// version is one setting of a key, as the cluster or the source has it. The zero version is absent.
type version struct {
	setting
	text                 string // like value, but with the duration
	isBlock, isTemporary bool
}

// choice is what becomes of one setting.
type choice uint8

const (
	keep choice = iota
	write
	remove
)

// MergeKey returns the settings and the record that a key has after the source has written text.
// The settings in current are canonical for the same budget as those of text.
func (w Writer) MergeKey(current budget.KeySettings, text KeyText) budget.KeySettings {
	if current.Record == "" && text.Settings.Empty() && !w.Prune && !w.Unblock {
		return current // most keys of a large budget, without the cost of hashing
	}
	m := keyMerge{w, text, sourceID(w.Kind, w.Name), parseRecord(current.Record)}
	next, want := current, text.Settings
	if m.choose(budget.KeyPlan, planVersion(current), planVersion(want)) != keep {
		next.Plan = want.Plan
	}
	if m.choose(budget.KeyBlock, blockVersion(current), blockVersion(want)) != keep {
		next.Blocked, next.BlockedFor = want.Blocked, want.BlockedFor
	}
	next.Overrides = nil
	for _, o := range current.Overrides {
		if m.choose(budget.KeyOverrides, overrideVersion(current, o), overrideVersion(want, o)) == keep {
			next.Overrides = append(next.Overrides, o)
		}
	}
	var own record
	for _, o := range want.Overrides {
		old, wanted := overrideVersion(current, o), overrideVersion(want, o)
		if m.choose(budget.KeyOverrides, old, wanted) == write {
			next.Overrides = append(next.Overrides, o)
		}
		own = append(own, entry{m.source, wanted.id, wanted.text, wanted.value})
	}
	for _, v := range [...]version{planVersion(want), blockVersion(want)} {
		if v.id != "" {
			own = append(own, entry{m.source, v.id, v.text, v.value})
		}
	}
	// A file takes over the entries of another file of its kind, which may be its earlier path.
	others := slices.DeleteFunc(m.records, func(e entry) bool {
		return e.source == m.source || e.is(w.Kind) && (w.Prune || own.find(w.Kind, e.name) != entry{})
	})
	next.Record = append(own, others...).encode(budget.MaxKeyRecordLen)
	return next
}

// choose decides about one setting.
func (m *keyMerge) choose(field budget.KeyFields, current, want version) choice {
	if m.IsAdopted {
		return keep
	}
	owners := m.records.owners(current.setting)
	isOwn := m.Name != "" && len(owners) == 1 && owners[0].source == m.source
	mayLift := !current.isBlock || isOwn ||
		m.Unblock && (m.IsListed || m.Prune) && m.Fields&field != 0 &&
			(!current.isTemporary || field == budget.KeyOverrides && want.id != "")
	if want.id == "" {
		mayRemove := !current.isTemporary && m.Fields&field != 0 && (m.Prune || current.isBlock)
		if current.id != "" && (isOwn || mayRemove && mayLift) {
			return remove
		}
		return keep
	}
	last := m.records.find(m.Kind, want.id)
	switch {
	case !mayLift && (!want.isBlock || want.isTemporary):
		return keep
	case want.isTemporary && last == (entry{}) && (m.IsRepeated || current.value == want.value):
		return keep // it has started before the cluster kept records
	case m.records.isDue(m.Writer, want.id, want.text, current.setting), m.Force && !want.isTemporary:
		return write
	case current.id == "" && field == budget.KeyOverrides && !want.isBlock && !want.isTemporary:
		return write // an operator's override has replaced it, and has ended
	}
	return keep
}

func planVersion(k budget.KeySettings) version {
	if k.Plan == "" {
		return version{}
	}
	s := settingsOfKey(budget.KeySettings{Plan: k.Plan})[0]
	return version{setting: s, text: s.value}
}

func blockVersion(k budget.KeySettings) version {
	if !k.Blocked {
		return version{}
	}
	s := settingsOfKey(budget.KeySettings{Blocked: true, BlockedFor: k.BlockedFor})[0]
	return version{s, hash(k.BlockedFor), true, k.BlockedFor > 0}
}

// overrideVersion returns k's override of the limit that like names.
func overrideVersion(k budget.KeySettings, like budget.KeyOverride) version {
	for _, o := range k.Overrides {
		if o.Selector() == like.Selector() {
			return version{overrideSetting(o), hash(o.Amount, o.Burst, o.For), o.Amount == 0, o.For > 0}
		}
	}
	return version{}
}

// CarryOverride returns a key's record after an edit of the budget has converted an override, so
// that its owners keep it.
func CarryOverride(keyRecord string, from, to budget.KeyOverride) string {
	r, old, next := parseRecord(keyRecord), overrideSetting(from), overrideSetting(to)
	for i, e := range r {
		if e.name == old.id && e.value == old.value && old != next {
			// The text counts as changed, so that the source writes its own amount again.
			r[i] = entry{e.source, next.id, next.id, next.value}
		}
	}
	return r.encode(budget.MaxKeyRecordLen)
}

// KeyOrigins returns the origin of each setting of a key of b.
func KeyOrigins(b budget.Budget, k budget.KeySettings) (origins []Origin) {
	r := parseRecord(k.Record)
	for _, s := range settingsOfKey(k) {
		origins = append(origins, originOf(b, s, r.owners(s)))
	}
	return origins
}

// IsFromOtherFile reports whether another source of w's kind owns a setting of a key. It may be an
// earlier path of w's file.
func (w Writer) IsFromOtherFile(k budget.KeySettings) bool {
	if k.Record == "" {
		return false
	}
	r, own := parseRecord(k.Record), sourceID(w.Kind, w.Name)
	return slices.ContainsFunc(r, func(e entry) bool {
		return e.is(w.Kind) && e.source != own && lookup(settingsOfKey(k), e.name).value == e.value
	})
}
