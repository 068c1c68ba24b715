package budgetcmd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/atomicfile"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
)

const exportHelp = `Write budgets, with their plans, history and key settings, in the format
that 'leased budget apply' reads. The same configuration always gives the same bytes.

With --dir, the command writes DIR/budgets.yaml, and a CSV file in DIR/keys for each budget with
more than 100 keys. It replaces these files and leaves others alone.

The export omits usage, temporary and dormant settings, overrides for all keys, and the budgets that
agents derive. It reports on standard error which settings and budgets it has omitted.`

const (
	exportFile    = "budgets.yaml"
	maxInlineKeys = 100 // of one budget, in an export to a directory
)

func newExport(target *cli.Target) *cobra.Command {
	var (
		scope  []string
		dir    string
		noKeys bool
	)
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Write budgets and key settings as a budget file",
		Long:  exportHelp,
		Example: "  leased budget export > budgets.yaml\n" +
			"  leased budget export --match 'team-a/*' --dir team-a",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := plan.Scope(scope).Validate(); err != nil {
				return cli.UsageErrorf("--match: %w", err)
			}
			var e *plan.Export
			err := target.CallBatch(cmd.Context(), func(
				ctx context.Context, c *client.Client, resetTimeout func(),
			) (err error) {
				e, err = plan.ReadExport(ctx, c.Admin(), scope, !noKeys, resetTimeout)
				for i := 0; err == nil && !noKeys && i < len(e.Budgets); i++ {
					var note []string
					note, err = dormantNote(ctx, c.Admin(), e.Budgets[i])
					e.Notes = append(e.Notes, note...)
					resetTimeout()
				}
				return err
			})
			if err != nil {
				return err
			}
			if err := cli.PrintLines(cmd.ErrOrStderr(), e.Notes...); err != nil {
				return err
			}
			switch {
			case len(e.Budgets) == 0:
				return cli.Errorf(cli.ExitNotFound,
					"nothing to export: no budget that this client may see matches")
			case dir != "":
				return exportToDir(cmd, e, dir)
			}
			data, err := budgetfile.Marshal(e.Budgets, e.Keys)
			if err != nil {
				return cli.UsageErrorf("%w; export large lists of keys with --dir, or fewer budgets with "+
					"--match", err)
			}
			_, err = cmd.OutOrStdout().Write(data)
			return err
		},
	}
	cmd.Flags().StringArrayVar(&scope, "match", nil,
		"export only budgets that match a `pattern`: a name, or a prefix and * (repeatable)")
	cmd.Flags().StringVar(&dir, "dir", "", "write to a `directory` instead of standard output")
	cmd.Flags().BoolVar(&noKeys, "no-keys", false, "omit key settings, which apply then leaves alone")
	return cmd
}

// exportToDir writes the keys files, and then the budget file that names them.
func exportToDir(cmd *cobra.Command, e *plan.Export, dir string) error {
	inline, paths, keys := map[string][]budget.KeySettings{}, map[string]string{}, 0
	for name, list := range e.Keys {
		if keys += len(list); len(list) > maxInlineKeys {
			paths[name] = keysFilePath(name)
		} else {
			inline[name] = list
		}
	}
	data, err := budgetfile.MarshalWithKeysFiles(e.Budgets, inline, paths)
	if err != nil {
		return cli.UsageErrorf("%w; export fewer budgets with --match", err)
	}
	for _, b := range e.Budgets {
		if path, ok := paths[b.Name]; ok {
			var csv bytes.Buffer
			if err := keycsv.Write(&csv, b, e.Keys[b.Name]); err != nil {
				return err
			}
			if err := replaceFile(filepath.Join(dir, filepath.FromSlash(path)), csv.Bytes()); err != nil {
				return err
			}
		}
	}
	path := filepath.Join(dir, exportFile)
	if err := replaceFile(path, data); err != nil {
		return err
	}
	return cli.PrintLines(cmd.OutOrStdout(), fmt.Sprintf("exported %s and %s to %s",
		display.Count(len(e.Budgets), "budget"), display.Count(keys, "key"), path))
}

var unsafeFileNameChars = regexp.MustCompile(`[^a-z0-9_-]`)

// keysFilePath returns the path of a budget's keys file. A name that is not a portable file name
// gets a hash, so that budgets never share a file, even where file names ignore letter case.
func keysFilePath(name string) string {
	base := unsafeFileNameChars.ReplaceAllString(strings.ToLower(name), "_")
	if base != name {
		base += fmt.Sprintf(".%.4x", sha256.Sum256([]byte(name)))
	}
	return "keys/" + base + ".csv"
}

// replaceFile writes a file atomically: applying a truncated list with --prune would clear keys.
func replaceFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return atomicfile.WriteFile(path, data, 0o644)
}
