package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/plan"
)

const (
	// restoreShown is up to how many budgets each has a line. Of more, there is a line now and then.
	restoreShown = 20
	// restoreEvery is how many budgets lie between two such lines.
	restoreEvery = 500
)

func newRestore(to *target) *cobra.Command {
	return &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a backup into a new cluster",
		Long: `Restore a backup into a newly bootstrapped cluster whose nodes started with empty data
directories. If FILE is -, the backup is read from standard input.

Permanently stop the old nodes first: two clusters would each grant the whole budget. Processes
that hold leases from the old cluster may keep running. They can spend those leases for one more
period of the limit, so no limit grants credits in a window that begins before then: a per-minute
limit denies requests for one to two minutes, and a per-day limit for one to two days.

If a restore is interrupted, run it again to complete it. Budgets that were changed since the
first run are not overwritten. Restore a backup into one cluster only: if that cluster has granted
leases and is lost too, restore a backup taken from it.`,
		Example: "  leased cluster restore cluster.json",
		Args:    oneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := readBackup(args[0], cmd.InOrStdin())
			if err != nil {
				return err
			}
			return to.work(cmd.Context(), func(
				ctx context.Context, c *client.Client, answered func(),
			) error {
				return restore(ctx, c, b, answered, cmd.OutOrStdout())
			})
		},
	}
}

// restore restores b and says what became of it, and how long it takes until limits grant.
func restore(
	ctx context.Context, c *client.Client, b admin.Backup, answered func(), out io.Writer,
) error {
	done, created := 0, map[string]bool{}
	already, err := c.Admin().Restore(ctx, b, func(r admin.RestoredBudget) {
		done++
		answered()
		if r.Created {
			created[r.Budget.Name] = true
		}
		switch {
		case r.Differs:
			fmt.Fprintf(out, "budget %s: changed since the first restore, left unchanged\n", r.Budget.Name)
		case r.Created && len(b.Budgets) <= restoreShown:
			fmt.Fprintf(out, "budget %s: restored\n", r.Budget.Name)
		case done%restoreEvery == 0 && done < len(b.Budgets):
			fmt.Fprintf(out, "%d of %d budgets\n", done, len(b.Budgets))
		}
	})
	switch {
	case errors.Is(err, client.ErrNotNew):
		return failf(exitUsage, "nothing was restored: %s; restore requires a newly bootstrapped "+
			"cluster with empty data directories", reason(err, client.ErrNotNew))
	case err != nil:
		return err
	}
	if already {
		fmt.Fprintf(out, "backup %.*s was restored here before: %s, %d of them restored now\n",
			shownID, b.ID(), display.Count(len(b.Budgets), "budget"), len(created))
	} else {
		fmt.Fprintf(out, "backup %.*s is restored: %s\n", shownID, b.ID(),
			display.Count(len(b.Budgets), "budget"))
	}
	for _, assumed := range b.AssumedBlocked() {
		for _, l := range assumed.Limits {
			if created[assumed.Name] {
				fmt.Fprintf(out, "budget %s: %s is restored as blocked: older releases backed up an amount "+
					"of 0 as %d. If that amount was intended, apply the budget again\n",
					assumed.Name, plan.LimitName(l), l.Amount)
			}
		}
	}
	if len(created) == 0 {
		return nil
	}
	budgets, err := c.Admin().Budgets(ctx)
	if err != nil {
		return err
	}
	return printWaits(out, waitsOf(budgets, created))
}

// wait is how long the limits of one kind and period deny at most.
type wait struct {
	kind   budget.Kind
	per    time.Duration
	atMost time.Duration // from when the budgets were listed, in cluster time
	limits int
}

// waitsOf returns the waits of the budgets named, by period and kind. A limit that grants nothing
// yet, to any key, opens where its first window begins that does.
func waitsOf(budgets []admin.BudgetStatus, named map[string]bool) []wait {
	type group struct {
		kind budget.Kind
		per  time.Duration
	}
	found := map[group]wait{}
	for _, b := range budgets {
		if !named[b.Budget.Name] {
			continue
		}
		for _, u := range b.Limits {
			g := group{u.Limit.Kind, u.Limit.Per}
			w := found[g]
			w.kind, w.per, w.limits = g.kind, g.per, w.limits+1
			if u.Left == 0 {
				w.atMost = max(w.atMost, u.OpensIn)
			}
			found[g] = w
		}
	}
	waits := make([]wait, 0, len(found))
	for _, w := range found {
		waits = append(waits, w)
	}
	slices.SortFunc(waits, func(a, b wait) int {
		return cmp.Or(cmp.Compare(a.per, b.per), cmp.Compare(a.kind, b.kind))
	})
	return waits
}

func printWaits(out io.Writer, waits []wait) error {
	fmt.Fprint(out, "Backups do not contain limit overrides or blocks: set them again. "+
		"Reservations\n"+
		"held by the old cluster are lost: settling one fails as unknown.\n\n"+
		"Leases from the old cluster can be spent until they expire. Keep its nodes stopped.\n"+
		"Until those leases have expired and no longer count, these limits grant nothing:\n\n")
	rows := [][]string{{"KIND", "PER", "LIMITS", "GRANT WITHIN"}}
	for _, w := range waits {
		rows = append(rows, []string{string(w.kind), budget.FormatPer(w.per), strconv.Itoa(w.limits),
			w.atMost.Round(time.Millisecond).String()})
	}
	return display.Table(out, rows)
}
