package budgetcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/summary"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/impactview"
	"github.com/leased-io/leased/internal/impact"
)

const shadowHelp = `Report what a budget with "mode: shadow" would have denied: ` +
	`the share of requests,
the most affected keys, and the smallest amounts that deny nothing. The report is that of
'leased replay', for the live traffic of all clients, agents and gateways. They report about once
a second.

--from and --to take a month (2026-03), a day (2026-03-14), an RFC 3339 time, or an age (24h, 7d).
The report has every UTC hour that overlaps that range, or every day if the hours have expired.`

// NewShadow returns "leased shadow".
func NewShadow(endpoints string) *cobra.Command {
	var (
		target   cli.Target
		names    nameFlags
		view     impactview.Flags
		q        summary.Query
		from, to string
	)
	cmd := &cobra.Command{
		Use:               "shadow BUDGET",
		Short:             "Report what a budget in shadow mode would have denied",
		Long:              shadowHelp,
		Example:           "  leased shadow api\n  leased shadow api --from 24h --html report.html",
		Args:              cli.OneArg,
		ValidArgsFunction: target.Complete(cli.BudgetNames),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if q.From, err = cli.ParseTime("--from", from, time.Now()); err != nil {
				return err
			}
			if q.To, err = cli.ParseTime("--to", to, time.Now()); err != nil {
				return err
			}
			q.Budget = args[0]
			if err := names.resolveFilter(cmd, &target, &q.Budget, &q.Keys); err != nil {
				return err
			}
			return view.Run(cmd.OutOrStdout(), func() (report *impact.Report, err error) {
				err = target.CallBatch(cmd.Context(),
					func(ctx context.Context, c *client.Client, resetTimeout func()) (err error) {
						q.Progress = resetTimeout
						report, err = summary.Read(ctx, c.Admin(), q)
						return explainUnknownBudget(ctx, c, q.Budget, err)
					})
				return report, err
			})
		},
	}
	target.AddFlags(cmd, endpoints)
	names.addFlags(cmd)
	addKeyFilterFlags(cmd, &q.Keys)
	cmd.Flags().StringVar(&from, "from", "", "the start `time` (default all that is kept)")
	cmd.Flags().StringVar(&to, "to", "", "the end `time`, exclusive")
	cli.AddTimeRangeAliases(cmd.Flags())
	view.Register(cmd)
	return cmd
}
