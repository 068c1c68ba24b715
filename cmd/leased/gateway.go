package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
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
)

const (
	// maxHeaderBytes bounds the header of a call, of which keys and cookies are the longest part.
	maxHeaderBytes = 128 << 10
	// headerTimeout and idleTimeout bound connections on which nothing is called. Calls have no bound:
	// models think for a quarter of an hour before the first word.
	headerTimeout = 30 * time.Second
	idleTimeout   = 3 * time.Minute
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
			f.cfg.Logger = serverLog(cmd.ErrOrStderr(), func(out io.Writer) slog.Handler {
				return slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelWarn})
			})
			return f.run(cmd.Context(), cmd.OutOrStdout())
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
		"use a separate account per `key`, model or header:NAME (default: one shared account)")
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

// run serves until ctx ends, and then lets open calls end.
func (f *gatewayFlags) run(ctx context.Context, out io.Writer) (err error) {
	// The port first: a second gateway must not touch the budget of the first.
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", f.listen)
	if errors.Is(err, syscall.EADDRINUSE) {
		return failf(exitFailed,
			"--listen: %s is in use by another program, perhaps a gateway: choose another port", f.listen)
	}
	if err != nil {
		return failf(exitFailed, "--listen: %w", err)
	}
	defer listener.Close()
	c, err := f.budget.open(ctx, f.cfg.Each, f.cfg.Logger)
	if err != nil {
		return err
	}
	defer func() {
		stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		err = errors.Join(err, c.close(stopping))
	}()
	f.cfg.Client = c.client
	if f.cfg.Each == (gateway.Each{}) {
		f.cfg.Limiter, err = c.client.Limiter(ctx, f.budget.name)
	} else {
		f.cfg.Keyed, err = c.client.Keyed(ctx, f.budget.name)
	}
	if errors.Is(err, client.ErrUnknownBudget) {
		return failf(exitNotFound,
			"budget %q does not exist: create it with --rpm and --tpm", f.budget.name)
	}
	if err != nil {
		return err
	}
	g, err := gateway.New(f.cfg)
	if err != nil {
		return failf(exitUsage, "%w", err)
	}
	fmt.Fprintf(out, "leased: gateway is ready: http://%s passes on to %s, budget %s is at %s\n",
		listener.Addr(), f.cfg.Upstream.Redacted(), f.budget.name, strings.Join(c.endpoints, ","))
	return f.serve(ctx, g, listener)
}

// noneOpen waits until no call is open. The error is ctx's.
func noneOpen(ctx context.Context, g *gateway.Gateway) error {
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	for g.Status().Open > 0 {
		select {
		case <-look.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// serve serves calls until ctx ends and the last one is over, or the time for that.
func (f *gatewayFlags) serve(ctx context.Context, g *gateway.Gateway, l net.Listener) error {
	server := &http.Server{
		Handler: g, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: maxHeaderBytes,
		ErrorLog:       slog.NewLogLogger(f.cfg.Logger.Handler(), slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	select {
	case err := <-served:
		return failf(exitFailed, "serve: %w", err)
	case <-ctx.Done():
	}
	g.Stop()
	delay := time.NewTimer(f.stopDelay)
	defer delay.Stop()
	select {
	case <-delay.C:
	case err := <-served:
		return failf(exitFailed, "serve: %w", err)
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), f.stopAfter)
	defer cancel()
	err := server.Shutdown(ending)
	if err == nil {
		err = noneOpen(ending, g) // it does not know of websockets
	}
	if errors.Is(err, context.DeadlineExceeded) {
		f.cfg.Logger.Warn("aborting in-flight requests: --stop-timeout expired", "open", g.Status().Open)
		err = server.Close()
	}
	if ended := <-served; !errors.Is(ended, http.ErrServerClosed) {
		err = errors.Join(err, ended)
	}
	if err != nil {
		return failf(exitFailed, "stop: %w", err)
	}
	return nil
}
