package budgetcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// maxDetailedSteps is the size of the largest plan that prints a line for each budget. A larger
	// plan prints progress lines and a summary.
	maxDetailedSteps       = 100
	budgetsPerProgressLine = 1000
	keysPerProgressLine    = 50_000
)

// printPlan prints the changes of a dry run.
func printPlan(out io.Writer, f cli.Format, p *plan.Plan) error {
	changes := p.Preview()
	if f == cli.FormatJSON {
		return cli.PrintJSON(out, changes)
	}
	lines, changed := changeLines(changes)
	deleted, _ := p.Removals()
	summary := fmt.Sprintf("%d of %s would be created or changed", changed-len(deleted),
		display.Count(len(changes)-len(deleted), "budget"))
	if len(deleted) > 0 {
		summary += fmt.Sprintf(", and %d deleted", len(deleted))
	}
	return cli.PrintLines(out, append(lines, summary+"; nothing was applied")...)
}

// changeLines describes predicted changes, and counts the budgets that they affect.
func changeLines(changes []plan.Change) (lines []string, changed int) {
	for _, c := range changes {
		if c.Change == "unchanged" {
			continue
		}
		changed++
		lines = append(lines, fmt.Sprintf("budget %s: would be %s", c.Name, c.Change))
		for _, line := range c.Diff {
			lines = append(lines, "  "+plan.WithDollars(line))
		}
		if c.Keys > 0 {
			lines = append(lines, "  "+display.Count(c.Keys, "key")+" would change")
		}
	}
	return lines, changed
}

// planWarnings returns the warnings of a plan, and says what it removes.
func planWarnings(p *plan.Plan) []string {
	warnings := p.Warnings()
	budgets, keys := p.Removals()
	for _, name := range budgets {
		warnings = append(warnings, fmt.Sprintf("budget %s: will be deleted", name))
	}
	if keys > 0 {
		warnings = append(warnings, display.Count(keys, "key")+" will lose settings")
	}
	return warnings
}

// confirmPlan confirms a plan. Without a terminal, its removals need --yes.
func (c *confirmation) confirmPlan(cmd *cobra.Command, p *plan.Plan) error {
	switch {
	case c.dryRun: // the output lists the removals
		return c.confirm(cmd, p.Warnings())
	case c.yes:
		return c.confirm(cmd, p.OverrideWarnings)
	}
	if err := c.confirm(cmd, planWarnings(p)); err != nil {
		return err
	}
	if budgets, keys := p.Removals(); len(budgets)+keys > 0 && !c.prompts(cmd) {
		return cli.UsageErrorf("nothing was applied: confirm the removals with --yes")
	}
	return nil
}

// keyProgress returns a callback that prints a line for every keysPerProgressLine keys.
func keyProgress(out io.Writer) func(name string, done, total int) {
	printed := map[string]int{}
	return func(name string, done, total int) {
		if done < total && done-printed[name] >= keysPerProgressLine {
			printed[name] = done
			fmt.Fprintf(out, "budget %s: %d of %d keys\n", name, done, total)
		}
	}
}

// printResult prints the outcome of an applied step. A closed output must not stop the changes, so
// it ignores write errors.
func printResult(out io.Writer, s *plan.Step) {
	if s.Delete {
		fmt.Fprintf(out, "budget %s: deleted\n", s.Desired.Name)
		return
	}
	printChange(out, s.Desired.Name, s.Result.PutResult)
	if s.Result.Keys > 0 {
		fmt.Fprintf(out, "  %s changed\n", display.Count(s.Result.Keys, "key"))
	}
	_ = cli.PrintLines(out, s.Result.Capacity...)
}

// applyPlan applies a plan and prints the results as they arrive, in the order of the plan.
func applyPlan(
	ctx context.Context, c *client.Client, p *plan.Plan, o plan.ApplyOptions, out io.Writer,
) error {
	if len(p.Steps) > maxDetailedSteps {
		return applyLargePlan(ctx, c, p, o, out)
	}
	next := 0
	flush := func(skipMissing bool) {
		for ; next < len(p.Steps) && (skipMissing || p.Steps[next].Result != nil); next++ {
			if s := &p.Steps[next]; s.Result != nil {
				printResult(out, s)
			}
		}
	}
	flush(false)
	defer flush(true)
	o.OnResult = func(int) { flush(false) }
	return p.Apply(ctx, c.Admin(), o)
}

func applyLargePlan(
	ctx context.Context, c *client.Client, p *plan.Plan, o plan.ApplyOptions, out io.Writer,
) error {
	o.OnResult = func(done int) {
		if done%budgetsPerProgressLine == 0 && done < len(p.Steps) {
			fmt.Fprintf(out, "%d of %d budgets\n", done, len(p.Steps))
		}
	}
	if err := p.Apply(ctx, c.Admin(), o); err != nil {
		return err
	}
	outcomes, complies := map[string]int{}, int64(0)
	for _, c := range p.Changes() {
		outcomes[c.Change]++
		complies = max(complies, c.CompliesInMS)
	}
	text := fmt.Sprintf("%d budgets: %d created, %d changed, %d unchanged", len(p.Steps),
		outcomes["created"], outcomes["changed"], outcomes["unchanged"])
	if n := outcomes["deleted"]; n > 0 {
		text += fmt.Sprintf(", %d deleted", n)
	}
	if complies > 0 {
		text += fmt.Sprintf(", in effect now, and on unreachable limiters within %s",
			timetext.Format(time.Duration(complies)*time.Millisecond))
	}
	fmt.Fprintln(out, text)
	return nil
}
