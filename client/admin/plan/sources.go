package plan

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/ownership"
)

// writer returns the source that writes the named budget of the files.
func (o Options) writer(files *budgetfile.Parsed, name string) ownership.Writer {
	w, ok := o.Writers[name]
	if !ok {
		// A pipeline's checkout has another directory in each run.
		file := filepath.Base(files.Place(name, &budget.FieldError{}).File)
		w = ownership.Writer{Kind: ownership.Apply, Force: true, Derived: IsDerived(name)}
		if file != "-" && file != "." { // two inputs without a name may be unrelated
			w.Name = ownership.ValidName(file)
		}
	}
	w.Prune = o.Prune && (len(o.Scope) == 0 || o.Scope.Includes(name))
	w.Unblock = o.Unblock
	start := files.Place(name, &budget.FieldError{})
	for _, field := range [...]string{"mode", "degraded"} {
		// An omitted field has the position of its budget.
		at := files.Place(name, &budget.FieldError{Field: field})
		if at.Line != start.Line || at.Column != start.Column {
			w.Defaults = append(w.Defaults, field)
		}
	}
	return w
}

// merge returns the files with the definitions that the cluster is to have, and the merges by name.
func (o Options) merge(
	files *budgetfile.Parsed, r *reader,
) (*budgetfile.Parsed, map[string]ownership.Merged) {
	result, merges := *files, make(map[string]ownership.Merged, len(files.Budgets))
	result.Budgets = make([]budget.Budget, len(files.Budgets))
	for i, b := range files.Budgets {
		m := o.writer(files, b.Name).Merge(r.statuses[b.Name].Budget, b, len(files.Keys[b.Name]) > 0)
		result.Budgets[i], merges[b.Name] = m.Budget, m
	}
	return &result, merges
}

// describeMerge adds the warnings and notes about the settings of other sources.
func (p *Plan) describeMerge(s *Step, m ownership.Merged) {
	list := func(origins []ownership.Origin) *sample {
		var items sample
		for _, o := range origins {
			items.add(o.String())
		}
		return &items
	}
	if len(m.Replaced) > 0 {
		p.OverrideWarnings = append(p.OverrideWarnings, fmt.Sprintf(
			"budget %s: these settings of others are changed or removed: %s", s.Desired.Name,
			list(m.Replaced)))
	}
	if len(m.Kept) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("budget %s: these settings of others stay: %s; "+
			"'leased budget apply --prune' replaces them", s.Desired.Name, list(m.Kept)))
	}
}

// prunable returns the sorted names of the budgets that Prune deletes, and of those that it spares
// because another source has them or one of their descendants.
func (o Options) prunable(r *reader, listed []budget.Budget) (pruned, spared []string) {
	if !o.Prune {
		return nil, nil
	}
	omitted, isSpared := o.Scope.omitted(r.budgets, listed), map[string]bool{}
	for _, name := range omitted {
		// A derived budget is in the scope only if the operator has named it.
		if !IsDerived(name) && hasOtherSource(r.statuses[name].Budget) {
			for ; name != "" && !isSpared[name]; name = r.statuses[name].Budget.Parent {
				isSpared[name] = true
			}
		}
	}
	for _, name := range omitted {
		if isSpared[name] {
			spared = append(spared, name)
		} else {
			pruned = append(pruned, name)
		}
	}
	return pruned, spared
}

func hasOtherSource(b budget.Budget) bool {
	return b.Owner.Source != "" ||
		slices.ContainsFunc(b.Sources, func(s budget.Source) bool {
			return s.Kind != string(ownership.Apply)
		})
}

// sameDefinition reports whether two stored budgets differ at most in their owners and sources.
func sameDefinition(a, b budget.Budget) bool {
	a.Owner = b.Owner
	return a.Equal(b)
}
