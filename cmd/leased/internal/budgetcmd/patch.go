package budgetcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/internal/keycsv"
)

// patch holds the flags of 'leased budget patch'.
type patch struct {
	set, add, remove []string
	plan             string   // the plan whose amounts change; empty: the budget's limits
	warnings         []string // of the latest attempt to apply the patch
}

func newPatch(target *cli.Target) *cobra.Command {
	var p patch
	var ask confirmation
	cmd := &cobra.Command{
		Use:   "patch NAME",
		Short: "Change, add or remove individual limits of a budget",
		Long: `Change, add or remove limits of a budget. The other limits and their usage are not
affected. Concurrent changes by other clients are not lost: the patch is reapplied to the updated
budget.

An added limit is a fixed window unless KIND is given. With a calendar unit as PER, such as month,
the window is aligned.

With --plan, --set and --remove change the amounts of that plan, which --set creates if necessary.
If a patch replaces a limit, the amounts that plans have for it are scaled to the new period.` +
			amountHelp,
		Example: "  leased budget patch llm --set tokens=300_000 --set requests/1m=900\n" +
			"  leased budget patch llm --add requests/24h=100_000 --remove tokens\n" +
			"  leased budget patch llm --add 'dollars/month=$500'\n" +
			"  leased budget patch tenants --plan pro --set requests=5000",
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(p.set)+len(p.add)+len(p.remove) == 0 {
				return cli.UsageErrorf("patch needs --set, --add or --remove")
			}
			change := p.change
			if p.plan != "" {
				change = p.changePlan
			}
			var planned *plan.Plan
			err := ask.preview(cmd, target,
				func(ctx context.Context, c *client.Client, resetTimeout func()) (_ []string, err error) {
					if planned, err = planPatch(ctx, c, args[0], change, resetTimeout); err != nil {
						return nil, explainUnknownBudget(ctx, c, args[0], err)
					}
					return slices.Concat(p.warnings, planWarnings(planned)),
						cli.PrintLines(cmd.ErrOrStderr(), planned.Notes...)
				})
			if err != nil {
				return err
			}
			if ask.dryRun {
				return printPlan(cmd.OutOrStdout(), cli.FormatText, planned)
			}
			return target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				result, err := c.Admin().PatchBudget(ctx, args[0], change)
				if err != nil {
					return explainUnknownBudget(ctx, c, args[0], err)
				}
				printChange(cmd.OutOrStdout(), args[0], result)
				return cli.PrintLines(cmd.ErrOrStderr(), p.warnings...)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&p.set, "set", nil, "change a limit: `LIMIT=AMOUNT[:BURST]`")
	flags.StringArrayVar(&p.add, "add", nil, "add a limit: `LIMIT=AMOUNT[:BURST]`")
	flags.StringArrayVar(&p.remove, "remove", nil, "remove a limit: `LIMIT`")
	flags.StringVar(&p.plan, "plan", "", "change the amounts of the plan with this `name`")
	ask.addFlags(cmd)
	return cmd
}

// planPatch returns the plan that has the effect of a patch.
func planPatch(
	ctx context.Context, c *client.Client, name string, change func(*budget.Budget) error,
	resetTimeout func(),
) (*plan.Plan, error) {
	status, err := c.Admin().GetBudget(ctx, name, "")
	if err == nil {
		err = change(&status.Budget)
	}
	if err != nil {
		return nil, err
	}
	status.Budget.Owner, status.Budget.Sources = budget.Owner{}, nil // as PatchBudget puts it
	return plan.PreviewPut(ctx, c.Admin(), status.Budget.Canonical(), resetTimeout)
}

// change applies the patch to the limits of a budget.
func (p *patch) change(b *budget.Budget) error {
	old := *b
	b.Limits, b.Plans, p.warnings = slices.Clone(b.Limits), nil, nil
	for _, text := range p.remove {
		i, err := findRemovable(b.Limits, text)
		if err != nil {
			return err
		}
		p.warnInexact("--remove", text, b.Limits)
		b.Limits = slices.Delete(b.Limits, i, i+1)
	}
	for _, text := range p.set {
		set, err := parseAssignment(text)
		if err != nil {
			return err
		}
		i, err := set.name.Find(b.Limits)
		if err != nil {
			return usageError(adviseLimitFlags("--set", b.Limits, text, err))
		}
		p.warnInexact("--set", text, b.Limits)
		l := &b.Limits[i]
		amount, burst, err := set.amounts(l.Metric)
		if err != nil {
			return err
		}
		if l.Blocked && l.Burst == budget.MaxAmount { // a placeholder: the bucket was created blocked
			l.Burst = 0
		}
		if l.Burst == l.Amount && amount > 0 { // the default burst follows the amount
			l.Burst = 0
		}
		l.Amount, l.Lease, l.Blocked = amount, 0, amount == 0
		if burst > 0 {
			l.Burst = burst
		}
	}
	for _, text := range p.add {
		l, err := parseNewLimit(text)
		if err != nil {
			return err
		}
		if l.Metric == money.Unit(money.Metric) {
			p.warnings = append(p.warnings, fmt.Sprintf("warning: --add %q limits a custom metric named "+
				"dollars, not spend: a spend limit needs an amount such as '$5.00'", text))
		}
		b.Limits = append(b.Limits, l)
	}
	if err := checkPatched(*b); err != nil {
		return err
	}
	b.Plans = budget.CarryPlans(old, b.Canonical())
	return nil
}

// findRemovable returns the index of the limit that a value of --remove names. It rejects a name
// that would select a second limit once the first is gone, so a retry removes nothing more.
func findRemovable(limits []budget.Limit, text string) (int, error) {
	name, err := parseSelector(text)
	if err != nil {
		return 0, err
	}
	i, err := name.Find(limits)
	if err != nil {
		return 0, usageError(adviseLimitFlags("--remove", limits, text, err))
	}
	reason := "it only resembles the name of " + limits[i].Title(limits)
	if !isProseFallback(name, limits[i]) {
		rest := slices.Delete(slices.Clone(limits), i, i+1)
		j, err := name.Find(rest)
		if err != nil || isProseFallback(name, rest[j]) {
			return i, nil
		}
		reason = "a retry would also remove " + rest[j].ShortName(limits)
	}
	var names []string
	for _, l := range limits {
		title := l.ShortName(limits)
		if l.Align == "" && l.Ambiguous(limits) { // only the prose name excludes aligned limits
			title = fmt.Sprintf("'%s per %s'", l.Metric, l.ID().ProsePeriod())
		}
		if title != text { // beside a spend limit, a metric named dollars may have no exact name
			names = append(names, title)
		}
	}
	return 0, cli.UsageErrorf("--remove: %q is not allowed, because %s: use 'leased budget apply', "+
		"or the exact name of one of the limits %s", text, reason, strings.Join(names, ", "))
}

// isProseFallback reports whether a prose name selects l only as a fallback. Messages print every
// kind but the fixed window and every zone but UTC, and use a calendar unit for an aligned limit.
func isProseFallback(name budget.Selector, l budget.Limit) bool {
	return name.Prose && (name.Kind == "" && l.Kind != budget.KindWindow ||
		l.Align != "" && (name.Align == "" || name.Zone == "" && l.Zone != budget.UTCZone))
}

// warnInexact names the limit that a flag's value selects if only the nominal period matches, as
// 30d matches a calendar month.
func (p *patch) warnInexact(flag, value string, limits []budget.Limit) {
	text, _, _ := strings.Cut(value, "=")
	name, err := parseSelector(text)
	// Prose says "minute", "hour" and "day" for unaligned limits too.
	if err != nil || name.Per == 0 || name.Prose && name.Align != "" && name.Per <= 24*time.Hour {
		return
	}
	if i, err := name.Find(limits); err == nil && limits[i].Align != name.Align {
		p.warnings = append(p.warnings, fmt.Sprintf("warning: %s %q was applied to %s, which has the "+
			"same nominal period", flag, text, limits[i].Title(limits)))
	}
}

// parseNewLimit parses the value of --add.
func parseNewLimit(text string) (budget.Limit, error) {
	add, err := parseAssignment(text)
	if err != nil {
		return budget.Limit{}, err
	}
	name := add.name
	l := budget.Limit{Metric: money.ImpliedMetric(name.Metric, add.value), Kind: name.Kind,
		Per: name.Per, Zone: name.Zone}
	if l.Kind == budget.KindSlots && (l.Per < budget.MinSlotPer || l.Per > budget.MaxSlotPer) {
		return l, cli.UsageErrorf("--add: a concurrency limit needs a period of %s: write "+
			"%s/30s/concurrency=%s", budget.AllowedSlotPer, name.Metric, add.value)
	}
	// For other kinds, a unit is a duration. A month has no fixed one, so validation rejects it.
	if cmp.Or(l.Kind, budget.KindWindow) == budget.KindWindow || name.Align == budget.AlignMonth {
		l.Align = name.Align
	}
	l.Amount, l.Burst, err = add.amounts(l.Metric)
	return l.ZeroBlocks(), err
}

// changePlan applies the patch to the amounts of a plan.
func (p *patch) changePlan(b *budget.Budget) error {
	p.warnings = nil
	name, findErr := keycsv.FindPlan(*b, p.plan)
	if findErr != nil && len(p.remove) > 0 {
		return cli.UsageErrorf("--plan %q: %w", p.plan, findErr)
	}
	plan, _ := b.Plan(name)
	plan = budget.Plan{Name: cmp.Or(name, p.plan), Limits: slices.Clone(plan.Limits)}
	remove := func(a budget.LimitAmount) {
		plan.Limits = slices.DeleteFunc(plan.Limits,
			func(other budget.LimitAmount) bool { return other.Selector() == a.Selector() })
	}
	for _, text := range p.remove {
		a, err := findOverridable(*b, text)
		if err != nil {
			return cli.UsageErrorf("--remove: %w", adviseLimitFlags("--remove", b.Limits, text, err))
		}
		p.warnInexact("--remove", text, b.Limits)
		remove(a)
	}
	for _, text := range slices.Concat(p.set, p.add) {
		a, err := parseLimitAmount(*b, text)
		if err != nil {
			return adviseLimitFlags("--set", b.Limits, text, err)
		}
		p.warnInexact("--set", text, b.Limits)
		remove(a)
		plan.Limits = append(plan.Limits, a)
	}
	b.Plans = append(slices.DeleteFunc(slices.Clone(b.Plans),
		func(other budget.Plan) bool { return other.Name == plan.Name }), plan)
	return checkPatched(*b)
}

func checkPatched(b budget.Budget) error {
	b = b.Canonical()
	if err := b.Validate(); err != nil {
		return cli.UsageErrorf("nothing was changed: %s",
			errtext.NameLimits(errtext.Reword(err.Error()), b.Limits))
	}
	return nil
}
