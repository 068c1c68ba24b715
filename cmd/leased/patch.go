package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
)

// patch is what a patch command changes.
type patch struct {
	set, add, remove []string
}

func newPatch(to *target) *cobra.Command {
	var p patch
	cmd := &cobra.Command{
		Use:   "patch NAME",
		Short: "Change, add or remove individual limits of a budget",
		Long: `Change, add or remove limits of a budget. The other limits and their usage are not
affected. Concurrent changes by other clients are not lost: the patch is reapplied to the updated
budget.

METRIC[/PER][/KIND] identifies a limit; PER and KIND are required only if the metric has several
limits. An added limit is a fixed window unless KIND is given.`,
		Example: "  leased budget patch llm --set tokens=300_000 --set requests/1m=900\n" +
			"  leased budget patch llm --add requests/24h=100_000 --remove tokens",
		Args:              oneArgument,
		ValidArgsFunction: to.complete(budgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(p.set)+len(p.add)+len(p.remove) == 0 {
				return failf(exitUsage, "patch needs --set, --add or --remove")
			}
			return to.call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				result, err := c.Admin().PatchBudget(ctx, args[0], p.change)
				if err != nil {
					return noBudget(ctx, c, args[0], err)
				}
				printChange(cmd.OutOrStdout(), args[0], result)
				return nil
			})
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&p.set, "set", nil, "change a limit: `LIMIT=AMOUNT[:BURST]`")
	flags.StringArrayVar(&p.add, "add", nil, "add a limit: `METRIC/PER[/KIND]=AMOUNT[:BURST]`")
	flags.StringArrayVar(&p.remove, "remove", nil, "remove a limit: `LIMIT`")
	return cmd
}

// change makes the patch of a budget.
func (p *patch) change(b *budget.Budget) error {
	b.Limits = slices.Clone(b.Limits)
	for _, text := range p.remove {
		i, err := limitNamed(*b, text)
		if err != nil {
			return err
		}
		b.Limits = slices.Delete(b.Limits, i, i+1)
	}
	for _, text := range p.set {
		name, amount, burst, err := assignment(text)
		if err != nil {
			return err
		}
		i, err := limitNamed(*b, name)
		if err != nil {
			return err
		}
		l := &b.Limits[i]
		if l.Blocked && l.Burst == budget.MaxAmount { // a placeholder: the bucket was created blocked
			l.Burst = 0
		}
		l.Amount, l.Lease, l.Blocked = amount, 0, amount == 0
		if burst > 0 {
			l.Burst = burst
		}
	}
	for _, text := range p.add {
		name, amount, burst, err := assignment(text)
		if err != nil {
			return err
		}
		var named admin.LimitSetting
		if err := parseLimitName(name, &named); err != nil {
			return err
		}
		b.Limits = append(b.Limits, budget.Limit{
			Metric: named.Metric, Kind: named.Kind, Per: named.Per, Amount: amount, Burst: burst,
			Blocked: amount == 0,
		})
	}
	if err := b.Canonical().Validate(); err != nil {
		return failf(exitUsage, "nothing was changed: %w", err)
	}
	return nil
}
