package budgetcmd

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
)

// limitHelp ends the help of every command that takes the name of a limit.
const limitHelp = `

LIMIT is METRIC[/PER[@ZONE]][/KIND], such as tokens, requests/month or requests/1m/bucket. The
optional parts select among the limits of one metric.`

// parseSelector is files.ParseSelector with a usage error.
func parseSelector(name string) (budget.Selector, error) {
	s, err := budgetfile.ParseSelector(name)
	return s, usageError(err)
}

func usageError(err error) error {
	if err == nil {
		return nil
	}
	return cli.UsageErrorf("%w", err)
}

// resolveLimit converts a name to the selector that SetLimit and credit requests carry. A name that
// the cluster understands as it is needs no permission to read the budget.
func resolveLimit(
	cmd *cobra.Command, target *cli.Target, budgetName string, name budget.Selector,
) (s budget.Selector, err error) {
	isPlain := !name.Prose && name.Align == "" && name.Metric != money.Unit(money.Metric)
	if isPlain && (name.Per == 0 || name.Zone != "") {
		return name, nil
	}
	err = target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
		status, err := c.Admin().GetBudget(ctx, budgetName, "")
		if isPlain && errors.Is(err, admin.ErrNotAllowed) {
			s = name
			return nil
		}
		if err != nil {
			return explainUnknownBudget(ctx, c, budgetName, err)
		}
		s, err = requestSelector(status.Budget.Limits, name)
		return usageError(err)
	})
	return s, err
}

// requestSelector returns a selector without a calendar unit for the one limit that name finds, or
// else for all that it selects.
func requestSelector(limits []budget.Limit, name budget.Selector) (budget.Selector, error) {
	want, err := name.Select(limits)
	if err != nil {
		return name, err
	}
	i, err := name.Find(limits)
	if err == nil {
		want = []int{i}
	}
	l := limits[want[0]]
	asWritten := budget.Selector{Metric: l.Metric, Per: name.Per, Kind: name.Kind}
	for _, s := range []budget.Selector{asWritten, l.Selector(), l.ExactSelector(limits)} {
		if got, _ := s.Select(limits); slices.Equal(got, want) {
			return s, nil
		}
	}
	return name, err
}

// assignment is LIMIT=AMOUNT[:BURST]. The unit of the value is known only when the limit is.
type assignment struct {
	name  budget.Selector
	value string
}

func parseAssignment(text string) (assignment, error) {
	name, value, found := strings.Cut(text, "=")
	if !found {
		return assignment{}, cli.UsageErrorf(
			"%q is not allowed: want LIMIT=AMOUNT, such as tokens/1m=5000", text)
	}
	s, err := parseSelector(name)
	return assignment{s, strings.TrimSpace(value)}, err
}

// amounts parses the value for a limit of the given metric.
func (a assignment) amounts(metric string) (amount, burst budget.Credits, err error) {
	value, burstText, found := strings.Cut(a.value, ":")
	amount, err = parseAmountOf(a.name, metric, value)
	if err == nil && found {
		burst, err = parseAmountOf(a.name, metric, burstText)
	}
	return amount, burst, err
}

// impliedMetric returns the metric that a name and an amount imply without the budget.
func impliedMetric(name budget.Selector, amount string) string {
	if name.Metric == money.Unit(money.Metric) && strings.HasPrefix(amount, "$") {
		return money.Metric
	}
	return name.Metric
}

// parseAmountOf parses an amount of a metric in the unit of the name that selected its limit.
func parseAmountOf(name budget.Selector, metric, text string) (budget.Credits, error) {
	if name.Metric == metric {
		return parseAmount(text)
	}
	n, err := keycsv.ParseDollars(text)
	if err != nil {
		return 0, cli.UsageErrorf("amount: %q is not allowed: %w", text, err)
	}
	return n, nil
}

// parseAmount parses an amount in the syntax of budget files, such as 30_000. It accepts 0, which
// blocks a limit.
func parseAmount(text string) (budget.Credits, error) {
	n, err := budgetfile.ParseAmount(text)
	if strings.HasPrefix(text, "0x") {
		var hex int64
		hex, err = strconv.ParseInt(text, 0, 64)
		n = budget.Credits(hex)
	}
	switch {
	case errors.Is(err, budgetfile.ErrAmount), err == nil && (n < 0 || n > budget.MaxAmount):
		return 0, cli.UsageErrorf("amount: %q is not allowed; use a whole number in 0..%d", text,
			int64(budget.MaxAmount))
	case err != nil:
		return 0, cli.UsageErrorf("amount: %q is not allowed: %w", text, err)
	}
	return n, nil
}
