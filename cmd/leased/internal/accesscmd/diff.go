package accesscmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/accesspolicy"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

func newDiff(target *cli.Target) *cobra.Command {
	var (
		files  cli.FileList
		prune  bool
		output cli.Format
	)
	cmd := &cobra.Command{
		Use:   "diff -f FILE",
		Short: "Check whether client permissions differ from YAML files",
		Long: `Show what 'leased access apply' would change, and exit with code 12 if that is anything.
Tokens are not compared, because access files have none.`,
		Example: "  leased access diff -f access.yaml --prune",
		Args:    files.Args,
		RunE: func(cmd *cobra.Command, args []string) error {
			want, err := readAccess(cmd, append(files, args...))
			if err != nil {
				return err
			}
			current, err := getClients(cmd.Context(), target)
			if err != nil {
				return err
			}
			changes := diffAccess(current, accesspolicy.Merge(current, want, prune), want)
			return printAccessDrift(cmd.OutOrStdout(), output, changes)
		},
	}
	cmd.Flags().VarP(&files, "file", "f", accessFileUsage)
	cmd.Flags().BoolVar(&prune, "prune", false, "count clients that the files do not list as drift")
	output.AddFlag(cmd)
	return cmd
}

func getClients(ctx context.Context, target *cli.Target) (clients []access.Client, err error) {
	err = target.Call(ctx, func(ctx context.Context, c *client.Client) error {
		current, err := c.Admin().GetAccess(ctx)
		clients = accesspolicy.WithoutMarkers(current.Clients)
		return err
	})
	return clients, err
}

// printAccessDrift prints the changes, and returns an error with ExitDrift if there are any.
func printAccessDrift(out io.Writer, f cli.Format, changes []accessChange) (err error) {
	var lines []string
	drifted := 0
	for _, c := range changes {
		if c.Change == "unlisted" {
			lines = append(lines, fmt.Sprintf("client %s: not in the files; --prune counts it", c.Name))
		}
		if !c.isDrift() {
			continue
		}
		drifted++
		lines = append(lines, fmt.Sprintf("client %s: would be %s", c.Name, c.Change))
		if c.Before != "" {
			lines = append(lines, "  - "+c.Before)
		}
		if c.After != "" {
			lines = append(lines, "  + "+c.After)
		}
	}
	if drifted == 0 {
		lines = append(lines, cli.NoDrift)
	}
	if f == cli.FormatJSON {
		err = cli.PrintJSON(out, changes)
	} else {
		err = cli.PrintLines(out, lines...)
	}
	if drifted > 0 {
		return cli.DriftError(display.Count(drifted, "client"))
	}
	return err
}

func newValidate() *cobra.Command {
	var files cli.FileList
	cmd := &cobra.Command{
		Use:   "validate -f FILE",
		Short: "Check access files without a cluster",
		Long: `Check the syntax and values of access files. The command connects to no cluster, so it
cannot detect a lock-out: 'leased access apply --dry-run' does.`,
		Args: files.Args,
		RunE: func(cmd *cobra.Command, args []string) error {
			clients, err := readAccess(cmd, append(files, args...))
			if err != nil {
				return err
			}
			if access.NewRights(clients) == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "no client in the files has the operate permission: "+
					"access control is enabled only if another client has it")
			}
			return cli.PrintLines(cmd.OutOrStdout(), "valid: "+display.Count(len(clients), "client"))
		},
	}
	cmd.Flags().VarP(&files, "file", "f", accessFileUsage)
	return cmd
}
