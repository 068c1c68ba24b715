// Package middleware applies a budget to HTTP and gRPC requests, in servers and in clients.
//
//	limit, err := middleware.New(c, middleware.Config{
//		Budget: "users", Key: middleware.Header("Api-Key"),
//	})
//	if err != nil {
//		return err
//	}
//	return http.ListenAndServe(":8080", limit.Handler(mux))
//
// A server rejects a request over the limit with 429 or RESOURCE_EXHAUSTED, and reports the limit
// in RateLimit headers. A client waits until its request is within the limit. If the budget has a
// concurrency limit, each request holds a slot until it ends.
//
// The budget's degraded setting decides what happens while the cluster is unavailable. By default,
// a server responds with 503 or UNAVAILABLE.
package middleware

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/admission"
)

// logEvery bounds how often a Limiter logs a request that it could not decide.
const logEvery = 10 * time.Second

// Config configures a Limiter. Only Budget is required.
type Config struct {
	Budget string
	// Key selects the account of a keyed budget. Labels does so for a budget with a key template, by
	// label name. Without either, all requests share one account.
	Key    Key
	Labels map[string]Key
	// Cost returns the cost of a request. If it is nil, the cost is one credit of the only metric.
	Cost func(*Request) client.Cost
	// MaxWait is how long a request waits for credits, at most 10 minutes. By default, a server does
	// not wait, and a client waits for 10 minutes or until its context ends.
	MaxWait time.Duration
	// Logger gets the reason why a server could not decide a request, which its caller is not told.
	// The default is slog.Default().
	Logger *slog.Logger
}

// Limiter applies one budget. It is safe for concurrent use.
type Limiter struct {
	config   Config
	service  *admission.Service
	loggedAt atomic.Int64 // Unix nanoseconds
}

// New returns a limiter. It does not contact the cluster, so a server can start during an outage.
// Closing c closes the limiter too. Errors match client.ErrInvalid.
func New(c *client.Client, config Config) (*Limiter, error) {
	var problem string
	switch {
	case c == nil:
		problem = "the client is nil"
	case config.Budget == "":
		problem = "Budget is empty"
	case config.Key.of != nil && len(config.Labels) > 0:
		problem = "both Key and Labels are set, at most one may be"
	case config.MaxWait < 0 || config.MaxWait > admission.MaxWait:
		problem = fmt.Sprintf("MaxWait is %s, must be in 0..%s", config.MaxWait, admission.MaxWait)
	}
	for name, key := range config.Labels {
		if key.of == nil {
			problem = fmt.Sprintf("Labels[%q] is the zero Key", name)
		}
	}
	if problem != "" {
		return nil, fmt.Errorf("%w: middleware: %s", client.ErrInvalid, problem)
	}
	if config.Labels = maps.Clone(config.Labels); config.Key.of != nil {
		config.Labels = map[string]Key{admission.KeyLabel: config.Key}
	}
	config.Logger = cmp.Or(config.Logger, slog.Default())
	service, err := admission.New(admission.DefaultConfig(c))
	return &Limiter{config: config, service: service}, err
}

// Close returns the limiter's unused credits. Later requests are rejected as during an outage.
func (l *Limiter) Close(ctx context.Context) error { return l.service.Close(ctx) }

// enter decides on a request. Unless it returns an error, the caller must call exit when the
// request has ended. The error is that of a key.
func (l *Limiter) enter(
	ctx context.Context, r *Request, maxWait time.Duration,
) (d admission.Decision, exit func(), err error) {
	labels, err := Labels(l.config.Labels, r)
	if err != nil {
		return d, nil, err
	}
	request := admission.Request{Caller: admission.Self(), Budget: l.config.Budget, Labels: labels,
		MaxWait: maxWait}
	if l.config.Cost != nil {
		request.Cost = l.config.Cost(r)
	}
	d, exit = l.service.Enter(ctx, request)
	return d, exit, nil
}

// serve is enter for a server.
func (l *Limiter) serve(ctx context.Context, r *Request) (admission.Decision, func(), error) {
	d, exit, err := l.enter(ctx, r, l.config.MaxWait)
	if d.Err != nil && d.Outcome != admission.Denied && !errors.Is(d.Err, context.Canceled) {
		last, now := l.loggedAt.Load(), time.Now().UnixNano()
		if now-last >= int64(logEvery) && l.loggedAt.CompareAndSwap(last, now) {
			l.config.Logger.Error("cannot apply the rate limit", "budget", l.config.Budget, "error", d.Err)
		}
	}
	return d, exit, err
}

// send is enter for a client. exit is nil after an error.
func (l *Limiter) send(ctx context.Context, r *Request) (exit func(), err error) {
	d, exit, err := l.enter(ctx, r, cmp.Or(l.config.MaxWait, admission.MaxWait))
	if err := cmp.Or(err, d.Err); err != nil {
		return nil, err
	}
	return exit, nil
}
