package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/plan"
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
				p, err := plan.Prepare(ctx, c.Admin(), parsed, answered)
				if _, ok := errors.AsType[plan.FileError](err); ok {
					return failf(exitUsage, "nothing was applied: %w", err)
				}
				if err != nil {
					return err
				}
				for _, warning := range p.OverrideWarnings {
					fmt.Fprintln(cmd.ErrOrStderr(), warning)
				}
				if dryRun {
					return output.printPlan(cmd.OutOrStdout(), p)
				}
				if !yes && !confirm(p.DenialWarnings, cmd.InOrStdin(), cmd.ErrOrStderr()) {
					return failf(exitUsage, "nothing was applied")
				}
				answered()
				options := plan.ApplyOptions{Conditions: expect.conditions(), OnResponse: answered}
				if output != formatJSON {
					return applyPlan(ctx, c, p, options, cmd.OutOrStdout())
				}
				err = applyPlan(ctx, c, p, options, io.Discard)
				unread := printJSON(cmd.OutOrStdout(), p.Changes())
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
