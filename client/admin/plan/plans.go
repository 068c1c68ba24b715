package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/ownership"
)

// planRemovedPlans handles the plans that a step removes. If the step moves all keys off a plan, it
// keeps the plan until then. If keys still have it, apply fails, and a process keeps the plan.
// assigned has the number of keys of each plan after the step, and is nil if it changes no keys.
func (p *Plan) planRemovedPlans(
	ctx context.Context, r *reader, s *Step, files *budgetfile.Parsed, assigned map[string]int,
) error {
	removed := slices.DeleteFunc(slices.Clone(s.current.Plans), func(p budget.Plan) bool {
		_, stays := s.Desired.Plan(p.Name)
		return stays
	})
	if len(removed) == 0 {
		return nil
	}
	counts, err := r.keyCounts(ctx, s.current)
	if err != nil {
		return err
	}
	if assigned == nil {
		assigned = counts.Plans
	}
	var inUse []string
	var vacated []budget.Plan
	for _, old := range removed {
		switch n := assigned[old.Name]; {
		case n > 0 && s.writer.Kind != ownership.Apply:
			s.Desired = ownership.KeepPlan(s.Desired, s.carryOverPlan(old))
			s.unchanged = sameDefinition(s.current, s.stored())
			p.Notes = append(p.Notes, fmt.Sprintf("budget %s: plan %s stays while others have assigned %s "+
				"to it", s.Desired.Name, old.Name, countKeys(n)))
		case n > 0:
			inUse = append(inUse, fmt.Sprintf("%s (%s)", old.Name, countKeys(n)))
		case counts.Plans[old.Name] > 0:
			vacated = append(vacated, s.carryOverPlan(old))
		}
	}
	refuse := func(value, allowed string) error {
		return FileError{files.Place(s.Desired.Name,
			&budget.FieldError{Field: "plans", Value: value, Allowed: allowed})}
	}
	switch n := len(s.Desired.Plans) + len(vacated); {
	case len(inUse) > 0:
		return refuse("removing "+strings.Join(inUse, ", "), fmt.Sprintf("use another plan for the "+
			"keys that are assigned to it, remove them from the file's keys and use --prune, or find "+
			"them with 'leased key export %s' and run 'leased key clear %[1]s KEY --plan'",
			s.Desired.Name))
	case n > budget.MaxPlans:
		return refuse(fmt.Sprintf("%d old and new plans", n),
			fmt.Sprintf("at most %d while keys move: replace the plans in several steps", budget.MaxPlans))
	case len(vacated) > 0:
		interim := s.current
		if s.Desired.Keyed {
			interim = s.Desired
			interim.Plans = slices.Concat(interim.Plans, vacated)
		}
		// The records stay as they are until the last write, so that a retry removes the plans.
		interim.Owner, interim.Sources = budget.Owner{}, nil
		interim = interim.Canonical()
		s.interim, s.unchanged = &interim, false
	}
	return nil
}

// carryOverPlan returns a current plan with its amounts converted to the desired limits.
func (s *Step) carryOverPlan(p budget.Plan) budget.Plan {
	carried, successors := budget.Plan{Name: p.Name}, budget.CarryOver(s.carried(), s.Desired)
	for _, a := range p.Limits {
		if i, err := a.Find(s.current.Limits); err == nil && successors[i] >= 0 {
			carried.Limits = append(carried.Limits, a.Resolve(s.Desired.Limits[successors[i]]))
		}
	}
	return carried
}
