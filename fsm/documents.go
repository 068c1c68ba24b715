package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/internal/documents"
)

// This file stores the results of merges, from version 10 on: a budget's documents, and the entries
// of its keys. A key has stored entries only while a source lists it, and its settings are then
// those of the winning entries.

// isMerged reports whether a command has the fields of version 10 that State.Merge sets.
func (c *Command) isMerged() bool {
	put := c.PutBudget
	return put != nil && (put.Documents != nil || len(put.Base)+len(put.Edits) > 0) ||
		c.SetKeys != nil && len(c.SetKeys.Edits) > 0
}

// validateMerged checks the fields that State.Merge sets.
func (c *PutBudget) validateMerged() error {
	return cmp.Or(cmp.Or(c.Documents, &documents.Set{}).Validate(), validateEdits(c.Edits))
}

// validateEdits checks that edits are well formed and sorted by key.
func validateEdits(edits []documents.KeyEdit) error {
	for i, edit := range edits {
		if i == MaxKeysPerCommand || i > 0 && edit.Key <= edits[i-1].Key {
			return fmt.Errorf("edits: must have at most %d keys, in order", MaxKeysPerCommand)
		}
		if err := edit.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// putMerged applies a PutBudget with documents.
func (s *State) putMerged(c *PutBudget) Result {
	old := s.budgets[c.Budget.Name]
	if !old.matchesRevision(c.Expect) || !bytes.Equal(c.Base, old.mergeBase()) {
		return old.conflictResult()
	}
	res := s.putBudget(&PutBudget{Budget: c.Budget})
	if res.Code != CodeDone {
		return res
	}
	p := s.budgets[c.Budget.Name]
	p.documents = *c.Documents
	if !res.Changed {
		s.reviseRecords(p)
	}
	// If the keys exceed the capacity, the leader's next merge repeats them, and reports that.
	edited := s.editKeys(p, c.Edits)
	res.Revision, res.Changed, res.Keys = p.revision, true, edited.Keys
	if !res.Created {
		res.Complies = max(res.Complies, edited.Complies)
	}
	return res
}

// mergeBase identifies what a merge of the definition reads. Unlike the revision, it ignores keys.
func (p *policy) mergeBase() []byte {
	if p == nil {
		return nil
	}
	sum := sha256.Sum256(encodeValues(p.definition(), p.documents))
	return sum[:digestSize]
}

func encodeValues(values ...any) []byte {
	data, _ := codec.Marshal(values) // the types of budgets cannot fail
	return data
}

// editKeys applies the edits of distinct keys, if there is capacity for all of them.
func (s *State) editKeys(p *policy, edits []documents.KeyEdit) Result {
	if !s.keys.HasRoomForEntries() && slices.ContainsFunc(edits,
		func(e documents.KeyEdit) bool { return len(e.Put) > 0 }) {
		return tableFull("bytes of the keys that sources list", keys.MaxEntryBytes)
	}
	var changes []keys.Change
	edited := make([]documents.Entries, len(edits))
	for i, edit := range edits {
		edited[i] = s.keyEntries(p, edit.Key).Apply(p.resolveEdit(edit, s.t), s.t)
		old := p.settings.Get(edit.Key)
		if next := p.settings.SettingsOf(edit.Key, edited[i].InForce(s.t)); !next.Equal(old) {
			changes = append(changes, keys.Change{Key: edit.Key, Settings: next})
		}
	}
	res := s.changeKeys(p, changes, p.states...)
	for i := 0; i < len(edits) && res.Code == CodeDone; i++ {
		s.keys.PutEntries(p.settings, edits[i].Key, edited[i])
	}
	return res
}

// resolveEdit returns an edit that fits the budget at t. It has the lineages of new limits and no
// unknown ones, and its overrides are amounts that their limits can have.
func (p *policy) resolveEdit(edit documents.KeyEdit, t budget.Instant) documents.KeyEdit {
	edit.Put = slices.Clone(edit.Put)
	for i := range edit.Put {
		e := &edit.Put[i]
		if at := e.Setting.Lineage - documents.NewLineage; at < uint64(len(p.states)) {
			e.Setting.Lineage = p.states[at].Lineage()
		}
		if at := p.limitIndex(e.Setting.Lineage); at >= 0 && !e.Value.None {
			e.Value = e.Value.For(p.states[at].Definition())
		}
		e.Value.Until = min(e.Value.Until, t.Add(MaxFor))
	}
	edit.Put = p.withoutUnknownLimits(edit.Put)
	return edit
}

func (p *policy) withoutUnknownLimits(entries documents.Entries) documents.Entries {
	return slices.DeleteFunc(entries, func(e documents.Entry) bool {
		return e.Setting.Lineage != 0 && !p.knowsLineage(e.Setting.Lineage)
	})
}

// keyEntries returns what all sources say about a key of a budget, which may be nil.
func (s *State) keyEntries(p *policy, key string) documents.Entries {
	switch {
	case p == nil:
		return nil
	case s.version.before10():
		return p.entriesWithRecord(nil, key, p.settings.Record(key), s.t)
	}
	return p.withoutUnknownLimits(p.settings.Entries(key).WithCommands(p.storedEntries(key), s.t))
}

// storedEntries returns the settings that a key has.
func (p *policy) storedEntries(key string) documents.Entries {
	return p.withoutUnknownLimits(p.settings.Get(key).Entries())
}

// recordCommand updates the entries of a key after a command has changed it, or has named settings.
func (s *State) recordCommand(p *policy, key string, named ...documents.KeySetting) {
	if s.version.before10() || p.settings.Record(key) == "" {
		return
	}
	s.keys.PutEntries(p.settings, key,
		p.settings.Entries(key).WithCommands(p.storedEntries(key), s.t, named...))
}

// recordSetKeys calls recordCommand after a SetKeys. A command repeats the overrides that it does
// not mean to change, so it names them only if it changes nothing.
func (s *State) recordSetKeys(p *policy, c *SetKeys, changes []keys.Change) {
	for _, k := range c.Keys {
		fields := c.Fields
		if len(changes) > 0 && changes[0].Key == k.Key {
			fields, changes = fields&^budget.KeyOverrides, changes[1:]
		}
		var named []documents.KeySetting
		for _, e := range p.storedEntries(k.Key) {
			if fields&e.Setting.Field != 0 {
				named = append(named, e.Setting)
			}
		}
		s.recordCommand(p, k.Key, named...)
	}
}

// settingsAfterExpiry returns a key's settings once o has expired. An older entry takes its place.
func (s *State) settingsAfterExpiry(p *policy, o *keys.Override) *keys.Settings {
	var older *keys.Settings
	if !s.version.before10() {
		older = p.settings.SettingsOf(o.Key(), p.settings.Entries(o.Key()).InForce(s.t))
	}
	next := older.Override(o.Lineage())
	if o.Lineage() == 0 {
		next = older.Block()
	}
	return p.settings.Get(o.Key()).With(o.Lineage(), next)
}

// keyLimits returns the limits of a budget, and then the dormant ones.
func (p *policy) keyLimits() documents.Limits {
	lineages := make([]uint64, len(p.states))
	for i, l := range p.states {
		lineages[i] = l.Lineage()
	}
	return p.keyLimitsAfter(p.definition(), lineages)
}

// keyLimitsAfter is keyLimits after an edit to next, whose limits have the given lineages, or 0 for
// a new one. The policy may be nil.
func (p *policy) keyLimitsAfter(next budget.Budget, lineages []uint64) (limits documents.Limits) {
	for i := 0; i < len(next.Limits) && next.Keyed; i++ {
		limits = append(limits, documents.Limit{Limit: next.Limits[i],
			Lineage: cmp.Or(lineages[i], documents.NewLineage+uint64(i))})
	}
	if p == nil {
		return limits
	}
	earlier := slices.Clone(p.dormant)
	for i := 0; i < len(p.states) && p.Keyed; i++ {
		earlier = append(earlier, dormantLimit{p.states[i].Lineage(), p.states[i].Definition()})
	}
	for _, d := range slices.Backward(earlier) {
		if !slices.ContainsFunc(limits, func(l documents.Limit) bool {
			return l.Lineage == d.Lineage || l.ID() == d.Limit.ID()
		}) {
			limits = append(limits, documents.Limit{Limit: d.Limit, Lineage: d.Lineage, Dormant: true})
		}
	}
	return limits
}

// Documents describes the documents of a budget.
func (s *State) Documents(name string) []documents.Header {
	if p := s.budgets[name]; p != nil && len(p.Sources)+len(p.documents.Documents) > 0 {
		return documents.Headers(p.definition(), p.documents)
	}
	return nil
}

// Origins returns who has written each setting of a budget, and of a key unless it is empty. It
// returns nil for a budget without documents.
func (s *State) Origins(name, key string) []documents.Origin {
	if s.Documents(name) == nil {
		return nil
	}
	p := s.budgets[name]
	set := documents.Load(p.definition(), p.documents)
	if others := p.settings.Sources(key); p.settings.Get(key) == nil && len(others) > 0 {
		key = others[0]
	}
	return append(set.Origins(p.definition()),
		set.KeyOrigins(s.keyEntries(p, key), p.keyLimits(), s.t)...)
}
