package plan

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/zones"
)

// Validate makes the checks that need no cluster and that parsing has not made. It returns a
// warning for each parent that the files do not define, since only a cluster can have it.
func Validate(files *budgetfile.Parsed) (warnings []string, err error) {
	h, keys := newHierarchy(nil), 0
	for _, b := range files.Budgets {
		h.put(b)
		keys += len(files.Keys[b.Name])
	}
	var found []*budgetfile.ParseError
	knownZones := map[string]bool{"": true, budget.UTCZone: true}
	for _, b := range files.Budgets {
		for _, problem := range zoneProblems(files.Written(b.Name), knownZones) {
			found = append(found, files.Place(b.Name, problem))
		}
		if _, defined := h.budgets[b.Parent]; !defined && b.Parent != "" {
			warnings = append(warnings, fmt.Sprintf("budget %s: its parent %s is not in the files, so it "+
				"must exist in the cluster", b.Name, b.Parent))
		}
	}
	switch most := fsm.MaxKeys + fsm.ExtraBlockedKeys; {
	case len(found) > 0:
		return nil, budgetfile.Join(found)
	case keys > most:
		return nil, fmt.Errorf("the files have %d keys; the maximum is %d, and %d more that are blocked",
			keys, fsm.MaxKeys, fsm.ExtraBlockedKeys)
	}
	return warnings, checkBudgetCount(len(files.Budgets))
}

// CheckResult returns a FileError if the files do not fit the existing budgets without the pruned
// ones.
func CheckResult(files *budgetfile.Parsed, existing []admin.BudgetStatus, pruned []string) error {
	if err := validateResult(files, existing, pruned); err != nil {
		return FileError{err}
	}
	return nil
}

// validateResult checks the budgets that the cluster would have in the end. The error lists every
// problem with its position in the files.
func validateResult(
	files *budgetfile.Parsed, existing []admin.BudgetStatus, pruned []string,
) error {
	after := newHierarchy(existing)
	knownZones := map[string]bool{"": true, budget.UTCZone: true}
	for _, b := range existing {
		for _, l := range b.Budget.Limits {
			knownZones[l.Zone] = true
		}
	}
	for _, b := range files.Budgets {
		after.put(b)
	}
	for _, name := range pruned {
		after.remove(name)
	}
	for _, name := range pruned {
		if children := slices.Sorted(maps.Keys(after.children[name])); len(children) > 0 {
			return fmt.Errorf("budget %s cannot be pruned, because its child %s stays: add %[1]s to the "+
				"files, or exclude it with --match", name, children[0])
		}
	}
	var found []*budgetfile.ParseError
	reported := map[budget.FieldError]bool{} // every descendant finds the same problem
	for _, b := range files.Budgets {
		for _, problem := range zoneProblems(files.Written(b.Name), knownZones) {
			found = append(found, files.Place(b.Name, problem))
		}
		if name, problem := after.conflict(b); problem != nil && !reported[*problem] {
			reported[*problem] = true
			found = append(found, files.Place(name, problem))
		}
	}
	if err := budgetfile.Join(found); err != nil {
		return err
	}
	return checkBudgetCount(len(after.budgets))
}

func checkBudgetCount(n int) error {
	if n > fsm.MaxBudgets {
		return fmt.Errorf("the cluster would have %d budgets; the maximum is %d", n, fsm.MaxBudgets)
	}
	return nil
}

// zoneProblems returns an error for each limit with an unknown time zone.
func zoneProblems(b budget.Budget, known map[string]bool) (found []*budget.FieldError) {
	for i, l := range b.Limits {
		if known[l.Zone] {
			continue
		}
		_, err := zones.Find(l.Zone)
		if unknown, ok := errors.AsType[*budget.FieldError](err); ok {
			unknown.Field = "limits[" + strconv.Itoa(i) + "].zone"
			found = append(found, unknown)
			continue
		}
		known[l.Zone] = true
	}
	return found
}
