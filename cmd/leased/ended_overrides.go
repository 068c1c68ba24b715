package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/client"
)

// An override ends with its limit. So replacing a limit serves a blocked tenant again, which the
// operator should know before the change is applied.

// overridesShown bounds the overrides that one warning names.
const overridesShown = 10

// warnOfOverrides adds a warning for each step that replaces a limit with overrides. The listing of
// budgets omits the overrides of single keys, so it reads each such keyed budget.
func (p *plan) warnOfOverrides(
	ctx context.Context, c *client.Client, listed []client.BudgetStatus, answered func(),
) error {
	byName := make(map[string]client.BudgetStatus, len(listed))
	for _, st := range listed {
		byName[st.Budget.Name] = st
	}
	for _, s := range p.steps {
		if len(s.corrected()) == 0 {
			continue
		}
		st := byName[s.is.Name]
		if s.is.Keyed {
			var err error
			st, err = c.GetBudget(ctx, s.is.Name, "")
			if err != nil && !errors.Is(err, client.ErrUnknownBudget) {
				return err
			}
			answered()
		}
		if ended := s.endedOverrides(st); len(ended) > 0 {
			p.overrideWarnings = append(p.overrideWarnings, fmt.Sprintf("budget %s: overrides end with "+
				"the limits that are replaced: %s; set them again with 'leased budget set-limit'",
				s.want.Name, strings.Join(ended, ", ")))
		}
	}
	return nil
}

// endedOverrides describes the overrides of st whose limits do not outlive the step.
func (s step) endedOverrides(st client.BudgetStatus) (ended []string) {
	want := s.want.Adopt(st.Budget)
	for _, o := range st.Overrides {
		l := st.Budget.Limits[o.Limit]
		if st.Budget.SameKeys(want) && slices.ContainsFunc(want.Limits, l.Same) {
			continue
		}
		text := fmt.Sprintf("%s=%d", limitText(l), o.Amount)
		if o.Key != "" {
			text += fmt.Sprintf(" for key %q", o.Key)
		}
		ended = append(ended, text)
	}
	if more := len(ended) - overridesShown; more > 0 {
		return append(ended[:overridesShown], fmt.Sprintf("and %d more", more))
	}
	return ended
}
