package main

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/spelling"
	"github.com/leased-io/leased/budget/zones"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/fsm"
)

// plan is what applying budget files changes. It is made, and everything is checked, before
// anything is changed.
type plan struct {
	steps []step // parents first
	waves int    // the number of waves of steps
	// closes says which limits may serve nobody for long after the change.
	closes []string
	// overrideWarnings name the overrides that end with the change.
	overrideWarnings []string
}

// step puts one budget.
type step struct {
	want, is budget.Budget // is has no name if the budget is not there
	same     bool          // there is nothing to do
	// wave is when the step is taken. Each change of a budget above or below another one waits for
	// those before it; all others may go together.
	wave int
}

// newPlan returns how to get from the budgets that are there to those of the files as well. The
// error has every problem with its place in the files.
func newPlan(files *budget.Parsed, there []client.BudgetStatus) (*plan, error) {
	now, then := newPolicy(len(there)), newPolicy(len(there)+len(files.Budgets))
	knownZones := map[string]bool{"": true, budget.UTCZone: true}
	for _, b := range there {
		now.put(b.Budget)
		then.put(b.Budget)
		for _, l := range b.Budget.Limits {
			knownZones[l.Zone] = true
		}
	}
	for _, b := range files.Budgets {
		then.put(b)
	}
	var found []*budget.ParseError
	told := map[budget.FieldError]bool{} // every budget below finds the same problem
	for _, b := range files.Budgets {
		for _, problem := range zoneProblems(files.Written(b.Name), knownZones) {
			found = append(found, files.Place(b.Name, problem))
		}
		if of, problem := then.misfit(b); problem != nil && !told[*problem] {
			told[*problem] = true
			found = append(found, files.Place(of, problem))
		}
	}
	if err := budget.Join(found); err != nil {
		return nil, err
	}
	if n := len(then.budgets); n > fsm.MaxBudgets {
		return nil, fmt.Errorf("the cluster would have %d budgets; the maximum is %d", n,
			fsm.MaxBudgets)
	}
	return now.order(files)
}

// zoneProblems returns which limits have a zone that does not exist.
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

// order puts the budgets of the files one after the other, so that all budgets fit together after
// each. They do in the end, but there may be no way that leads there.
func (p *policy) order(files *budget.Parsed) (*plan, error) {
	result := &plan{}
	taken, below := map[string]int{}, map[string]int{} // the wave after the last one of a budget
	for rest := budget.ParentsFirst(files.Budgets); len(rest) > 0; {
		var later []budget.Budget
		var found []*budget.ParseError
		for _, b := range rest {
			if of, problem := p.misfit(b); problem != nil {
				later, found = append(later, b), append(found, files.Place(of, problem))
				continue
			}
			is, exists := p.budgets[b.Name]
			s := step{want: b, is: is, same: exists && is.Equal(b.Adopt(is))}
			if !s.same {
				related := append(p.above(is), p.above(b)...)
				s.wave = below[b.Name]
				for _, name := range related {
					s.wave = max(s.wave, taken[name])
				}
				taken[b.Name] = s.wave + 1
				for _, name := range related {
					below[name] = max(below[name], s.wave+1)
				}
				result.waves = max(result.waves, s.wave+1)
				p.put(b)
			}
			result.steps = append(result.steps, s)
		}
		if len(later) == len(rest) {
			return nil, fmt.Errorf("these budgets are compatible, but cannot be applied in any order: "+
				"first apply one of them without a parent: %w", budget.Join(found))
		}
		rest = later
	}
	return result, nil
}

// policy is a set of budgets that fit together.
type policy struct {
	budgets  map[string]budget.Budget
	children map[string]map[string]bool // names by the parent's
}

func newPolicy(size int) *policy {
	return &policy{make(map[string]budget.Budget, size), map[string]map[string]bool{}}
}

func (p *policy) put(b budget.Budget) {
	delete(p.children[p.budgets[b.Name].Parent], b.Name)
	p.budgets[b.Name] = b
	if b.Parent != "" {
		if p.children[b.Parent] == nil {
			p.children[b.Parent] = map[string]bool{}
		}
		p.children[b.Parent][b.Name] = true
	}
}

// above returns the names of the budgets above b, which need not be part of the policy.
func (p *policy) above(b budget.Budget) (names []string) {
	for len(names) < budget.MaxLevels && b.Parent != "" {
		names = append(names, b.Parent)
		b = p.budgets[b.Parent]
	}
	return names
}

// misfit returns what keeps b from being put: it does not fit the budgets above it, or one below
// does not fit it. of is the budget that the problem is a field of. The state machine judges each
// put in the same way.
func (p *policy) misfit(b budget.Budget) (of string, problem *budget.FieldError) {
	named := func(name string) (budget.Budget, bool) {
		if name == b.Name {
			return b, true
		}
		up, known := p.budgets[name]
		return up, known
	}
	levels, whole, err := budget.Hierarchy(b, named)
	if problem, ok := errors.AsType[*budget.FieldError](err); ok {
		return b.Name, problem
	}
	if !whole {
		last := levels[len(levels)-1]
		return last.Name, p.noParent(last.Parent)
	}
	for below := []string{b.Name}; len(below) > 0; below = below[1:] {
		for child := range p.children[below[0]] {
			if _, _, err := budget.Hierarchy(p.budgets[child], named); err != nil {
				return b.Name, &budget.FieldError{Field: "name", Value: strconv.Quote(b.Name),
					Allowed: fmt.Sprintf("a definition compatible with its descendant budget %q: %v", child, err)}
			}
			below = append(below, child)
		}
	}
	return "", nil
}

// noParent says that a budget has a parent which does not exist.
func (p *policy) noParent(name string) *budget.FieldError {
	names := make([]string, 0, len(p.budgets))
	for name := range p.budgets {
		names = append(names, name)
	}
	allowed := "the name of a budget that exists, or is in the files"
	if meant := spelling.Nearest(name, names); meant != "" {
		allowed = "did you mean " + meant + "? Want " + allowed
	}
	return &budget.FieldError{Field: "parent", Value: fmt.Sprintf("%.40q", name), Allowed: allowed}
}
