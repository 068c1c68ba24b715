package plan

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/budgetfile"
)

// order returns the steps in an order that the cluster accepts. Deletions come last, so that a
// failed apply has destroyed nothing, unless the other changes are possible only after them.
func order(
	files *budgetfile.Parsed, existing []admin.BudgetStatus, pruned []string,
) (*Plan, error) {
	p, h := &Plan{}, newHierarchy(existing)
	err := p.addPuts(h, files)
	if len(pruned) > 0 && (err != nil || len(h.budgets) > fsm.MaxBudgets) {
		p, h = &Plan{}, newHierarchy(existing)
		pruned = p.addDeletions(h, pruned)
		err = p.addPuts(h, files)
	}
	if err != nil {
		return nil, err
	}
	p.addDeletions(h, pruned)
	return p, nil
}

// addDeletions adds steps that delete budgets, children before parents. It returns the names of the
// budgets that still have children.
func (p *Plan) addDeletions(h *hierarchy, names []string) []string {
	for {
		var leaves, parents []string
		for _, name := range names {
			if len(h.children[name]) == 0 {
				leaves = append(leaves, name)
			} else {
				parents = append(parents, name)
			}
		}
		if len(leaves) == 0 {
			return parents
		}
		for _, name := range leaves {
			p.Steps = append(p.Steps, Step{Desired: budget.Budget{Name: name}, Delete: true,
				current: h.budgets[name], wave: p.waves})
			h.remove(name)
		}
		p.waves++
		names = parents
	}
}

// addPuts adds a step for each budget of the files, so that the hierarchy is valid after each one.
// Such an order may not exist, even though the final hierarchy is valid.
func (p *Plan) addPuts(h *hierarchy, files *budgetfile.Parsed) error {
	firstWave := p.waves
	taken, below := map[string]int{}, map[string]int{} // the wave after the last one of a budget
	for rest := budget.ParentsFirst(files.Budgets); len(rest) > 0; {
		var later []budget.Budget
		var found []*budgetfile.ParseError
		for _, b := range rest {
			if name, problem := h.conflict(b); problem != nil {
				later, found = append(later, b), append(found, files.Place(name, problem))
				continue
			}
			old, exists := h.budgets[b.Name]
			s := Step{Desired: b, current: old, unchanged: exists && sameDefinition(old, b.Adopt(old))}
			if !s.unchanged {
				related := append(h.ancestors(old), h.ancestors(b)...)
				s.wave = max(firstWave, below[b.Name])
				for _, name := range related {
					s.wave = max(s.wave, taken[name])
				}
				taken[b.Name] = s.wave + 1
				for _, name := range related {
					below[name] = max(below[name], s.wave+1)
				}
				p.waves = max(p.waves, s.wave+1)
				h.put(b)
			}
			p.Steps = append(p.Steps, s)
		}
		if len(later) == len(rest) {
			return fmt.Errorf("these budgets are compatible, but cannot be applied in any order: "+
				"first apply one of them without a parent: %w", budgetfile.Join(found))
		}
		rest = later
	}
	return nil
}

// sameDefinition reports whether two stored budgets differ at most in their owners and sources.
func sameDefinition(a, b budget.Budget) bool {
	a.Owner = b.Owner
	return a.Equal(b)
}
