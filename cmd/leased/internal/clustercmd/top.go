package clustercmd

import (
	"context"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/cmd/leased/internal/top"
	"github.com/leased-io/leased/internal/overview"
)

// defaultTopInterval is the default of --interval.
const defaultTopInterval = 2 * time.Second

// NewTop returns the "top" command.
func NewTop(endpoints string) *cobra.Command {
	var output cli.Format
	target, interval := &cli.Target{}, defaultTopInterval
	cmd := &cobra.Command{
		Use:   "top [TEXT | BUDGET KEY]",
		Short: "Monitor budget usage, lease holders and denials",
		Long: `Show a live view of the most used limits, recent denials and their reasons, and the
largest lease holders. TEXT filters by budget, key, client, program or host.

If TEXT is a key, the view explains whether that key is throttled and why, with its plan,
limits, usage history and recent changes. BUDGET KEY selects a key of one budget.

Regional agents, gateways and clients are listed with their AUTONOMY: how long each could
serve its demand without the cluster.

Press q or Ctrl-C to quit. If the output is not a terminal, the view is printed once.`,
		Args:              cli.MaxArgs(2),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			query := strings.Join(args, " ")
			if len(query) > overview.MaxSearch {
				return cli.UsageErrorf("TEXT has %d bytes; the maximum is %d", len(query), overview.MaxSearch)
			}
			if interval <= 0 {
				return cli.UsageErrorf("--interval is %s: it must be positive", interval)
			}
			out := cmd.OutOrStdout()
			if output == cli.FormatText && display.IsTerminal(out) {
				return watchTop(cmd.Context(), target, query, interval, cmd.InOrStdin(), out.(*os.File))
			}
			return target.CallBatch(cmd.Context(), func(
				ctx context.Context, c *client.Client, resetTimeout func(),
			) error {
				d, raw, err := top.FetchComplete(ctx, c.Admin(), target.Endpoints, query, resetTimeout)
				switch {
				case err != nil:
					return err
				case output == cli.FormatJSON:
					return cli.PrintJSON(out, raw)
				}
				return cli.PrintLines(out, top.Lines(d)...)
			})
		},
	}
	target.AddFlags(cmd, endpoints)
	cli.DurationFlag(cmd.Flags(), &interval, "interval", "refresh interval")
	output.AddFlag(cmd)
	return cmd
}

// watchTop shows the live view until the user quits or a signal arrives.
func watchTop(
	ctx context.Context, target *cli.Target, query string, interval time.Duration, in io.Reader,
	out *os.File,
) error {
	s, err := top.OpenScreen(in, out)
	if err != nil {
		return cli.Errorf(cli.ExitFailed, "terminal: %w", err)
	}
	defer func() { _ = s.Close() }() // the terminal may be gone
	err = target.CallWithin(ctx, ctx, func(ctx context.Context, c *client.Client) error {
		return s.Watch(ctx, interval, func() (*overview.Document, error) {
			d, _, err := top.Fetch(ctx, c.Admin(), target.Endpoints, query)
			return d, err
		})
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
