package clustercmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/restorecheck"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/timetext"
)

func newVerify() *cobra.Command {
	return &cobra.Command{
		Use:   "verify FILE",
		Short: "Check that a backup would restore, without a cluster",
		Long: `Check a backup's checksum, and restore it into a temporary state machine in memory. Print
what the backup contains and how old it is. If FILE is -, the backup is read from standard input.

The command contacts no cluster and changes no file. It exits with code 2 if the file is not an
intact backup, and with code 6 if its restore fails.`,
		Example: "  leased cluster verify cluster.json",
		Args:    cli.OneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			b, result, err := verifyBackup(cmd.Context(), args[0], cmd.InOrStdin())
			if err != nil {
				return err
			}
			return printVerified(cmd.OutOrStdout(), args[0], b, result)
		},
	}
}

// verifyBackup reads a backup file and restores it in memory.
func verifyBackup(
	ctx context.Context, file string, stdin io.Reader,
) (b admin.Backup, result admin.RestoreResult, err error) {
	if b, err = readBackup(file, stdin, "the backup is invalid"); err != nil {
		return b, result, err
	}
	if result, err = restorecheck.Run(ctx, b); err != nil && ctx.Err() == nil {
		err = cli.Errorf(cli.ExitFailed, "%s: the backup would not restore: %v", file, err)
	}
	return b, result, err
}

func printVerified(out io.Writer, file string, b admin.Backup, r admin.RestoreResult) error {
	lines := []string{fmt.Sprintf("backup %s is valid and restores: %s, id %.*s", file,
		describeBackup(b), shortIDLength, r.ID)}
	if b.Taken.IsZero() {
		lines = append(lines, "The backup does not record when it was taken.")
	} else {
		lines = append(lines, fmt.Sprintf("The backup was taken at %s and is %s old.",
			b.Taken.UTC().Format(time.RFC3339), timetext.Format(r.Age.Round(time.Second))))
	}
	if b.Ledger.IsZero() {
		lines = append(lines, noLedgerWarning)
	}
	for _, g := range b.Ledger.Gaps {
		lines = append(lines, cli.GapWarning(admin.UsageGap{From: g.From.Time(), To: g.To.Time(),
			Cause: string(g.Cause)}))
	}
	for _, skipped := range r.Skipped {
		lines = append(lines, "warning: would not be restored: "+display.Escape(skipped))
	}
	return cli.PrintLines(out, lines...)
}
