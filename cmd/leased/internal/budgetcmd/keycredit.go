package budgetcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// creditFlags are the flags of 'key reset' and 'key credit'.
type creditFlags struct {
	limit, id string
	labels    cli.LabelFlag
	output    cli.Format
	names     nameFlags
}

func (f *creditFlags) addFlags(cmd *cobra.Command) {
	f.labels = cli.LabelFlag{}
	cmd.Flags().StringVar(&f.limit, "limit", "", "only the rate limits named `LIMIT`")
	cmd.Flags().StringVar(&f.id, "id", "",
		"idempotency `key`, such as a ticket number: a repeat with it has no effect")
	cmd.Flags().Var(f.labels, "label", "a label of the account's key, instead of KEY (repeatable)")
	f.output.AddFlag(cmd)
	f.names.addFlags(cmd)
}

func newKeyReset(target *cli.Target) *cobra.Command {
	var flags creditFlags
	cmd := &cobra.Command{
		Use:   "reset BUDGET [KEY]",
		Short: "Cancel the usage and debt of a key",
		Long: `Cancel the usage and debt of a key, so that its whole limits are available again. Omit KEY
for a budget without keys. Parent budgets, concurrency limits, blocks and the usage history are not
changed. Leased credits stay charged until their holders answer or the leases end, although LEFT
includes them. The command needs the permission credit or change.` + limitHelp,
		Example: "  leased key reset logins alice\n" +
			"  leased key reset team --label org=acme --label team=red --limit tokens/1d",
		Args:              cli.MaxArgs(2, "BUDGET"),
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return flags.run(cmd, target, args, nil)
		},
	}
	flags.addFlags(cmd)
	return cmd
}

func newKeyCredit(target *cli.Target) *cobra.Command {
	var flags creditFlags
	cmd := &cobra.Command{
		Use:   "credit BUDGET [KEY] AMOUNT",
		Short: "Give a key more credits",
		Long: `Give a key more credits of one limit: the one that --limit names, or else the one with the
longest period. If several share that period, each gets the credit. Debt is canceled first. A fixed
window takes the whole amount, which expires with the window. A sliding window or a token bucket
takes at most what the key has used. Omit KEY for a budget without keys. --limit is required if the
budget has several metrics. The command needs the permission credit or change.` + amountHelp,
		Example: "  leased key credit api acme 5000 --id ticket-4711\n" +
			"  leased key credit llm 200_000 --limit tokens/1d\n" +
			"  leased key credit team-spend research '$25'",
		Args:              cli.MaxArgs(3, "BUDGET", "AMOUNT"),
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			last := len(args) - 1
			return flags.run(cmd, target, args[:last], &args[last])
		},
	}
	flags.addFlags(cmd)
	return cmd
}

// run credits an amount to the account that args name, or resets it if amountText is nil.
func (f *creditFlags) run(
	cmd *cobra.Command, target *cli.Target, args []string, amountText *string,
) (err error) {
	var name budget.Selector
	if cmd.Flags().Changed("limit") {
		if name, err = parseSelector(f.limit); err != nil {
			return err
		}
	}
	if amountText != nil { // report a malformed amount before any request
		metric := money.ImpliedMetric(name.Metric, *amountText)
		name.Metric = cmp.Or(name.Metric, metric)
		_, err := parseCredit(name, metric, *amountText)
		hasKey := len(args) == 2 || len(f.labels) > 0 || f.names.secretFile != ""
		if err != nil && !hasKey && !money.InDollars(*amountText) {
			return cli.UsageErrorf("%w\nif %q is the key, add the amount after it", err, *amountText)
		}
		if err != nil {
			return err
		}
	}
	account := admin.CreditTarget{Labels: f.labels, ID: cmp.Or(f.id, rand.Text())}
	if len(args) == 2 {
		switch account.Key = args[1]; {
		case len(f.labels) > 0:
			return cli.UsageErrorf("KEY is %q, but must be omitted with --label", account.Key)
		case account.Key == "":
			return cli.UsageErrorf("KEY is empty: name a key, or omit the argument")
		}
	}
	if err := f.names.resolve(cmd, target, &args[0], &account.Key, len(f.labels) > 0); err != nil {
		return err
	}
	limit, err := resolveLimit(cmd, target, args[0], name)
	if err != nil {
		return err
	}
	account.Metric, account.Per = limit.Metric, limit.Per
	account.Kind, account.Zone = limit.Kind, limit.Zone
	var amount budget.Credits
	if amountText != nil {
		if amount, err = parseCredit(name, limit.Metric, *amountText); err != nil {
			return err
		}
	}
	return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) (err error) {
		var result admin.CreditResult
		a, caller := f.names.creditTarget(c, account)
		if amount == 0 {
			result, err = a.ResetAccount(ctx, args[0], caller)
		} else {
			result, err = a.CreditAccount(ctx, args[0], caller, amount)
		}
		if errors.Is(err, admin.ErrUnavailable) {
			fmt.Fprintf(cmd.ErrOrStderr(), "the request may have taken effect: retry it with --id %s\n",
				display.Escape(account.ID))
		}
		// Replica digests cover the state machine's error text, so the command appends the flag.
		if err != nil && strings.Contains(err.Error(), "metric: must be set") {
			return fmt.Errorf("%w; select one with --limit", err)
		}
		if err != nil {
			return explainUnknownBudget(ctx, c, args[0], err)
		}
		if f.output == cli.FormatJSON {
			return cli.PrintJSON(cmd.OutOrStdout(), newCreditJSON(account.ID, result))
		}
		// The caller may lack the permission to read the budget.
		status, _ := a.GetBudget(ctx, args[0], account.Key)
		return printCredit(cmd.OutOrStdout(), result, amount, status)
	})
}

// parseCredit is parseAmountOf for an amount that must be positive.
func parseCredit(name budget.Selector, metric, text string) (budget.Credits, error) {
	amount, err := parseAmountOf(name, metric, text)
	switch {
	case amount > 0, err != nil && (name.Metric != metric || money.InDollars(text)):
		return amount, err
	case money.InDollars(text):
		return 0, cli.UsageErrorf("amount: %q is not allowed; use more than $0", text)
	}
	return 0, amountRangeError(text, 1)
}

// printCredit prints a row for each limit, with a note if the account received less than requested.
// status was read after the credit, and may be empty.
func printCredit(
	out io.Writer, r admin.CreditResult, amount budget.Credits, status admin.BudgetStatus,
) error {
	if r.Repeated {
		fmt.Fprintln(out, "this id was already applied, with this result:")
	}
	limits := status.Budget.Limits
	if len(limits) == 0 {
		for _, c := range r.Limits {
			limits = append(limits, c.Limit)
		}
	}
	rows := [][]string{{"LIMIT", "CREDITED", "LEFT BEFORE", "LEFT", "NOTE"}}
	for _, c := range r.Limits {
		note := "-"
		i := slices.IndexFunc(status.Limits,
			func(u admin.LimitUsage) bool { return u.Limit.ID() == c.Limit.ID() })
		switch {
		case c.Limit.Blocked:
			note = "the key is still blocked"
		case c.Credited == 0 && c.Left == 0:
			note = "the limit is closed: see 'leased doctor'"
		case amount == 0 && !r.Repeated && i >= 0 && status.Limits[i].Left < c.Left:
			note = formatLeft(c.Limit, status.Limits[i].Left) +
				" left now: leased credits stay charged until their holders answer"
		case c.Credited < amount && !c.Limit.Independent():
			note = "capped at the key's usage"
		case c.Credited < amount:
			note = "capped at the largest amount"
		case c.Debt > 0:
			note = fmt.Sprintf("includes %s of debt", money.Amount(c.Debt, c.Limit.Metric))
		}
		title := c.Limit.Title(limits)
		rows = append(rows, []string{title, money.Amount(c.Credited, c.Limit.Metric),
			formatLeft(c.Limit, c.Before), formatLeft(c.Limit, c.Left), note})
	}
	return display.Table(out, rows)
}

type creditJSON struct {
	ID       string            `json:"id"`
	Repeated bool              `json:"repeated"`
	Limits   []limitCreditJSON `json:"limits"`
}

type limitCreditJSON struct {
	Limit    string         `json:"limit"`
	Credited budget.Credits `json:"credited"`
	Debt     budget.Credits `json:"debt"`
	Before   budget.Credits `json:"left_before"`
	Left     budget.Credits `json:"left"`
	Blocked  bool           `json:"blocked"`
}

func newCreditJSON(id string, r admin.CreditResult) creditJSON {
	out := creditJSON{ID: id, Repeated: r.Repeated}
	for _, c := range r.Limits {
		name := c.Limit.Selector().String() // programs depend on the nominal period
		out.Limits = append(out.Limits,
			limitCreditJSON{name, c.Credited, c.Debt, c.Before, c.Left, c.Limit.Blocked})
	}
	return out
}
