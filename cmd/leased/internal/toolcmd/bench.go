package toolcmd

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/cmd/leased/internal/bench"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
)

// NewBench returns "leased bench".
func NewBench() *cobra.Command {
	var (
		cfg    = bench.DefaultConfig()
		output cli.Format
		noKill bool
	)
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure throughput, latency and failover time under load",
		Long: `Run an open-loop load test: send requests to a set of limiters on a fixed schedule, and
measure each latency from the scheduled start, so that a stall counts against every request that
it delays. By default, the command starts three nodes as separate processes that sync their logs
to disk, kills the leader halfway through, and checks the recorded trace: no window may exceed its
limit by even one credit. With --endpoints, it loads an existing cluster through a temporary
budget that it deletes afterwards; no node is killed and no trace is recorded.`,
		Example: `  leased bench
  leased bench --duration 10s --rate 50000 --limiters 1000 --window 1s
  leased bench --endpoints 10.0.0.1:7101,10.0.0.2:7101,10.0.0.3:7101`,
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			endpoints, adminToken := cli.FindAdminToken(cli.TrimAddresses(cfg.Endpoints))
			cfg.Endpoints, cfg.ClientOptions = endpoints, []client.Option{adminToken}
			cfg.Kill = !noKill && len(cfg.Endpoints) == 0
			if !cmd.Flags().Changed("clients") {
				cfg.Clients = min(cfg.Clients, max(1, cfg.Limiters))
			}
			if err := cfg.Validate(); err != nil {
				return cli.UsageErrorf("%w", err)
			}
			executable, err := os.Executable()
			if err != nil {
				return cli.Errorf(cli.ExitFailed, "bench: %w", err)
			}
			if len(cfg.Endpoints) == 0 && !cmd.Flags().Changed(cli.TLSDirFlag) {
				cfg.TLSDir = "" // the variable applies only to an existing cluster
			}
			cfg.Node = []string{executable, "serve", "--" + cli.TLSDirFlag + "=" + cfg.TLSDir}
			progress := output.ProgressWriter(cmd)
			ctx, out := cancelOnWriteError(cmd.Context(), progress)
			report, err := bench.Run(ctx, cfg, out, display.IsTerminal(progress))
			if err != nil {
				return benchError(err)
			}
			if output == cli.FormatJSON {
				err = cli.PrintJSON(cmd.OutOrStdout(), report)
			} else {
				_, err = fmt.Fprint(cmd.OutOrStdout(), report.Text())
			}
			if report.Check != nil {
				err = errors.Join(verdictError(report.Check), err)
			}
			return err
		},
	}
	flags := cmd.Flags()
	cli.DurationFlag(flags, &cfg.Duration, "duration", "how long to send requests")
	flags.IntVar(&cfg.Rate, "rate", cfg.Rate, "requests per second")
	flags.IntVar(&cfg.Limiters, "limiters", cfg.Limiters, "number of limiters")
	flags.IntVar(&cfg.Clients, "clients", cfg.Clients,
		"number of clients (simulated processes) for the limiters")
	flags.Float64Var(&cfg.Load, "load", cfg.Load, "offered load as a fraction of the budget")
	cli.DurationFlag(flags, &cfg.Window, "window", "window length of the budget")
	flags.StringSliceVar(&cfg.Endpoints, "endpoints", nil,
		"API `addresses` of an existing cluster")
	flags.StringVar(&cfg.TLSDir, cli.TLSDirFlag, "", cli.TLSDirUsage)
	flags.StringVar(&cfg.TraceDir, "trace-dir", "",
		"empty `directory` for the trace (default: a new one)")
	flags.BoolVar(&noKill, "no-kill", false, "do not kill the leader halfway through")
	output.AddFlag(cmd)
	return cmd
}

// benchError assigns an exit code to an error of bench.Run.
func benchError(err error) error {
	switch {
	case errors.Is(err, demo.ErrConfig), errors.Is(err, client.ErrInvalid):
		return cli.UsageErrorf("%w", err)
	case errors.Is(err, client.ErrUnavailable):
		return cli.Errorf(cli.ExitUnavailable, "bench: %w", err)
	}
	return cli.Errorf(cli.ExitFailed, "bench: %w", err)
}
