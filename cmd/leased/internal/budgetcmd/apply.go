package budgetcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/keylookup"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/textfile"
)

const budgetFileUsage = "budget `file`, or - for standard input (repeatable)"

const applyHelp = `Create or update budgets from YAML files. Nothing is changed unless all budgets
are valid and compatible with the existing ones. The command is idempotent and preserves what a
file does not change, including current usage and overrides made with set-limit. --dry-run shows
the changes without applying them, and fails as the real run would, for example without permission.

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
  - name: tenants
    keyed: true
    limits: [{metric: calls, amount: 100, per: 1m}]
    plans: {pro: [{metric: calls, amount: 1000}]}
    keys: {acme: {plan: pro}}  # or keys_file: tenants.csv
  - name: search
    limits: [{metric: requests, kind: sliding, amount: 50, per: 1s}]
    regional: {survive: 2m}    # agents with --regional keep serving without the cluster

A parent must exist already or be defined in the files; parents are applied first. If the command
is interrupted, run it again to complete it.

Every permanent setting of the files takes effect, and those that the files have dropped end. The
settings of agents, gateways, code and commands stay. --prune removes those from the definitions,
and deletes the budgets that the files omit, unless others rely on them. Only --prune-keys and
--unblock remove the plans, overrides and blocks that others have given to keys.

Files with the same base name count as one source, so give separate pipelines that share a budget
their own names with --source.`

// planFlags are the flags that apply and diff share.
type planFlags struct {
	files   cli.FileList
	options plan.Options
	output  cli.Format
}

func (f *planFlags) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.VarP(&f.files, "file", "f", budgetFileUsage)
	flags.BoolVar(&f.options.Prune, "prune", false,
		"remove the budgets, limits and plans that the files omit")
	flags.BoolVar(&f.options.PruneKeys, "prune-keys", false,
		"remove others' plans and overrides of keys that the files omit")
	flags.StringVar(&f.options.Source, "source", "",
		"`name` of this pipeline's settings (default: each file's base name)")
	flags.StringArrayVar((*[]string)(&f.options.Scope), "match", nil,
		"prune only a `pattern`: a name, or a prefix and * (repeatable)")
	flags.BoolVar(&f.options.Unblock, "unblock", false,
		"lift others' permanent blocks of keys that the files do not block")
	f.output.AddFlag(cmd)
	cmd.Args = f.files.Args
}

// read validates the flags and reads the files.
func (f *planFlags) read(cmd *cobra.Command, args []string) (*budgetfile.Parsed, error) {
	if err := f.options.Scope.Validate(); err != nil {
		return nil, cli.UsageErrorf("--match: %w", err)
	}
	if len(f.options.Scope) > 0 && !f.options.Prune && !f.options.PruneKeys {
		return nil, cli.UsageErrorf("--match limits what --prune removes, so it requires --prune")
	}
	source := documents.Source{Kind: documents.Apply, Name: f.options.Source}
	if err := source.Validate(); err != nil {
		return nil, cli.UsageErrorf("--%w", err)
	}
	return readBudgets(cmd, append(f.files, args...))
}

// planner is plan.Options.Prepare or plan.Options.Diff.
type planner func(context.Context, *admin.Client, *budgetfile.Parsed, func()) (*plan.Plan, error)

// makePlan plans the changes, and prints the plan's notes.
func makePlan(
	cmd *cobra.Command, target *cli.Target, parsed *budgetfile.Parsed, prepare planner,
) (p *plan.Plan, err error) {
	err = target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) error {
			if p, err = prepare(ctx, c.Admin(), parsed, resetTimeout); err != nil {
				return err
			}
			lookup := newLookup(cmd, c, resetTimeout)
			for _, b := range parsed.Budgets {
				p.Notes = append(p.Notes, lookup.LintUsage(ctx, b.Name, parsed.Keys[b.Name])...)
			}
			return nil
		})
	if _, ok := errors.AsType[plan.FileError](err); ok {
		return nil, cli.InvalidFilesError(cmd, err)
	}
	if err != nil {
		return nil, err
	}
	return p, cli.PrintLines(cmd.ErrOrStderr(), p.Notes...)
}

func newApply(target *cli.Target) *cobra.Command {
	var (
		f        planFlags
		revision revisionFlag
		ask      confirmation
	)
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or update budgets from YAML files",
		Long:  applyHelp,
		Example: "  leased budget apply -f budgets.yaml --dry-run\n" +
			"  leased budget apply -f common.yaml -f team.yaml\n" +
			"  leased budget apply -f team-a.yaml --prune --match 'team-a/*'\n" +
			"  generate-budgets | leased budget apply -f -",
		RunE: func(cmd *cobra.Command, args []string) error {
			parsed, err := f.read(cmd, args)
			if err != nil {
				return err
			}
			if n := len(parsed.Budgets); revision.isSet() && n != 1 {
				return cli.UsageErrorf(
					"--expect-revision requires exactly one budget, got %d: nothing was applied", n)
			}
			f.options.Conditions = revision.conditions()
			p, err := makePlan(cmd, target, parsed, f.options.Prepare)
			if err != nil {
				return err
			}
			if err := ask.confirmPlan(cmd, p); err != nil {
				return err
			}
			if ask.dryRun {
				return printPlan(cmd.OutOrStdout(), f.output, p)
			}
			return runPlan(cmd, f.output, target, p)
		},
	}
	f.addFlags(cmd)
	ask.addFlags(cmd)
	revision.addFlag(cmd, true)
	return cmd
}

// runPlan applies a plan and prints the results.
func runPlan(cmd *cobra.Command, f cli.Format, target *cli.Target, p *plan.Plan) error {
	return target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) error {
			options := plan.ApplyOptions{OnResponse: resetTimeout,
				OnKeys: keyProgress(f.ProgressWriter(cmd))}
			if f != cli.FormatJSON {
				return partialFailure(applyPlan(ctx, c, p, options, cmd.OutOrStdout()))
			}
			err := partialFailure(applyPlan(ctx, c, p, options, io.Discard))
			writeErr := cli.PrintJSON(cmd.OutOrStdout(), p.Changes())
			return cmp.Or(err, writeErr) // the apply error takes precedence
		})
}

// partialFailure returns ExitFailed for a partly applied plan whose error has an exit code that
// promises that nothing was changed.
func partialFailure(err error) error {
	_, partial := errors.AsType[plan.PartialError](err)
	if partial && slices.Contains(
		[]cli.ExitCode{cli.ExitNotAllowed, cli.ExitConflict, cli.ExitRefused}, cli.ExitCodeOf(err)) {
		return cli.Errorf(cli.ExitFailed, "%w; the cluster changed during the apply: run it again", err)
	}
	return err
}

// readBudgets reads and validates budget files. The error lists every problem.
func readBudgets(cmd *cobra.Command, names []string) (*budgetfile.Parsed, error) {
	if len(names) == 0 {
		return nil, cli.UsageErrorf("%s needs a budget file: -f FILE, or -f - for stdin", cmd.Name())
	}
	files := make([]budgetfile.File, len(names))
	for i, name := range names {
		// Read one extra byte, so that the parser rejects an oversized file.
		data, err := textfile.Read(name, cmd.InOrStdin(), budgetfile.MaxFileBytes+1)
		if err != nil {
			return nil, cli.UsageErrorf("read budgets: %w", err)
		}
		files[i] = budgetfile.File{Name: name, Data: data}
	}
	parsed, err := keycsv.ParseBudgetFiles(files...)
	if err != nil {
		return nil, cli.InvalidFilesError(cmd, err)
	}
	var warnings []string
	for _, text := range parsed.Warnings {
		warnings = append(warnings, "warning: "+text)
	}
	for _, b := range parsed.Budgets {
		warnings = append(warnings, keylookup.Lint(b, parsed.Keys[b.Name])...)
	}
	return parsed, cli.PrintLines(cmd.ErrOrStderr(), warnings...)
}
