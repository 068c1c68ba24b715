package fsm

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/documents"
)

// MergeRequest is a valid write with one page of its keys.
type MergeRequest struct {
	// Write has at most MaxKeysPerCommand keys, which are sorted and follow After. More says that
	// further pages have keys.
	documents.Write
	After string
	More  bool
	// DryRun says that no earlier page has been applied.
	DryRun bool
}

// Merge is what a MergeRequest would do.
type Merge struct {
	documents.Merged
	// Before and Revision describe the stored budget, and are zero if there is none.
	Before   budget.Budget
	Revision uint64
	// Changed says that the definition changes, and not only its sources.
	Changed bool
	// Definition writes the documents and the definition, and Keys the page of keys. Each is nil if
	// there is no need. Only one may be proposed, and the next merge finds what is left.
	Definition, Keys *Command

	KeyChanges []documents.KeyChange
	KeptKeys   []string
	AddedKeys  int
	// Next is the last key of the page, and Done says that none follows.
	Next string
	Done bool
}

// Merge merges a source's text into the state, without changing it. The result is CodeDone unless
// the text is rejected.
func (s *State) Merge(r MergeRequest) (m Merge, res Result) {
	p := s.budgets[r.Budget.Name]
	var set documents.Set
	isLaterPage := r.After != "" && !r.DryRun && !r.Remove
	switch {
	case p != nil:
		m.Before, m.Revision, set = p.definition(), p.revision, p.documents
	case r.Remove:
		return Merge{Done: true}, Result{Code: CodeDone}
	case isLaterPage:
		return m, Result{Code: CodeUnknownBudget}
	}
	// Another version has started since the first page, and writes all keys itself.
	if v := documents.Current(s.Documents(r.Budget.Name), r.Source).Version; isLaterPage &&
		v != "" && v != r.Source.Version {
		m.Done = true
		return m, Result{Code: CodeDone}
	}
	var err error
	if m.Merged, err = documents.Merge(m.Before, set, r.Write, s.isInUse(p)); err != nil {
		return m, Result{Code: CodeInvalid, Detail: oneLine(err)}
	}
	if m.Outcome == documents.Foreign {
		m.Done = true
		return m, Result{Code: CodeDone}
	}
	// The definition is written with the first page of keys, and removed after the last.
	if isLaterPage || r.Remove {
		s.mergeKeys(&m, p, r, p.keyLimits())
		if !r.Remove || !m.Done || m.Keys != nil && !r.DryRun {
			m.Budget, m.Outcome, m.Done = m.Before, documents.Written, m.Done && !r.Remove
			return m, Result{Code: CodeDone}
		}
	} else {
		s.mergeKeys(&m, p, r, p.keyLimitsAfter(m.Budget, s.lineagesAfter(p, m.Budget)))
	}
	return m, s.mergeDefinitionInto(&m, p)
}

// Preview is what an edit would do to the accounts of one limit.
type Preview = ledger.Preview

// Preview returns what a merge's definition would do to usage at now, or nothing before version 10.
// It skips the keys whose settings the merge changes, because it reads the stored settings.
func (s *State) Preview(m Merge, now budget.Instant) []Preview {
	p := s.budgets[m.Before.Name]
	if p == nil || !m.Changed || m.Outcome != documents.Written || s.version.before10() {
		return nil
	}
	b, err := s.mergeDefinition(p, m.Budget.Canonical())
	if err != nil || s.calendar.Supports(b.Limits) != nil {
		return nil
	}
	changed := map[string]bool{}
	for _, k := range m.KeyChanges {
		changed[k.After.Key] = true
	}
	old := s.withTemplateOf(p.definition(), b)
	return s.ledger.Preview(old, b, p.settings, s.inheritedLineages(p, b), changed, max(now, s.t))
}

// isInUse reports whether deleting a budget would lose more than its definition and its usage.
func (s *State) isInUse(p *policy) bool {
	if p == nil {
		return false
	}
	return p.settings.Len() > 0 || p.countOverrides() > 0 || len(s.children[p.Name]) > 0 ||
		slices.ContainsFunc(p.states, func(l *ledger.Limit) bool {
			status, _ := l.Summary("", s.t)
			return status.CreditedAccounts > 0
		})
}

// mergeDefinitionInto sets m.Definition and m.Changed.
func (s *State) mergeDefinitionInto(m *Merge, p *policy) Result {
	if m.Outcome != documents.Written {
		if m.Outcome == documents.Deleted {
			m.Changed, m.Definition = true, &Command{DeleteBudget: &DeleteBudget{p.Name, p.revision}}
		}
		return Result{Code: CodeDone}
	}
	put := &PutBudget{Budget: m.Budget}
	put.Budget.DefaultMetric = m.Budget.DefaultCostName() // or else the stored one would stay
	m.Budget.Sources = p.sourcesAfter(m.Budget.Sources)
	unowned := m.Budget
	unowned.Owner = m.Before.Owner
	m.Changed = !unowned.Equal(m.Before)
	isStored := p.isStored(m.Budget)
	if s.version.before10() {
		if m.Changed && s.erasesKeySettings(p, m.Budget) {
			return needsVersion("an edit that keeps the settings of keys", version10, s.version)
		}
		put.Expect = cmp.Or(m.Revision, ExpectAbsent)
	} else {
		// What Load adds needs no command, because the next merge adds it again.
		isStored = isStored &&
			bytes.Equal(encodeValues(documents.Load(m.Before, p.documents)), encodeValues(m.Set))
		put.Documents, put.Base = &m.Set, p.mergeBase()
		if m.Keys != nil {
			put.Edits = m.Keys.SetKeys.Edits
		}
	}
	if !isStored {
		m.Definition = &Command{PutBudget: put}
	}
	return Result{Code: CodeDone}
}

// erasesKeySettings reports whether an edit would do so by the rules of version 9.
func (s *State) erasesKeySettings(p *policy, next budget.Budget) bool {
	if p == nil || !next.Keyed {
		return p != nil && p.settings.Len() > 0
	}
	for from, to := range budget.CarryOver(s.withTemplateOf(p.definition(), next), next) {
		if to < 0 && p.hasOverrides(p.states[from].Lineage()) {
			return true
		}
	}
	return false
}

// mergeKeys merges one page of keys into m.
func (s *State) mergeKeys(m *Merge, p *policy, r MergeRequest, limits documents.Limits) {
	var page []string
	page, m.Done = p.keysToMerge(r, m.Document.HasKeys)
	var oldLimits documents.Limits
	if p != nil {
		oldLimits = p.keyLimits()
	}
	merger, listed := m.KeyMerger(r.Write, limits, s.t), r.Keys
	set := SetKeys{Budget: r.Budget.Name}
	for _, key := range page {
		text, isListed := budget.KeySettings{Key: key}, len(listed) > 0 && listed[0].Key == key
		if isListed {
			text, listed = listed[0], listed[1:]
		}
		before := s.keyEntries(p, key)
		k := merger.Merge(before, text, isListed)
		for _, o := range k.Kept {
			m.KeptKeys = append(m.KeptKeys, "key "+budget.Quote(key)+": "+o.String())
		}
		m.Next = key
		if k.Edit.IsEmpty() {
			continue
		}
		after := limits.Describe(key, k.Entries, s.t)
		if k.Effect != documents.Unchanged {
			m.KeyChanges = append(m.KeyChanges, documents.KeyChange{
				Before: oldLimits.Describe(key, before, s.t), After: after,
				Effect: k.Effect, Fields: k.Fields})
			m.AddedKeys += min(1, len(k.Entries.InForce(s.t))) - min(1, len(before.InForce(s.t)))
		}
		if !s.version.before10() {
			set.Edits = append(set.Edits, k.Edit)
			continue
		}
		after.Record = limits.Record(k.Entries)
		if k.Effect != documents.Unchanged || after.Record != s.KeyRecord(set.Budget, key) {
			set.Keys, set.Fields = append(set.Keys, after), budget.KeyAll|budget.KeyRecord
			set.Expect = m.Revision
		}
	}
	if len(set.Edits)+len(set.Keys) > 0 {
		m.Keys = &Command{SetKeys: &set}
	}
}

// keysToMerge returns the keys of the page that the write may change, in order, and whether no
// others follow. The policy may be nil.
func (p *policy) keysToMerge(r MergeRequest, hasListed bool) (page []string, done bool) {
	for _, k := range r.Keys {
		page = append(page, k.Key)
	}
	var end string // of the page
	if r.More {
		end = page[len(page)-1]
	}
	if p != nil && hasListed {
		page = appendKeys(page, p.settings.RecordsAfter(r.After), end)
	}
	if p != nil && r.ChangesUnlisted() {
		page = appendKeys(page, p.settings.After(r.After), end)
	}
	slices.Sort(page)
	page = slices.Compact(page)
	return page[:min(len(page), MaxKeysPerCommand)], !r.More && len(page) <= MaxKeysPerCommand
}

// appendKeys appends sorted keys up to end, unless that is empty: one more than a page has at most.
func appendKeys[V keys.Record | *keys.Settings](
	page []string, all iter.Seq2[string, V], end string,
) []string {
	full := len(page) + MaxKeysPerCommand + 1
	for key := range all {
		if len(page) == full || end != "" && key > end {
			break
		}
		page = append(page, key)
	}
	return page
}
