package budgetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/keylookup"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/keycsv"
)

// minProgressKeys is the size from which an import reports its progress.
const minProgressKeys = 10_000

// keyImport holds the flags of 'leased key import'.
type keyImport struct {
	files     cli.FileList
	keyColumn string
	confirmation
	output cli.Format
}

// importView is the JSON output of 'leased key import'.
type importView struct {
	Budget  string   `json:"budget"`
	Keys    int      `json:"keys"`
	Changed int      `json:"changed"`
	DryRun  bool     `json:"dry_run"`
	Ignored []string `json:"ignored_columns,omitempty"`
}

func newKeyImport(target *cli.Target) *cobra.Command {
	var im keyImport
	cmd := &cobra.Command{
		Use:   "import BUDGET [-f] FILE",
		Short: "Set the plans, limits and blocks of keys from a CSV file",
		Long: `Set the plans, limits and blocks of keys from a CSV file, as spreadsheets save it.
The header row names the column key and any of these:

  plan      the name of a plan; empty: none
  blocked   yes, no, or a duration
  LIMIT     a limit, such as requests/month: the key's own amount; empty: none

Keys that are not in the file, and settings and limits without a column, stay as they are. A
summary row, such as Total, is an error: write 'Total for a key of that name.

The whole file, the permission and the capacity are checked before anything changes. If the import
is interrupted, run it again.`,
		Example: "  leased key import tenants customers.csv --dry-run",
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case len(im.files) == 0 && len(args) < 2:
				return fmt.Errorf("%w: name a CSV file, or - for stdin",
					cli.RequireArgs(args, "BUDGET", "FILE"))
			case len(args) == 0:
				return cli.RequireArgs(args, "BUDGET")
			case len(args)+len(im.files) != 2:
				return errors.New("import needs a BUDGET and one FILE, or - for stdin")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return im.run(cmd, target, args[0], append(im.files, args[1:]...)[0])
		},
	}
	cmd.Flags().VarP(&im.files, "file", "f", "CSV `file`, or - for stdin")
	cmd.Flags().StringVar(&im.keyColumn, "key-column", "key", "`name` of the column with the keys")
	im.addFlags(cmd)
	im.output.AddFlag(cmd)
	return cmd
}

func (im *keyImport) run(cmd *cobra.Command, target *cli.Target, name, path string) error {
	in := cmd.InOrStdin()
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return cli.UsageErrorf("read keys: %w", err)
		}
		defer f.Close()
		in = f
	}
	var status admin.BudgetStatus
	err := target.Call(cmd.Context(), func(ctx context.Context, c *client.Client) (err error) {
		status, err = c.Admin().GetBudget(ctx, name, "")
		return explainUnknownBudget(ctx, c, name, err)
	})
	if err != nil {
		return err
	}
	file, err := keycsv.ReadFrom(in, status.Budget,
		keycsv.Options{Name: path, KeyColumn: im.keyColumn})
	if err != nil {
		return cli.UsageErrorf("nothing was imported: %w", err)
	}
	err = target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) (err error) {
			file.Keys, err = plan.AddCopies(ctx, c.Admin(), name, file.Keys, resetTimeout)
			return err
		})
	if err != nil {
		return err
	}
	view := importView{Budget: name, Keys: len(file.Keys), DryRun: im.dryRun, Ignored: file.Ignored}
	if err := im.confirmAndMerge(cmd, target, status.Budget, &file); err != nil {
		return err
	}
	var samples []string
	err = target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) error {
			var warnings []string
			for _, text := range file.Warnings {
				warnings = append(warnings, "warning: "+text)
			}
			warnings = slices.Concat(warnings, keylookup.Lint(status.Budget, file.Keys),
				newLookup(cmd, c, resetTimeout).LintUsage(ctx, name, file.Keys))
			if err := cli.PrintLines(cmd.ErrOrStderr(), warnings...); err != nil {
				return err
			}
			view.Changed, err = c.Admin().SetKeys(ctx, name, file.Keys, admin.SetKeysOptions{
				Fields: file.Fields, DryRun: im.dryRun, Progress: im.progress(cmd.ErrOrStderr(), resetTimeout),
				Sample: func(before, after budget.KeySettings) {
					samples = append(samples, keyChangeLine(status.Budget, before, after))
				},
			})
			return err
		})
	switch {
	case err != nil:
		return err
	case im.output == cli.FormatJSON:
		return cli.PrintJSON(cmd.OutOrStdout(), view)
	}
	return cli.PrintLines(cmd.OutOrStdout(), view.lines(samples)...)
}

// confirmAndMerge confirms the settings that empty cells erase, and then completes the file's keys.
// It reads the stored settings again after a prompt, because others may change them meanwhile.
func (im *keyImport) confirmAndMerge(
	cmd *cobra.Command, target *cli.Target, b budget.Budget, file *keycsv.File,
) error {
	if im.dryRun || im.prompts(cmd) {
		preview := *file
		preview.Keys = slices.Clone(file.Keys)
		reduced, err := mergeStored(cmd, target, b, &preview)
		if err == nil && reduced > 0 {
			err = im.confirm(cmd, []string{display.Count(reduced, "key") + " will lose settings"})
		}
		if err != nil {
			return err
		}
	}
	if !file.OmitsLimits(b) {
		return nil
	}
	_, err := mergeStored(cmd, target, b, file)
	return err
}

// mergeStored adds to the file's keys their stored overrides of the limits that have no column. It
// returns the number of keys that lose settings.
func mergeStored(
	cmd *cobra.Command, target *cli.Target, b budget.Budget, file *keycsv.File,
) (reduced int, err error) {
	rows, unchanged := make(map[string]int, len(file.Keys)), map[string]bool{}
	for i, k := range file.Keys {
		rows[k.Key] = i
	}
	err = target.CallBatch(cmd.Context(),
		func(ctx context.Context, c *client.Client, resetTimeout func()) error {
			for stored, err := range c.Admin().Keys(ctx, b.Name) {
				if err != nil {
					return err
				}
				resetTimeout()
				if i, listed := rows[stored.Key]; listed {
					file.Keys[i] = file.Merge(b, stored, file.Keys[i])
					unchanged[stored.Key] = file.Keys[i].Equal(stored)
					if losesSettings(stored, file.Keys[i]) {
						reduced++
					}
				}
			}
			return nil
		})
	// Writing back the remaining time of a temporary override would extend it.
	file.Keys = slices.DeleteFunc(file.Keys, func(k budget.KeySettings) bool {
		return unchanged[k.Key] && slices.ContainsFunc(k.Overrides,
			func(o budget.KeyOverride) bool { return o.For > 0 })
	})
	return reduced, err
}

// losesSettings reports whether after lacks a plan, a block or an override that before has.
func losesSettings(before, after budget.KeySettings) bool {
	lost := slices.Clone(before.Overrides)
	for _, o := range after.Overrides {
		lost = withoutOverride(lost, o.LimitAmount)
	}
	return len(lost) > 0 || before.Plan != "" && after.Plan == "" || before.Blocked && !after.Blocked
}

// progress returns a callback that prints a line for each tenth of a large import.
func (im *keyImport) progress(out io.Writer, resetTimeout func()) func(done, total int) {
	verb, printed := "imported", -1
	if im.dryRun {
		verb = "checked"
	}
	return func(done, total int) {
		resetTimeout()
		tenth := 10 * done / total
		if total < minProgressKeys || tenth == printed {
			return
		}
		if printed = tenth; tenth == 0 {
			fmt.Fprintf(out, "checking %d keys\n", total)
		} else {
			fmt.Fprintf(out, "%s %d of %d keys\n", verb, done, total)
		}
	}
}

func (v importView) lines(samples []string) (lines []string) {
	if len(v.Ignored) > 0 {
		lines = append(lines, display.Escape("ignored columns: "+strings.Join(v.Ignored, ", ")))
	}
	lines = append(lines, samples...)
	if more := v.Changed - len(samples); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	changed := "changed"
	if v.DryRun {
		changed = "would change (dry run)"
	}
	return append(lines, fmt.Sprintf("budget %s: %d of %s %s", v.Budget, v.Changed,
		display.Count(v.Keys, "key"), changed))
}
