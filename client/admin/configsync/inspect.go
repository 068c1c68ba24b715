package configsync

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/ownership"
)

// maxNamesInLog bounds the budget names of a log line.
const maxNamesInLog = 10

// findings are the differences between a version and the cluster's budgets. They are immutable.
type findings struct {
	// at is the cluster's status just before the budgets were read. Its BudgetsVersion is 0 if they
	// were not.
	at       admin.ClaimsStatus
	missing  []string
	unmarked []string // have the version's definition, and no owner or record
	drift    map[string]bool
	inForce  map[string]budget.Budget // with drift or an override
	// outdated has the digests of the definitions that other versions have written.
	outdated map[string]string
	dropped  []admin.BudgetStatus // without children
}

// inspect compares the cluster's budgets with v.
func (s *Syncer) inspect(v *version, all []admin.BudgetStatus, at admin.ClaimsStatus) findings {
	f := findings{at: at, drift: map[string]bool{}, inForce: map[string]budget.Budget{},
		outdated: map[string]string{}}
	exists := make(map[string]bool, len(v.definitions))
	for _, st := range all {
		if d := v.definitions[st.Budget.Name]; d != nil {
			exists[st.Budget.Name] = true
			f.compare(v, d, s.writer(d), st)
		}
	}
	for _, b := range v.Files.Budgets {
		if !exists[b.Name] {
			f.missing = append(f.missing, b.Name)
		}
	}
	f.dropped = leaves(all, func(b budget.Budget) bool {
		return v.dropped[b.Name] && s.isOwn(b)
	})
	return f
}

func (f *findings) compare(v *version, d *definition, w ownership.Writer, st admin.BudgetStatus) {
	b, matches := st.Budget, d.matches(st.Budget)
	// Another digest on the same definition means other key settings.
	digest := ownership.VersionOf(b, w.Kind)
	otherVersion := digest != "" && digest != d.digest && (!matches || !v.cannotMark)
	if !matches || otherVersion {
		f.drift[b.Name] = true
	}
	if !matches || len(st.Overrides) > 0 {
		inForce := b
		inForce.Limits = nil
		for _, l := range st.Limits {
			inForce.Limits = append(inForce.Limits, l.Limit)
		}
		f.inForce[b.Name] = inForce
	}
	switch {
	case matches && !otherVersion && !v.cannotMark && isUnmarked(b, w):
		f.unmarked = append(f.unmarked, b.Name)
	case !matches && otherVersion && endsOverride(st, d, w):
	case otherVersion:
		f.outdated[b.Name] = digest
	}
}

// endsOverride reports whether a repair of a budget would end an override for all keys. Overrides
// outlast a change of the key template.
func endsOverride(st admin.BudgetStatus, d *definition, w ownership.Writer) bool {
	w.Yield = true
	old := st.Budget
	next := w.Merge(old, d.budget, false).Budget.Adopt(old)
	if old.Keyed {
		old.Template = next.Template
	}
	successors := budget.CarryOver(old, next)
	return slices.ContainsFunc(st.Overrides, func(o admin.Override) bool {
		i := successors[o.Limit]
		return i < 0 || !budget.KeepsCommonOverride(old.Limits[o.Limit], next.Limits[i], o.Amount)
	})
}

// isUnmarked reports whether a budget lacks an owner or a record that w would store.
func isUnmarked(b budget.Budget, w ownership.Writer) bool {
	return w.Kind == ownership.Agent && b.Owner.Source == "" ||
		ownership.SourceOf(b, w.Kind).Record == "" && (!w.Guest || len(b.Sources) == 0)
}

// leaves returns the selected budgets that are not a parent.
func leaves(all []admin.BudgetStatus, selected func(budget.Budget) bool) []admin.BudgetStatus {
	parents := map[string]bool{}
	for _, st := range all {
		parents[st.Budget.Parent] = true
	}
	var found []admin.BudgetStatus
	for _, st := range all {
		if !parents[st.Budget.Name] && selected(st.Budget) {
			found = append(found, st)
		}
	}
	return found
}

// publish stores findings, and logs the drift that is new.
func (s *Syncer) publish(f findings) {
	s.mu.Lock()
	before := s.found.drift
	s.found = f
	s.mu.Unlock()
	fresh := slices.DeleteFunc(slices.Sorted(maps.Keys(f.drift)), func(name string) bool {
		return before[name]
	})
	if len(fresh) > 0 {
		s.log.Warn("drift: the cluster's budgets differ from the files, and stay in use",
			"count", len(fresh), "budgets", sample(fresh))
	}
}

func sample(names []string) []string { return names[:min(len(names), maxNamesInLog)] }
