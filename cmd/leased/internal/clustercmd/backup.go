package clustercmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/timetext"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/node/offlinebackup"
)

// shortIDLength is the number of characters of a backup ID that messages show.
const shortIDLength = 12

func newBackup(target *cli.Target) *cobra.Command {
	var (
		force    bool
		dataDir  string
		driftPPM = node.DefaultConfig().DriftPPM
	)
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up the cluster to a file",
		Long: `Write a backup of the cluster, confirmed by the leader. It contains the budgets, plans,
key settings, overrides and blocks, the access policy, the usage history and the audit log, the
ids of resets and credits, and the usage, credits and debts of limits of two minutes or longer. It
does not contain leases or reservations. 'leased cluster verify' checks the file.

Back up after every change, and on a schedule: 'restore' cannot recover later changes or usage. If
FILE is -, the backup goes to standard output. An existing file is overwritten only with --force,
and atomically: a crash leaves either the old file or the new one.

If a majority of the nodes is permanently lost and no backup is recent enough, use --data-dir to
create a backup from the disk of a surviving node. Stop that node first. A file-by-file copy of a
running node's directory works too: the command warns about the log entries that it lacks.`,
		Example: "  leased cluster backup cluster.json\n" +
			"  leased cluster backup - | ssh vault 'cat > cluster.json'\n" +
			"  leased cluster backup cluster.json --data-dir /var/lib/leased",
		Args: cli.OneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			file, out := args[0], cmd.OutOrStdout()
			if err := checkOverwrite(file, force); err != nil {
				return err
			}
			if dataDir != "" {
				b, err := offlinebackup.Read(dataDir, driftPPM,
					func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "warning:", text) })
				if err != nil {
					return cli.UsageErrorf("nothing was backed up: %w", err)
				}
				return writeBackup(out, file, b, force, offlineBackupNote(b))
			}
			return target.CallBatch(cmd.Context(), func(
				ctx context.Context, c *client.Client, resetTimeout func(),
			) error {
				b, err := c.Admin().BackupWithProgress(ctx, func(int) { resetTimeout() })
				if err != nil {
					return err
				}
				return writeBackup(out, file, b, force, "")
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "overwrite the file if it exists")
	cmd.Flags().StringVar(&dataDir, "data-dir", "",
		"back up a stopped node's data `directory`")
	cmd.Flags().Int64Var(&driftPPM, "max-clock-drift", driftPPM,
		"with --data-dir: the nodes' drift bound, in `ppm`")
	return cmd
}

// writeBackup writes a backup to a file, and prints a summary followed by note. If file is "-", it
// writes only the backup to out.
func writeBackup(out io.Writer, file string, b admin.Backup, force bool, note string) error {
	var id string
	write := func(w io.Writer) (err error) {
		id, err = b.Write(w)
		return err
	}
	if file == "-" {
		return write(out)
	}
	if err := writeFileAtomic(file, write, force); err != nil {
		return err
	}
	if b.Ledger.IsZero() {
		note += noLedgerWarning + "\n"
	}
	_, err := fmt.Fprintf(out, "backup %s: %s as of cluster time %s, id %.*s\n%s", file,
		describeBackup(b), timetext.Format(b.ClusterTime), shortIDLength, id, note)
	return err
}

// offlineBackupNote returns the advice that follows the backup of a stopped node.
func offlineBackupNote(b admin.Backup) string {
	return fmt.Sprintf("The backup has this node's state up to log entry %d. If the disks of other "+
		"nodes survive, back up\n"+
		"each of them and restore the backup with the highest entry.\n", b.AppliedIndex)
}

// describeBackup returns the numbers of budgets and records in a backup.
func describeBackup(b admin.Backup) string {
	text := display.Count(len(b.Budgets), "budget")
	if n := len(b.Overrides); n > 0 {
		text += ", " + display.Count(n, "override")
	}
	if n := len(b.Keys); n > 0 {
		text += ", settings of " + display.Count(n, "key")
	}
	if n := len(b.Usage); n > 0 {
		text += ", usage of " + display.Count(n, "account")
	}
	if n := len(b.VirtualKeys); n > 0 {
		text += ", " + display.Count(n, "virtual key")
	}
	return text + describeLedger(b.Ledger)
}

// noLedgerWarning is printed for a backup in the format of earlier releases.
const noLedgerWarning = "warning: the backup has no unspent credits, ids of credits, debts, " +
	"usage history or audit log: it comes from a release before 0.4.0"

// describeLedger returns the suffix of describeBackup for the ledger records.
func describeLedger(l backup.Ledger) (text string) {
	days := map[int32]bool{}
	for _, h := range l.History {
		days[h.Day] = true
	}
	for _, part := range []struct {
		n            int
		before, noun string
	}{
		{len(l.Credits), "", "unspent credit"}, {len(l.CreditIDs), "", "credit id"},
		{len(l.Debts), "", "debt"}, {len(days), "usage history of ", "day"},
		{len(l.Audit), "", "audit record"},
	} {
		if part.n > 0 {
			text += ", " + part.before + display.Count(part.n, part.noun)
		}
	}
	return text
}
