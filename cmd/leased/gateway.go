package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget/spelling"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/tokens"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/daemon"
)

// gatewayFlags are the flags of gateway that gateway.Config does not hold as they are.
type gatewayFlags struct {
	cfg       gateway.Config
	budget    gatewayBudget
	upstream  string
	provider  string
	each      string
	listen    string
	keyFile   string
	aws       gatewayAWS
	stopDelay time.Duration
	stopAfter time.Duration
	count     bool
}

func newGateway(endpoints string) *cobra.Command {
	f := gatewayFlags{cfg: gateway.DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "gateway --upstream URL",
		Short: "Run a reverse proxy that enforces rate limits for an LLM API",
		Long: `Run a rate-limiting reverse proxy in front of an LLM provider's API. Programs in any
language use it as their base URL and share one budget. Each request waits for capacity and is
charged for its actual usage. A request that cannot be admitted in time is rejected with the
provider's own rate limit response.

By default, the gateway runs standalone and stores the budget in its data directory. With
--endpoints, it connects to a cluster, and any number of gateways share the budget.`,
		Example: `  leased gateway --upstream https://api.openai.com --rpm 500 --tpm 30000
  OPENAI_BASE_URL=http://127.0.0.1:8080/v1 python app.py

  leased gateway --upstream https://api.anthropic.com --endpoints 10.0.0.1:7101,10.0.0.2:7101`,
		Args:              noArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.read(); err != nil {
				return err
			}
			f.cfg.Logger = daemon.NewLogger(cmd.ErrOrStderr(), slog.LevelWarn, false)
			return f.run(cmd.Context(), f.config(cmd.Context()), cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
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
	f.aws.addFlags(flags)
	durationFlag(flags, &f.cfg.MaxWait, "max-wait",
		"reject a request that is not admitted within this time")
	flags.Int64Var(&f.cfg.MaxBody, "max-body", f.cfg.MaxBody, "reject requests larger than `n` bytes")
	flags.Int64Var(&f.cfg.MaxBodies, "max-bodies", f.cfg.MaxBodies,
		"buffer at most `n` bytes of requests that are not yet forwarded")
	flags.IntVar(&f.cfg.MaxOpen, "max-open", f.cfg.MaxOpen, "allow at most `n` concurrent requests")
	flags.BoolVar(&f.cfg.PassUnknown, "pass-unknown", false,
		"forward unrecognized API paths without rate limiting")
	flags.BoolVar(&f.count, "count-tokens", false,
		"count tokens with OpenAI's tokenizer (default: estimate from length, corrected by usage)")
	durationFlag(flags, &f.stopDelay, "stop-delay",
		"keep accepting requests this long after a stop signal, so that load balancers can react")
	f.stopAfter = 10 * time.Minute
	durationFlag(flags, &f.stopAfter, "stop-timeout",
		"time for in-flight requests to finish after a stop signal")
	return cmd
}

// read turns the flags into a configuration that lacks its limiter.
func (f *gatewayFlags) read() (err error) {
	if f.upstream == "" {
		return failf(exitUsage,
			"--upstream is required: the provider's base URL, such as https://api.openai.com")
	}
	if f.cfg.Upstream, err = url.Parse(f.upstream); err != nil || f.cfg.Upstream.Host == "" {
		return failf(exitUsage, "--upstream is %q: want a URL such as https://api.openai.com",
			f.upstream)
	}
	if _, _, err := net.SplitHostPort(f.listen); err != nil {
		return failf(exitUsage, "--listen is %q: want host:port, such as 127.0.0.1:8080", f.listen)
	}
	for name, d := range map[string]time.Duration{
		"stop-delay": f.stopDelay, "stop-timeout": f.stopAfter,
	} {
		if d < 0 {
			return failf(exitUsage, "--%s is %s: it must not be negative", name, d)
		}
	}
	if f.provider == "" {
		f.provider = gateway.ProviderOf(f.cfg.Upstream)
	}
	if f.cfg.Provider, err = dialect.Named(f.provider); err != nil {
		if meant := spelling.Nearest(f.provider, dialect.Names()); meant != "" {
			err = fmt.Errorf("did you mean %s? %w", meant, err)
		}
		return failf(exitUsage, "--provider: %w", err)
	}
	if f.count {
		f.cfg.Provider.Count = tokens.Count
		tokens.Count("") // so that no caller waits for the vocabulary
	}
	if f.each != "" {
		if f.cfg.Each, err = gateway.ParseEach(f.each); err != nil {
			return failf(exitUsage, "--each: %w", err)
		}
	}
	if f.keyFile != "" {
		key, err := openKey(f.keyFile)
		if err != nil {
			return failf(exitUsage, "--key-file: %w", err)
		}
		f.cfg.CurrentKey = key.now
	}
	if f.cfg.AWS, err = f.aws.signer(f.cfg.Upstream); err != nil {
		return err
	}
	return f.budget.check()
}

// config returns the preset of gateway: one HTTP front end, and an embedded node unless there are
// endpoints.
func (f *gatewayFlags) config(ctx context.Context) daemon.Config {
	cfg := f.budget.daemonConfig(ctx, f.cfg.Logger)
	cfg.Frontends = []daemon.Frontend{{Name: "--listen", Address: f.listen, NewServer: f.newServer}}
	cfg.DrainDelay, cfg.DrainTimeout = f.stopDelay, f.stopAfter
	return cfg
}

// run serves until ctx is cancelled, and then lets in-flight requests finish.
func (f *gatewayFlags) run(ctx context.Context, cfg daemon.Config, out io.Writer) error {
	d, err := daemon.Start(ctx, cfg)
	if e, ok := errors.AsType[*daemon.Error](err); ok && e.Op == "--listen" &&
		errors.Is(e, syscall.EADDRINUSE) {
		return failf(exitFailed,
			"--listen: %s is in use by another program, perhaps a gateway: choose another port", f.listen)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "leased: gateway is ready: http://%s passes on to %s, budget %s is at %s\n",
		d.Addr(0), f.cfg.Upstream.Redacted(), f.budget.name, strings.Join(d.Endpoints(), ","))
	return d.Wait(ctx)
}

// newServer applies the budget flags, opens the budget's limiter, and creates the gateway.
func (f *gatewayFlags) newServer(ctx context.Context, c *client.Client) (daemon.Server, error) {
	keyed := f.cfg.Each != gateway.Each{}
	err := f.budget.put(ctx, c.Admin(), f.cfg.Each.Template())
	if err != nil {
		return nil, err
	}
	f.cfg.Client = c
	if keyed {
		f.cfg.Keyed, err = c.Keyed(ctx, f.budget.name)
	} else {
		f.cfg.Limiter, err = c.Limiter(ctx, f.budget.name)
	}
	if errors.Is(err, client.ErrUnknownBudget) {
		return nil, failf(exitNotFound,
			"budget %q does not exist: create it with --rpm and --tpm", f.budget.name)
	}
	if err == nil && keyed {
		err = f.budget.checkLabels(ctx, c, f.cfg.Each)
	}
	if err != nil {
		return nil, err
	}
	g, err := gateway.New(f.cfg)
	if err != nil {
		return nil, failf(exitUsage, "%w", err)
	}
	return daemon.NewHTTPServer(gatewayHandler{g}, f.cfg.Logger), nil
}

// gatewayHandler adapts a gateway to daemon.HTTPHandler.
type gatewayHandler struct{ *gateway.Gateway }

func (h gatewayHandler) Drain()          { h.Stop() }
func (h gatewayHandler) InFlight() int64 { return h.Status().Open }
