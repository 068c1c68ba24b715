package toolcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/spec/twin"
)

const demoHelp = `Start a cluster and a fleet of limiters in this process, create a budget with
rate limits on requests and tokens, and measure three phases:

1. Local: 5 limiters at 80 % load. It shows how many decisions need no round trip.
2. Bounded: 300 % load while the fleet grows to --limiters. The same requests also go to
   independent per-process limiters, which divide the limit by the fleet's initial size.
3. Failover: the leader is killed at 80 % load. It shows the pause and the requests in it.

Each phase lasts at least one 2s window, and --duration is rounded to whole windows.
At the end, the recorded trace is checked against the specification: no window may exceed its
limit by even one credit. Each limiter has its own leases, as an application process would. The
limiters share up to 20 clients, so RPCs are counted before a client batches them.

Requests arrive at random (Poisson), with sizes from the Azure LLM inference trace 2023 (code)
(Microsoft, CC-BY 4.0, Splitwise, ISCA 2024), at up to 16 times its rate before --speedup.
--input replays recorded traffic instead: a table with the columns TIMESTAMP, ContextTokens and
GeneratedTokens, or JSON. The Azure, BurstGPT and Mooncake trace formats are recognized, and the
file may be compressed. Without --speedup, the replay is slowed down if this machine needs it.
Times that count from the start of the recording need a unit in the column name: timestamp_ms.
The demo derives its budget from the traffic. To try your own limits, use "leased replay".`

// NewDemo returns "leased demo".
func NewDemo() *cobra.Command {
	var (
		cfg      = demo.DefaultConfig()
		output   cli.Format
		input    string
		noKill   bool
		htmlPath string
	)
	cmd := &cobra.Command{
		Use:               "demo",
		Short:             "Demonstrate local decisions, the limit under overload and a failover",
		Long:              demoHelp,
		Args:              noDemoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.Kill = !noKill
			progress := output.ProgressWriter(cmd)
			if err := cfg.Validate(); err != nil {
				return cli.UsageErrorf("%w", err)
			}
			if input != "" {
				err := readWorkload(input, &cfg, !cmd.Flags().Changed("speedup"), progress)
				if err != nil {
					return err
				}
			}
			html, err := cli.CreateHTMLFile(htmlPath)
			if err != nil {
				return err
			}
			defer html.Discard()
			ctx, out := cancelOnWriteError(cmd.Context(), progress)
			report, err := demo.Run(ctx, cfg, out, display.IsTerminal(progress))
			if err != nil {
				return demoError(err)
			}
			htmlErr := writeDemoReport(html, report.TraceDir)
			if output == cli.FormatJSON {
				err = cli.PrintJSON(cmd.OutOrStdout(), report)
			} else {
				_, err = fmt.Fprint(cmd.OutOrStdout(), report.Text(), nextCommand(os.Args[0], report))
			}
			return errors.Join(verdictError(report.Check), htmlErr, err)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&cfg.Nodes, "nodes", cfg.Nodes, "number of nodes: 3, 5, or 1 with --no-kill")
	flags.IntVar(&cfg.Limiters, "limiters", cfg.Limiters, "number of limiters that the fleet grows to")
	cli.DurationFlag(flags, &cfg.Duration, "duration", "how long to send traffic")
	flags.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "random seed for the traffic")
	flags.StringVar(&input, "input", "", "replay recorded traffic from this `file` (CSV, JSON)")
	flags.Float64Var(&cfg.Speedup, "speedup", cfg.Speedup,
		"send traffic `x` times as fast as recorded, at 300 % load")
	flags.StringVar(&cfg.TraceDir, "trace-dir", "",
		"empty `directory` for the trace (default: a new one)")
	flags.StringVar(&htmlPath, "html", "", "also write an HTML report of the run to this `file`")
	flags.BoolVar(&noKill, "no-kill", false, "skip the failover phase")
	output.AddFlag(cmd)
	return cmd
}

// noDemoArgs rejects arguments, and suggests --input for them.
func noDemoArgs(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("pass the file with --input: leased demo --input %s", args[0])
	}
	return nil
}

// readWorkload reads recorded traffic into cfg, and prints notes about records that are not
// replayed. If fit is set, it adapts the speed-up to the traffic.
func readWorkload(path string, cfg *demo.Config, fit bool, progress io.Writer) error {
	file, err := os.Open(path)
	if err != nil {
		return cli.UsageErrorf("--input: %w", err)
	}
	defer file.Close()
	workload, notes, err := demo.ReadRecording(file)
	if err != nil {
		return cli.UsageErrorf("--input %s: %w", path, err)
	}
	cfg.Workload = workload
	if fit && cfg.FitSpeedup() {
		notes = append(notes, fmt.Sprintf("is sent %g times as fast as recorded", cfg.Speedup))
	}
	for _, note := range notes {
		fmt.Fprintf(progress, "%s: %s\n", display.Escape(path), note)
	}
	return nil
}

// writeDemoReport checks the trace in dir again to write its HTML report.
func writeDemoReport(h *cli.HTMLFile, dir string) error {
	if h == nil {
		return nil
	}
	files, err := traceFiles([]string{dir})
	if err != nil {
		return err
	}
	_, err = checkTrace(h, files, twin.Options{Slack: twin.DefaultSlack}, accountFilter{})
	return err
}

// demoError assigns an exit code to an error of demo.Run.
func demoError(err error) error {
	if errors.Is(err, demo.ErrConfig) {
		return cli.UsageErrorf("%w", err)
	}
	return cli.Errorf(cli.ExitFailed, "demo: %w", err)
}

// cancelOnWriteError returns a writer for progress messages, and a context that is cancelled when a
// write fails. A long run then stops cleanly once its output is closed.
func cancelOnWriteError(ctx context.Context, out io.Writer) (context.Context, io.Writer) {
	ctx, cancel := context.WithCancel(ctx)
	return ctx, cancelingWriter{out, cancel}
}

type cancelingWriter struct {
	io.Writer
	cancel context.CancelFunc
}

func (w cancelingWriter) Write(text []byte) (int, error) {
	n, err := w.Writer.Write(text)
	if err != nil {
		w.cancel()
	}
	return n, err
}
