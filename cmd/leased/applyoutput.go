package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/plan"
)

const (
	// applyShown is the largest plan that prints a line for each budget. A larger one prints a
	// progress line for every applyEvery budgets, and a summary.
	applyShown = 100
	applyEvery = 1000
)

// printPlan prints the changes of a dry run.
func (f format) printPlan(out io.Writer, p *plan.Plan) error {
	changes := p.Preview()
	if f == formatJSON {
		return printJSON(out, changes)
	}
	var lines []string
	changed := 0
	for _, c := range changes {
		if c.Change == "unchanged" {
			continue
		}
		changed++
		lines = append(lines, fmt.Sprintf("budget %s: would be %s", c.Name, c.Change))
		for _, line := range c.Diff {
			lines = append(lines, "  "+line)
		}
	}
	return printLines(out, append(lines, fmt.Sprintf(
		"%d of %s would be created or changed; nothing was applied",
		changed, display.Count(len(changes), "budget")))...)
}

// confirm prints the warnings and, on a terminal, asks whether to continue.
func confirm(warnings []string, in io.Reader, out io.Writer) bool {
	if len(warnings) == 0 {
		return true
	}
	fmt.Fprintln(out, strings.Join(warnings, "\n"))
	if !display.IsTerminal(in) || !display.IsTerminal(out) {
		return true
	}
	fmt.Fprint(out, "apply it? [y/N] ")
	answer, err := bufio.NewReader(in).ReadString('\n')
	return err == nil && strings.HasPrefix(strings.ToLower(strings.TrimSpace(answer)), "y")
}

// applyPlan applies a plan and prints the results as they arrive, in the order of the plan.
func applyPlan(
	ctx context.Context, c *client.Client, p *plan.Plan, o plan.ApplyOptions, out io.Writer,
) error {
	if len(p.Steps) > applyShown {
		return applyLargePlan(ctx, c, p, o, out)
	}
	next := 0
	flush := func(skipMissing bool) {
		for ; next < len(p.Steps) && (skipMissing || p.Steps[next].Result != nil); next++ {
			if s := &p.Steps[next]; s.Result != nil {
				printChange(out, s.Desired.Name, s.Result.PutResult)
				_ = printLines(out, s.Result.Capacity...) // a closed output must not stop the changes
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
		if done%applyEvery == 0 && done < len(p.Steps) {
			fmt.Fprintf(out, "%d of %d budgets\n", done, len(p.Steps))
		}
	}
	if err := p.Apply(ctx, c.Admin(), o); err != nil {
		return err
	}
	outcomes, complies := map[string]int{}, time.Duration(0)
	for _, s := range p.Steps {
		outcomes[plan.Outcome(s.Result.PutResult)]++
		complies = max(complies, s.Result.Complies)
	}
	text := fmt.Sprintf("%d budgets: %d created, %d changed, %d unchanged", len(p.Steps),
		outcomes["created"], outcomes["changed"], outcomes["unchanged"])
	if complies > 0 {
		text += fmt.Sprintf(", in effect on all limiters within %s", complies.Round(time.Millisecond))
	}
	fmt.Fprintln(out, text)
	return nil
}
