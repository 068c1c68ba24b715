package configsync

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/ops/keylookup"
)

// readPausePerKey bounds the leader's work for each process if a budget's keys keep changing.
const readPausePerKey = time.Millisecond

// keyDrift has the keys of one budget's files that have other settings in the cluster.
type keyDrift struct {
	digest   string // of the definition that was compared
	revision uint64 // of the budget, before its keys were read
	keys     map[string]driftedKey
}

type driftedKey struct{ file, cluster budget.KeySettings }

// assumeLocked gives the client the active version, to decide by during an outage. A key has its
// last known settings in the cluster, unless the files have changed it since those were read.
func (s *Syncer) assumeLocked() {
	v := s.active
	keys := maps.Clone(v.Files.Keys)
	for name, listed := range v.Files.Keys {
		keys[name] = slices.Clone(listed)
		for i, k := range listed {
			if d, ok := s.keyDrift[name].keys[k.Key]; ok && d.file.Equal(k) {
				keys[name][i] = d.cluster
			}
		}
	}
	if s.service != nil {
		s.service.SetConfigured(s.name,
			admission.Configured{Budgets: v.Files.Budgets, Keys: keys, Keeper: keeper{s, v}})
	} else if v.Assume != nil {
		v.Assume(keys)
	}
}

// readKeyDrift compares the keys of v with the cluster's, in the budgets that have changed.
func (s *Syncer) readKeyDrift(ctx context.Context, v *version) error {
	s.mu.Lock()
	revisions, last := s.found.keyRevisions, s.keyDrift
	s.mu.Unlock()
	if revisions == nil || time.Now().Before(s.readAt) {
		return nil
	}
	next, changed, count := map[string]keyDrift{}, len(last) != len(revisions), 0
	defer func() { s.readAt = time.Now().Add(time.Duration(count) * readPausePerKey) }()
	for name, revision := range revisions {
		d := v.definitions[name]
		if next[name] = last[name]; last[name].revision == revision && last[name].digest == d.digest {
			continue
		}
		keys := map[string]driftedKey{}
		for _, k := range v.Files.Keys[name] {
			keys[k.Key] = driftedKey{k, budget.KeySettings{Key: k.Key}}
		}
		for k, err := range s.client.Keys(ctx, name) {
			if count++; err != nil {
				return ignoreRace(err)
			}
			if listed, ok := keys[k.Key]; ok && listed.file.Canonical(d.budget).Equal(k) {
				delete(keys, k.Key)
			} else if ok {
				keys[k.Key] = driftedKey{listed.file, k}
			}
		}
		next[name], changed = keyDrift{d.digest, revision, keys}, true
	}
	if !changed {
		return nil
	}
	s.mu.Lock()
	s.keyDrift = next
	s.assumeLocked()
	s.mu.Unlock()
	// Until the cluster responds again, the client takes the new settings for a reload, and would
	// prefer the files' amounts to the cluster's.
	return s.report(ctx)
}

// warnAboutKeys logs the addresses among v's keys that their budget counts under another key.
func (s *Syncer) warnAboutKeys(ctx context.Context, v *version) {
	lookup := keylookup.New(s.client, func(string) {}, func() {})
	for _, b := range v.Files.Budgets {
		for _, warning := range lookup.LintAddresses(ctx, b.Name, v.Files.Keys[b.Name]) {
			s.log.Warn("a key of the budget files may match no request", "reason", warning)
		}
	}
}
