package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/node/daemon"
)

const (
	defaultAgentHTTP = "127.0.0.1:8080"
	defaultAgentGRPC = "127.0.0.1:8081"
	// defaultStopTimeout covers a decision, and the response to a request that is cancelled.
	defaultStopTimeout = 3 * time.Second
)

// agentFlags are the flags that agent and throttlekit share.
type agentFlags struct {
	cfg agent.Config
	clusterFlags
	cli.LogFlags
	stopDelay, stopTimeout time.Duration
	tls                    daemon.TLSFiles
	metricsListen          string
	checkOnly              bool
	local                  localMode
}

// NewAgent returns the "agent" command. endpoints is the default of --endpoints.
func NewAgent(endpoints string) *cobra.Command {
	f := agentFlags{cfg: agent.DefaultConfig()}
	var files cli.FileList
	httpListener := agent.Listener{Flag: "--http-listen", Kind: agent.HTTP}
	grpcListener := agent.Listener{Flag: "--listen", Kind: agent.GRPC}
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Serve rate limit decisions over HTTP, to proxies, and to Envoy",
		Long: `Run a sidecar or a shared service that makes rate limit decisions for programs in any
language. It serves an HTTP/JSON API, forward authentication for nginx, Traefik and Caddy, Envoy's
rate limit service, and ThrottleKit's protocol.

With --endpoints, the agent is stateless, and any number of agents share the cluster's budgets.
Otherwise it runs an embedded node. The agent reloads its files when they change, and keeps the
previous configuration if they are invalid.`,
		Example: `  leased agent -f budgets.yaml
  curl -i 127.0.0.1:8080/v1/check -d '{"budget": "users", "key": "ann"}'

  leased agent --endpoints 10.0.0.1:7101,10.0.0.2:7101 --envoy-config /data/ratelimit/config`,
		Args:              files.Args,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.cfg.BudgetFiles, httpListener.TLS, grpcListener.TLS = append(files, args...), f.tls, f.tls
			f.cfg.Listeners = []agent.Listener{httpListener}
			if f.cfg.EnvoyDir != "" || f.cfg.ThrottleKitFile != "" || cmd.Flags().Changed("listen") {
				f.cfg.Listeners = append(f.cfg.Listeners, grpcListener)
			}
			if f.cfg.EnvoyDir != "" {
				if err := f.readEnvoyEnvironment(cmd.Flags()); err != nil {
					return err
				}
			}
			if f.local != (localMode{}) && !f.checkOnly {
				return f.runLocal(cmd)
			}
			return f.run(cmd)
		},
	}
	flags, admission := cmd.Flags(), &f.cfg.Admission
	flags.VarP(&files, "file", "f", "budget `file` to apply, and to reapply on change")
	flags.StringVar(&httpListener.Address, "http-listen", defaultAgentHTTP,
		"`address` for the HTTP decision API, metrics and probes: host:port or unix:PATH")
	flags.StringVar(&grpcListener.Address, "listen", defaultAgentGRPC,
		"gRPC `address` for Envoy and ThrottleKit: host:port or unix:PATH")
	flags.StringVar(&f.cfg.EnvoyDir, "envoy-config", "",
		"`directory` with the configuration of envoyproxy/ratelimit")
	flags.StringVar(&f.cfg.ThrottleKitFile, "throttlekit-config", "", "ThrottleKit policy `file`")
	flags.StringVar(&f.cfg.Source, "source", "",
		"`name` of this service's settings (default: the paths of its files)")
	flags.StringVar(&f.cfg.Source, "fleet", "", "the same as --source `name`")
	flags.IntVar(&admission.MaxInlineLimits, "max-inline-limits", admission.MaxInlineLimits,
		"allow `n` different inline limits; 0 allows none")
	flags.Int64Var(&admission.MaxInlineAmount, "max-inline-amount", admission.MaxInlineAmount,
		"largest `amount` of an inline limit")
	flags.IntVar(&admission.MaxDeclaredBudgets, "max-declared-budgets", admission.MaxDeclaredBudgets,
		"let callers declare budgets until the cluster has `n`; 0 allows no changes")
	f.local.addFlags(flags)
	f.addFlags(flags, endpoints, cli.AgentDataDir)
	return cmd
}

func (f *agentFlags) addFlags(flags *pflag.FlagSet, endpoints, dataDir string) {
	f.addClusterFlags(flags, endpoints, dataDir)
	f.AddLogFlags(flags, "warn")
	f.addThrottleKitFlags(flags)
	flags.StringVar(&f.tls.Cert, "tls-cert", "", "certificate `file` for callers' connections")
	flags.StringVar(&f.tls.Key, "tls-key", "", "private key `file` of --tls-cert")
	flags.StringVar(&f.tls.ClientCA, "tls-ca", "",
		"require callers' certificates from this CA `file`")
	flags.StringVar(&f.metricsListen, "metrics-listen", "",
		"further `address` that serves only metrics and probes, without TLS")
	flags.BoolVar(&f.cfg.Admission.RequireToken, "require-token", false,
		"reject callers without a token of the cluster's access control")
	addCallerPermissionFlag(flags, &f.cfg.Admission.CallerPermission)
	flags.IntVar(&f.cfg.Admission.MaxKeys, "max-keys", f.cfg.Admission.MaxKeys,
		"keep at most `n` keys of each budget in memory")
	flags.IntVar(&f.cfg.MaxConnections, "max-connections", agent.DefaultMaxConnections,
		"at most `n` connections to each address; if unset, HTTP gets 1.2 per request that may block")
	flags.IntVar(&f.cfg.Admission.MaxWaiting, "max-waiting", f.cfg.Admission.MaxWaiting,
		"at most `n` requests wait for credits or hold a slot")
	flags.IntVar(&f.cfg.MaxPending, "max-pending", f.cfg.MaxPending,
		"at most `n` further requests wait for the cluster")
	addAllowHostFlag(flags, &f.cfg.AllowedHosts)
	flags.BoolVar(&f.checkOnly, "check", false,
		"validate the files, report ignored settings, and exit")
	f.stopTimeout = defaultStopTimeout
	addStopFlags(flags, &f.stopDelay, &f.stopTimeout)
}

func addAllowHostFlag(flags *pflag.FlagSet, hosts *[]string) {
	flags.StringSliceVar(hosts, "allow-host", nil,
		"further host `names` of loopback HTTP addresses; * for any")
}

func addCallerPermissionFlag(flags *pflag.FlagSet, p *authz.Permission) {
	const usage = "`name` for callers without access control: lease, credit, change"
	flags.Func("caller-permission", usage, func(text string) error {
		*p = authz.Permission(text)
		return p.Validate()
	})
}

// agentFlagNames replaces the field names in the errors of agent.Config with flag names.
var agentFlagNames = strings.NewReplacer("MaxKeys", "--max-keys",
	"MaxInlineLimits", "--max-inline-limits", "MaxInlineAmount", "--max-inline-amount",
	"MaxDeclaredBudgets", "--max-declared-budgets", "AllowedHosts", "--allow-host",
	"MaxWaiting", "--max-waiting", "MaxPending", "--max-pending",
	"ThrottleKit.Fail", "--fail", "ThrottleKit.LeaseMargin", "--lease-margin")

func (f *agentFlags) check() error {
	for _, l := range f.cfg.Listeners {
		if err := cli.CheckListenAddress(l.Flag, l.Address); err != nil {
			return err
		}
	}
	switch {
	case f.stopDelay < 0 || f.stopTimeout < 0:
		return cli.UsageErrorf("--stop-delay and --stop-timeout must not be negative")
	case f.tls != daemon.TLSFiles{} && (f.tls.Cert == "" || f.tls.Key == ""):
		return cli.UsageErrorf("TLS for callers needs both --tls-cert and --tls-key")
	case f.cfg.MaxConnections < 1:
		return cli.UsageErrorf("--max-connections is %d: it must be at least 1", f.cfg.MaxConnections)
	}
	if err := f.cfg.Validate(); err != nil {
		return cli.UsageErrorf("%s", agentFlagNames.Replace(err.Error()))
	}
	return f.checkCluster()
}

// run serves until the command's context is cancelled.
func (f *agentFlags) run(cmd *cobra.Command) (err error) {
	if f.cfg.Logger, err = f.Logger(cmd.ErrOrStderr()); err != nil {
		return err
	}
	if f.metricsListen != "" {
		f.cfg.Listeners = append(f.cfg.Listeners,
			agent.Listener{Flag: "--metrics-listen", Address: f.metricsListen, Kind: agent.Metrics})
	}
	if err := f.check(); err != nil {
		return err
	}
	listeners := append(f.cfg.PolicyListeners(), f.nodeListener())
	if err := checkListeners(cmd.Context(), f.insecure, listeners...); err != nil {
		return err
	}
	if !cmd.Flags().Changed("max-connections") {
		f.cfg.MaxConnections = 0
	}
	kit := &f.cfg.ThrottleKit
	kit.FleetSecret = cmp.Or(kit.FleetSecret, os.Getenv(fleetSecretEnv))
	kit.MonitorSecret = cmp.Or(kit.MonitorSecret, os.Getenv(monitorSecretEnv))
	f.warnOfIgnoredVariables()
	f.warnOfIgnoredFlags(cmd.Flags())
	a, err := agent.New(f.cfg)
	if err != nil {
		return cli.UsageErrorf("%w", err)
	}
	if f.checkOnly {
		fmt.Fprintln(cmd.OutOrStdout(), "leased: the configuration is valid")
		return nil
	}
	return f.serve(cmd, a)
}

func (f *agentFlags) serve(cmd *cobra.Command, a *agent.Agent) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer cancel()
	if os.Getenv("GOMEMLIMIT") == "" && os.Getenv("GOGC") == "" {
		tasks.Go(func() { agent.LimitMemory(ctx) })
	}
	f.version = cmd.Root().Version
	cfg := f.daemonConfig(ctx, f.cfg.Logger, "agent")
	cfg.ReloadOnSIGHUP = true
	cfg.DrainDelay, cfg.DrainTimeout = f.stopDelay, f.stopTimeout
	a.Configure(&cfg)
	if err := f.local.configure(cmd, &cfg); err != nil {
		return err
	}
	d, err := daemon.Start(ctx, cfg)
	if _, ok := errors.AsType[plan.FileError](err); ok {
		return cli.UsageErrorf("nothing was applied: %w", err)
	}
	if stopped := ctx.Err(); stopped != nil && errors.Is(err, stopped) {
		return nil
	}
	if errors.Is(err, client.ErrNotAllowed) {
		return fmt.Errorf("%w; %s", err, errs.OwnCredentialsAdvice)
	}
	if err != nil {
		return err
	}
	if cfg.Node != nil {
		defer cli.PublishAddress(cfg.Node.DataDir, d.Node().APIAddr())()
		d.WaitForUpgrade(ctx) // without files, the start has not waited for the embedded node
	}
	if f.cfg.Admission.RequireToken {
		a.WarnIfNoTokenWorks(ctx)
	}
	printAgentReady(cmd.OutOrStdout(), d, f.cfg.Listeners)
	if f.local.instance == nil {
		return d.Wait(ctx)
	}
	return f.local.instance.Wait(ctx, d,
		localagent.Agent{Addr: d.Addr(f.local.listener), Endpoints: d.Endpoints(), InUse: a.InUse})
}

func printAgentReady(out io.Writer, d *daemon.Daemon, listeners []agent.Listener) {
	names := map[agent.ListenerKind]string{
		agent.HTTP: "http", agent.GRPC: "grpc", agent.Metrics: "metrics",
	}
	var parts []string
	for i, l := range listeners {
		parts = append(parts, fmt.Sprintf("%s %s", names[l.Kind], d.Addr(i)))
	}
	fmt.Fprintf(out, "leased: agent is ready: %s, cluster %s\n", strings.Join(parts, ", "),
		strings.Join(d.Endpoints(), ","))
}
