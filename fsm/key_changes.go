package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/keymatch"
)

// Every change gives a budget a new revision, but a change of one key's override outdates only the
// sessions of that key. So a budget remembers which of its latest revisions concern single keys,
// and a request under an earlier revision is current if none of them concerns its keys.

// keyChanges lists the changes of single keys since the last change for all keys. It is immutable,
// so snapshots share it.
type keyChanges struct {
	// Common is the revision of the last change for all keys.
	Common uint64 `cbor:"1,keyasint"`
	// Since is Common, or the revision of the last change that was dropped from Keys for lack of room.
	Since uint64 `cbor:"2,keyasint"`
	// Keys has the last change of each key that changed after Since, by key: 0..maxKeyChanges.
	Keys []keyChange `cbor:"3,keyasint"`
	// Records is the revision of the last change of only records since Common, or 0: see sources.go.
	Records uint64 `cbor:"4,keyasint,omitempty"`
}

type keyChange struct {
	Key      string `cbor:"1,keyasint"`
	Revision uint64 `cbor:"2,keyasint"`
}

// maxKeyChanges bounds keyChanges.Keys. A session that has missed more changes than these is
// answered CodeChanged once.
const maxKeyChanges = MaxOverrides

func (c *keyChanges) find(key string) (int, bool) {
	return slices.BinarySearchFunc(c.Keys, key,
		func(k keyChange, key string) int { return cmp.Compare(k.Key, key) })
}

// history returns the budget's changes of single keys, which may be none.
func (p *policy) history() keyChanges {
	if p.changes == nil {
		return keyChanges{Common: p.revision, Since: p.revision}
	}
	return *p.changes
}

// reviseKey is revise after a change of one key. The empty key stands for all keys.
func (s *State) reviseKey(p *policy, key string) { s.reviseKeys(p, []string{key}) }

// reviseKeys is revise after a change of 1..maxKeyChanges keys. A network counts as all keys.
func (s *State) reviseKeys(p *policy, keys []string) {
	if keys[0] == "" || !p.Keyed || !s.version.has(featureKeyChanges) ||
		s.version.has(featureCallerNames) && slices.ContainsFunc(keys, keymatch.IsIndexed) {
		s.revise(p)
		return
	}
	c := p.history()
	old := c.Keys
	c.Keys = make([]keyChange, 0, len(old)+len(keys))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		i, found := (&keyChanges{Keys: old}).find(key)
		c.Keys = append(append(c.Keys, old[:i]...), keyChange{key, s.last.Revision + 1})
		if old = old[i:]; found {
			old = old[1:]
		}
	}
	c.Keys = append(c.Keys, old...)
	if over := len(c.Keys) - maxKeyChanges; over > 0 {
		revisions := make([]uint64, len(c.Keys))
		for i, k := range c.Keys {
			revisions[i] = k.Revision
		}
		if c.Since = slices.Min(revisions); over > 1 {
			slices.Sort(revisions)
			c.Since = revisions[over-1]
		}
		c.Keys = slices.DeleteFunc(c.Keys, func(k keyChange) bool { return k.Revision <= c.Since })
	}
	s.nextRevision(p, &c)
}

// knowsLimits reports whether the session's last answer told it the limits that are still in force
// for its keys. During an import, keyChanges overflows faster than a session can ask again, and the
// session would otherwise never be current.
func (ss *session) knowsLimits(at *scope, revision uint64) bool {
	told := &ss.Decided.Result
	if told.Code != CodeChanged || told.Revision != revision || revision < at.common ||
		revision >= at.since {
		return false
	}
	limits := told.Limits
	if at.levelBlocks {
		limits = ss.Decided.limits()
	}
	return slices.Equal(limits, at.limitsForKeys())
}

// isCurrent reports whether a session that was told its limits at a revision has those in force.
func (sc *scope) isCurrent(revision uint64) bool {
	if revision == sc.revision {
		return true
	}
	if revision < sc.since || revision > sc.revision {
		return false
	}
	for level, p := range sc.policies {
		if p.changes == nil || p.revision <= revision {
			continue
		}
		for _, key := range [...]string{sc.keys[level], p.settings.Name(sc.keys[level])} {
			if i, found := p.changes.find(key); found && p.changes.Keys[i].Revision > revision {
				return false
			}
		}
	}
	return true
}

// isCurrentForNewKey is isCurrent for an opening request. Its sender knows only the limits for all
// keys, and the answer tells it those of its key.
func (h *hierarchy) isCurrentForNewKey(revision uint64) bool {
	return h.common <= revision && revision <= h.revision
}

// KeyChange is the last change of one key's overrides.
type KeyChange struct {
	// Labels are those that the key is made of. The change concerns sessions that have all of them.
	Labels   budget.Labels
	Revision uint64
}

// KeyChanges describes the latest changes of a budget and its ancestors. It is zero if the budget
// does not exist.
type KeyChanges struct {
	// Revision is the latest one. Every change after Since concerns only Keys.
	Revision, Since uint64
	Keys            []KeyChange // oldest first
}

// KeyChangesAfter returns the changes of single keys after a revision, at most most of them. Since
// is later than that revision if Keys is not all that has changed.
func (s *State) KeyChangesAfter(name string, after uint64, most int) KeyChanges {
	p := s.budgets[name]
	if p == nil {
		return KeyChanges{}
	}
	h := p.hierarchy
	out := KeyChanges{Revision: h.revision, Since: max(h.since, min(after, h.revision))}
	type change struct {
		keyChange
		of *policy
	}
	var all []change
	for _, up := range h.policies {
		for _, c := range up.history().Keys {
			if c.Revision <= out.Since {
				continue
			}
			for _, account := range s.accountsToNotify(up, c.Key) {
				all = append(all, change{keyChange{account, c.Revision}, up})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b change) int { return cmp.Compare(a.Revision, b.Revision) })
	if over := len(all) - most; over > 0 {
		out.Since, all = all[over-1].Revision, all[over:]
	}
	for _, c := range all {
		if labels, ok := c.of.template.Match(c.Key); ok { // otherwise no session has the key
			out.Keys = append(out.Keys, KeyChange{labels, c.Revision})
		}
	}
	return out
}

// accountsToNotify returns the accounts that a watch names after a change of a key. Clients derive
// the accounts of later alternatives themselves, except those up to 0.4.0. So the watch names
// those of addresses and hashes, which are what such alternatives usually have.
func (s *State) accountsToNotify(p *policy, key string) []string {
	_, isAddress := keymatch.Network(key)
	if s.version.has(featureCallerNames) && (isAddress || key[0] == '%') {
		return keymatch.Accounts(p.template, key)
	}
	return []string{key}
}

// keyChangesOK: the changes of keys are bounded and in order, and the last of them made the
// budget's revision, unless a change of records did.
func keyChangesOK(s *State) error {
	for name, p := range s.budgets {
		c := p.changes
		if c == nil {
			continue
		}
		ok := s.version.has(featureKeyChanges) && (p.Keyed || len(c.Keys) == 0) &&
			len(c.Keys) <= maxKeyChanges && c.Common >= 1 && c.Common <= c.Since && c.Since < p.revision
		latest := c.Records
		for i, k := range c.Keys {
			ok = ok && k.Key != "" && k.Revision > c.Since && (i == 0 || c.Keys[i-1].Key < k.Key)
			latest = max(latest, k.Revision)
		}
		if !ok || latest != p.revision || c.Records != 0 && !s.version.has(featureSources) {
			return fmt.Errorf("budget %q has revision %d and the key changes %+v", name, p.revision, *c)
		}
	}
	return nil
}
