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
	"github.com/leased-io/leased/core/budget"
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
		Short: "Let this new cluster take the place of one that was backed up",
		Long: `Let a cluster that was just founded, with empty data directories, take the place of the
one that a backup is of. FILE - is the standard input.

Stop the old nodes first, for good: two clusters would each hand out the whole budget.
Processes that hold leases of the old cluster may live on. What they hold may be spent for
another period of its limit, so no limit grants in a window that begins earlier than that: a
limit per minute denies for one to two minutes, one per day for one to two days.

A restore that was interrupted is completed by running it again. Budgets that were changed
since the first run stay as they are. A backup is restored into one cluster only: if that one
has handed out leases and is lost too, restore a backup of it.`,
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
	ctx context.Context, c *client.Client, b client.Backup, answered func(), out io.Writer,
) error {
	done, created := 0, map[string]bool{}
	already, err := c.Restore(ctx, b, func(r client.RestoredBudget) {
		done++
		answered()
		if r.Created {
			created[r.Budget.Name] = true
		}
		switch {
		case r.Differs:
			fmt.Fprintf(out, "budget %s: changed since, and left as it is\n", r.Budget.Name)
		case r.Created && len(b.Budgets) <= restoreShown:
			fmt.Fprintf(out, "budget %s: restored\n", r.Budget.Name)
		case done%restoreEvery == 0 && done < len(b.Budgets):
			fmt.Fprintf(out, "%d of %d budgets\n", done, len(b.Budgets))
		}
	})
	switch {
	case errors.Is(err, client.ErrNotNew):
		return failf(exitUsage, "nothing was restored: %s; it takes a cluster that was just founded, "+
			"with empty data directories", reason(err, client.ErrNotNew))
	case err != nil:
		return err
	}
	if already {
		fmt.Fprintf(out, "backup %.*s was restored here before: %s, %d of them restored now\n",
			shownID, b.ID(), counted(len(b.Budgets), "budget"), len(created))
	} else {
		fmt.Fprintf(out, "backup %.*s is restored: %s\n", shownID, b.ID(),
			counted(len(b.Budgets), "budget"))
	}
	for _, assumed := range b.AssumedBlocked() {
		for _, l := range assumed.Limits {
			if created[assumed.Name] {
				fmt.Fprintf(out, "budget %s: %s is restored as blocked: older releases backed up an amount "+
					"of 0 as %d. If that amount was intended, apply the budget again\n",
					assumed.Name, limitText(l), l.Amount)
			}
		}
	}
	if len(created) == 0 {
		return nil
	}
	budgets, err := c.Budgets(ctx)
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
func waitsOf(budgets []client.BudgetStatus, named map[string]bool) []wait {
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
	fmt.Fprint(out, "Overrides and blocks of limits are not in a backup: set them again. "+
		"Reservations\nthat the old cluster held are over: to settle one fails as unknown.\n\n"+
		"Leases of the old cluster may be spent for another period. Keep its nodes stopped.\n"+
		"Until they are over and count no more, limits grant nothing:\n\n")
	rows := [][]string{{"KIND", "PER", "LIMITS", "GRANT WITHIN"}}
	for _, w := range waits {
		rows = append(rows, []string{string(w.kind), budget.FormatPer(w.per), strconv.Itoa(w.limits),
			w.atMost.Round(time.Millisecond).String()})
	}
	return printTable(out, rows)
}
