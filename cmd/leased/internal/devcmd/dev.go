// Package devcmd implements "leased dev", which runs a local cluster for development.
//
// Each node is a "leased serve" child process on ports that the system chooses. The command's own
// process has the three fixed addresses: it runs the agent, and proxies the cluster API and the web
// UI to a running node. So no fixed address depends on one node.
//
// Package main adds the command to its tree.
package devcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/listenpolicy"
)

const (
	defaultHTTPAddress = "127.0.0.1:8080" // the default of the agent and the SDKs
	defaultUIAddress   = "127.0.0.1:7104"
	// defaultRestartDelay leaves time to look at the cluster while a node is down.
	defaultRestartDelay = 15 * time.Second
	// startTimeout bounds the first election and the application of the budgets together.
	startTimeout = time.Minute
)

// options are the flags of the command.
type options struct {
	nodes             int
	files             cli.FileList
	api, http, ui     address
	dataDir, traceDir string
	restartDelay      time.Duration
	cli.LogFlags
	// cliEndpoints is where the other commands connect in the user's environment.
	cliEndpoints string
}

// address is one of the fixed addresses.
type address struct {
	flag, value string
	listener    net.Listener // set by listen
}

// NewDev returns the "dev" command. endpoints is the default of other commands' --endpoints.
func NewDev(endpoints string) *cobra.Command {
	o := options{restartDelay: defaultRestartDelay,
		cliEndpoints: cmp.Or(endpoints, cli.DefaultEndpoint)}
	o.api.flag, o.http.flag, o.ui.flag = "listen", "http-listen", "ui-listen"
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local cluster for development",
		Long: `Run a cluster of node processes on this machine, with the HTTP API and the web UI, until
Ctrl-C. The other commands, the SDKs and the examples connect to it by default. It listens only on
loopback, and has no TLS or access control. /readyz of the HTTP API succeeds once the budgets are
applied. Without -f, a cluster that has no budgets gets two examples.

Kill any node to see a failover: the three addresses keep working while a majority of the nodes
runs. The node is restarted after --restart-delay, unless it has exited with an error.

Each run records its own trace. The files of an earlier run in --trace-dir are moved to a
subdirectory named before-TIME, which can be checked separately. These subdirectories are outside
the disk budget, and are never deleted.`,
		Example: `  leased dev
  leased dev --nodes 5 -f budgets.yaml --trace-dir traces`,
		Args:              o.files.Args,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.files = append(o.files, args...)
			ctx, stop := withHangup(cmd.Context())
			defer stop()
			err := o.run(ctx, cmd)
			if ctx.Err() != nil && errors.Is(err, context.Canceled) {
				return nil // a stop signal arrived during the start
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&o.nodes, "nodes", 3, "run `n` nodes: 3 or 5")
	flags.VarP(&o.files, "file", "f", "budget `file` to apply, and to reapply on change")
	flags.StringVar(&o.api.value, o.api.flag, cli.DefaultEndpoint, "cluster API `address`")
	flags.StringVar(&o.http.value, o.http.flag, defaultHTTPAddress, "HTTP API `address`")
	flags.StringVar(&o.ui.value, o.ui.flag, defaultUIAddress, "web UI `address`")
	flags.StringVar(&o.dataDir, "data-dir", "",
		"`directory` to keep data and logs in (default: temporary)")
	flags.StringVar(&o.traceDir, "trace-dir", "",
		"`directory` to record a trace in, for 'leased trace check'")
	cli.DurationFlag(flags, &o.restartDelay, "restart-delay",
		"restart a killed node after this time; 0: never")
	o.AddLogFlags(flags, "warn")
	return cmd
}

// withHangup returns a context that SIGHUP cancels, unless the signal is ignored, as under nohup.
func withHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// run validates the input, claims the fixed addresses, and serves until ctx is cancelled.
func (o *options) run(ctx context.Context, cmd *cobra.Command) (err error) {
	if err := o.validate(ctx, cmd.Flags().Changed("nodes")); err != nil {
		return err
	}
	log, err := o.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	httpAPI, err := newHTTPAPI(o, cmd.InOrStdin(), log)
	if err != nil {
		return err
	}
	// The addresses come first, so that a second instance fails before it touches the first's files.
	for _, a := range o.addresses() {
		if err := a.listen(ctx); err != nil {
			return err
		}
		defer a.listener.Close()
	}
	if err := archiveTraces(o.traceDir, cmd.OutOrStdout()); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(cmd.OutOrStdout(), "leased: starting %d nodes\n", o.nodes); err != nil {
		return err
	}
	c, err := newCluster(ctx, o, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	return o.serve(ctx, cmd, c, httpAPI)
}

// serve starts the nodes, the proxies and the agent. The agent stops first, so that it can return
// its unused credits to the cluster.
func (o *options) serve(ctx context.Context, cmd *cobra.Command, c *cluster, h *httpAPI) error {
	starting, cancelStart := context.WithTimeout(ctx, startTimeout)
	defer cancelStart()
	if err := c.start(starting); err != nil {
		return err
	}
	if err := h.applyBudgets(starting, c.admin); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer stop()
	tasks.Go(func() { c.proxy(ctx, o.api.listener, func(n *node) string { return n.config.API }) })
	tasks.Go(func() { c.proxy(ctx, o.ui.listener, func(n *node) string { return n.ui }) })
	return h.serve(ctx, c.endpoints(), func() error {
		budgets, err := h.waitReady(starting, c.admin)
		if err != nil {
			return err
		}
		_, err = fmt.Fprint(cmd.OutOrStdout(), o.banner(c, budgets))
		c.supervise(ctx, &tasks)
		return err
	})
}

func (o *options) addresses() []*address { return []*address{&o.api, &o.http, &o.ui} }

// validate checks the flags. Without --nodes, it takes the size of the cluster in --data-dir.
func (o *options) validate(ctx context.Context, nodesSet bool) error {
	if o.nodes != 3 && o.nodes != 5 {
		return cli.UsageErrorf("--nodes is %d: it must be 3 or 5", o.nodes)
	}
	if o.restartDelay < 0 {
		return cli.UsageErrorf("--restart-delay is %s: it must be positive, or 0 for no restarts",
			o.restartDelay)
	}
	for _, a := range o.addresses() {
		_, port, _ := net.SplitHostPort(a.value) // it is empty after an error
		_, err := strconv.ParseUint(port, 10, 16)
		if err != nil || !listenpolicy.IsLocal(ctx, a.value) {
			return cli.UsageErrorf("--%s is %q: want a loopback host and a port in 0..65535, such as "+
				"127.0.0.1:9000", a.flag, a.value)
		}
	}
	for _, dir := range [][2]string{{"--data-dir", o.dataDir}, {"--trace-dir", o.traceDir}} {
		if info, err := os.Stat(dir[1]); err == nil && !info.IsDir() {
			return cli.UsageErrorf("%s is %q, which is a file: want a directory", dir[0], dir[1])
		}
	}
	switch stored := storedNodes(o.dataDir); {
	case stored == 0 || stored == o.nodes:
	case !nodesSet && stored == 5:
		o.nodes = stored
	default:
		return cli.UsageErrorf("--nodes is %d, but --data-dir %s holds a cluster of %d: use the same "+
			"number, or another directory", o.nodes, o.dataDir, stored)
	}
	return nil
}

// listen opens the listener, and replaces value with its address, which differs for port 0.
func (a *address) listen(ctx context.Context) (err error) {
	a.listener, err = new(net.ListenConfig).Listen(ctx, "tcp", a.value)
	if err != nil {
		if cause, ok := errors.AsType[*os.SyscallError](err); ok {
			err = cause.Err
		}
		return fmt.Errorf("cannot listen on %s: %w: free the port, or choose another with --%s",
			a.value, err, a.flag)
	}
	a.value = a.listener.Addr().String()
	return nil
}
