package budgetcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

func newGet(target *cli.Target) *cobra.Command {
	var (
		output cli.Format
		key    string
		names  nameFlags
		labels = cli.LabelFlag{}
	)
	cmd := &cobra.Command{
		Use:   "get NAME",
		Short: "Show a budget and one of its accounts",
		Long: `Show a budget, its plans and one of its accounts. If you pass all labels that make up the
key of a keyed budget, the output also shows its ancestors, each with the account that is charged.`,
		Example: "  leased budget get tenants --key acme\n" +
			"  leased budget get team --label org=acme --label team=red",
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := names.resolve(cmd, target, &args[0], &key, len(labels) > 0); err != nil {
				return err
			}
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				budgets, err := getWithAncestors(ctx, c, args[0], key, labels)
				if len(budgets) > 0 && err != nil {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: the parent budgets are not shown:", err)
					err = nil
				}
				if err != nil {
					return err
				}
				accounts := accountKeys(budgets, key, labels)
				keys, err := readKeyDetails(ctx, c.Admin(), budgets[0].Budget, accounts[0])
				if err != nil {
					return err
				}
				return printBudget(cmd.OutOrStdout(), output, budgets, accounts, keys)
			})
		},
	}
	cmd.Flags().StringVar(&key, "key", "", "account `key` in a keyed budget")
	cmd.Flags().Var(labels, "label", "a label of the account's key (repeatable)")
	output.AddFlag(cmd)
	names.addFlags(cmd)
	return cmd
}

// getWithAncestors reads a budget with the account that key or labels select. If they supply every
// label of its key template, the result continues with its ancestors, parent first, each with the
// account that an admission charges. If the caller may not read these, the budget comes with the
// error.
func getWithAncestors(
	ctx context.Context, c *client.Client, name, key string, labels map[string]string,
) (_ []admin.BudgetStatus, err error) {
	if key != "" && len(labels) > 0 {
		return nil, cli.UsageErrorf("--key and --label are mutually exclusive")
	}
	var b admin.BudgetStatus
	if len(labels) > 0 {
		b, err = c.Admin().Exact().GetBudgetOf(ctx, name, labels)
	} else {
		b, err = c.Admin().Exact().GetBudget(ctx, name, key)
	}
	if err != nil {
		return nil, explainUnknownBudget(ctx, c, name, err)
	}
	if len(labels) == 0 && key != "" {
		labels = map[string]string{"key": key}
	}
	if b.Budget.KeyTemplate().Fits(budget.LabelsOf(labels)) != nil {
		return []admin.BudgetStatus{b}, nil // the ancestors' accounts are unknown
	}
	levels, err := c.Admin().GetHierarchy(ctx, b, labels)
	if errors.Is(err, admin.ErrNotAllowed) {
		return []admin.BudgetStatus{b}, err
	}
	return levels, err
}

// accountKeys returns the key of the selected account in each budget. A key is empty if the budget
// is not keyed or no account was selected.
func accountKeys(budgets []admin.BudgetStatus, key string, labels map[string]string) []string {
	accounts := make([]string, len(budgets))
	if accounts[0] = key; len(labels) == 0 && key != "" {
		labels = map[string]string{"key": key}
	}
	for i, b := range budgets {
		t := b.Budget.KeyTemplate()
		if accounts[i] != "" || len(t.Labels()) == 0 || len(labels) == 0 {
			continue
		}
		// The cluster built a key from the same labels, so this cannot fail.
		accounts[i], _ = t.Key(budget.LabelsOf(selectLabels(labels, t.Labels())))
	}
	return accounts
}

// selectLabels returns the labels that have the given names.
func selectLabels(labels map[string]string, names []string) map[string]string {
	selected := make(map[string]string, len(names))
	for _, name := range names {
		selected[name] = labels[name]
	}
	return selected
}
