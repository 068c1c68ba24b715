package budgetcmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
)

func newKeySet(target *cli.Target) *cobra.Command {
	var (
		edit     keyEdit
		plan     string
		limits   []string
		duration time.Duration
	)
	edit.change = func(b budget.Budget, k *budget.KeySettings) (err error) {
		if plan != "" {
			if k.Plan, err = keycsv.FindPlan(b, plan); err != nil {
				return cli.UsageErrorf("--plan %q: %w", plan, err)
			}
		}
		for _, text := range limits {
			a, err := parseLimitAmount(b, text)
			if err != nil {
				return adviseLimitFlags("--limit", b.Limits, text, err)
			}
			k.Overrides = append(withoutOverride(k.Overrides, a),
				budget.KeyOverride{LimitAmount: a, For: duration})
		}
		return nil
	}
	cmd := edit.command(target, &cobra.Command{
		Use:   "set BUDGET KEY...",
		Short: "Assign keys to a plan, or give them their own limits",
		Long: `Assign keys to a plan, or override limits for them. Settings that no flag names stay as
they are. An override takes precedence over the plan, and 'leased key clear' removes either.` +
			amountHelp,
		Example: "  leased key set tenants acme --plan pro\n" +
			"  leased key set tenants acme --limit requests=5000 --for 2h\n" +
			"  leased key set team-spend research --limit '$750'",
		PreRunE: func(*cobra.Command, []string) error {
			if plan != "" {
				edit.fields |= budget.KeyPlan
			}
			if edit.merges = len(limits) > 0; edit.merges {
				edit.fields |= budget.KeyOverrides
			}
			switch {
			case edit.fields == 0:
				return cli.UsageErrorf("set needs --plan or --limit")
			case duration != 0 && (plan != "" || len(limits) == 0):
				return cli.UsageErrorf("--for applies only to --limit: a plan does not expire")
			}
			return nil
		},
	})
	cmd.Flags().StringVar(&plan, "plan", "", "`name` of one of the budget's plans")
	cmd.Flags().StringArrayVar(&limits, "limit", nil,
		"override a rate limit: `LIMIT=AMOUNT[:BURST]` (repeatable)")
	cli.DurationFlag(cmd.Flags(), &duration, "for", "duration of the overrides; 0s: until cleared")
	return cmd
}

func newKeyClear(target *cli.Target) *cobra.Command {
	var (
		edit   = keyEdit{removes: true}
		plan   bool
		limits []string
	)
	edit.change = func(b budget.Budget, k *budget.KeySettings) error {
		if !edit.merges {
			*k = k.Merge(budget.KeySettings{Key: k.Key}, edit.fields)
		} else if plan {
			k.Plan = ""
		}
		for _, name := range limits {
			a, err := findOverridable(b, name)
			if err != nil {
				return cli.UsageErrorf("--limit: %w", adviseLimitFlags("--limit", b.Limits, name, err))
			}
			k.Overrides = withoutOverride(k.Overrides, a)
		}
		return nil
	}
	cmd := edit.command(target, &cobra.Command{
		Use:   "clear BUDGET KEY...",
		Short: "Remove the plan, overrides and block of keys",
		Long: `Remove all settings of keys, including a block, or only those that --plan and --limit
select. Usage is not affected.` + limitHelp,
		Example: "  leased key clear tenants acme\n  leased key clear tenants acme --limit requests",
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if plan {
				edit.fields |= budget.KeyPlan
			}
			if edit.merges = len(limits) > 0; edit.merges {
				edit.fields |= budget.KeyOverrides
			}
			if edit.fields == 0 && cmd.Flags().Changed("plan") {
				return cli.UsageErrorf("--plan=false selects nothing to clear")
			}
			if edit.fields == 0 {
				edit.fields, edit.erases = budget.KeyAll, true
			}
			return nil
		},
	})
	edit.addYesFlag(cmd)
	cmd.Flags().BoolVar(&plan, "plan", false, "remove the plan assignment")
	cmd.Flags().StringArrayVar(&limits, "limit", nil,
		"remove the override of the rate limit `LIMIT` (repeatable)")
	return cmd
}

func newKeyBlock(target *cli.Target) *cobra.Command {
	var duration time.Duration
	edit := keyEdit{fields: budget.KeyBlock}
	edit.change = func(_ budget.Budget, k *budget.KeySettings) error {
		k.Blocked, k.BlockedFor = true, duration
		return nil
	}
	cmd := edit.command(target, &cobra.Command{
		Use:   "block BUDGET KEY...",
		Short: "Deny all requests of keys",
		Long: `Deny all requests of keys, on every limit of the budget. The block survives edits of the
budget. Each key keeps its plan and overrides for when the block ends.`,
		Example: "  leased key block tenants spammer --for 1h\n" +
			"  leased key block api 203.0.113.9\n" +
			"  leased key block api --secret-file leaked.token\n" +
			"  leased key block envoy/edge remote_address=203.0.113.9",
	})
	cli.DurationFlag(cmd.Flags(), &duration, "for", "duration of the block; 0s: until unblocked")
	return cmd
}

func newKeyUnblock(target *cli.Target) *cobra.Command {
	edit := keyEdit{fields: budget.KeyBlock, removes: true}
	edit.change = func(_ budget.Budget, k *budget.KeySettings) error {
		k.Blocked, k.BlockedFor = false, 0
		return nil
	}
	return edit.command(target, &cobra.Command{
		Use:   "unblock BUDGET KEY...",
		Short: "End the block of keys",
		Long: `End the block of keys. An override with an amount of 0 stays in force; remove it with
'leased key clear --limit'.`,
	})
}

// parseLimitAmount reads LIMIT=AMOUNT[:BURST] as an amount for one of b's limits.
func parseLimitAmount(b budget.Budget, text string) (budget.LimitAmount, error) {
	set, err := parseAssignment(text)
	if err != nil {
		return budget.LimitAmount{}, err
	}
	a, err := keycsv.FindLimit(b, set.name)
	if err != nil {
		return a, cli.UsageErrorf("%s: %w", text, err)
	}
	a.Amount, a.Burst, err = set.amounts(a.Metric)
	return a, err
}

// findOverridable is keycsv.FindLimit for a name that is not parsed yet.
func findOverridable(b budget.Budget, name string) (budget.LimitAmount, error) {
	s, err := budgetfile.ParseSelector(name)
	if err != nil {
		return budget.LimitAmount{}, err
	}
	return keycsv.FindLimit(b, s)
}

// adviseLimitFlags adds the flags to write to the error for a value of flagName that selects
// several limits. It returns other errors unchanged.
func adviseLimitFlags(flagName string, limits []budget.Limit, text string, err error) error {
	nameText, amount, _ := cutAssignment(text)
	name, invalid := budgetfile.ParseSelector(nameText)
	if _, notOne := name.Find(limits); invalid != nil || notOne == nil {
		return err
	}
	found, _ := name.Select(limits)
	if len(found) < 2 {
		return err
	}
	var flags []string
	for _, i := range found {
		// The metric stays as the user wrote it, because "dollars" also sets the amount's unit.
		_, suffix, _ := strings.Cut(limits[i].ShortName(limits), "/")
		flag, value := name.Metric+"/"+suffix, amount
		if limits[i].Kind != budget.KindBucket {
			value, _, _ = strings.Cut(value, ":")
		}
		if value != "" {
			flag += "=" + value
		}
		if strings.Contains(value, "$") { // a shell would expand it
			flag = "'" + flag + "'"
		}
		flags = append(flags, flagName+" "+flag)
	}
	return fmt.Errorf("%w; write one or more of these flags: %s", err, strings.Join(flags, " "))
}

func withoutOverride(overrides []budget.KeyOverride, a budget.LimitAmount) []budget.KeyOverride {
	return slices.DeleteFunc(overrides,
		func(o budget.KeyOverride) bool { return o.Selector() == a.Selector() })
}
