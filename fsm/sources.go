package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/internal/documents"
)

// This file stores Budget.Sources and KeySettings.Record, with which release 0.5.0 records who has
// written which setting. From version 10 on, a key's record is converted to and from its entries.

// KeyRecord returns the record of a key, or "".
func (s *State) KeyRecord(name, key string) string {
	p := s.budgets[name]
	if p == nil {
		return ""
	}
	record := p.settings.Record(key)
	if record == "" || s.version.before10() {
		return record
	}
	return p.keyLimits().Record(p.settings.Entries(key))
}

// ListKeyRecords returns Key and Record of at most n keys after cursor, like ListKeySettings.
func (s *State) ListKeyRecords(
	name, cursor string, n int,
) (page []budget.KeySettings, next string) {
	p := s.budgets[name]
	if p == nil {
		return nil, ""
	}
	for key := range p.settings.RecordsAfter(cursor) {
		if len(page) >= max(1, n) {
			return page, page[len(page)-1].Key
		}
		page = append(page, budget.KeySettings{Key: key, Record: s.KeyRecord(name, key)})
	}
	return page, ""
}

// putKeyRecord stores the record of a key that has its new settings, and reports whether that was a
// change. It changes nothing if the record would exceed the capacity.
func (s *State) putKeyRecord(p *policy, key, record string) bool {
	old := s.KeyRecord(p.Name, key)
	switch {
	case s.version.before10():
		if s.keys.HasRoomForRecord(p.settings, key, record) {
			s.keys.PutRecord(p.settings, key, record)
		}
	case record == "" || s.keys.HasRoomForEntries():
		s.keys.PutEntries(p.settings, key, p.entriesWithRecord(p.settings.Entries(key), key, record, s.t))
	}
	return s.KeyRecord(p.Name, key) != old
}

func (p *policy) entriesWithRecord(
	entries documents.Entries, key, record string, t budget.Instant,
) documents.Entries {
	return p.keyLimits().WithRecord(entries, p.storedEntries(key), record, t)
}

// convertKeyRecords turns the records of a budget's keys into entries, at the upgrade.
func (s *State) convertKeyRecords(p *policy) {
	// The keys of a large file mostly have the same record and the same settings.
	converted := map[string]string{}
	for cursor, more := "", true; more; more = cursor != "" {
		var page []budget.KeySettings
		page, cursor = s.ListKeyRecords(p.Name, cursor, MaxKeysPerCommand)
		clear(converted)
		for _, k := range page {
			in := string(encodeValues(k.Record, p.storedEntries(k.Key)))
			if record, found := converted[in]; found {
				s.keys.PutRecord(p.settings, k.Key, record)
				continue
			}
			s.keys.PutEntries(p.settings, k.Key, p.entriesWithRecord(nil, k.Key, k.Record, s.t))
			converted[in] = p.settings.Record(k.Key)
		}
	}
}

// sourcesAfter returns the sources of a budget, which may be nil, after a put.
func (p *policy) sourcesAfter(put []budget.Source) []budget.Source {
	if p == nil {
		return budget.MergeSources(nil, put)
	}
	return budget.MergeSources(p.Sources, put)
}

// isStored reports whether the budget exists with the definition and the sources of b.
func (p *policy) isStored(b budget.Budget) bool {
	return p != nil && p.definition().Equal(b) && slices.Equal(p.Sources, b.Sources)
}

// storeSources applies a PutBudget that changes only the sources.
func (s *State) storeSources(p *policy, sources []budget.Source) Result {
	p.Sources = sources
	s.reviseRecords(p)
	return Result{Code: CodeDone, Revision: p.revision, Changed: true}
}

// storeKeyRecords stores the records of a SetKeys after its changes of settings, which are in the
// order of list. It adds to res the keys of which only the record changes.
func (s *State) storeKeyRecords(
	p *policy, list []budget.KeySettings, changes []keys.Change, res *Result,
) {
	for _, k := range list {
		stored := s.putKeyRecord(p, k.Key, k.Record)
		if len(changes) > 0 && changes[0].Key == k.Key {
			changes = changes[1:]
		} else if stored {
			res.Keys++
		}
	}
	if res.Keys > 0 && !res.Changed {
		s.reviseRecords(p)
		res.Revision, res.Changed = p.revision, true
	}
}

// reviseRecords assigns a revision after a change of records, so that writers can compare and swap.
// It is a change of no key: sessions stay current, and watchers are not notified.
func (s *State) reviseRecords(p *policy) {
	changes := p.history()
	s.last.Revision++
	changes.Records = s.last.Revision
	p.revision, p.changes = s.last.Revision, &changes
	s.rebuildHierarchies(p.Name)
}

// checkSources checks that a budget's sources are canonical, and that it has neither sources nor
// key records before the version that introduced them.
func (s *State) checkSources(p *policy) error {
	records, _ := s.ListKeyRecords(p.Name, "", 1)
	if !slices.Equal(p.Sources, p.sourcesAfter(nil)) ||
		len(p.Sources)+len(records) > 0 && !s.version.has(featureSources) {
		return fmt.Errorf("budget %q has invalid sources or records at version %d", p.Name, s.version)
	}
	return p.documents.Validate()
}
