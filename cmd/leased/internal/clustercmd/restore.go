package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/timetext"
)

const (
	// maxListedBudgets is the largest number of budgets that a restore lists by name.
	maxListedBudgets = 20
	// budgetsPerProgressLine and recordsPerProgressLine set the frequency of progress messages.
	budgetsPerProgressLine = 500
	recordsPerProgressLine = 100_000
)

func newRestore(target *cli.Target) *cobra.Command {
	options := admin.RestoreOptions{Automatic: isAutomatic}
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a backup into a new cluster",
		Long: `Restore a backup into a newly bootstrapped cluster whose nodes started with empty data
directories. If FILE is -, the backup is read from standard input. Gateways and agents may already
be running. A cluster that seems to be in use is refused without --force.

Permanently stop the old nodes first: two clusters would each grant the whole budget. Processes
that hold leases from the old cluster may keep running. They can spend those leases until they
expire, so no limit grants credits in a window that begins before then. A per-minute limit denies
requests for one to two minutes. A limit that is aligned to the calendar day usually opens at the
next midnight in its zone, and an unaligned per-day limit after one to two days.

With --resume-usage, limits of two minutes or longer continue from the backup's usage instead. What
the old cluster admitted after the backup may then be admitted twice. 'leased cluster resume' makes
the same choice later, and its help has the details.

The command lists the closed limits, when each one opens, and what a resume would change. If the
cluster version is too old for the backup, it waits for --timeout and then fails without a change.

No limit grants until the restore is complete. If it is interrupted, run it again. Restore a backup
into one cluster only: if that cluster has granted leases and is lost too, restore a backup taken
from it.`,
		Example: "  leased cluster restore cluster.json\n" +
			"  leased cluster restore cluster.json --resume-usage",
		Args: cli.OneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := readBackup(args[0], cmd.InOrStdin(), "nothing was restored")
			if err != nil {
				return err
			}
			return target.CallBatch(cmd.Context(), func(
				ctx context.Context, c *client.Client, resetTimeout func(),
			) error {
				return restore(ctx, c.Admin(), b, options, resetTimeout, cmd.OutOrStdout())
			})
		},
	}
	cmd.Flags().BoolVar(&options.ResumeUsage, "resume-usage", false,
		"open limits of 2m or longer at once, with the backup's usage")
	cmd.Flags().BoolVar(&options.Force, "force", false,
		"restore into a cluster in use, losing overrides and key settings")
	return cmd
}

// isAutomatic reports whether an agent or a gateway may have created a budget.
func isAutomatic(b budget.Budget) bool {
	return plan.IsDerived(b.Name) || len(b.Limits) > 0 &&
		!slices.ContainsFunc(b.Limits, func(l budget.Limit) bool {
			return l.Kind != budget.KindSliding || l.Per != time.Minute ||
				l.Metric != dialect.Requests && l.Metric != dialect.Tokens
		})
}

// restore restores b. It prints its progress, a summary, and the time until the limits grant.
func restore(
	ctx context.Context, c *admin.Client, b admin.Backup, options admin.RestoreOptions,
	resetTimeout func(), out io.Writer,
) error {
	done, reported, created := 0, 0, map[string]bool{}
	options.Each = func(r admin.RestoredBudget) {
		done++
		resetTimeout()
		if r.Created {
			created[r.Budget.Name] = true
		}
		switch {
		case r.Differs:
			fmt.Fprintf(out, "budget %s: changed since the first restore, left unchanged\n", r.Budget.Name)
		case r.Created && len(b.Budgets) <= maxListedBudgets:
			fmt.Fprintf(out, "budget %s: restored\n", r.Budget.Name)
		case done%budgetsPerProgressLine == 0 && done < len(b.Budgets):
			fmt.Fprintf(out, "%d of %d budgets\n", done, len(b.Budgets))
		}
	}
	options.Progress = func(records, total int) {
		if resetTimeout(); records >= reported+recordsPerProgressLine {
			reported = records
			fmt.Fprintf(out, "%d of %d records\n", records, total)
		}
	}
	result, err := c.RestoreWith(ctx, b, options)
	switch {
	case errors.Is(err, client.ErrNotNew):
		remedy := ""
		if strings.Contains(err.Error(), "not forced") {
			remedy = ", or --force"
		}
		return cli.UsageErrorf("nothing was restored: %s; restore requires a newly bootstrapped "+
			"cluster with empty data directories%s", errorDetail(err, client.ErrNotNew), remedy)
	case err != nil:
		return err
	}
	printRestored(out, b, result, created)
	if len(result.Opened) > 0 {
		fmt.Fprintln(out)
		if err := printResumed(out, "resumed", result.Opened); err != nil {
			return err
		}
	}
	if len(created) == 0 {
		return nil
	}
	closed, err := readClosedLimits(ctx, c,
		func(name string) bool { return created[name] || !result.Already })
	if err != nil {
		return err
	}
	return printClosedLimits(out, closed, time.Now())
}

// printRestored prints the summary of a restore, and its warnings.
func printRestored(out io.Writer, b admin.Backup, r admin.RestoreResult, created map[string]bool) {
	if r.Already {
		fmt.Fprintf(out, "backup %.*s was restored here before: %s, %d of them restored now\n",
			shortIDLength, r.ID, display.Count(len(b.Budgets), "budget"), len(created))
	} else {
		fmt.Fprintf(out, "backup %.*s is restored: %s\n", shortIDLength, r.ID, describeBackup(b))
	}
	for _, assumed := range b.AssumedBlocked() {
		i := slices.IndexFunc(b.Budgets, func(x budget.Budget) bool { return x.Name == assumed.Name })
		for _, l := range assumed.Limits {
			if created[assumed.Name] {
				fmt.Fprintf(out, "budget %s: %s is restored as blocked: older releases backed up an amount "+
					"of 0 as %s. If that amount was intended, apply the budget again\n",
					assumed.Name, l.Title(b.Budgets[i].Limits), money.Amount(l.Amount, l.Metric))
			}
		}
	}
	for _, skipped := range r.Skipped {
		fmt.Fprintf(out, "warning: not restored: %s\n", display.Escape(skipped))
	}
	if len(created) == 0 && r.Already {
		return
	}
	if b.Taken.IsZero() {
		fmt.Fprintln(out, "The backup has no overrides, key settings or usage. Backups of earlier "+
			"releases never do.")
	} else {
		fmt.Fprintf(out, "The backup is %s old. Repeat the changes that were made since.\n",
			timetext.Format(r.Age.Round(time.Second)))
	}
	if b.Ledger.IsZero() {
		fmt.Fprintln(out, noLedgerWarning)
	}
	fmt.Fprintln(out, cli.GapWarning(r.Gap))
	if len(b.Ledger.Credits) > 0 && len(r.Opened) == 0 {
		fmt.Fprintln(out, "warning: unspent credits end with their windows, so they can be spent only "+
			"after 'leased cluster resume'")
	}
	if len(b.Access) > 0 {
		fmt.Fprintln(out, "warning: tokens and permissions that were revoked since the backup are "+
			"valid again: revoke them again")
	}
	if len(b.VirtualKeys) > 0 {
		fmt.Fprintln(out, "warning: virtual keys that were revoked since the backup are valid again: "+
			"revoke them again")
	}
	fmt.Fprintln(out, "Reservations held by the old cluster are lost: settling one fails as unknown.")
}
