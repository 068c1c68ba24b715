package documents

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Write is a source's text about one budget, and how to merge it.
type Write struct {
	Source Source
	// Budget is canonical. Defaults names the fields that the text sets to their default, as in
	// "mode: leased". Any other field with its default value counts as omitted.
	Budget   budget.Budget
	Defaults []string
	// Keys are canonical. Fields are the settings that the list has columns for, and 0 without a list.
	Keys   []budget.KeySettings
	Fields budget.KeyFields

	// Renew counts every permanent setting of the text as edited.
	Renew bool
	// Prune removes the settings of others from the definition.
	Prune bool
	// PruneKeys removes others' permanent plans and overrides that the list lacks.
	PruneKeys bool
	// Unblock lifts others' permanent blocks of the listed keys. With Prune or PruneKeys, it lifts
	// those of all keys.
	Unblock bool
	// Guest does not change a budget that another source, or a command, has created.
	Guest bool
	// Remove deletes the source's document. Budget then has only a name.
	Remove bool
}

// Outcome says what a write does to a budget as a whole.
type Outcome uint8

// The outcomes.
const (
	// Written is the usual outcome, even if nothing changes.
	Written Outcome = iota
	// Foreign says that a Guest writes nothing.
	Foreign
	// Deleted says that the budget ends with its last document.
	Deleted
	// Retained says that the last document stays, because the budget has settings of others.
	Retained
)

// Merged is the result of Merge.
type Merged struct {
	Outcome Outcome
	// Budget is the definition to store, and Set has the documents.
	Budget budget.Budget
	Set    Set
	// Document is the source's, even if it is removed.
	Document Document
	// Replaced are the settings of others that the write changes or removes. Kept are those that stay
	// although the text differs or lacks them.
	Replaced, Kept []Origin
}

// Merge returns what becomes of a stored budget and its documents when a source writes. stored is
// zero if the budget does not exist. inUse says that it has something to lose besides its
// definition. Merge fails if the result is invalid or too large.
func Merge(stored budget.Budget, set Set, w Write, inUse bool) (Merged, error) {
	text := settingsOf(w.Budget)
	for _, name := range w.Defaults {
		if fields[name] != nil && index(text, name) < 0 {
			text = append(text, Setting{Name: name})
		}
	}
	before := set.withRecords(stored)
	own := before.open(w.Source)
	isNewWriter := own.Superseded
	if !w.Remove {
		before.takeOverDefinition(own, w.Source)
	}
	own.complete(text)
	before.addCommands(stored)
	m := Merged{Budget: stored, Set: before, Document: *own}
	m.Set.Documents, m.Set.Commands = slices.Clone(before.Documents), slices.Clone(before.Commands)
	if w.Remove {
		m.remove(inUse)
	} else {
		m.write(w, text, stored)
	}
	m.Set.dropRedundantCommands()
	m.compose(w.Budget.Name, before)
	isStranger := w.Guest && own.Superseded && stored.Name != ""
	if isStranger && (len(before.Documents) > 1 || !m.Budget.Equal(stored)) {
		return Merged{Outcome: Foreign, Budget: stored, Set: set}, nil
	}
	if m.Outcome != Written {
		return m, nil
	}
	m.describe(stored, before, text)
	// The sources of a kind share one record, which a restart must not take from the others.
	if w.Remove || isNewWriter || own.Converted || own.Header != m.Document.Header ||
		own.formatRecord() != m.Document.formatRecord() {
		m.updateRecords(stored)
	}
	if err := m.Budget.Validate(); err != nil {
		return m, fmt.Errorf("with the settings of other sources: %w", err)
	}
	return m, m.Set.Validate()
}

// open returns the document of a source. A new one has no definition, so it counts as superseded.
func (set *Set) open(s Source) *Document {
	i := set.index(s)
	if i < 0 {
		i = len(set.Documents)
		set.Documents = append(set.Documents, Document{Source: s, Superseded: true})
	}
	own := &set.Documents[i]
	own.Named = own.Named || s.Named
	return own
}

// takeOverDefinition moves the shared definition to an unnamed source, or to a file that has got
// a name.
func (set *Set) takeOverDefinition(own *Document, s Source) {
	for i := range set.Documents {
		d := &set.Documents[i]
		if own.Superseded && !d.Superseded && (d.sharesDefinition(s) || d.isFileOf(s)) {
			own.Settings, own.Record, own.Converted = d.Settings, d.Record, d.Converted
			own.Superseded, own.HasKeys = false, own.HasKeys || d.HasKeys && d.Converted
			d.supersede()
		}
	}
}

func (d *Document) supersede() {
	d.Superseded, d.Settings, d.Record, d.Converted = true, nil, "", false
}

// write replaces the source's document with text.
func (m *Merged) write(w Write, text []Setting, stored budget.Budget) {
	set, old := &m.Set, m.Document
	// The first document replaces the definition, but a gateway's only adds to it.
	if !set.hasDefinition() && w.Source.Kind != Gateway {
		set.Commands = slices.DeleteFunc(set.Commands,
			func(s Setting) bool { return !s.isPlan() }) // customers may have the plans
	}
	set.Created = set.Created || stored.Name == "" && w.Source.Kind == Agent
	winners, current := set.winners(), settingsOf(stored)
	_, revision := set.newest()
	text = slices.Clone(text)
	for i, s := range text {
		last, isAdded := find(old.Settings, s.Name), index(old.Settings, s.Name) < 0
		isInForce := winners[s.Name].source.Is(old.Source) &&
			(s.isDependent() || s.sameText(find(current, s.Name)))
		if !isAdded && s.sameText(last) && (!w.Renew || isInForce) {
			text[i].Revision = last.Revision
			continue
		}
		text[i].Revision = revision + 1
		set.Commands = slices.DeleteFunc(set.Commands, func(c Setting) bool {
			// A limit that gets another period is edited too.
			isReplaced := isAdded && s.metric() != "" && index(text, c.Name) < 0 &&
				find(old.Settings, c.Name).metric() == s.metric()
			return c.Name == s.Name || isReplaced
		})
	}
	m.Document = Document{Source: w.Source, Settings: text, Record: old.Record,
		HasKeys: old.HasKeys || len(w.Keys) > 0}
	m.Document.Named = old.Named
	set.Documents[set.index(w.Source)] = m.Document
	if w.Prune {
		set.Commands = differences(set.documentSettings(), text)
	}
	set.forgetSuperseded()
}

// documentSettings returns the settings that the documents give without the commands, by name.
func (set Set) documentSettings() (settings []Setting) {
	winners := Set{Documents: set.Documents}.winners()
	for _, name := range slices.Sorted(maps.Keys(winners)) {
		settings = append(settings, winners[name].Setting)
	}
	return settings
}

// forgetSuperseded deletes the superseded documents that have no use, and the oldest ones beyond
// the capacity. The key settings of those stay.
func (set *Set) forgetSuperseded() {
	excess := len(set.Documents) - MaxDocuments
	set.Documents = slices.DeleteFunc(set.Documents, func(d Document) bool {
		forget := d.Superseded && (excess > 0 || !d.HasKeys && d.Fleet == "")
		if forget {
			excess--
		}
		return forget
	})
}

// remove deletes the source's document.
func (m *Merged) remove(inUse bool) {
	set := &m.Set
	if len(set.Documents) == 1 && set.Created && m.Document.Kind == Agent {
		m.Outcome = Deleted
		if inUse || len(set.Commands) > 0 {
			m.Outcome = Retained
		}
		return
	}
	i := set.index(m.Document.Source)
	set.Documents = slices.Delete(set.Documents, i, i+1)
	set.Created = set.Created && set.hasKind(Agent)
	if !set.hasDefinition() { // the budget stays as it is
		set.Commands = settingsOf(m.Budget)
	}
}

func (set Set) hasKind(kind Kind) bool {
	return slices.ContainsFunc(set.Documents, func(d Document) bool { return d.Kind == kind })
}

// compose sets m.Budget, which is the stored definition so far, to what the documents give.
func (m *Merged) compose(name string, before Set) {
	stored, next := m.Budget, m.Set.compose(name)
	if stored.Name != "" && next.Equal(before.compose(name)) {
		return
	}
	// The cluster keeps the meaning of a default cost, unless the setting for it has been removed.
	if next.DefaultMetric == "" && !before.winners()[defaultMetric].isNone() {
		next.DefaultMetric = next.DefaultCostName()
	}
	m.Budget = storedForm(next.Canonical(), stored)
	m.Budget.Sources = stored.Sources
}

// Validate returns an error if the documents are too large or malformed.
func (set Set) Validate() error {
	settings := slices.Clone(set.Commands)
	for _, d := range set.Documents {
		if err := d.Validate(); err != nil {
			return err
		}
		settings = append(settings, d.Settings...)
	}
	if len(set.Documents) > MaxDocuments || len(settings) > maxSettings {
		return fmt.Errorf("sources: the budget would have %d with %d settings, and may have %d with %d",
			len(set.Documents), len(settings), MaxDocuments, maxSettings)
	}
	if i := slices.IndexFunc(settings, Setting.isMalformed); i >= 0 {
		return fmt.Errorf("sources: the setting %.40q is malformed", settings[i].Name)
	}
	return nil
}
