package fsm

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/documents"
)

// keepSettings adds what the cluster had before the restore, and the backup lacks. Programs may
// have connected first, and they rely on their budgets, blocks and the IDs that they have issued.
func (s *State) keepSettings(own *State) {
	if item := own.calendar.Snapshot(); item != nil {
		if now := s.CalendarAt(s.t); item.Set && !now.Set {
			s.setCalendar(&SetCalendar{Revision: now.Revision,
				Leap: own.calendar.TimeAt(own.t).Sub(budget.Calendar(s.t))})
		}
		for i := range item.Zones {
			s.putZone(&item.Zones[i])
		}
	}
	var missing []budget.Budget
	for _, name := range own.BudgetNames() {
		missing = append(missing, own.budgets[name].definition())
	}
	missing = slices.DeleteFunc(budget.ParentsFirst(missing),
		func(b budget.Budget) bool { return s.budgets[b.Name] != nil })
	for _, b := range missing {
		// It is left out if it does not fit the backup's parent.
		s.putMerged(&PutBudget{Budget: b, Documents: &own.budgets[b.Name].documents})
	}
	for _, name := range own.BudgetNames() {
		s.keepKeys(own, name)
	}
	if len(s.access.Clients) == 0 {
		s.access = newAccessItem(s.access.Revision, own.access.Clients)
	}
	for _, k := range own.VirtualKeys().Keys { // of two keys with one name, the newer one stays
		if old := s.virtualKeys.ByName(k.Key.Name); old != nil {
			s.virtualKeys.Revoke([]access.TokenHash{old.Key.Hash})
		}
		s.createVirtualKeys(&CreateVirtualKeys{Keys: []access.VirtualKey{k.Key}})
	}
	for _, secret := range own.objectSecrets {
		s.addObjectSecret(&AddObjectSecret{Secret: secret})
	}
	for page, more := uint32(0), !own.objectOwners.IsEmpty(); more; more = page != 0 {
		var owners access.ObjectIndex
		owners, page = own.objectOwners.Page(page)
		s.objectOwners.Apply(owners)
	}
	s.audit.Continue(&own.audit)
}

// keepKeys adds the entries that keys have in a budget of own, as the latest ones. It skips the
// overrides of limits that the backup's definition lacks.
func (s *State) keepKeys(own *State, name string) {
	from, to := own.budgets[name], s.budgets[name]
	if to == nil {
		return
	}
	lineages := map[uint64]uint64{0: 0}
	successors := budget.CarryOver(s.withTemplateOf(from.definition(), to.Budget), to.definition())
	for i, j := range successors {
		if j >= 0 {
			lineages[from.states[i].Lineage()] = to.states[j].Lineage()
		}
	}
	var names []string
	for key := range from.settings.After("") {
		names = append(names, key)
	}
	for key := range from.settings.RecordsAfter("") {
		names = append(names, key)
	}
	slices.Sort(names)
	for page := range slices.Chunk(slices.Compact(names), MaxKeysPerCommand) {
		var edits []documents.KeyEdit
		for _, key := range page {
			edits = append(edits, documents.KeyEdit{Key: key,
				Put: newEntries(own.keyEntries(from, key), s.keyEntries(to, key), lineages, own.t)})
		}
		s.editKeys(to, edits)
	}
}

// newEntries returns a key's entries at t, oldest first, as edits of the backup's entries. A text
// that the backup has is no edit, just as after a restart.
func newEntries(
	entries, backup documents.Entries, lineages map[uint64]uint64, t budget.Instant,
) (edits documents.Entries) {
	slices.SortStableFunc(entries,
		func(a, b documents.Entry) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, e := range entries {
		lineage, found := lineages[e.Setting.Lineage]
		e.Setting.Lineage, e.Revision = lineage, 0
		if !found || e.Source != "" && slices.ContainsFunc(backup, func(b documents.Entry) bool {
			return b.Source == e.Source && b.Setting == e.Setting && b.Digest == e.Digest
		}) {
			continue
		}
		if e.Value.Until != 0 { // the clusters' times differ
			e.Value.Until, e.For = 1, max(0, e.Value.Until.Sub(t))
		}
		e.Yields = e.Source != "" && (e.Value.Amount > 0 || e.Value.Until != 0)
		edits = append(edits, e)
	}
	return edits
}
