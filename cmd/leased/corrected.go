package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// A limit that is corrected grants what the leases of the old one leave of it. That may be nothing
// for a while, which whoever corrects it should know before.

// longClosed is for how long a corrected limit may serve nobody without a question or a warning.
const longClosed = time.Minute

// corrected returns the limits that come in the place of others when the step is taken.
func (s step) corrected() (limits []budget.Limit) {
	want := s.want.Adopt(s.is)
	for _, l := range want.Limits {
		old := func(m budget.Limit) bool { return m.Metric == l.Metric }
		if slices.ContainsFunc(s.is.Limits, old) &&
			(!s.is.SameKeys(want) || !slices.ContainsFunc(s.is.Limits, l.Same)) {
			limits = append(limits, l)
		}
	}
	return limits
}

// closes says which limits may serve nobody for long once the step is taken, by what is charged to
// the limits before. Of a budget with keys that is not known.
func (s step) closes(usage []client.LimitUsage) (lines []string) {
	lines = s.blocks()
	if s.is.Keyed {
		return lines
	}
	for _, l := range s.corrected() {
		var first *client.LimitUsage // whose leases end first
		for i := range usage {
			u := &usage[i]
			if u.Limit.Metric == l.Metric && !slices.ContainsFunc(s.want.Adopt(s.is).Limits, u.Limit.Same) &&
				(first == nil || u.EndsIn < first.EndsIn) {
				first = u
			}
		}
		if first == nil || first.Used < l.Bound() || first.EndsIn <= longClosed {
			continue
		}
		lines = append(lines, fmt.Sprintf("budget %s: %s may deny all requests for up to %s: %d "+
			"credits are leased under the previous limit; reachable limiters return their "+
			"unused credits "+
			"immediately", s.want.Name, limitText(l), first.EndsIn.Round(time.Second), first.Used))
	}
	return lines
}

// blocks says which limits the step blocks that were not before.
func (s step) blocks() (lines []string) {
	for _, l := range s.want.Adopt(s.is).Limits {
		was := slices.IndexFunc(s.is.Limits, l.Same)
		if l.Blocked && (was < 0 || !s.is.Limits[was].Blocked) {
			lines = append(lines, fmt.Sprintf("budget %s: %s is blocked by its amount of 0: it denies "+
				"all requests until the amount is changed", s.want.Name, limitText(l)))
		}
	}
	return lines
}

func limitText(l budget.Limit) string { return l.Metric + "/" + budget.FormatPer(l.Per) }

// confirm warns of what a plan closes. On a terminal it asks, and reports whether to go on.
func (p *plan) confirm(yes bool, in io.Reader, out io.Writer) bool {
	if len(p.closes) == 0 || yes {
		return true
	}
	fmt.Fprintln(out, strings.Join(p.closes, "\n"))
	if !isTerminal(in) || !isTerminal(out) {
		return true
	}
	fmt.Fprint(out, "apply it? [y/N] ")
	answer, err := bufio.NewReader(in).ReadString('\n')
	return err == nil && strings.HasPrefix(strings.ToLower(strings.TrimSpace(answer)), "y")
}

// openingAfter reads what corrected limits can grant after a change. It says nothing if that cannot
// be read: the budget was changed all the same.
func (s step) openingAfter(
	ctx context.Context, c *client.Client, r client.PutResult,
) []string {
	if !r.Changed || r.Created || len(s.corrected()) == 0 {
		return nil
	}
	now, err := c.GetBudget(ctx, s.want.Name, "")
	if err != nil {
		return nil
	}
	return s.opening(now)
}

// opening says how much the corrected limits of a step can grant now, and when all of it.
func (s step) opening(now client.BudgetStatus) (lines []string) {
	for _, l := range s.corrected() {
		i := slices.IndexFunc(now.Limits, func(u client.LimitUsage) bool { return u.Limit.Same(l) })
		if i < 0 || now.Limits[i].Limit.Blocked {
			continue // somebody has changed it again, or it is known that there is nothing
		}
		u, all := now.Limits[i], now.Limits[i].Limit.Bound()
		text := fmt.Sprintf("  %s: all %d can be granted now", limitText(l), all)
		if u.Left < all {
			text = fmt.Sprintf("  %s: %d of %d can be granted now, and all within %s",
				limitText(l), u.Left, all, u.OpensIn.Round(time.Second))
		}
		lines = append(lines, text)
	}
	return lines
}
