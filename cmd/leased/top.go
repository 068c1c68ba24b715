package main

import (
	"context"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/cmd/leased/internal/top"
	"github.com/leased-io/leased/internal/overview"
)

// topEvery is how often 'leased top' asks again, unless --interval says otherwise.
const topEvery = 2 * time.Second

func newTop(endpoints string) *cobra.Command {
	var output format
	to, every := &target{}, topEvery
	cmd := &cobra.Command{
		Use:   "top [TEXT | BUDGET KEY]",
		Short: "Monitor budget usage, lease holders and denials",
		Long: `Show a live view of the most used limits, recent denials and their reasons, and the
largest lease holders. TEXT filters by budget, key, client, program or host.

If TEXT is a key, the view explains whether that key is throttled and why, with its plan,
limits, usage history and recent changes. BUDGET KEY selects a key of one budget.

Press q or Ctrl-C to quit. If the output is not a terminal, the view is printed once.`,
		Args:              cobra.MaximumNArgs(2),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			find := strings.Join(args, " ")
			if len(find) > overview.MaxSearch {
				return failf(exitUsage, "TEXT has %d bytes; the maximum is %d", len(find), overview.MaxSearch)
			}
			if every <= 0 {
				return failf(exitUsage, "--interval is %s: it must be positive", every)
			}
			out := cmd.OutOrStdout()
			if output == formatText && display.IsTerminal(out) {
				return watchTop(cmd.Context(), to, find, every, cmd.InOrStdin(), out.(*os.File))
			}
			return to.call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				d, raw, err := top.Fetch(ctx, c.Admin(), to.endpoints, find)
				switch {
				case err != nil:
					return err
				case output == formatJSON:
					return printJSON(out, raw)
				}
				return printLines(out, top.Lines(d)...)
			})
		},
	}
	to.addFlags(cmd, endpoints)
	durationFlag(cmd.Flags(), &every, "interval", "refresh interval")
	output.addFlag(cmd)
	return cmd
}

// watchTop shows the live view until a key or a signal ends it.
func watchTop(
	ctx context.Context, to *target, find string, every time.Duration, in io.Reader, out *os.File,
) error {
	s, err := top.OpenScreen(in, out)
	if err != nil {
		return failf(exitFailed, "terminal: %w", err)
	}
	defer func() { _ = s.Close() }() // the terminal may be gone
	err = to.within(ctx, ctx, func(ctx context.Context, c *client.Client) error {
		return s.Watch(ctx, every, func() (*overview.Document, error) {
			d, _, err := top.Fetch(ctx, c.Admin(), to.endpoints, find)
			return d, err
		})
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
