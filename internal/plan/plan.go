// Package plan computes and applies the changes that bring a cluster's budgets in line with budget
// files. Everything is validated before anything is changed.
package plan

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/spelling"
	"github.com/leased-io/leased/budget/zones"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
)

// Plan is an ordered list of budget changes.
type Plan struct {
	Steps []Step // parents first
	// DenialWarnings name the limits that may deny all requests for a long time after the change.
	DenialWarnings []string
	// OverrideWarnings name the overrides that end with the change.
	OverrideWarnings []string

	waves int // the number of waves in Steps
}

// Step creates or updates one budget.
type Step struct {
	Desired budget.Budget
	// Result is nil until the step has been applied. An unchanged step has one from the start.
	Result *Result

	current   budget.Budget // has no name if the budget does not exist
	unchanged bool
	// wave orders the steps. A change waits for earlier changes of its ancestors and descendants; the
	// steps of one wave may run concurrently.
	wave int
}

// FileError reports that budget files cannot be applied to the existing budgets.
type FileError struct{ error }

// Unwrap returns the problems.
func (e FileError) Unwrap() error { return e.error }

// Prepare reads the cluster's budgets and plans how to apply the files. It changes nothing. It may
// need many requests, and calls onResponse as they progress.
func Prepare(
	ctx context.Context, c *admin.Client, files *budget.Parsed, onResponse func(),
) (*Plan, error) {
	existing, err := c.Budgets(ctx)
	if err != nil {
		return nil, err
	}
	p, err := newPlan(files, existing)
	if err != nil {
		return nil, FileError{err}
	}
	return p, p.checkOverrides(ctx, c, existing, onResponse)
}

// newPlan plans how to add the budgets of the files to the existing ones. The error lists every
// problem with its position in the files.
func newPlan(files *budget.Parsed, existing []admin.BudgetStatus) (*Plan, error) {
	before, after := newHierarchy(len(existing)), newHierarchy(len(existing)+len(files.Budgets))
	knownZones := map[string]bool{"": true, budget.UTCZone: true}
	for _, b := range existing {
		before.put(b.Budget)
		after.put(b.Budget)
		for _, l := range b.Budget.Limits {
			knownZones[l.Zone] = true
		}
	}
	for _, b := range files.Budgets {
		after.put(b)
	}
	var found []*budget.ParseError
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
	if err := budget.Join(found); err != nil {
		return nil, err
	}
	if n := len(after.budgets); n > fsm.MaxBudgets {
		return nil, fmt.Errorf("the cluster would have %d budgets; the maximum is %d", n,
			fsm.MaxBudgets)
	}
	p, err := before.order(files)
	if err != nil {
		return nil, err
	}
	usage := make(map[string][]admin.LimitUsage, len(existing))
	for _, b := range existing {
		usage[b.Budget.Name] = b.Limits
	}
	for _, s := range p.Steps {
		p.DenialWarnings = append(p.DenialWarnings, s.denialWarnings(usage[s.Desired.Name])...)
	}
	return p, nil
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

// order sorts the changes so that the hierarchy is valid after each one. Such an order may not
// exist, even though the final hierarchy is valid.
func (h *hierarchy) order(files *budget.Parsed) (*Plan, error) {
	result := &Plan{}
	taken, below := map[string]int{}, map[string]int{} // the wave after the last one of a budget
	for rest := budget.ParentsFirst(files.Budgets); len(rest) > 0; {
		var later []budget.Budget
		var found []*budget.ParseError
		for _, b := range rest {
			if name, problem := h.conflict(b); problem != nil {
				later, found = append(later, b), append(found, files.Place(name, problem))
				continue
			}
			old, exists := h.budgets[b.Name]
			s := Step{Desired: b, current: old, unchanged: exists && old.Equal(b.Adopt(old))}
			if s.unchanged {
				s.Result = &Result{}
			} else {
				related := append(h.ancestors(old), h.ancestors(b)...)
				s.wave = below[b.Name]
				for _, name := range related {
					s.wave = max(s.wave, taken[name])
				}
				taken[b.Name] = s.wave + 1
				for _, name := range related {
					below[name] = max(below[name], s.wave+1)
				}
				result.waves = max(result.waves, s.wave+1)
				h.put(b)
			}
			result.Steps = append(result.Steps, s)
		}
		if len(later) == len(rest) {
			return nil, fmt.Errorf("these budgets are compatible, but cannot be applied in any order: "+
				"first apply one of them without a parent: %w", budget.Join(found))
		}
		rest = later
	}
	return result, nil
}

// hierarchy is a set of budgets and their parent-child relations.
type hierarchy struct {
	budgets  map[string]budget.Budget
	children map[string]map[string]bool // by the parent's name
}

func newHierarchy(size int) *hierarchy {
	return &hierarchy{make(map[string]budget.Budget, size), map[string]map[string]bool{}}
}

func (h *hierarchy) put(b budget.Budget) {
	delete(h.children[h.budgets[b.Name].Parent], b.Name)
	h.budgets[b.Name] = b
	if b.Parent != "" {
		if h.children[b.Parent] == nil {
			h.children[b.Parent] = map[string]bool{}
		}
		h.children[b.Parent][b.Name] = true
	}
}

// ancestors returns the names of b's ancestors. b need not be in the hierarchy.
func (h *hierarchy) ancestors(b budget.Budget) (names []string) {
	for len(names) < budget.MaxLevels && b.Parent != "" {
		names = append(names, b.Parent)
		b = h.budgets[b.Parent]
	}
	return names
}

// conflict returns why b is incompatible with its ancestors or descendants, and the name of the
// budget whose field is at fault. The state machine validates each change in the same way.
func (h *hierarchy) conflict(b budget.Budget) (name string, problem *budget.FieldError) {
	lookup := func(key string) (budget.Budget, bool) {
		if key == b.Name {
			return b, true
		}
		other, known := h.budgets[key]
		return other, known
	}
	levels, whole, err := budget.Hierarchy(b, lookup)
	if problem, ok := errors.AsType[*budget.FieldError](err); ok {
		return b.Name, problem
	}
	if !whole {
		last := levels[len(levels)-1]
		return last.Name, h.unknownParent(last.Parent)
	}
	for below := []string{b.Name}; len(below) > 0; below = below[1:] {
		for child := range h.children[below[0]] {
			if _, _, err := budget.Hierarchy(h.budgets[child], lookup); err != nil {
				return b.Name, &budget.FieldError{Field: "name", Value: strconv.Quote(b.Name),
					Allowed: fmt.Sprintf("a definition compatible with its descendant budget %q: %v", child, err)}
			}
			below = append(below, child)
		}
	}
	return "", nil
}

// unknownParent returns the error for a parent that does not exist.
func (h *hierarchy) unknownParent(name string) *budget.FieldError {
	names := make([]string, 0, len(h.budgets))
	for name := range h.budgets {
		names = append(names, name)
	}
	allowed := "the name of a budget that exists, or is in the files"
	if meant := spelling.Nearest(name, names); meant != "" {
		allowed = "did you mean " + meant + "? Want " + allowed
	}
	return &budget.FieldError{Field: "parent", Value: fmt.Sprintf("%.40q", name), Allowed: allowed}
}
