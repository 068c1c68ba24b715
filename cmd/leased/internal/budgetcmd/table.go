package budgetcmd

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/timetext"
)

// printBudget prints budgets[0] and its ancestors, which follow it, parent first. accounts has the
// selected key of each. The usage of a keyed budget is omitted if its key is empty.
func printBudget(
	out io.Writer, f cli.Format, budgets []admin.BudgetStatus, accounts []string, keys keyDetails,
) error {
	first := budgets[0]
	if f == cli.FormatJSON {
		view := newBudgetView(first, accounts[0])
		keys.addTo(&view)
		for i, ancestor := range budgets[1:] {
			view.Ancestors = append(view.Ancestors, newBudgetView(ancestor, accounts[i+1]))
		}
		return cli.PrintJSON(out, view)
	}
	rows := budgetHeader()
	for i, b := range budgets {
		rows = append(rows, budgetRows(b, !b.Budget.Keyed || accounts[i] != "")...)
	}
	if err := display.Table(out, rows); err != nil {
		return err
	}
	lines := []string{fmt.Sprintf("revision %d", first.Revision)}
	lines = append(lines, ruleLines(first.Budget)...)
	lines = append(lines, sharingLines(first.Budget.Sharing)...)
	if err := cli.PrintLines(out, lines...); err != nil {
		return err
	}
	if err := printDetails(out, budgets); err != nil {
		return err
	}
	return keys.print(out, first)
}

// printBudgets prints a list of budgets. It omits the usage of keyed budgets, which depends on the
// key.
func printBudgets(out io.Writer, f cli.Format, budgets []admin.BudgetStatus) error {
	views := make([]budgetView, len(budgets))
	rows := budgetHeader()
	for i, b := range budgets {
		views[i] = newBudgetView(b, "")
		rows = append(rows, budgetRows(b, !b.Budget.Keyed)...)
	}
	switch {
	case f == cli.FormatJSON:
		return cli.PrintJSON(out, views)
	case len(budgets) == 0:
		return cli.PrintLines(out, "no budgets: create one with 'leased budget apply -f FILE'")
	}
	if err := display.Table(out, rows); err != nil {
		return err
	}
	return printDetails(out, budgets)
}

// printDetails prints the overrides and the hierarchy, for which the table has no column.
func printDetails(out io.Writer, budgets []admin.BudgetStatus) error {
	if err := display.Table(out, overrideRows(budgets)); err != nil {
		return err
	}
	lines := hierarchyLines(budgets)
	if len(lines) > 0 {
		lines = slices.Insert(lines, 0, "") // a blank line after the table
	}
	return cli.PrintLines(out, lines...)
}

func budgetHeader() [][]string {
	return [][]string{{"BUDGET", "METRIC", "KIND", "AMOUNT", "PER", "USED", "LEFT", "FULL IN"}}
}

// budgetRows returns a table row for each limit of a budget. Usage is shown only if hasAccount is
// set.
func budgetRows(b admin.BudgetStatus, hasAccount bool) [][]string {
	rows := make([][]string, len(b.Limits))
	for i, u := range b.Limits {
		used, left := "(by key)", "(by key)"
		if hasAccount {
			used, left = money.Amount(u.Used, u.Limit.Metric), formatLeft(u.Limit, u.Left)
		}
		if u.Parts > 0 {
			used += " (" + money.Amount(u.Parts, u.Limit.Metric) + " in regional shares)"
		}
		rows[i] = []string{
			b.Budget.Name, money.Unit(u.Limit.Metric), formatKind(u.Limit),
			formatAmount(u.Limit), u.Limit.ID().Period(), used, left,
			formatFullIn(u, hasAccount),
		}
	}
	for _, metric := range b.Budget.Unlimited {
		rows = append(rows,
			[]string{b.Budget.Name, money.Unit(metric), "unlimited", "-", "-", "-", "-", "-"})
	}
	return rows
}

// formatAmount returns a limit's amount, and marks a blocked limit.
func formatAmount(l budget.Limit) string {
	if l.Blocked {
		return "0, blocked"
	}
	return formatLeft(l, l.Amount)
}

// formatLeft returns what is left of a limit, which is unknown if each request carries its amount.
func formatLeft(l budget.Limit, left budget.Credits) string {
	if l.Amount == budget.RequestAmountCeiling && left > 0 {
		return "(by request)"
	}
	return money.Amount(left, l.Metric)
}

// formatFullIn returns the time until the whole limit is available again. Slots are free only when
// their holders release them. Without an account, only the end of a fixed window is known.
func formatFullIn(u admin.LimitUsage, hasAccount bool) string {
	text := timetext.Format(max(0, u.OpensIn))
	switch {
	case u.Limit.Blocked && u.OpensIn >= budget.MaxPer:
		return "when cleared"
	case (u.Limit.Kind != budget.KindWindow || u.Limit.FirstHit) && !hasAccount:
		return "(by key)"
	case !hasAccount:
		return text
	case u.Left == u.Limit.Capacity():
		return "now"
	case u.Limit.Kind == budget.KindSlots || u.Parts > 0:
		return "on release" // holders renew their slots and parts
	}
	return text
}

// formatKind returns a limit's kind and the setting that is specific to that kind.
func formatKind(l budget.Limit) string {
	switch l.Kind {
	case budget.KindWindow:
		if l.Align != "" {
			return fmt.Sprintf("%s of %s", l.Align, l.Zone)
		} else if l.FirstHit {
			return "window from first hit"
		}
		return string(l.Kind)
	case budget.KindSliding:
		if l.Slots == budget.DefaultSlots {
			return string(l.Kind)
		}
		return "sliding, " + display.Count(l.Slots, "sub-window")
	case budget.KindBucket:
		if l.Blocked {
			return "bucket"
		}
		return "bucket of " + money.Amount(l.Burst, l.Metric)
	case budget.KindSlots:
		return budget.ConcurrencyName
	default:
		return string(l.Kind)
	}
}

// overrideRows returns a header and a row for each override, or nil if there are no overrides.
func overrideRows(budgets []admin.BudgetStatus) (rows [][]string) {
	for _, b := range budgets {
		for _, o := range b.Overrides {
			if rows == nil {
				rows = [][]string{{"OVERRIDE OF", "LIMIT", "FOR", "AMOUNT", "INSTEAD OF", "EXPIRES IN"}}
			}
			l := b.Budget.Limits[o.Limit]
			scope, expires := "all", "when cleared"
			if o.Key != "" {
				scope = "key " + strconv.Quote(keymatch.Name(b.Budget.KeyTemplate(), o.Key))
			}
			if o.EndsIn > 0 {
				expires = timetext.Format(o.EndsIn)
			}
			rows = append(rows, []string{
				b.Budget.Name, l.Title(b.Budget.Limits), scope,
				formatAmount(budget.Limit{Metric: l.Metric, Amount: o.Amount, Blocked: o.Amount == 0}),
				formatAmount(l), expires,
			})
		}
	}
	return rows
}
