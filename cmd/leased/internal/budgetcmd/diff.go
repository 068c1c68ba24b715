package budgetcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

func newDiff(target *cli.Target) *cobra.Command {
	var f planFlags
	cmd := &cobra.Command{
		Use:   "diff -f FILE",
		Short: "Check whether budgets and key settings differ from YAML files",
		Long: `Show what 'leased budget apply' would change with the same flags, and exit with code 12 if
that is anything. With --prune, whatever it would remove counts as drift too. Unlike
'apply --dry-run', the command needs only the permission to read.`,
		Example: "  leased budget diff -f budgets.yaml --prune",
		RunE: func(cmd *cobra.Command, args []string) error {
			parsed, err := f.read(cmd, args)
			if err != nil {
				return err
			}
			p, err := makePlan(cmd, target, parsed, f.options.Diff)
			if err == nil {
				err = cli.PrintLines(cmd.ErrOrStderr(), p.Warnings()...)
			}
			if err != nil {
				return err
			}
			changes := p.Preview()
			lines, drifted := changeLines(changes)
			if drifted == 0 {
				lines = []string{cli.NoDrift}
			}
			if f.output == cli.FormatJSON {
				err = cli.PrintJSON(cmd.OutOrStdout(), changes)
			} else {
				err = cli.PrintLines(cmd.OutOrStdout(), lines...)
			}
			if drifted > 0 {
				return cli.DriftError(display.Count(drifted, "budget"))
			}
			return err
		},
	}
	f.addFlags(cmd)
	return cmd
}

func newValidate() *cobra.Command {
	var files cli.FileList
	cmd := &cobra.Command{
		Use:   "validate -f FILE",
		Short: "Check budget files without a cluster",
		Long: `Check the syntax, values, time zones and hierarchy of budget files, and the keys files that
they name. The command connects to no cluster; 'leased budget apply --dry-run' makes the checks
that need one.`,
		Example: "  leased budget validate -f budgets/*.yaml",
		Args:    files.Args,
		RunE: func(cmd *cobra.Command, args []string) error {
			parsed, err := readBudgets(cmd, append(files, args...))
			if err != nil {
				return err
			}
			warnings, err := plan.Validate(parsed)
			if err != nil {
				return cli.InvalidFilesError(cmd, err)
			}
			if err := cli.PrintLines(cmd.ErrOrStderr(), warnings...); err != nil {
				return err
			}
			keys := 0
			for _, list := range parsed.Keys {
				keys += len(list)
			}
			return cli.PrintLines(cmd.OutOrStdout(), fmt.Sprintf("valid: %s, %s",
				display.Count(len(parsed.Budgets), "budget"), display.Count(keys, "key")))
		},
	}
	cmd.Flags().VarP(&files, "file", "f", budgetFileUsage)
	return cmd
}
