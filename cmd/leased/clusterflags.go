package main

import (
	"context"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/daemon"
	"github.com/leased-io/leased/node"
)

// clusterFlags select the cluster of a front end: a remote one, or an embedded node.
type clusterFlags struct {
	endpoints []string // none: an embedded node
	authFlags
	dataDir    string
	nodeListen string
}

func (c *clusterFlags) addClusterFlags(flags *pflag.FlagSet, fromEnv, dataDir string) {
	var endpoints []string
	if fromEnv != "" {
		endpoints = strings.Split(fromEnv, ",")
	}
	flags.StringSliceVar(&c.endpoints, "endpoints", endpoints,
		"API `addresses` of a cluster (env "+endpointsEnv+"; default: an embedded node)")
	c.addAuthFlags(flags)
	flags.StringVar(&c.dataDir, "data-dir", dataDir, "data `directory` of the embedded node")
	flags.StringVar(&c.nodeListen, "node-listen", "127.0.0.1:0", "API `address` of the embedded node")
}

func (c *clusterFlags) checkCluster() error {
	if c.tlsSystemCA && len(c.endpoints) == 0 {
		return failf(exitUsage, "--tls-system-ca needs --endpoints")
	}
	return nil
}

// daemonConfig returns the configuration of a daemon with a client, and with a single-node cluster
// unless there are endpoints.
func (c *clusterFlags) daemonConfig(
	ctx context.Context, log *slog.Logger, options ...client.Option,
) daemon.Config {
	options = append(append(options, c.clientOptions(ctx)...), client.WithLogger(log))
	cfg := daemon.Config{Logger: log, Endpoints: trimmed(c.endpoints),
		NewClient: func(endpoints []string) (*client.Client, error) {
			return newClient(endpoints, options...)
		}}
	if len(c.endpoints) == 0 {
		n := node.DefaultConfig()
		n.DataDir, n.ListenAPI, n.ListenRaft = c.dataDir, c.nodeListen, "127.0.0.1:0"
		n.BootstrapExpect, n.Version, n.TLSDir = 1, buildVersion(), c.tlsDir
		cfg.Node = &n
	}
	return cfg
}

// logFlags configure the log of a long-running command.
type logFlags struct{ logLevel, logFormat string }

func (l *logFlags) addLogFlags(flags *pflag.FlagSet, level string) {
	flags.StringVar(&l.logLevel, "log-level", level, "log `level`: debug, info, warn or error")
	flags.StringVar(&l.logFormat, "log-format", "text", "log `format`: text or json")
}

func (l *logFlags) logger(stderr io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.logLevel)); err != nil {
		return nil, failf(exitUsage, "--log-level is %q: want debug, info, warn or error", l.logLevel)
	}
	if l.logFormat != "text" && l.logFormat != "json" {
		return nil, failf(exitUsage, "--log-format is %q: want text or json", l.logFormat)
	}
	return daemon.NewLogger(stderr, level, l.logFormat == "json"), nil
}
