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
)

// limitHelp ends the help of every command that takes the name of a limit.
const limitHelp = `

LIMIT is METRIC[/PER[@ZONE]][/KIND], such as tokens, requests/month or requests/1m/bucket. The
optional parts select among the limits of one metric.`

// amountHelp replaces limitHelp for a command that also takes an amount.
const amountHelp = limitHelp + `

AMOUNT is a whole number, or dollars in single quotes, such as '$5'. Dollars need no LIMIT if the
budget has one dollar limit.`

// quoteHint ends the errors that an unquoted $5 can cause, which a shell replaces with nothing.
const quoteHint = "write dollars in single quotes, such as '$5'"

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

// cutAssignment splits NAME=VALUE. A value in dollars needs no name.
func cutAssignment(text string) (name, value string, found bool) {
	if money.InDollars(text) {
		return money.Unit(money.Metric), text, true
	}
	return strings.Cut(text, "=")
}

func parseAssignment(text string) (assignment, error) {
	name, value, found := cutAssignment(text)
	if !found {
		return assignment{}, cli.UsageErrorf(
			"%q is not allowed: want LIMIT=AMOUNT, such as tokens/1m=5000; %s", text, quoteHint)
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

// parseAmountOf parses an amount of a metric in the syntax of budget files. name has selected the
// limit. It accepts 0, which blocks a limit.
func parseAmountOf(name budget.Selector, metric, text string) (budget.Credits, error) {
	n, err := budgetfile.ParseAmountOf(name.Metric, metric, text)
	if errors.Is(err, budgetfile.ErrAmount) && strings.HasPrefix(text, "0x") {
		if hex, invalid := strconv.ParseInt(text, 0, 64); invalid == nil {
			n, err = budget.Credits(hex), nil
		}
	}
	switch {
	case errors.Is(err, budgetfile.ErrAmount), err == nil && (n < 0 || n > budget.MaxAmount):
		return 0, amountRangeError(text, 0)
	case err != nil:
		return 0, cli.UsageErrorf("amount: %q is not allowed: %w", text, err)
	}
	return n, nil
}

func amountRangeError(text string, least int) error {
	return cli.UsageErrorf("amount: %q is not allowed; use a whole number in %d..%d, or %s", text,
		least, int64(budget.MaxAmount), quoteHint)
}
