package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/keymatch"
)

// An edit can end overrides, or make the settings of keys dormant, and so serve a blocked
// tenant again. The operator should know that before the change is applied.

// maxSampled bounds the items that one warning names.
const maxSampled = 10

// sample counts items and keeps the first ones.
type sample struct {
	first []string
	total int
}

func (s *sample) add(item string) {
	if s.total++; len(s.first) < maxSampled {
		s.first = append(s.first, item)
	}
}

// String lists the first items and counts the others.
func (s *sample) String() string {
	text := strings.Join(s.first, ", ")
	switch more := s.total - len(s.first); {
	case len(s.first) == 0:
		return "those of " + countKeys(more)
	case more > 0:
		return fmt.Sprintf("%s, and %d more", text, more)
	}
	return text
}

// describeOverrides adds the warnings and notes about what a step does to existing overrides.
func (p *Plan) describeOverrides(ctx context.Context, r *reader, s *Step) error {
	if s.current.Name == "" {
		return nil
	}
	next, st := s.stored(), r.statuses[s.current.Name]
	var counts admin.KeyCounts
	removedPlans := slices.DeleteFunc(slices.Clone(s.current.Plans), func(plan budget.Plan) bool {
		_, kept := next.Plan(plan.Name)
		return kept
	})
	removesLimit := slices.Contains(budget.CarryOver(s.carried(), next), -1)
	if s.Delete || !s.current.SameKeys(next) || removesLimit || len(removedPlans) > 0 {
		var err error
		if st, err = r.overrides(ctx, s.current); err != nil {
			return err
		}
		if counts, err = r.keyCounts(ctx, s.current); err != nil {
			return err
		}
	}
	st.Budget.Template = s.carried().Template
	s.keys.excludeFrom(&st, &counts)
	e := effectsOf(st, counts, next)
	add := func(lines *[]string, n int, format string, items any) {
		if n > 0 {
			*lines = append(*lines, "budget "+s.Desired.Name+": "+fmt.Sprintf(format, items))
		}
	}
	settings := fmt.Sprintf("%s (%d blocked)", countKeys(counts.Keys), counts.Blocked)
	if s.Delete {
		add(&p.OverrideWarnings, e.ended.total, "overrides end with the budget: %s", &e.ended)
		add(&p.OverrideWarnings, e.dormant.total, "overrides end with the budget: %s", &e.dormant)
		add(&p.OverrideWarnings, counts.Keys, "the settings of %s end", settings)
	} else {
		add(&p.OverrideWarnings, e.ended.total, "overrides end with the limits that are removed or "+
			"replaced: %s; set them again with 'leased budget set-limit'", &e.ended)
		add(&p.OverrideWarnings, e.dormant.total, "overrides of keys lie dormant until their limits "+
			"return: %s; 'leased key list' shows them", &e.dormant)
		if s.current.Keyed && !next.Keyed {
			removedPlans = nil
			add(&p.OverrideWarnings, counts.Keys,
				"the settings of %s lie dormant until the budget has keys again", settings)
		}
		for _, plan := range removedPlans {
			add(&p.OverrideWarnings, counts.Plans[plan.Name], "the assignments of %s lie dormant until "+
				"the plan returns; meanwhile the budget's amounts apply",
				countKeys(counts.Plans[plan.Name])+" to plan "+plan.Name)
		}
	}
	add(&p.Notes, e.common.total, "overrides for all keys take precedence over the files: %s; "+
		"'leased budget set-limit --clear' ends one", &e.common)
	return nil
}

// effects are what an edit does to a budget's overrides.
type effects struct {
	ended, common sample // the overrides for all keys that end, and those that stay
	dormant       sample // the overrides of keys whose limits have no successor
}

// effectsOf predicts what becomes of the overrides of st when the budget becomes next. st may list
// only some overrides of keys; counts has their numbers.
func effectsOf(st admin.BudgetStatus, counts admin.KeyCounts, next budget.Budget) (e effects) {
	old := st.Budget
	successors := budget.CarryOver(old, next)
	overrides, unlisted := slices.Clone(st.Overrides), slices.Clone(counts.Overrides)
	slices.SortStableFunc(overrides, func(a, b admin.Override) int { // blocks first
		return int(min(a.Amount, 1) - min(b.Amount, 1))
	})
	for _, o := range overrides {
		if o.Key != "" && o.Limit < len(unlisted) {
			unlisted[o.Limit]--
		}
		from, j := old.Limits[o.Limit], successors[o.Limit]
		switch {
		case o.Key != "":
			if j < 0 {
				e.dormant.add(formatOverride(from, old, o))
			}
		case j >= 0 && (from == next.Limits[j] ||
			budget.KeepsCommonOverride(from, next.Limits[j], o.Amount)):
			o.Amount = budget.LimitAmount{Per: from.Per, Kind: from.Kind, Amount: o.Amount}.
				Resolve(next.Limits[j]).Amount
			e.common.add(formatOverride(next.Limits[j], next, o))
		default:
			e.ended.add(formatOverride(from, old, o))
		}
	}
	for i, n := range unlisted[:min(len(unlisted), len(successors))] {
		if successors[i] < 0 {
			e.dormant.total += max(0, n)
		}
	}
	return e
}

func formatOverride(l budget.Limit, b budget.Budget, o admin.Override) string {
	text := l.Title(b.Limits) + "=" + money.Amount(o.Amount, l.Metric)
	if o.Key != "" {
		text += fmt.Sprintf(" for key %q", keymatch.Name(b.KeyTemplate(), o.Key))
	}
	return text
}
