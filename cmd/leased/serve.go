package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/node"
)

const (
	// stopTimeout bounds the stop in order after the first signal.
	stopTimeout = 15 * time.Second
	// leaderPoll is how often a starting node looks for a leader.
	leaderPoll = 50 * time.Millisecond
)

// serveFlags are the flags of serve that node.Config does not hold as they are.
type serveFlags struct {
	cfg       node.Config
	logLevel  string
	logFormat string
	otlp      string
}

func newServe() *cobra.Command {
	f := serveFlags{cfg: node.DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Run a cluster node until it receives a stop signal. With --bootstrap-expect 1, a single
node forms a cluster. Three nodes tolerate one node failure, and five nodes tolerate two.`,
		Example: `  leased serve --bootstrap-expect 1

  leased serve --id n1 --data-dir n1 --bootstrap-expect 3
  leased serve --id n2 --data-dir n2 --bootstrap-expect 3 --join 127.0.0.1:7103 \
    --listen 127.0.0.1:7201 --raft-listen 127.0.0.1:7202 --gossip-listen 127.0.0.1:7203
  leased serve --id n3 --data-dir n3 --bootstrap-expect 3 --join 127.0.0.1:7103 \
    --listen 127.0.0.1:7301 --raft-listen 127.0.0.1:7302 --gossip-listen 127.0.0.1:7303`,
		Args:              noArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := f.config(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			for _, name := range unusedEnv(cmd.Flags()) {
				cfg.Logger.Warn("environment variable has no effect: use the flag", "variable", name)
			}
			return f.traced(cmd.Context(), cfg, cmd.OutOrStdout())
		},
	}
	f.add(cmd)
	return cmd
}

func (f *serveFlags) add(cmd *cobra.Command) {
	flags, cfg := cmd.Flags(), &f.cfg
	flags.StringVar(&cfg.ID, "id", "",
		"permanent node `name` (default: stored in the data directory)")
	flags.StringVar(&cfg.DataDir, "data-dir", "leased-data", "`directory` for the Raft log")
	flags.StringVar(&cfg.LogStore, "log-store", cfg.LogStore,
		"log `store`: boltdb, wal (experimental)")
	flags.StringVar(&cfg.ListenAPI, "listen", defaultEndpoint, "API listen `address`")
	flags.StringVar(&cfg.ListenRaft, "raft-listen", "127.0.0.1:7102",
		"Raft listen `address`")
	flags.StringVar(&cfg.ListenGossip, "gossip-listen", "127.0.0.1:7103",
		"gossip `address`, TCP and UDP")
	flags.StringVar(&cfg.AdvertiseHost, "advertise-host", cfg.AdvertiseHost,
		"`host` to advertise when listening on all interfaces")
	flags.StringVar(&cfg.AdvertiseAPI, "advertise", "",
		"API `address` to advertise, if different from --listen")
	flags.StringVar(&cfg.AdvertiseRaft, "raft-advertise", "",
		"Raft `address` to advertise, if different from --raft-listen")
	flags.StringVar(&cfg.AdvertiseGossip, "gossip-advertise", "",
		"gossip `address` to advertise, if different from --gossip-listen")
	flags.StringVar(&cfg.TLSDir, tlsDirFlag, "", tlsDirUsage)
	flags.BoolVar(&cfg.TLSOptional, "tls-optional", false,
		"also accept plaintext, while migrating a cluster to TLS")
	flags.BoolVar(&cfg.TLSTokenAuth, "tls-token-auth", false,
		"allow token authentication without a client certificate")
	flags.StringVar(&cfg.ListenHTTP, "http-listen", "",
		"`address` for the web UI, metrics and probes (default: none)")
	flags.IntVar(&cfg.MaxConnections, "max-connections", 0,
		"at most `n` client connections; 0: based on the open file limit")
	flags.IntVar(&cfg.MaxCalls, "max-calls", cfg.MaxCalls,
		"limit each client to `n` requests per second")
	flags.IntVar(&cfg.BootstrapExpect, "bootstrap-expect", cfg.BootstrapExpect,
		"bootstrap a new cluster with `n` nodes; ignored afterwards")
	flags.StringSliceVar(&cfg.Join, "join", nil, "gossip `addresses` of other nodes")
	flags.BoolVar(&cfg.HoldUpgrade, "hold-upgrade", false,
		"do not raise the cluster version, so rollback stays possible")
	flags.Int64Var(&cfg.DriftPPM, "max-clock-drift", cfg.DriftPPM,
		"maximum clock drift, in `ppm`")
	flags.StringVar(&cfg.TraceDir, "trace-dir", "",
		"`directory` to record a trace in, for 'leased trace check'")
	flags.StringVar(&cfg.Run, "trace-run", cfg.Run,
		"`name` of this cluster run in traces")
	flags.StringVar(&f.otlp, "otlp-endpoint", "",
		"OpenTelemetry trace collector `address` (default: none)")
	flags.StringVar(&f.logLevel, "log-level", "info", "log `level`: debug, info, warn or error")
	flags.StringVar(&f.logFormat, "log-format", "text", "log `format`: text or json")
}

// flagNames turns the names of the configuration's fields in its problems into those of flags.
var flagNames = strings.NewReplacer(
	"config: ", "", "ListenAPI", "--listen", "ListenRaft", "--raft-listen",
	"ListenGossip", "--gossip-listen", "AdvertiseHost", "--advertise-host",
	"AdvertiseAPI", "--advertise", "AdvertiseRaft", "--raft-advertise",
	"AdvertiseGossip", "--gossip-advertise", "ListenHTTP", "--http-listen",
	"TLSOptional", "--tls-optional", "TLSDir", "--tls-dir", "TLSTokenAuth", "--tls-token-auth",
	"MaxConnections", "--max-connections", "MaxCalls", "--max-calls",
	"BootstrapExpect", "--bootstrap-expect", "DataDir", "--data-dir",
	"DriftPPM", "--max-clock-drift", "LogStore", "--log-store", "Join", "--join", "ID:", "--id:",
)

// config turns the flags into a configuration, and checks it.
func (f *serveFlags) config(stderr io.Writer) (node.Config, error) {
	cfg := f.cfg
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.logLevel)); err != nil {
		return cfg, failf(exitUsage, "--log-level is %q: want debug, info, warn or error",
			f.logLevel)
	}
	options := &slog.HandlerOptions{Level: level}
	switch f.logFormat {
	case "text":
		cfg.Logger = serverLog(stderr, func(out io.Writer) slog.Handler {
			return slog.NewTextHandler(out, options)
		})
	case "json":
		cfg.Logger = serverLog(stderr, func(out io.Writer) slog.Handler {
			return slog.NewJSONHandler(out, options)
		})
	default:
		return cfg, failf(exitUsage, "--log-format is %q: want text or json", f.logFormat)
	}
	if f.otlp != "" {
		if _, err := collectorURL(f.otlp); err != nil {
			return cfg, err
		}
	}
	cfg.Version = buildVersion()
	if err := cfg.Validate(); err != nil {
		return cfg, failf(exitUsage, "%s", flagNames.Replace(err.Error()))
	}
	return cfg, nil
}

// traced is serve with spans for a collector, if there is one.
func (f *serveFlags) traced(ctx context.Context, cfg node.Config, out io.Writer) error {
	if f.otlp == "" {
		return serve(ctx, cfg, out)
	}
	collector, err := collectorURL(f.otlp)
	if err != nil {
		return err
	}
	spans, err := newTracing(ctx, collector, cfg.ID, cfg.Version, cfg.Logger)
	if err != nil {
		return failf(exitFailed, "--otlp-endpoint: %w", err)
	}
	defer func() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), spansGrace)
		defer cancel()
		_ = spans.Shutdown(last) // what the collector did not take by now is lost
	}()
	cfg.Tracing = spans
	return serve(ctx, cfg, out)
}

// serve runs a node until ctx ends or the node fails, and stops it in order.
func serve(ctx context.Context, cfg node.Config, out io.Writer) error {
	reload := make(chan os.Signal, 1) // size 1: one look serves all signals before it
	signal.Notify(reload, syscall.SIGHUP)
	defer signal.Stop(reload)
	n, err := node.Start(ctx, cfg)
	if told := ctx.Err(); told != nil && errors.Is(err, told) {
		return nil // to stop, while it waited for its name or its addresses
	}
	if err != nil {
		return failf(exitFailed, "start node: %w", err)
	}
	go func() { // it ends with the node
		for {
			select {
			case <-reload:
				n.ReloadCertificates()
			case <-n.Done():
				return
			}
		}
	}()
	announce(ctx, n, out)
	select {
	case <-ctx.Done():
	case <-n.Done():
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err := n.Stop(stopping); err != nil { // also if it has ended by itself
		return failf(exitFailed, "node %s: %w", n.ID(), err)
	}
	return nil
}

// announce waits until the node knows a leader, and says in one line where it is reached.
func announce(ctx context.Context, n *node.Node, out io.Writer) {
	tick := time.NewTicker(leaderPoll)
	defer tick.Stop()
	for {
		if leader, _ := n.Leader(); leader != "" {
			fmt.Fprintf(out, "leased: node %s is ready: api %s, raft %s, gossip %s, leader %s\n",
				n.ID(), n.APIAddr(), n.RaftAddr(), n.GossipAddr(), leader)
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		case <-n.Done():
			return
		}
	}
}
