package plan

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/timetext"
)

// replacements returns the limits that take the place of existing ones.
func (s Step) replacements() (limits []budget.Limit) {
	want := s.stored()
	for _, l := range want.Limits {
		old := func(m budget.Limit) bool { return m.Metric == l.Metric }
		if slices.ContainsFunc(s.current.Limits, old) &&
			(!s.current.SameKeys(want) || !slices.ContainsFunc(s.current.Limits, l.Same)) {
			limits = append(limits, l)
		}
	}
	return limits
}

// regionalWarnings says how late a change of a regional budget's limits may take effect.
func (s Step) regionalWarnings() []string {
	if !s.current.Regional.Enabled() || slices.Equal(s.current.Limits, s.stored().Limits) {
		return nil
	}
	return []string{fmt.Sprintf("budget %s: a regional limiter that cannot reach the cluster keeps "+
		"serving under the previous limits for up to %s", s.Desired.Name,
		budget.FormatPer(s.current.Regional.LeaseTTL()))}
}

// blockWarnings names the limits that the step newly blocks.
func (s Step) blockWarnings() (lines []string) {
	for _, l := range s.stored().Limits {
		was := slices.IndexFunc(s.current.Limits, l.Same)
		if l.Blocked && (was < 0 || !s.current.Limits[was].Blocked) {
			lines = append(lines, fmt.Sprintf("budget %s: %s is blocked by its amount of 0: it denies "+
				"all requests until the amount is changed", s.Desired.Name,
				l.Title(s.stored().Limits)))
		}
	}
	return lines
}

// capacityAfter describes how much the replacement limits can grant now, and when their full
// amount. It returns nothing if the budget cannot be read: the change has succeeded anyway.
func (s Step) capacityAfter(
	ctx context.Context, c *admin.Client, r admin.PutResult,
) (lines []string) {
	if !r.Changed || r.Created || len(s.replacements()) == 0 {
		return nil
	}
	now, err := c.GetBudget(ctx, s.Desired.Name, "")
	if err != nil {
		return nil
	}
	to := ""
	if now.Budget.Keyed { // keys may have kept their usage
		to = " to a new key"
	}
	for _, l := range s.replacements() {
		i := slices.IndexFunc(now.Limits, func(u admin.LimitUsage) bool { return u.Limit.Same(l) })
		if i < 0 || now.Limits[i].Limit.Blocked {
			continue // another client has changed the limit again, or it has no capacity
		}
		name := l.Title(now.Budget.Limits)
		u, all := now.Limits[i], now.Limits[i].Limit.Capacity()
		text := fmt.Sprintf("  %s: all %s can be granted%s now", name, money.Amount(all, l.Metric), to)
		if u.Left < all {
			text = fmt.Sprintf("  %s: %s of %s can be granted%s now, and all within %s",
				name, money.Amount(u.Left, l.Metric), money.Amount(all, l.Metric), to,
				timetext.Format(u.OpensIn.Round(time.Second)))
		}
		lines = append(lines, text)
	}
	return lines
}
