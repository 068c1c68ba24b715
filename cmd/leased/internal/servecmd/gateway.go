package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/agent/localagent"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayserver"
	"github.com/leased-io/leased/node/daemon"
)

// gatewayFlags holds the flags of gateway. Most of them set a field of cfg directly.
type gatewayFlags struct {
	cfg gatewayserver.Config
	clusterFlags
	nodeAuth, checkOnly bool
}

// NewGateway returns the "gateway" command. endpoints is the default of --endpoints.
func NewGateway(endpoints string) *cobra.Command {
	var f gatewayFlags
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
			s, err := f.newServer(cmd.Context(), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if f.checkOnly {
				return f.printCheck(cmd, s)
			}
			return f.serve(cmd, s)
		},
	}
	f.addFlags(cmd.Flags(), endpoints)
	rejectRepeatedFlags(cmd)
	cmd.AddCommand(newGatewayPrices())
	return cmd
}

func (f *gatewayFlags) addFlags(flags *pflag.FlagSet, endpoints string) {
	f.cfg = gatewayserver.Config{Gateway: gateway.DefaultConfig(), IsSet: flags.Changed}
	c, g := &f.cfg, &f.cfg.Gateway
	flags.StringVar(&c.File, "config", "",
		"configuration `file` with deployments, routes and limits, reloaded on SIGHUP")
	flags.BoolVar(&f.checkOnly, "check", false,
		"validate the configuration and exit, without contacting a cluster or a provider")
	flags.StringVar(&c.Overshoot, "overshoot", "",
		"`mode` of reserving output tokens: bounded, hard or optimistic (default: bounded)")
	flags.StringVar(&c.Prices, "prices", "", "`file` with the models' prices, for budgets in money")
	flags.StringVar(&c.AllowUnpriced, "allow-unpriced", "", "comma-separated `kinds` that budgets "+
		"in dollars admit without a price: models, tiers, tools, media, paths")
	flags.StringVar(&c.Profiles, "profiles", "", "`file` that changes or adds provider profiles")
	flags.StringVar(&c.Upstream, "upstream", "", "base `URL` of the provider's API")
	flags.StringVar(&c.Provider, "provider", "",
		"provider `name`: "+strings.Join(dialect.Names(), ", ")+" (default: detected from "+
			"the host)")
	flags.StringVar(&c.Listen, "listen", "127.0.0.1:8080", "listen `address` for client requests")
	flags.Int64Var(&c.RPM, "rpm", 0,
		"`requests` per minute (without --rpm and --tpm: the existing limits)")
	flags.Int64Var(&c.TPM, "tpm", 0,
		"`tokens` per minute (without --rpm and --tpm: the existing limits)")
	flags.StringVar(&c.Budget, "budget", "llm", "`name` of the budget")
	flags.StringVar(&c.Source, "source", "",
		"`name` of this service's budget settings (default: the path of --config)")
	f.addClusterFlags(flags, endpoints, cli.GatewayDataDir)
	flags.BoolVar(&f.nodeAuth, "node-auth", true,
		"restrict the embedded node to this user, with a token that commands find by themselves")
	flags.StringVar(&c.Each, "each", "",
		"use a separate account per `key`, model or header:NAME, or per combination such as "+
			"org=header:X-Org,model=model (default: one shared account)")
	flags.StringVar(&c.KeyFile, "key-file", "",
		"`file` with the provider's API key, reloaded on change (default: clients send their own)")
	flags.StringSliceVar(&g.AllowedOrigins, "allow-origin", nil,
		"`origins` of web pages that may use the provider's key without a virtual key; * for any")
	flags.StringVar(&c.AWSCredentials, "aws-credentials", "",
		"sign Bedrock requests with credentials from this `source`: default (the AWS SDK's "+
			"credential chain), env, or a file with a [default] profile")
	flags.StringVar(&c.AWSRegion, "aws-region", "",
		"AWS `region` for request signing (default: detected from the host)")
	flags.StringVar(&c.TLSCert, "tls-cert", "",
		"certificate `file` for callers' connections, reloaded on change")
	flags.StringVar(&c.TLSKey, "tls-key", "", "private key `file` of --tls-cert")
	flags.StringVar(&c.MetricsListen, "metrics-listen", "",
		"listen `address` for /metrics, /readyz and /livez (default: none)")
	flags.StringVar(&c.AccessLog, "access-log", "",
		"write one JSON line per request to stdout or this `file` (default: off)")
	cli.DurationFlag(flags, &g.MaxWait, "max-wait",
		"reject a request that is not admitted within this time")
	flags.Int64Var(&g.MaxBody, "max-body", g.MaxBody, "reject requests larger than `n` bytes")
	flags.Int64Var(&g.MaxBodies, "max-bodies", g.MaxBodies,
		"buffer at most `n` bytes of requests that are not yet forwarded")
	flags.IntVar(&g.MaxOpen, "max-open", g.MaxOpen, "allow at most `n` concurrent requests")
	flags.IntVar(&g.SpendAlertPercent, "spend-alert-percent", 80,
		"alert when an account has spent `n` percent of a dollar limit; 0 disables the alert")
	flags.StringVar(&c.SpendJournal, "spend-journal", "",
		"`file` that keeps unreported spend during an outage, for the next start (default: a file in "+
			"the state directory)")
	flags.BoolVar(&g.PassUnknown, "pass-unknown", false,
		"forward unrecognized API paths without rate limiting")
	flags.BoolVar(&c.CountTokens, "count-tokens", false,
		"count tokens with OpenAI's tokenizer (default: estimate from length, corrected by usage)")
	cli.DurationFlag(flags, &c.StartTimeout, "start-timeout",
		"wait this long at startup for the cluster, permissions and budgets")
	c.StopTimeout = 10 * time.Minute
	addStopFlags(flags, &c.StopDelay, &c.StopTimeout)
}

// newServer validates the flags and the files. The error has a line for each problem.
func (f *gatewayFlags) newServer(
	ctx context.Context, stderr io.Writer,
) (*gatewayserver.Server, error) {
	f.cfg.Gateway.Logger = daemon.NewLogger(stderr, slog.LevelWarn, false)
	f.cfg.SpendJournalDir, f.cfg.Credentials = spendJournalDir, f.Fingerprint(ctx)
	s, err := gatewayserver.New(f.cfg)
	if err := errors.Join(err, cmp.Or(f.checkCluster(), f.checkBudgetFlags())); err != nil {
		return nil, cli.UsageErrorf("%w", err)
	}
	return s, checkListeners(ctx, f.insecure, s.PolicyListener(), f.nodeListener())
}

// spendJournalDir returns the directory of the journals of this user's gateways.
func spendJournalDir() (string, error) {
	dir, err := localagent.DefaultStateDir(os.Getenv)
	return filepath.Join(dir, "spend-journal"), err
}

func (f *gatewayFlags) checkBudgetFlags() error {
	for name, amount := range map[string]int64{"rpm": f.cfg.RPM, "tpm": f.cfg.TPM} {
		if amount < 1 && f.cfg.IsSet(name) {
			return fmt.Errorf("--%s is %d: it must be above 0. 'leased budget set-limit' blocks a "+
				"budget", name, amount)
		}
	}
	if f.regional && (f.cfg.RPM > 0 || f.cfg.TPM > 0) {
		return errors.New("--regional cannot be combined with --rpm or --tpm, whose budget is " +
			"not regional: create a budget with the field 'regional', and name it with --budget")
	}
	return nil
}

// isBudgetMissing reports whether the budget of --budget can be neither created from the flags nor
// found in a cluster or in the data directory.
func (f *gatewayFlags) isBudgetMissing() bool {
	if f.cfg.File != "" || f.cfg.RPM > 0 || f.cfg.TPM > 0 || len(f.endpoints) > 0 {
		return false
	}
	entries, err := os.ReadDir(f.dataDir)
	return len(entries) == 0 && (err == nil || errors.Is(err, os.ErrNotExist))
}

// printCheck prints the result of --check.
func (f *gatewayFlags) printCheck(cmd *cobra.Command, s *gatewayserver.Server) error {
	if f.cfg.StartTimeout == 0 && f.isBudgetMissing() {
		return cli.UsageErrorf("%w", f.cfg.MissingBudgetError())
	}
	warnings, err := s.CheckPrices()
	if err != nil {
		return cli.UsageErrorf("%w", err)
	}
	for _, text := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", text)
	}
	out, cfg := cmd.OutOrStdout(), s.GatewayConfig()
	if f.cfg.File == "" {
		fmt.Fprintln(out, "the flags are valid")
		return nil
	}
	fmt.Fprintf(out, "%s is valid (deployments: %d, routes: %d, limits: %d)\n", f.cfg.File,
		len(cfg.Deployments), len(cfg.Routes), len(cfg.Limits))
	for _, name := range s.UndefinedBudgets() {
		fmt.Fprintf(out, "budget %q is not checked: it must exist in the cluster\n", name)
	}
	return nil
}

// serve runs the gateway until the command's context is cancelled.
func (f *gatewayFlags) serve(cmd *cobra.Command, s *gatewayserver.Server) error {
	ctx, out, settings := cmd.Context(), cmd.OutOrStdout(), s.GatewayConfig()
	if f.nodeAuth {
		f.adminToken = &gatewayserver.AdminToken{Path: cli.AdminTokenPath}
		defer f.adminToken.RemoveFiles()
	}
	f.version = cmd.Root().Version
	cfg := f.daemonConfig(ctx, settings.Logger, "gateway")
	d, err := s.Start(ctx, cfg, out)
	if errors.Is(err, client.ErrUnavailable) {
		return fmt.Errorf("%w; %s", err, cli.UnavailableHint)
	}
	if err != nil {
		return err
	}
	if cfg.Node != nil {
		defer cli.PublishAddress(cfg.Node.DataDir, d.Node().APIAddr())()
	}
	endpoints := strings.Join(d.Endpoints(), ",")
	if f.cfg.File == "" {
		fmt.Fprintf(out, "leased: gateway is ready: %s passes on to %s, budget %s is at %s\n",
			s.URL(), settings.Upstream.Redacted(), f.cfg.Budget, endpoints)
	} else {
		fmt.Fprintf(out, "leased: gateway is ready: %s serves %s, the cluster is at %s\n",
			s.URL(), f.cfg.File, endpoints)
	}
	if settings.VirtualKeys && cfg.Node != nil { // the node's port may be random
		fmt.Fprintf(out, "leased: callers need a virtual key: leased gateway key create NAME "+
			"--endpoints %s\n", endpoints)
	}
	return s.Wait(ctx, func() { fmt.Fprintf(out, "leased: gateway has reloaded %s\n", f.cfg.File) })
}
