package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/journal"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
	"github.com/leased-io/leased/internal/browserguard"
	"github.com/leased-io/leased/node/daemon"
)

// gatewayFlags holds the flags of gateway, and the gateway that they configure.
type gatewayFlags struct {
	cfg gateway.Config
	stopFlags
	budget gatewayBudget
	aws    awsFlags
	server gatewayServer

	upstream, provider, each, listen, keyFile string
	configFile, overshoot, prices, profiles   string
	allowUnpriced                             string
	checkOnly, countTokens                    bool

	file    *gatewayFile     // the configuration at the start; nil without --config
	gateway *gateway.Gateway // set by newServer
	// budgetSync is nil until the gateway has written budgets.
	budgetSync *gatewaySync

	journalFile string // empty: no spend journal

	startTimeout time.Duration
}

// NewGateway returns the "gateway" command. endpoints is the default of --endpoints.
func NewGateway(endpoints string) *cobra.Command {
	f := gatewayFlags{cfg: gateway.DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "gateway (--upstream URL | --config FILE)",
		Short: "Run a reverse proxy that enforces rate limits for an LLM API",
		Long: `Run a rate-limiting reverse proxy in front of an LLM provider's API. Programs in any
language use it as their base URL and share one budget. Each request waits for capacity and is
charged for its actual usage. A request that cannot be admitted in time is rejected with the
provider's own rate limit response.

By default, the gateway runs standalone and stores the budget in its data directory. With
--endpoints, it connects to a cluster, and any number of gateways share the budget.

With --config, the gateway routes requests to several deployments by model, authenticates virtual
keys, and applies several budgets at once. SIGHUP reloads the file.`,
		Example: `  leased gateway --upstream https://api.openai.com --rpm 500 --tpm 30000
  OPENAI_BASE_URL=http://127.0.0.1:8080/v1 python app.py

  leased gateway --upstream https://api.anthropic.com --endpoints 10.0.0.1:7101,10.0.0.2:7101

  leased gateway --config gateway.yaml --check`,
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.cfg.Logger = daemon.NewLogger(cmd.ErrOrStderr(), slog.LevelWarn, false)
			if err := f.parse(); err != nil {
				return err
			}
			if err := f.checkListeners(cmd.Context()); err != nil {
				return err
			}
			if f.checkOnly {
				if f.file == nil && f.startTimeout == 0 && f.budget.isMissing() {
					return f.budget.missingError(cli.ExitUsage)
				}
				if err := f.checkPrices(cmd.ErrOrStderr()); err != nil {
					return err
				}
				f.printCheck(cmd.OutOrStdout())
				return nil
			}
			closeLog, err := f.server.open(&f.cfg, cmd.OutOrStdout())
			if err != nil {
				return err
			}
			defer closeLog()
			if f.budget.nodeAuth {
				f.budget.adminToken = new(adminToken)
				defer f.budget.adminToken.removeFiles()
			}
			f.budget.version = cmd.Root().Version
			return f.run(cmd.Context(), f.config(cmd.Context()), cmd.OutOrStdout())
		},
	}
	f.addFlags(cmd.Flags(), endpoints)
	rejectRepeatedFlags(cmd)
	cmd.AddCommand(newGatewayPrices())
	return cmd
}

func (f *gatewayFlags) addFlags(flags *pflag.FlagSet, endpoints string) {
	flags.StringVar(&f.configFile, "config", "",
		"configuration `file` with deployments, routes and limits, reloaded on SIGHUP")
	flags.BoolVar(&f.checkOnly, "check", false,
		"validate the configuration and exit, without contacting a cluster or a provider")
	flags.StringVar(&f.overshoot, "overshoot", "",
		"`mode` of reserving output tokens: bounded, hard or optimistic (default: bounded)")
	flags.StringVar(&f.prices, "prices", "", "`file` with the models' prices, for budgets in money")
	flags.StringVar(&f.allowUnpriced, "allow-unpriced", "", "comma-separated `kinds` that budgets "+
		"in dollars admit without a price: models, tiers, tools, media, paths")
	flags.StringVar(&f.profiles, "profiles", "", "`file` that changes or adds provider profiles")
	flags.StringVar(&f.upstream, "upstream", "", "base `URL` of the provider's API")
	flags.StringVar(&f.provider, "provider", "",
		"provider `name`: "+strings.Join(dialect.Names(), ", ")+" (default: detected from "+
			"the host)")
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8080", "listen `address` for client requests")
	f.budget.addFlags(flags, endpoints)
	flags.StringVar(&f.each, "each", "",
		"use a separate account per `key`, model or header:NAME, or per combination such as "+
			"org=header:X-Org,model=model (default: one shared account)")
	flags.StringVar(&f.keyFile, "key-file", "",
		"`file` with the provider's API key, reloaded on change (default: clients send their own)")
	flags.StringSliceVar(&f.cfg.AllowedOrigins, "allow-origin", nil,
		"`origins` of web pages that may use the provider's key without a virtual key; * for any")
	f.aws.addFlags(flags)
	f.server.addFlags(flags)
	cli.DurationFlag(flags, &f.cfg.MaxWait, "max-wait",
		"reject a request that is not admitted within this time")
	flags.Int64Var(&f.cfg.MaxBody, "max-body", f.cfg.MaxBody, "reject requests larger than `n` bytes")
	flags.Int64Var(&f.cfg.MaxBodies, "max-bodies", f.cfg.MaxBodies,
		"buffer at most `n` bytes of requests that are not yet forwarded")
	flags.IntVar(&f.cfg.MaxOpen, "max-open", f.cfg.MaxOpen, "allow at most `n` concurrent requests")
	flags.IntVar(&f.cfg.SpendAlertPercent, "spend-alert-percent", 80,
		"alert when an account has spent `n` percent of a dollar limit; 0 disables the alert")
	flags.StringVar(&f.journalFile, "spend-journal", "",
		"`file` that keeps unreported spend during an outage, for the next start (default: none)")
	flags.BoolVar(&f.cfg.PassUnknown, "pass-unknown", false,
		"forward unrecognized API paths without rate limiting")
	flags.BoolVar(&f.countTokens, "count-tokens", false,
		"count tokens with OpenAI's tokenizer (default: estimate from length, corrected by usage)")
	cli.DurationFlag(flags, &f.startTimeout, "start-timeout",
		"wait this long at startup for the cluster, permissions and budgets")
	f.addStopFlags(flags, 10*time.Minute)
}

// parse validates the flags and fills in cfg, except for its client and limiter. The error has a
// line for each problem.
func (f *gatewayFlags) parse() error {
	var errs []error
	if n := f.cfg.SpendAlertPercent; n < 0 || n > 100 {
		errs = append(errs, fmt.Errorf("--spend-alert-percent is %d: it must be in 0..100", n))
	}
	if err := browserguard.Origins(f.cfg.AllowedOrigins).Validate(); err != nil {
		errs = append(errs, fmt.Errorf("--allow-origin %w", err))
	}
	if f.configFile != "" {
		errs = append(errs, f.parseConfigFile())
	} else {
		errs = append(errs, f.parseUpstream(), f.parseKeyFlags())
	}
	if _, _, err := net.SplitHostPort(f.listen); err != nil {
		errs = append(errs,
			fmt.Errorf("--listen is %q: want host:port, such as 127.0.0.1:8080", f.listen))
	}
	names := [...]string{"start-timeout", "stop-delay", "stop-timeout"}
	for i, d := range [...]time.Duration{f.startTimeout, f.stopDelay, f.stopTimeout} {
		if d < 0 {
			errs = append(errs, fmt.Errorf("--%s is %s: it must not be negative", names[i], d))
		}
	}
	errs = append(errs, f.server.check(f.cfg.Logger), f.budget.check())
	if err := errors.Join(errs...); err != nil {
		return cli.UsageErrorf("%w", err)
	}
	return nil
}

// parseUpstream parses the flags that describe a single deployment, without --config.
func (f *gatewayFlags) parseUpstream() (err error) {
	if f.upstream == "" {
		return errors.New("--upstream is required without --config: the provider's base URL, " +
			"such as https://api.openai.com")
	}
	if f.cfg.Upstream, err = url.Parse(f.upstream); err != nil || f.cfg.Upstream.Host == "" {
		return fmt.Errorf("--upstream is %q: want a URL such as https://api.openai.com", f.upstream)
	}
	providers, err := f.loadMetering(&f.cfg, &gatewayconfig.File{})
	if err != nil {
		return err
	}
	f.cfg.Provider, err = providers(cmp.Or(f.provider, gateway.ProviderOf(f.cfg.Upstream)))
	if err != nil {
		return fmt.Errorf("--provider: %w", err)
	}
	f.cfg.AWS, err = f.aws.signer(f.cfg.Upstream)
	return err
}

// parseKeyFlags parses --each and --key-file, which do not depend on the upstream.
func (f *gatewayFlags) parseKeyFlags() (err error) {
	var errs []error
	if f.each != "" {
		if f.cfg.Each, err = gateway.ParseEach(f.each); err != nil {
			errs = append(errs, fmt.Errorf("--each: %w", err))
		}
	}
	if f.keyFile != "" {
		key, err := openAPIKeyFile(f.keyFile)
		if err != nil {
			return errors.Join(append(errs, fmt.Errorf("--key-file: %w", err))...)
		}
		f.cfg.CurrentKey = key.current
	}
	return errors.Join(errs...)
}

// config returns the daemon configuration: one HTTP front end, and an embedded node unless
// --endpoints is set.
func (f *gatewayFlags) config(ctx context.Context) daemon.Config {
	cfg := f.budget.daemonConfig(ctx, f.cfg.Logger, "gateway")
	cfg.Frontends = []daemon.Frontend{{Name: "--listen", Address: f.listen, NewServer: f.newServer}}
	cfg.Frontends = append(cfg.Frontends, f.server.metricsFrontends(f.cfg.Logger)...)
	// The gateway's limiters return their credits after the last request, before the client closes.
	cfg.Open = func(
		_ context.Context, _ *daemon.Daemon, c *client.Client,
	) (func(context.Context) error, error) {
		if f.journalFile == "" {
			return f.closeGateway, nil
		}
		j, err := journal.Start(f.journalFile, wallet.ReporterOf(c), f.cfg.Logger)
		if err != nil {
			return nil, fmt.Errorf("--spend-journal: %w", err)
		}
		return func(ctx context.Context) error {
			return errors.Join(f.closeGateway(ctx), j.Close(ctx))
		}, nil
	}
	cfg.DrainDelay, cfg.DrainTimeout = f.stopDelay, f.stopTimeout
	return cfg
}

// run serves until ctx is cancelled, and then lets in-flight requests finish.
func (f *gatewayFlags) run(ctx context.Context, cfg daemon.Config, out io.Writer) error {
	var reloader *daemon.Reloader
	if f.file != nil {
		reloader = daemon.NewReloader()
		defer reloader.Close()
	}
	d, err := daemon.Start(ctx, cfg)
	if err != nil {
		return err
	}
	if cfg.Node != nil {
		defer cli.PublishAddress(cfg.Node.DataDir, d.Node().APIAddr())()
	}
	endpoints := strings.Join(d.Endpoints(), ",")
	if f.file == nil {
		fmt.Fprintf(out, "leased: gateway is ready: %s://%s passes on to %s, budget %s is at %s\n",
			f.server.scheme(), d.Addr(0), f.cfg.Upstream.Redacted(), f.budget.name, endpoints)
		return d.Wait(ctx)
	}
	fmt.Fprintf(out, "leased: gateway is ready: %s://%s serves %s, the cluster is at %s\n",
		f.server.scheme(), d.Addr(0), f.configFile, endpoints)
	if f.file.cfg.VirtualKeys && len(f.budget.endpoints) == 0 { // the node's port may be random
		fmt.Fprintf(out, "leased: callers need a virtual key: leased gateway key create NAME "+
			"--endpoints %s\n", endpoints)
	}
	var reloads sync.WaitGroup
	defer reloads.Wait()
	reloadCtx, stop := context.WithCancel(ctx)
	defer stop()
	reloads.Go(func() {
		reloader.Run(reloadCtx.Done(), 0, func(bool) { f.reloadAndReport(reloadCtx, out) })
	})
	return d.Wait(ctx)
}

// newServer creates the gateway and its server.
func (f *gatewayFlags) newServer(ctx context.Context, c *client.Client) (daemon.Server, error) {
	open := f.openShortForm
	if f.cfg.Client = c; f.file != nil {
		open = f.openFromFile
	}
	err := retryStart(ctx, f.startTimeout, f.cfg.Logger, func() (err error) {
		f.gateway, err = open(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f.server.newHTTPServer(f.gateway, f.cfg.Logger), nil
}

func (f *gatewayFlags) closeGateway(ctx context.Context) error {
	f.budgetSync.close()
	if f.gateway == nil {
		return nil
	}
	return f.gateway.Close(ctx)
}

// openShortForm applies the budget flags, opens the budget's limiter, and creates the gateway.
func (f *gatewayFlags) openShortForm(ctx context.Context) (*gateway.Gateway, error) {
	c := f.cfg.Client
	keyed := f.cfg.Each != gateway.Each{}
	err := f.storeFlags(ctx)
	if err != nil {
		return nil, err
	}
	if keyed {
		f.cfg.Keyed, err = c.Keyed(ctx, f.budget.name)
	} else {
		f.cfg.Limiter, err = c.Limiter(ctx, f.budget.name, admission.WithoutBurstReserve())
	}
	if errors.Is(err, client.ErrUnknownBudget) {
		return nil, f.budget.missingError(cli.ExitNotFound)
	}
	if err == nil && keyed {
		// Without permission to read the budget, --each has to name the label.
		if status, err := c.Admin().GetBudget(ctx, f.budget.name, ""); err == nil {
			f.cfg.Each = f.cfg.Each.ForTemplate(status.Budget.KeyTemplate())
		}
		err = f.budget.checkLabels(ctx, c, f.cfg.Each)
	}
	if err != nil {
		return nil, err
	}
	g, err := gateway.Open(ctx, f.cfg)
	if err != nil {
		return nil, cli.UsageErrorf("%w", err)
	}
	return g, nil
}

// gatewayHandler adapts a gateway to daemon.HTTPHandler.
type gatewayHandler struct{ *gateway.Gateway }

func (h gatewayHandler) Drain() { h.Stop() }

func (h gatewayHandler) InFlight() int64 {
	s := h.Status()
	return s.Open + s.Draining
}
