package plan

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/spelling"
)

// hierarchy is a set of budgets and their parent-child relations.
type hierarchy struct {
	budgets  map[string]budget.Budget
	children map[string]map[string]bool // by the parent's name
}

func newHierarchy(existing []admin.BudgetStatus) *hierarchy {
	h := &hierarchy{make(map[string]budget.Budget, len(existing)), map[string]map[string]bool{}}
	for _, b := range existing {
		h.put(b.Budget)
	}
	return h
}

func (h *hierarchy) remove(name string) {
	delete(h.children[h.budgets[name].Parent], name)
	delete(h.budgets, name)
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
		allowed = "did you mean " + meant + "? Otherwise use " + allowed
	}
	return &budget.FieldError{Field: "parent", Value: fmt.Sprintf("%.40q", name), Allowed: allowed}
}
