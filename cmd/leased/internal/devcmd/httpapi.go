package devcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/internal/textfile"
	"github.com/leased-io/leased/node/daemon"
)

// exampleBudgets are the defaults of examples/embed and examples/handler.
const exampleBudgets = `budgets:
  - name: llm
    limits:
      - {metric: requests, kind: sliding, amount: 1000, per: 1s}
      - {metric: tokens, amount: 1_000_000, per: 1m}
  - name: users
    keyed: true
    limits:
      - {metric: requests, amount: 5, per: 1m}
`

const (
	// drainTimeout is how long in-flight HTTP requests may take after a stop signal.
	drainTimeout = time.Second
	// startupQuery marks this process's own requests for /readyz.
	startupQuery = "startup"
)

// httpAPI is the agent, which runs in this process, and the budgets.
type httpAPI struct {
	options *options
	log     *slog.Logger
	agent   *agent.Agent
	// unwatched are budgets that are applied once: the examples, or files that cannot be read again.
	// It is nil if the agent applies and watches the files.
	unwatched *budgetfile.Parsed
	started   atomic.Bool // the addresses and process IDs have been printed
}

// newHTTPAPI reads and validates the budget files. It starts nothing.
func newHTTPAPI(o *options, stdin io.Reader, log *slog.Logger) (*httpAPI, error) {
	parsed, watchable, err := readBudgets(o.files, stdin)
	if err == nil && storedNodes(o.dataDir) == 0 {
		err = plan.CheckResult(parsed, nil, nil) // a new cluster has no parent that the files lack
	}
	if err != nil {
		return nil, cli.UsageErrorf("%w", err)
	}
	h, config := &httpAPI{options: o, log: log}, agent.DefaultConfig()
	config.Logger = log
	config.Listeners = []agent.Listener{
		{Flag: "--" + o.http.flag, Kind: agent.HTTP, Middleware: h.delayReadiness}}
	if watchable {
		config.BudgetFiles = o.files
	} else {
		h.unwatched = parsed
	}
	if h.agent, err = agent.New(config); err != nil {
		return nil, cli.UsageErrorf("%w", err)
	}
	return h, nil
}

// delayReadiness fails /readyz during the start, so that a script which has waited for it can read
// the command's output.
func (h *httpAPI) delayReadiness(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" && r.URL.RawQuery != startupQuery && !h.started.Load() {
			http.Error(w, "the cluster is starting", http.StatusServiceUnavailable)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// readBudgets parses the named files, or the examples if there are none. watchable reports that all
// are regular files.
func readBudgets(
	names []string, stdin io.Reader,
) (_ *budgetfile.Parsed, watchable bool, err error) {
	var files []budgetfile.File
	watchable = len(names) > 0
	for _, name := range names {
		// The extra byte makes the parser reject an oversized file.
		data, err := textfile.Read(name, stdin, budgetfile.MaxFileBytes+1)
		if err != nil {
			return nil, false, fmt.Errorf("read budgets: %w", err)
		}
		files = append(files, budgetfile.File{Name: name, Data: data})
		if info, err := os.Stat(name); name == "-" || err != nil || !info.Mode().IsRegular() {
			watchable = false
		}
	}
	if len(names) == 0 {
		files = []budgetfile.File{{Name: "examples", Data: []byte(exampleBudgets)}}
	}
	parsed, err := keycsv.ParseBudgetFiles(files...)
	if err == nil {
		_, err = plan.Validate(parsed)
	}
	return parsed, watchable, err
}

// applyBudgets writes the unwatched budgets to the cluster. Only an empty cluster gets examples.
func (h *httpAPI) applyBudgets(ctx context.Context, c *admin.Client) error {
	if h.unwatched == nil {
		return nil
	}
	if len(h.options.files) == 0 {
		if existing, err := c.Budgets(ctx); err != nil || len(existing) > 0 {
			return err
		}
	}
	p, err := plan.Options{}.Prepare(ctx, c, h.unwatched, func() {})
	if err != nil {
		return err
	}
	p.Log(h.log)
	return p.Apply(ctx, c, plan.ApplyOptions{})
}

// serve runs the agent until ctx is cancelled. It calls started once the agent accepts requests,
// and stops if that fails.
func (h *httpAPI) serve(ctx context.Context, endpoints []string, started func() error) (err error) {
	options := []client.Option{client.WithLogger(h.log),
		client.WithTraceDir(h.options.traceDir, client.TraceName("agent"))}
	config := daemon.Config{Logger: h.log, Endpoints: endpoints, DrainTimeout: drainTimeout,
		NewClient: func(endpoints []string) (*client.Client, error) {
			return client.New(endpoints, options...)
		},
		Listen: func(context.Context, string, string) (net.Listener, error) {
			return h.options.http.listener, nil
		}}
	h.agent.Configure(&config)
	d, err := daemon.Start(ctx, config)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if err = started(); err != nil {
		stop()
	}
	h.started.Store(err == nil)
	return errors.Join(err, d.Wait(ctx))
}

// waitReady waits until the agent is ready, and returns the cluster's budgets.
func (h *httpAPI) waitReady(ctx context.Context, c *admin.Client) ([]admin.BudgetStatus, error) {
	url := "http://" + h.options.http.value + "/readyz?" + startupQuery
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DisableKeepAlives: true}
	for {
		if response, err := transport.RoundTrip(request); err == nil {
			_ = response.Body.Close() // only the status matters
			if response.StatusCode == http.StatusOK {
				return c.Budgets(ctx)
			}
		}
		if !sleep(ctx, pollInterval) {
			return nil, fmt.Errorf("the HTTP API was not ready within %s: %w", startTimeout, ctx.Err())
		}
	}
}
