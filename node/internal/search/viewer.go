package search

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
)

// viewer decides which budgets and sessions a caller may see.
type viewer struct {
	grants access.Grants
	all    bool // the caller may read everything, and levels is empty
	// names has the visible budgets and their ancestors, whose limits also apply to the caller.
	names map[string]bool
	// levels maps a budget to its name and those of its ancestors, if any of them is visible.
	levels map[string][]string
}

func newViewer(view View, g access.Grants) *viewer {
	v := &viewer{grants: g, all: g.MayReadAll(), names: map[string]bool{},
		levels: map[string][]string{}}
	var names []string
	view(func(s *fsm.State) { names = s.BudgetNames() })
	if v.all {
		for _, name := range names {
			v.names[name] = true
		}
		return v
	}
	for chunk := range slices.Chunk(names, batchSize) {
		view(func(s *fsm.State) {
			for _, name := range chunk {
				var levels []string
				for ; name != ""; name = s.ParentOf(name) {
					levels = append(levels, name)
				}
				v.addBudget(levels)
			}
		})
	}
	return v
}

// addBudget records a budget, given as its name followed by those of its ancestors.
func (v *viewer) addBudget(levels []string) {
	switch lowest := slices.IndexFunc(levels, v.grants.MaySee); {
	case lowest < 0:
		return
	case lowest == 0:
		for _, name := range levels {
			v.names[name] = true
		}
	}
	v.levels[levels[0]] = levels
}

// visibleLevels returns the levels at which the viewer may see a session of a budget: the lowest
// one whose usage it may read for these labels, and all above. A hidden session has none.
func (v *viewer) visibleLevels(of string, labels budget.Labels) []string {
	levels := v.levels[of]
	for i, name := range levels {
		if v.grants.MayRead(name, labels) {
			return levels[i:]
		}
	}
	return nil
}

// redact returns what the viewer may see of a holder, or false if that is nothing. A viewer that
// may read a budget sees every holder of its credits. A holder of a hidden descendant appears as a
// holder of that budget.
func (v *viewer) redact(h fsm.Holder) (fsm.Holder, bool) {
	if v.all {
		return h, true
	}
	levels := v.visibleLevels(h.Budget, h.Labels)
	if len(levels) == 0 {
		return h, false
	}
	hidden := func(of string) bool { return !slices.Contains(levels, of) }
	h.Accounts = slices.DeleteFunc(h.Accounts,
		func(k fsm.AccountKey) bool { return hidden(k.Budget) })
	h.Holdings = slices.DeleteFunc(h.Holdings, func(o fsm.Holding) bool { return hidden(o.Budget) })
	// Processes are shown to their own client, and to those who may read all of their budget.
	if !v.grants.MayRead(h.Budget, nil) && (h.Client == "" || h.Client != v.grants.Name) {
		h.Client, h.Program, h.Host = "", "", ""
	}
	if h.Budget != levels[0] {
		h.Budget, h.Labels = levels[0], nil
		for _, k := range h.Accounts {
			if k.Budget == h.Budget {
				h.Labels = budget.Labels{{Name: "key", Value: k.Key}}
			}
		}
	}
	return h, true
}
