package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/overview"
)

// topEvery is how often 'leased top' asks again, unless --interval says otherwise.
const topEvery = 2 * time.Second

func newTop(endpoints string) *cobra.Command {
	var output format
	to, every := &target{}, topEvery
	cmd := &cobra.Command{
		Use:   "top [TEXT]",
		Short: "Monitor budget usage, lease holders and denials",
		Long: `Show a live view of the most used limits, recent denials and their reasons, and the
largest lease holders. TEXT filters by budget, key or holder name.

Press q or Ctrl-C to quit. If the output is not a terminal, the view is printed once.`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			find := ""
			if len(args) > 0 {
				find = args[0]
			}
			if len(find) > overview.MaxSearch {
				return failf(exitUsage, "TEXT has %d bytes; the maximum is %d", len(find), overview.MaxSearch)
			}
			if every <= 0 {
				return failf(exitUsage, "--interval is %s: it must be positive", every)
			}
			out := cmd.OutOrStdout()
			if output == formatText && isTerminal(out) {
				return watchTop(cmd.Context(), to, find, every, cmd.InOrStdin(), out.(*os.File))
			}
			return to.call(cmd.Context(), func(ctx context.Context, c *client.Client) error {
				d, raw, err := askOverview(ctx, c, to.endpoints, find)
				switch {
				case err != nil:
					return err
				case output == formatJSON:
					return printJSON(out, raw)
				}
				return printLines(out, plainFrame(d)...)
			})
		},
	}
	to.addFlags(cmd, endpoints)
	durationFlag(cmd.Flags(), &every, "interval", "refresh interval")
	output.addFlag(cmd)
	return cmd
}

// askOverview returns what the leader shows, or else the first node that answers: only the leader
// counts denials. Who may not see where the members are finds it among the endpoints.
func askOverview(
	ctx context.Context, c *client.Client, endpoints []string, find string,
) (d *overview.Document, raw json.RawMessage, err error) {
	for _, endpoint := range endpoints {
		shown, text, failed := overviewOf(ctx, c, endpoint, find)
		switch {
		case failed != nil:
			err = failed
			continue
		case d == nil || shown.Node == shown.Leader:
			d, raw = shown, text
		}
		if d.Node == d.Leader || !d.Partial {
			break
		}
	}
	switch {
	case d == nil:
		return nil, nil, err
	case d.Node == d.Leader:
		return d, raw, nil
	}
	for _, m := range d.Members {
		if m.ID != d.Leader || m.API == "" {
			continue
		}
		if led, more, err := overviewOf(ctx, c, m.API, find); err == nil {
			return led, more, nil
		}
	}
	return d, raw, nil
}

// overviewOf returns what the node at endpoint shows.
func overviewOf(
	ctx context.Context, c *client.Client, endpoint, find string,
) (*overview.Document, json.RawMessage, error) {
	raw, err := c.Admin().Overview(ctx, endpoint, find)
	if status.Code(err) == codes.Unimplemented {
		return nil, nil, failf(exitFailed,
			"the node at %s runs an older release that does not support this command: upgrade it", endpoint)
	}
	if err != nil {
		return nil, nil, err
	}
	d := &overview.Document{}
	if err := json.Unmarshal(raw, d); err != nil {
		return nil, nil, fmt.Errorf("cannot parse the response from %s: %w", endpoint, err)
	}
	return d, raw, nil
}

// watchTop draws a frame every so often, until a key or a signal ends it.
func watchTop(
	ctx context.Context, to *target, find string, every time.Duration, in io.Reader, out *os.File,
) error {
	s, err := openScreen(in, out)
	if err != nil {
		return failf(exitFailed, "terminal: %w", err)
	}
	defer func() { _ = s.close() }() // the terminal may be gone
	err = to.within(ctx, ctx, func(ctx context.Context, c *client.Client) error {
		tick := time.NewTicker(every)
		defer tick.Stop()
		resized := time.NewTicker(resizeEvery)
		defer resized.Stop()
		var latest *overview.Document
		heard := time.Now()
		for {
			d, _, err := askOverview(ctx, c, to.endpoints, find)
			problem := ""
			if err == nil {
				latest, heard = d, time.Now()
			} else {
				problem = fmt.Sprintf("No response for %s: %s", time.Since(heard).Round(time.Second),
					oneLine(err))
			}
			s.draw(latest, problem)
			for waiting := true; waiting; {
				select {
				case <-ctx.Done():
					return err // as without certificates, which no other attempt would change
				case <-s.quit:
					return nil
				case <-resized.C:
					s.redraw()
				case <-tick.C:
					waiting = false
				}
			}
		}
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
