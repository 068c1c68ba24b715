// Package middleware applies budgets to HTTP and gRPC requests, in servers and in clients.
//
//	limit, err := middleware.New(c, middleware.Config{Rules: []middleware.Rule{
//		{Budget: "users", Key: middleware.ClientIP(0)},
//		{Budget: "users", Key: middleware.Hashed(middleware.Header("Api-Key")), Optional: true},
//	}})
//	if err != nil {
//		return err
//	}
//	return http.ListenAndServe(":8080", limit.Handler(mux))
//
// A server rejects a request over the limit with 429 or RESOURCE_EXHAUSTED, and reports the limit
// in RateLimit headers. A client waits until its request is within the limit. If the budget has a
// concurrency limit, each request holds a slot until it ends.
//
// Config.FailOpen, or else the budget's degraded setting, decides what happens during an outage of
// the cluster. By default, a server responds with 503 or UNAVAILABLE.
package middleware

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/exemption"
)

// maxWait bounds Config.MaxWait. Proxies and clients give up on a request long before.
const maxWait = 10 * time.Minute

// logEvery bounds how often a Limiter logs a request that it could not decide.
const logEvery = 10 * time.Second

// Limiter applies the limits of a Config. It is safe for concurrent use.
type Limiter struct {
	config      Config // rules and exempt replace its limits and exemptions
	rules       []Rule
	budgets     string // of the rules, for the log
	exempt      exemption.Set
	service     *admission.Service
	loggedAt    atomic.Int64 // Unix nanoseconds
	warnSubtree func()       // logs once
}

// New returns a limiter. It does not contact the cluster, so a server can start during an outage.
// Closing c closes the limiter too. Errors match client.ErrInvalid.
func New(c *client.Client, config Config) (*Limiter, error) {
	rules, err := config.rules()
	exempt, exemptErr := exemption.New(exemption.Config(config.Exempt))
	switch {
	case c == nil:
		err = errors.New("the client is nil")
	case config.MaxWait < 0 || config.MaxWait > maxWait:
		err = fmt.Errorf("MaxWait is %s, must be in 0..%s", budget.FormatPer(config.MaxWait),
			budget.FormatPer(maxWait))
	case exemptErr != nil:
		err = fmt.Errorf("in Exempt, %w", exemptErr)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: middleware: %w", client.ErrInvalid, err)
	}
	serviceConfig := admission.DefaultConfig(c)
	serviceConfig.FailOpen, serviceConfig.FailFast = config.FailOpen, config.FailFast
	config.Logger = cmp.Or(config.Logger, slog.Default())
	budgets := make([]string, len(rules))
	for i, rule := range rules {
		budgets[i] = rule.Budget
	}
	l := &Limiter{config: config, rules: rules, budgets: strings.Join(budgets, ","), exempt: exempt}
	l.warnSubtree = sync.OnceFunc(func() {
		config.Logger.Warn("middleware.Route() gives all requests below a subtree pattern one key: "+
			"if a router is behind it, set Config.Route", "budget", l.budgets)
	})
	l.service, err = admission.New(serviceConfig)
	return l, err
}

// Close returns the limiter's unused credits. Later requests are rejected as unavailable.
func (l *Limiter) Close(ctx context.Context) error { return l.service.Close(ctx) }

// isExempt reports whether no limit applies to a request. escapedPath is its path as it was sent.
func (l *Limiter) isExempt(r *Request, escapedPath string) bool {
	return l.exempt.Matches(exemption.Request{Method: r.Method, EscapedPath: escapedPath,
		RemoteAddr: r.RemoteAddr, ForwardedFor: r.Header["X-Forwarded-For"]})
}

// enter decides on a request. each has the fields that the limits' requests have in common. Unless
// enter returns an error, the caller must call exit when the request has ended. The error is that
// of a key.
func (l *Limiter) enter(
	r *Request, escapedPath string, each admission.Request,
) (d admission.Decision, exit func(), err error) {
	if l.isExempt(r, escapedPath) {
		return admission.Decision{Outcome: admission.Allowed}, func() {}, nil
	}
	requests := make([]admission.Request, 0, 2) // on the stack
	for _, rule := range l.rules {
		each.Caller, each.Budget, each.Cost = authz.Self(), rule.Budget, nil
		each.Labels, err = Labels(rule.Labels, r)
		if errors.Is(err, errNoRouter) { // the program's mistake, and not the request's
			if l.service.AdmitsWithoutKey(r.Context, each.Caller, rule.Budget) {
				l.logUndecided(err)
				continue
			}
			return admission.Decision{Outcome: admission.Invalid, Err: err}, func() {}, nil
		}
		absent := errors.Is(err, ErrNoKey)
		if rule.Optional && absent ||
			err != nil && l.service.AdmitsWithoutKey(r.Context, each.Caller, rule.Budget) {
			continue
		}
		if err != nil && (!absent || !admission.CompleteAll(r.Context, l.service, &each, rule.Labels)) {
			return d, nil, err
		}
		if rule.Cost != nil {
			each.Cost = rule.Cost(r)
		}
		requests = append(requests, each)
	}
	switch len(requests) {
	case 0:
		d, exit = admission.Decision{Outcome: admission.Allowed}, func() {}
	case 1:
		d, exit = l.service.Enter(r.Context, requests[0])
	default:
		d, _, exit = l.service.EnterAll(r.Context, slices.Clone(requests))
	}
	return d, exit, nil
}

// serve is enter for a server, which does not queue its callers during an outage.
func (l *Limiter) serve(r *Request, escapedPath string) (admission.Decision, func(), error) {
	each := admission.Request{MaxWait: l.config.MaxWait, EndOnOutage: true}
	d, exit, err := l.enter(r, escapedPath, each)
	if d.Err != nil && d.Outcome != admission.Denied && !errors.Is(d.Err, context.Canceled) {
		l.logUndecided(d.Err)
	}
	return d, exit, err
}

func (l *Limiter) logUndecided(err error) {
	last, now := l.loggedAt.Load(), time.Now().UnixNano()
	if now-last < int64(logEvery) || !l.loggedAt.CompareAndSwap(last, now) {
		return
	}
	l.config.Logger.Error("cannot apply the rate limit", "budget", l.budgets, "error", err)
}

// send is enter for a client. exit is nil after an error.
func (l *Limiter) send(r *Request, escapedPath string) (exit func(), err error) {
	r.outgoing = true
	each := admission.Request{MaxWait: cmp.Or(l.config.MaxWait, maxWait)}
	d, exit, err := l.enter(r, escapedPath, each)
	if err := cmp.Or(err, d.Err); err != nil {
		return nil, err
	}
	return exit, nil
}
