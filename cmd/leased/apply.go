package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

const applyHelp = `Create or update budgets from YAML files. Nothing is changed unless all budgets
are valid and compatible with the existing ones. The command is idempotent and preserves what a
file does not change, including current usage and overrides made with set-limit. --dry-run shows
the changes without applying them.

budgets:
  - name: llm
    limits:
      - {metric: requests, amount: 600, per: 1m}
      - {metric: tokens, amount: 900_000, per: 1m}
    mode: shadow           # leased (default), strict, or shadow: admit all, count would-be denials
    degraded: {share: 20}  # without a leader: closed (default), open, or 1/20 for each limiter
    unlimited: [hits]      # metrics without a limit
  - name: team
    key: "{org}/{team}"    # each account is identified by two labels
    parent: llm            # usage also counts against the parent budget
    limits:
      - {metric: tokens, amount: 90_000, per: 1m}
    weights:
      tokens: {input_tokens: 1, output_tokens: 5}

A parent must exist already or be defined in the files; parents are applied first. If the command
is interrupted, run it again to complete it.`

func newApply(to *target) *cobra.Command {
	var (
		files  fileList
		expect expectation
		dryRun bool
		yes    bool
		output format
	)
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or update budgets from YAML files",
		Long:  applyHelp,
		Example: "  leased budget apply -f budgets.yaml --dry-run\n" +
			"  leased budget apply -f common.yaml -f team.yaml\n" +
			"  generate-budgets | leased budget apply -f -",
		Args: files.args,
		RunE: func(cmd *cobra.Command, args []string) error {
			parsed, err := readBudgets(append(files, args...), cmd.InOrStdin())
			if err != nil {
				return err
			}
			if n := len(parsed.Budgets); expect.is() && n != 1 {
				return failf(exitUsage,
					"--expect-revision requires exactly one budget, got %d: nothing was applied", n)
			}
			return to.work(cmd.Context(), func(
				ctx context.Context, c *client.Client, answered func(),
			) error {
				p, err := askPlan(ctx, c, parsed, answered)
				if err != nil {
					return err
				}
				for _, warning := range p.overrideWarnings {
					fmt.Fprintln(cmd.ErrOrStderr(), warning)
				}
				if dryRun {
					return output.printPlan(cmd.OutOrStdout(), p)
				}
				if !p.confirm(yes, cmd.InOrStdin(), cmd.ErrOrStderr()) {
					return failf(exitUsage, "nothing was applied")
				}
				answered()
				if output != formatJSON {
					_, err := p.apply(ctx, c, expect, answered, cmd.OutOrStdout())
					return err
				}
				results, err := p.apply(ctx, c, expect, answered, io.Discard)
				unread := printJSON(cmd.OutOrStdout(), p.changes(results))
				return cmp.Or(err, unread) // what was not applied matters more
			})
		},
	}
	cmd.Flags().VarP(&files, "file", "f", "budget `file`, or - for standard input (repeatable)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the changes without applying them")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false,
		"do not prompt, even if a limit may deny requests for a while")
	expect.addFlag(cmd, true)
	output.addFlag(cmd)
	return cmd
}

// askPlan plans how to apply budgets to those that the cluster has.
func askPlan(
	ctx context.Context, c *client.Client, files *budget.Parsed, answered func(),
) (*plan, error) {
	there, err := c.Budgets(ctx)
	if err != nil {
		return nil, err
	}
	p, err := newPlan(files, there)
	if err != nil {
		return nil, failf(exitUsage, "nothing was applied: %w", err)
	}
	usage := make(map[string][]client.LimitUsage, len(there))
	for _, b := range there {
		usage[b.Budget.Name] = b.Limits
	}
	for _, s := range p.steps {
		p.closes = append(p.closes, s.closes(usage[s.want.Name])...)
	}
	return p, p.warnOfOverrides(ctx, c, there, answered)
}

const (
	// applyAtOnce is how many budgets are under way together. They share entries of the log.
	applyAtOnce = 64
	// applyShown is up to how many budgets each has a line. Of more, there is a line now and then.
	applyShown = 100
	// applyEvery is how many budgets lie between two such lines.
	applyEvery = 1000
)

// apply takes the steps of the plan, and says what became of each budget. It returns that as well:
// nil is of a budget that was not applied.
func (p *plan) apply(
	ctx context.Context, c *client.Client, expect expectation, answered func(), out io.Writer,
) ([]*client.PutResult, error) {
	told := applied{out: out, plan: p, results: make([]*client.PutResult, len(p.steps)),
		opening: make([][]string, len(p.steps))}
	for i, s := range p.steps {
		if s.same {
			told.results[i], told.done = &client.PutResult{}, told.done+1
		}
	}
	told.print()
	for wave := range p.waves {
		var group errgroup.Group
		group.SetLimit(applyAtOnce)
		for i, s := range p.steps {
			if s.same || s.wave != wave {
				continue
			}
			if told.failed() {
				break
			}
			group.Go(func() error {
				result, err := c.PutBudget(ctx, s.want, expect.conditions()...)
				if err != nil {
					return told.fail(err)
				}
				answered()
				told.add(i, result, s.openingAfter(ctx, c, result))
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			why := "%w: %d of %d budgets were applied"
			if errors.Is(err, client.ErrMisfit) {
				why += "; another client changed other budgets concurrently"
			}
			told.rest()
			return told.results, fmt.Errorf(why, err, told.done, len(p.steps))
		}
	}
	told.sum()
	return told.results, nil
}
