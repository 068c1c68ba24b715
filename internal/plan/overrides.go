package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/admin"
)

// An override ends with its limit. So replacing a limit serves a blocked tenant again, which the
// operator should know before the change is applied.

// maxOverridesShown bounds the overrides that one warning names.
const maxOverridesShown = 10

// checkOverrides adds a warning for each step that replaces a limit with overrides. The listing of
// budgets omits the overrides of single keys, so it reads each such keyed budget, and calls
// onResponse after each read.
func (p *Plan) checkOverrides(
	ctx context.Context, c *admin.Client, listed []admin.BudgetStatus, onResponse func(),
) error {
	byName := make(map[string]admin.BudgetStatus, len(listed))
	for _, st := range listed {
		byName[st.Budget.Name] = st
	}
	for _, s := range p.Steps {
		if len(s.replacements()) == 0 {
			continue
		}
		st := byName[s.current.Name]
		if s.current.Keyed {
			var err error
			st, err = c.GetBudget(ctx, s.current.Name, "")
			if err != nil && !errors.Is(err, admin.ErrUnknownBudget) {
				return err
			}
			onResponse()
		}
		if ended := s.endedOverrides(st); len(ended) > 0 {
			p.OverrideWarnings = append(p.OverrideWarnings, fmt.Sprintf("budget %s: overrides end with "+
				"the limits that are replaced: %s; set them again with 'leased budget set-limit'",
				s.Desired.Name, strings.Join(ended, ", ")))
		}
	}
	return nil
}

// endedOverrides describes the overrides of st whose limits do not outlive the step.
func (s Step) endedOverrides(st admin.BudgetStatus) (ended []string) {
	want := s.Desired.Adopt(st.Budget)
	for _, o := range st.Overrides {
		l := st.Budget.Limits[o.Limit]
		if st.Budget.SameKeys(want) && slices.ContainsFunc(want.Limits, l.Same) {
			continue
		}
		text := fmt.Sprintf("%s=%d", LimitName(l), o.Amount)
		if o.Key != "" {
			text += fmt.Sprintf(" for key %q", o.Key)
		}
		ended = append(ended, text)
	}
	if more := len(ended) - maxOverridesShown; more > 0 {
		return append(ended[:maxOverridesShown], fmt.Sprintf("and %d more", more))
	}
	return ended
}
