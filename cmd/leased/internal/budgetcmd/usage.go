package budgetcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// The values of --by.
const (
	byHour  = "hour"
	byDay   = "day"
	byMonth = "month"
	byTotal = "total"
)

// usageFlags holds the flags of `leased usage`.
type usageFlags struct {
	names    nameFlags
	query    admin.UsageQuery
	by       string
	from, to string
	// zoneName is the value of --zone, and zone the time zone that it stands for.
	zoneName string
	zone     *budget.Zone
	groupBy  []string
	output   cli.ReportFormat
	dollars  bool
	// estimates and uncertain add their columns to a table. They are set before the first row.
	estimates, uncertain bool
}

const usageHelp = `Report a budget's usage. USED is what is known to have been admitted.
UNCERTAIN is what processes have leased beyond that, and may or may not have spent.
Money is shown in dollars. ESTIMATED is the part for which the provider has not reported usage.

Days and months are in UTC. With --zone quota they are in the time zone of the budget's limits, and
so agree with its quota. --zone also takes a name. The command fails if the history cannot give a
day of that zone exactly.

--from and --to take a month (2026-03), a day (2026-03-14), an RFC 3339 time, or an age (24h, 7d).
The report has every period that overlaps that range. --to is exclusive.

A restore or a recovery leaves a gap in the history. The command then warns on standard error, and
marks the rows of the affected periods in the table and in JSON.`

// NewUsage returns "leased usage".
func NewUsage(endpoints string) *cobra.Command {
	target := &cli.Target{}
	var u usageFlags
	cmd := &cobra.Command{
		Use:   "usage BUDGET",
		Short: "Report usage by key and hour or day",
		Long:  usageHelp,
		Example: "  leased usage tenants --key acme --by hour --from 24h\n" +
			"  leased usage llm --group-by team --by month -o csv\n" +
			"  leased usage llm --zone quota --from 2026-03",
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := u.parse(time.Now()); err != nil {
				return err
			}
			if err := u.names.resolveFilter(cmd, target, &args[0], &u.query.KeyFilter); err != nil {
				return err
			}
			return target.CallBatch(cmd.Context(),
				func(ctx context.Context, c *client.Client, resetTimeout func()) error {
					err := u.run(ctx, cmd, c.Admin(), args[0], resetTimeout)
					return explainUnknownBudget(ctx, c, args[0], err)
				})
		},
	}
	target.AddFlags(cmd, endpoints)
	u.names.addFlags(cmd)
	addKeyFilterFlags(cmd, &u.query.KeyFilter)
	flags := cmd.Flags()
	flags.StringVar(&u.by, "by", byDay, "the `period` of a row: hour, day, month or total")
	flags.StringVar(&u.query.Metric, "metric", "", "only this `metric`")
	flags.StringVar(&u.from, "from", "", "the start `time` (default all that is kept)")
	flags.StringVar(&u.to, "to", "", "the end `time`, exclusive")
	cli.AddTimeRangeAliases(flags)
	flags.StringVar(&u.zoneName, "zone", "",
		"time `zone` of periods, --from and --to: a name, or quota for the budget's (default UTC)")
	flags.StringSliceVar(&u.groupBy, "group-by", nil, "add up the keys by these `labels`")
	flags.BoolVar(&u.query.Sum, "sum", false, "add up all keys")
	flags.BoolVar(&u.dollars, "dollars", false,
		"add the columns used_dollars and estimated_dollars to CSV")
	flags.BoolVar(&u.uncertain, "uncertain", false, "add the column uncertain to CSV")
	u.output.AddFlag(cmd)
	return cmd
}

// parse completes the query from the flags.
func (u *usageFlags) parse(now time.Time) error {
	switch {
	case !slices.Contains([]string{byHour, byDay, byMonth, byTotal}, u.by):
		return cli.UsageErrorf("--by is %q: it must be hour, day, month or total", u.by)
	case u.query.Sum && len(u.groupBy) > 0:
		return cli.UsageErrorf("--sum and --group-by are mutually exclusive")
	}
	u.query.Hourly = u.by == byHour
	if u.zoneName == zoneOfQuota {
		return u.setZone("", now) // until resolveQuotaZone
	}
	return u.setZone(u.zoneName, now)
}

func (u *usageFlags) run(
	ctx context.Context, cmd *cobra.Command, c *admin.Client, name string, resetTimeout func(),
) error {
	if err := u.resolveQuotaZone(ctx, c, name); err != nil {
		return err
	}
	var table *usageTable
	var page admin.UsagePage
	incomplete, evicted := false, false
	for more := true; more; more = u.query.Cursor != "" {
		var err error
		if page, err = c.Usage(ctx, name, u.query); err != nil {
			return err
		}
		resetTimeout()
		if table == nil {
			if u.estimates, err = u.mayHaveEstimates(ctx, c, name, page); err != nil {
				return err
			}
			u.uncertain = u.uncertain || u.output != cli.FormatCSV && (page.Next != "" ||
				slices.ContainsFunc(page.Rows, func(r admin.UsageRow) bool { return r.Uncertain > 0 }))
			table, err = newUsageTable(cmd.OutOrStdout(), u, page.Template, page.Gaps...)
			if err != nil {
				return err
			}
		}
		if err := table.add(page.Rows); err != nil {
			return err
		}
		u.query.Cursor, incomplete = page.Next, incomplete || page.Incomplete
		evicted = evicted || page.Evicted
	}
	if err := table.close(); err != nil {
		return err
	}
	notes := u.retentionNotes(name, page, table.out.Rows() == 0, time.Now())
	notes = append(notes, u.zoneNotes(page, display.IsTerminal(cmd.OutOrStdout()))...)
	for _, g := range table.gaps {
		notes = append(notes, cli.GapWarning(g))
	}
	if table.estimated > 0 && u.output == cli.FormatCSV && !u.dollars {
		notes = append(notes, "warning: "+money.Format(int64(table.estimated))+
			" of this usage is estimated: --dollars shows it for each row")
	}
	if table.hasUncertain && !u.uncertain {
		notes = append(notes, "warning: this usage omits leased credits that may have been spent: "+
			"--uncertain shows them for each row")
	}
	if incomplete {
		notes = append(notes, missingKeysWarning(name, evicted))
	}
	return cli.PrintLines(cmd.ErrOrStderr(), notes...)
}

// missingKeysWarning gives the cause and the remedy for a report that lacks keys.
func missingKeysWarning(name string, evicted bool) string {
	const where = `their usage is in the "other" rows of an unfiltered report. `
	if evicted {
		return "warning: the usage histories of all budgets reached their memory bound, so the oldest " +
			"days of budget " + name + " lost their keys: " + where + "To keep more days, lower " +
			"history.keys or history.hours of this budget, or shorten the history of other large ones"
	}
	return "warning: the history had no room for some keys: " + where +
		"Raise history.keys of budget " + name
}

// mayHaveEstimates reports whether a report needs the column ESTIMATED, given its first page. Later
// pages may have estimates if they have money.
func (u *usageFlags) mayHaveEstimates(
	ctx context.Context, c *admin.Client, name string, first admin.UsagePage,
) (bool, error) {
	found := slices.ContainsFunc(first.Rows, func(r admin.UsageRow) bool { return r.Estimated > 0 })
	if found || first.Next == "" || u.query.Metric != "" && u.query.Metric != money.Metric {
		return found, nil
	}
	q := u.query
	q.Metric, q.PageSize = money.Metric, 1
	page, err := c.Usage(ctx, name, q)
	return len(page.Rows) > 0 || page.Next != "", err
}

// retentionNotes explains a report that is empty, or that starts before the retention does.
func (u *usageFlags) retentionNotes(
	name string, page admin.UsagePage, empty bool, now time.Time,
) []string {
	kept, unit, field := page.KeptDays, 24*time.Hour, "days"
	if u.query.Hourly {
		kept, unit, field = page.KeptHours, time.Hour, "hours"
	}
	setting := fmt.Sprintf("history.%s of budget %s is %d", field, name, kept)
	oldest := now.Truncate(unit).Add(-time.Duration(kept-1) * unit)
	since := strings.TrimSuffix(oldest.UTC().Format(time.RFC3339), "T00:00:00Z")
	if !u.query.Hourly { // the first whole day of the zone
		oldest = u.zone.End(budget.AlignDay, budget.CalendarOf(oldest)-1).UTC()
		since = u.local(oldest).Format(time.DateOnly)
	}
	switch {
	case empty:
		return []string{"no matching usage; " + setting}
	case !u.query.From.IsZero() && u.query.From.Before(oldest):
		return []string{fmt.Sprintf("warning: usage before %s may have expired: %s", since, setting)}
	}
	return nil
}
