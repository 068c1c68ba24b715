package documents

import (
	"path"
	"slices"

	"github.com/leased-io/leased/budget"
)

// KeyMerger merges the keys of one Write.
type KeyMerger struct {
	w      Write
	set    Set
	source string // the ID of the document
	limits Limits
	// successors has, for each limit of the text, the index in limits of its counterpart, or -1.
	successors []int
	t          budget.Instant
}

// KeyMerger returns the merger of w's keys at t. limits are those that the budget has after the
// merge, followed by the dormant ones.
func (m *Merged) KeyMerger(w Write, limits Limits, t budget.Instant) *KeyMerger {
	var all budget.Budget
	for _, l := range limits {
		all.Limits = append(all.Limits, l.Limit)
	}
	// Version 9 keeps no document for a file's earlier name, although entries may refer to it.
	set := Set{Documents: slices.Clone(m.Set.Documents)}
	for _, name := range w.Source.earlierNames() {
		set.Documents = append(set.Documents, Document{Kind: w.Source.Kind, Name: name})
	}
	return &KeyMerger{w: w, set: set, source: m.Document.id(), limits: limits, t: t,
		successors: budget.CarryOver(budget.Budget{Limits: w.Budget.Limits}, all)}
}

// ChangesUnlisted reports whether the write can change keys that it has never listed.
func (w Write) ChangesUnlisted() bool {
	return w.Fields != 0 && (w.PruneKeys || w.Prune && w.Unblock)
}

// Effect is the most notable thing that a write does to the settings that a key has.
type Effect uint8

// The effects, from the least to the most notable.
const (
	Unchanged Effect = iota
	Changed
	// Dropped says that the key loses a setting which the text no longer has.
	Dropped
	// Unblocked says that the key loses a block, or an override of 0, because of the text.
	Unblocked
	// Pruned says that the key loses a setting because of Write.PruneKeys.
	Pruned
	// Lifted says that the key loses a block, or an override of 0, because of Write.Unblock.
	Lifted
)

// KeyChange is a change of one key's settings.
type KeyChange struct {
	Before, After budget.KeySettings
	Effect        Effect
	// Fields are those that the write changes. An edit of the definition may change others.
	Fields budget.KeyFields
}

// MergedKey is the result of KeyMerger.Merge.
type MergedKey struct {
	Edit KeyEdit
	// Entries are those after the edit.
	Entries Entries
	Effect  Effect
	Fields  budget.KeyFields // that change
	// Kept are the settings of others that stay, against what the author of the text may expect.
	Kept []Origin
}

// Merge returns what becomes of a key's entries. text has only a key unless the source lists it.
func (m *KeyMerger) Merge(entries Entries, text budget.KeySettings, isListed bool) MergedKey {
	merged, wanted := MergedKey{Edit: KeyEdit{Key: text.Key}}, m.entriesOf(text)
	edit := &merged.Edit
	for _, e := range entries {
		if m.removes(entries, e, wanted.index(m.source, e.Setting) >= 0) {
			edit.Remove = append(edit.Remove, Entry{Source: e.Source, Setting: e.Setting})
		}
	}
	for _, e := range wanted {
		if e = m.rank(entries, e); !slices.Contains(entries, e) {
			edit.Put = append(edit.Put, e)
		}
	}
	var kept Entries
	for _, e := range entries.Apply(*edit, m.t).InForce(m.t) {
		isWanted := wanted.index(m.source, e.Setting) >= 0
		wasOwn := entries.index(m.source, e.Setting) >= 0
		switch {
		case isWanted && (!e.denies() || wanted[wanted.index(m.source, e.Setting)].denies()):
		case m.prunes(e, isListed):
			edit.Put = append(edit.Put, Entry{Setting: e.Setting, Value: Value{None: true}})
			merged.Effect = max(merged.Effect, Pruned)
			if e.denies() {
				merged.Effect = Lifted
			}
		case wasOwn || e.denies() && (isListed || m.w.ChangesUnlisted()) || m.isSibling(e):
			kept = append(kept, e)
		}
	}
	merged.Entries, merged.Kept = entries.Apply(*edit, m.t), m.set.KeyOrigins(kept, m.limits, m.t)
	for _, e := range slices.Concat(edit.Remove, edit.Put) {
		effect := m.effect(entries.winner(e.Setting, m.t), merged.Entries.winner(e.Setting, m.t))
		if effect != Unchanged {
			merged.Effect, merged.Fields = max(merged.Effect, effect), merged.Fields|e.Setting.Field
		}
	}
	return merged
}

// removes reports whether the write removes an entry, whose setting the text has or lacks.
func (m *KeyMerger) removes(entries Entries, e Entry, isWanted bool) bool {
	if e.Source == m.source {
		return !isWanted && m.w.Source.Name != "" // two inputs without a name may be unrelated
	}
	// A file that has got a name, or has moved, takes over the entries that it repeats.
	if !isWanted || entries.index(m.source, e.Setting) >= 0 || !m.isSibling(e) {
		return false
	}
	own, other := m.w.Source, m.set.sourceOf(e.Source)
	return other.isFileOf(own) || !own.Named && path.Base(other.Name) == path.Base(own.Name)
}

// effect compares the winners of a setting.
func (m *KeyMerger) effect(before, after Entry) Effect {
	if i := m.limits.index(before.Setting.Lineage); i >= 0 { // it may be from an earlier limit
		l, v := m.limits[i].Limit, &before.Value
		if v.resolve(l) == after.Value.resolve(l) {
			v.Amount, v.Burst, v.Per = after.Value.Amount, after.Value.Burst, after.Value.Per
		}
	}
	switch {
	case before.Value == after.Value:
		return Unchanged
	case before.denies() && !after.denies():
		return Unblocked
	case after.Value.None:
		return Dropped
	}
	return Changed
}

// entriesOf returns the entries of a key's text, without revisions. It omits the overrides of
// limits that the budget has never had.
func (m *KeyMerger) entriesOf(text budget.KeySettings) (entries Entries) {
	if text.Plan != "" {
		entries = append(entries, Entry{Source: m.source, Setting: PlanSetting,
			Value: Value{Plan: text.Plan}, Digest: hash(text.Plan)})
	}
	if text.Blocked {
		entries = append(entries, Entry{Source: m.source, Setting: BlockSetting, For: text.BlockedFor,
			Digest: hash(text.BlockedFor)})
	}
	for _, o := range text.Overrides {
		if i, err := o.Find(m.w.Budget.Limits); err == nil && m.successors[i] >= 0 {
			l := m.limits[m.successors[i]]
			v := Value{Amount: o.Amount, Burst: o.Burst, Per: o.Per}
			if o.Kind == budget.KindSlots { // its period is a timeout, by which no amount is scaled
				v.Per = 0
			}
			entries = append(entries, Entry{Source: m.source, Setting: OverrideSetting(l.Lineage),
				Value: v.For(l.Limit), For: o.For, Digest: hash(o.Amount, o.Burst, o.For)})
		}
	}
	return entries
}

// rank returns the entry to store for a setting of the text. It has no revision if it is an edit.
func (m *KeyMerger) rank(entries Entries, e Entry) Entry {
	// A file does not undo an emergency block. Its entry applies when that block ends.
	edited := e
	edited.Yields = (!e.denies() || e.isTemporary()) && !m.unblocks(e, true)
	last := entries.index(e.Source, e.Setting)
	if last < 0 { // a file that has moved repeats what its earlier path has said
		last = slices.IndexFunc(entries, func(other Entry) bool {
			return other.Setting == e.Setting && other.Digest == e.Digest && m.isSibling(other)
		})
	}
	if last < 0 || entries[last].Digest != e.Digest {
		return edited
	}
	e.Revision, e.Value.Until = entries[last].Revision, entries[last].Value.Until
	isRenewed := m.w.Renew
	if e.For > 0 { // it starts once, and has expired unless its end is known
		e.Value.Until, e.For = max(1, e.Value.Until), 0
		isRenewed = !edited.Yields && !e.denies() && !e.hasExpired(m.t) &&
			entries.winner(e.Setting, m.t).denies()
	}
	if isRenewed && e.Revision < entries.outranked(edited, m.t) {
		e.Revision, e.Yields = 0, edited.Yields
	}
	return e
}

// isSibling reports whether an entry is from another unnamed source of the writer's kind, which may
// be the same file at an earlier path.
func (m *KeyMerger) isSibling(e Entry) bool {
	if e.Source == "" || e.Source[0] != m.source[0] {
		return false
	}
	own, other := m.w.Source, m.set.sourceOf(e.Source)
	return (e.Source != m.source || own.Name == "") && !other.Named && (!own.Named ||
		other.Name == "" || other.isFileOf(own) || path.Base(other.Name) == path.Base(own.Path))
}

// prunes reports whether the write removes a setting of others that the text lacks.
func (m *KeyMerger) prunes(e Entry, isListed bool) bool {
	if e.denies() {
		return !e.isTemporary() && m.unblocks(e, isListed)
	}
	return m.w.PruneKeys && m.w.Fields&e.Setting.Field != 0 && !e.isTemporary()
}

func (m *KeyMerger) unblocks(e Entry, isListed bool) bool {
	return m.w.Unblock && m.w.Fields&e.Setting.Field != 0 && (isListed || m.w.ChangesUnlisted())
}
