package model

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file is the model of who has written the settings of keys. Every source has its own entry
// for a key's plan and block, and the latest one that has not expired is in force.

// The values of a block's entry.
const (
	permanent = "permanent"
	temporary = "temporary"
)

// keyField names the plan or the block of a key.
type keyField struct {
	key   string
	field budget.KeyFields
}

// entry is what a source says about the plan or the block of a key.
type entry struct {
	keyField
	source string
	value  string    // "" says that the key has none, whatever older entries say
	ends   time.Time // zero: never
	// delay is by how much failures may have postponed ends.
	delay time.Duration
}

// entriesOf returns the plan and the block of k, which has just been written.
func (w *world) entriesOf(source string, k budget.KeySettings) []entry {
	block := entry{keyField: keyField{k.Key, budget.KeyBlock}, source: source}
	if k.Blocked && k.BlockedFor > 0 {
		block.value, block.ends = temporary, w.endOf(k.BlockedFor)
	} else if k.Blocked {
		block.value = permanent
	}
	return []entry{{keyField: keyField{k.Key, budget.KeyPlan}, source: source, value: k.Plan}, block}
}

func (e entry) isReplacedBy(other entry) bool {
	return e.source == other.source && e.keyField == other.keyField
}

// putEntry makes e the latest entry of its setting. A temporary command leaves a "none" in place of
// a permanent one.
func (d *documents) putEntry(e entry) {
	var entries []entry
	for _, old := range d.entries {
		if !old.isReplacedBy(e) {
			entries = append(entries, old)
		} else if e.source == commands && e.value == temporary && old.value != temporary {
			entries = append(entries, entry{keyField: e.keyField, source: commands})
		}
	}
	d.entries = append(entries, e)
}

// putBeneathBlocks puts a temporary block beneath those of other sources, so that it weakens none.
func (d *documents) putBeneathBlocks(e entry) {
	d.entries = slices.DeleteFunc(slices.Clone(d.entries), e.isReplacedBy)
	position := 0
	for i, other := range d.entries {
		if other.keyField == e.keyField && other.value == "" {
			position = i + 1
		}
	}
	d.entries = slices.Insert(d.entries, position, e)
}

// winner returns the entry that is in force at a time, or the zero entry.
func (d documents) winner(f keyField, now time.Time) entry {
	for _, e := range slices.Backward(d.entries) {
		if e.keyField == f && (e.ends.IsZero() || e.ends.After(now)) {
			return e
		}
	}
	return entry{}
}

// settingsOf returns the plan and the block that a key has at a time.
func (d documents) settingsOf(key string, now time.Time) keySettings {
	block := d.winner(keyField{key, budget.KeyBlock}, now)
	k := keySettings{plan: d.winner(keyField{key, budget.KeyPlan}, now).value}
	if block.value != "" {
		k.blocked, k.blockedBy, k.ends = true, block.source, block.ends
	}
	return k
}

// recordKeyCommand follows a command that has set some fields of a key.
func (w *world) recordKeyCommand(name string, fields budget.KeyFields, k budget.KeySettings) {
	d := w.documents[name]
	for _, e := range w.entriesOf(commands, k) {
		if fields&e.field != 0 {
			d.putEntry(e)
		}
	}
	w.documents[name] = d
}

// writeKeys replaces the entries of a source with those of its text, and updates the model's keys.
func (w *world) writeKeys(src *source, t *text, s step) {
	p, d, now := w.policies[src.budget], w.documents[src.budget], w.clock.now()
	var listed []entry
	for _, k := range t.file.Keys[src.budget] {
		listed = append(listed, w.entriesOf(src.id(), k)...)
	}
	listed = slices.DeleteFunc(listed, func(e entry) bool { return e.value == "" })
	d.entries = slices.DeleteFunc(slices.Clone(d.entries), func(e entry) bool {
		return e.source == src.id() && !slices.ContainsFunc(listed, e.isReplacedBy)
	})
	for _, e := range listed {
		i := slices.IndexFunc(d.entries, e.isReplacedBy)
		switch {
		case i >= 0 && d.entries[i].value == e.value && (src.kind != "apply" || e.value == temporary):
			// Only apply renews a setting, and a temporary one starts once.
		case e.value == temporary && !src.hasFlag(s, "unblock"):
			d.putBeneathBlocks(e)
		default:
			d.putEntry(e)
		}
	}
	for _, e := range d.entries {
		isListed := func(l entry) bool { return l.keyField == e.keyField }
		isPermanent := e == d.winner(e.keyField, now) && e.value != "" && e.ends.IsZero()
		if isPermanent && !slices.ContainsFunc(listed, isListed) &&
			src.prunes(t, s, e.key, e.field == budget.KeyBlock) {
			d.putEntry(entry{keyField: e.keyField, source: commands})
		}
	}
	w.documents[src.budget] = d
	keys := maps.Clone(p.keys)
	for _, e := range d.entries {
		keys[e.key] = keySettings{}
	}
	for key := range keys {
		if k := w.settingsOf(p, key); k != p.keys[key] {
			w.setKey(p, key, k, max(0, k.ends.Sub(now)))
		}
	}
}

// prunes reports whether a step removes a key's permanent setting that the text lacks. A setting
// denies if it is a block or an override of 0.
func (src *source) prunes(t *text, s step, key string, denies bool) bool {
	list, hasList := t.file.Keys[src.budget]
	if !denies {
		return hasList && src.hasFlag(s, "prune-keys")
	}
	isListed := slices.ContainsFunc(list, func(k budget.KeySettings) bool { return k.Key == key })
	return hasList && src.hasFlag(s, "unblock") &&
		(isListed || src.hasFlag(s, "prune") || src.hasFlag(s, "prune-keys"))
}

// pruneOverrides removes the overrides that a step prunes. The model's texts have none, so all are
// those of commands.
func (w *world) pruneOverrides(src *source, t *text, s step) {
	p := w.policies[src.budget]
	if p == nil {
		return
	}
	isPruned := func(key string, o override) bool {
		return key != "" && o.ends.IsZero() && src.prunes(t, s, key, o.amount == 0)
	}
	p.dormant = slices.DeleteFunc(p.dormant,
		func(o savedOverride) bool { return isPruned(o.key, o.override) })
	for _, l := range p.limits {
		for key, o := range l.overrides {
			if isPruned(key, o) {
				l.resize(key, w.now(), l.longestLease(), 0)
				delete(l.overrides, key)
			}
		}
	}
}

// updateEntries calls update for each temporary entry of a budget.
func (w *world) updateEntries(name string, update func(*entry)) {
	d := w.documents[name]
	d.entries = slices.Clone(d.entries)
	for i := range d.entries {
		if !d.entries[i].ends.IsZero() {
			update(&d.entries[i])
		}
	}
	w.documents[name] = d
}

// moveBlockEnd sets the end of a key's block after a failure.
func (w *world) moveBlockEnd(p *policy, key string, ends time.Time) {
	k := p.keys[key]
	w.updateEntries(p.Name, func(e *entry) {
		if e.key == key && e.source == k.blockedBy {
			e.ends, e.delay = ends, 0
		}
	})
	k.ends = ends
	p.keys[key] = k
}

// confirmDelays finds out by how much failures have postponed the end of a key's block. The cluster
// does not show that while the block lies beneath another entry.
func (w *world) confirmDelays(p *policy, key string) {
	w.updateEntries(p.Name, func(e *entry) {
		if e.key != key || e.delay == 0 {
			return
		}
		ends := w.endOf(w.listBlocks(p)[key].BlockedFor)
		if ends.Sub(e.ends).Abs() <= e.delay+prompt {
			e.ends, e.delay = ends, 0
		}
	})
}

// settingsOf returns the plan and the block that the entries give a key now.
func (w *world) settingsOf(p *policy, key string) keySettings {
	w.confirmDelays(p, key)
	return w.documents[p.Name].settingsOf(key, w.clock.now())
}

// expireBlock returns the settings of a key once its block has ended. An older entry then applies.
func (w *world) expireBlock(p *policy, key string) keySettings {
	w.confirmDelays(p, key)
	return w.documents[p.Name].settingsOf(key, p.keys[key].ends)
}
