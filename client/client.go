package client

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/assumed"
	"github.com/leased-io/leased/client/internal/denials"
	"github.com/leased-io/leased/client/internal/outage"
	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/trace"
	"github.com/leased-io/leased/transport/reports/autonomy"
	"github.com/leased-io/leased/transport/reports/queuedepth"
	"github.com/leased-io/leased/transport/wire"
)

// Keys of log attributes.
const (
	keyBudget  = "budget"
	keyKey     = "key"
	keySession = "session"
	keyError   = "error"

	keyReservations = "reservations"
	keyRequests     = "requests"
	keyLifetime     = "lifetime"
)

// Client is a connection to a leased cluster. It opens limiters. A process needs only one Client,
// which is safe for concurrent use. Create it with New; the zero Client is closed.
type Client struct {
	cluster   *rpc.Cluster
	batcher   *rpc.Batcher
	pipeline  *pipeline.Pipeline
	watcher   *rpc.Watchers
	scheduler *scheduler
	sessions  sessions
	spend     *wallet.Reporter
	shadow    *recorder.Recorder
	depth     *queuedepth.Tracker
	autonomy  *autonomy.Reporter // nil unless the client is regional
	detector  *outage.Detector
	denials   *denials.Table[*Decider]
	clock     *clock
	driftPPM  int64
	regional  bool
	maxShards int           // of a local token pool
	sink      trace.Sink    // nil: nothing is recorded
	ownTrace  *trace.Writer // of WithTraceDir; may be nil
	tracer    rpc.Tracer    // nil: nothing is traced
	log       *slog.Logger

	// known has a wire.Session by the name of each budget that a limiter was open on: what the budget
	// was when the client heard of it last. These are at most as many as a cluster has.
	known sync.Map
	// records has a *record by the name of each budget that a limiter was opened on.
	records sync.Map
	// assumed has the definitions of Assume. lastOpened names the budget of the latest limiter.
	assumed    atomic.Pointer[assumed.Set]
	lastOpened atomic.Pointer[string]

	mu       sync.Mutex
	limiters map[openLimiter]struct{} // nil once the client is closed
	byBudget map[string][]openLimiter
}

// New returns a client for the cluster whose nodes listen at endpoints. Each endpoint is host:port
// or a gRPC target with a scheme. One reachable endpoint is enough, because any node accepts any
// request. New does not block: connections are established on demand. Errors match ErrInvalid.
func New(endpoints []string, opts ...Option) (*Client, error) {
	o, err := newOptions(opts)
	if err != nil {
		return nil, err
	}
	c, clock := &Client{}, newClock(o)
	detector := c.newDetector(clock)
	cluster, err := rpc.NewCluster(rpc.Config{
		Endpoints: endpoints, CallTimeout: o.callTimeout, TLSDir: o.tlsDir, Logger: o.logger,
		TLSSystemCA: o.tlsSystemCA, TLSCluster: o.tlsCluster, Token: o.token,
		DialOptions: o.dialOptions, Notified: c.notified,
		Interrupted: c.interrupted, Reconnected: c.reconnected, Moved: c.moved, Detector: detector,
	})
	if err != nil {
		return nil, err
	}
	ownTrace, err := o.openTraceDir()
	if err != nil {
		cluster.Close()
		return nil, err
	}
	*c = Client{
		cluster:   cluster,
		batcher:   rpc.NewBatcher(cluster),
		scheduler: newScheduler(),
		depth:     queuedepth.NewTracker(cluster.Queues),
		clock:     clock,
		detector:  detector,
		denials:   denials.New[*Decider](maxKnownDenials),
		driftPPM:  o.driftPPM,
		regional:  o.regional,
		maxShards: maxShards(),
		sink:      newSink(o, clock),
		ownTrace:  ownTrace,
		tracer:    o.tracer,
		log:       o.logger,
		limiters:  make(map[openLimiter]struct{}),
		byBudget:  make(map[string][]openLimiter),
	}
	c.batcher.Tracer, c.spend = o.tracer, c.newSpendReporter()
	c.pipeline = pipeline.New(pipeline.Config{Send: c.batcher.Send, Now: clock.now,
		DriftPPM: o.driftPPM, RTT: c.batcher.RoundTrip, Sink: c.sink, Log: c.log})
	c.shadow = recorder.New(c.reportShadow)
	if o.regional {
		c.autonomy = autonomy.NewReporter(cluster.Autonomy, c.autonomyReports)
	}
	cluster.Changes = rpc.NewChangeTracker(c.catchUp)
	c.watcher = rpc.NewWatchers(func() *rpc.Watcher {
		return rpc.NewWatcher(cluster, c.budgetChanged, c.keysChanged, c.resumed)
	})
	return c, nil
}

// Admin returns a client for managing budgets, members and backups that shares the connections of
// c. It does not need to be closed.
//
// The next call of c's limiters sees a change of a budget, a key or an account that was made
// through it: the change returns once they have caught up, or after one more call timeout.
func (c *Client) Admin() *admin.Client { return admin.On(c.cluster) }

// openLimiter is a limiter that is open at a client: a Limiter or a KeyedLimiter.
type openLimiter interface {
	common() *setup
	// changed says that the budget has a revision now; 0: it was deleted.
	changed(revision uint64)
	// keysChanged says that the overrides of some keys have changed.
	keysChanged(keys []budget.Labels)
	// catchUp blocks until it knows a change, or ctx is done.
	catchUp(ctx context.Context, change rpc.Change)
	Close(ctx context.Context) error
}

var (
	_ openLimiter = (*leaseCache)(nil)
	_ openLimiter = (*KeyedLimiter)(nil)
)

// Limiter opens a rate limiter for a budget, or for one account of a keyed budget. It blocks until
// the cluster has opened a session, retrying until ctx is done. It then waits up to one call
// timeout for the first credits, so that the first calls of Allow succeed if the budget has credits
// left. ctx does not affect the limiter after Limiter returns. With InBackground, Limiter does not
// block.
//
// Each limiter is a session with its own leases. Two limiters for the same budget and key in one
// process are correct but share nothing, so a process should open one and share it.
//
// Errors match ErrUnknownBudget, ErrInvalid (the key is not valid for the budget, or a name is
// malformed), ErrClosed, or ErrUnavailable together with ctx's error. During an outage, Limiter
// returns a limiter at once if it has FailOpen, if Assume has defined the budget, or if the client
// knows that the budget does not fail closed. That limiter opens its session in the background.
func (c *Client) Limiter(
	ctx context.Context, budget string, opts ...LimiterOption,
) (*Limiter, error) {
	if c.cluster == nil {
		return nil, ErrClosed
	}
	o, err := optionsOfOne(opts)
	if err != nil {
		return nil, err
	}
	of, err := o.account()
	if err != nil {
		return nil, rpc.Named("budget", budget, err)
	}
	version := c.cluster.Changes.Version()
	opened, err := c.open(ctx, budget, &o, &of)
	if err != nil {
		return nil, err
	}
	with := c.setup(budget, o)
	with.log, with.standalone, with.standaloneID = with.log.With(keyKey, of.String()), of, of.id()
	with.starting.Store(o.startsOpen(opened))
	with.idleRenewals = c.idleRenewals(&o)
	l := newCache(with, of, opened.Session)
	with.single, l.ended = l, make(chan struct{})
	limiter := &Limiter{handle{setup: with}, l}
	if !c.add(l) {
		return nil, rpc.Named("budget", budget, ErrClosed)
	}
	if opened.offline {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.lost, l.budgetUnknown, l.failure.err = true, l.layout.Empty(), errNotYet
		l.wakeLocked()
		return limiter, nil
	}
	l.start(ctx)
	c.catchUpOpened(ctx, l, version)
	return limiter, nil
}

// setup returns the setup of a limiter by itself.
func (c *Client) setup(budget string, o limiterOptions) *setup {
	return &setup{
		client: c, budget: budget, by: &Decider{Budget: budget}, clock: c.clock, sink: c.sink,
		record: c.recordOf(budget), outside: outside{capacity: max(o.maxKeys, DefaultMaxKeys)},
		log: c.log.With(keyBudget, budget), failOpen: o.failOpen, own: slices.Clone(o.own),
		unavailableAfter:    o.unavailableAfter,
		maxInterruption:     max(o.unavailableAfter, o.maxInterruption),
		reservationLifetime: o.reservationLifetime,
		noPrefetch:          o.noPrefetch,
		failFast:            o.failFast,
	}
}

// openSession opens a session, and tries until that is decided or ctx ends.
func (c *Client) openSession(ctx context.Context, budget string, of account) (wire.Session, error) {
	var opened wire.Session
	request := openRequest(budget, of, &opened)
	err := c.batcher.Call(ctx, &request)
	return opened, err
}

// wantOneLocked has the holder, which has nothing yet, request its first credits. It reports false
// if the holder does not prefetch, as for slots and in strict mode.
func (l *leaseCache) wantOneLocked() bool {
	return !l.noPrefetch && len(l.layout.Limits()) > 0 && l.holder.Prefetch(l.clock.now())
}

// start has the limiter ask for its first credits, and waits until that is decided, for a call
// timeout at most.
func (l *leaseCache) start(ctx context.Context) {
	l.mu.Lock()
	l.publishPathLocked()
	l.wakeLocked()
	if !l.wantOneLocked() {
		l.mu.Unlock()
		return
	}
	first := make(chan struct{})
	l.first = first
	l.mu.Unlock()
	timer := time.NewTimer(l.client.cluster.CallTimeout())
	defer timer.Stop()
	select {
	case <-first:
	case <-l.ended:
	case <-ctx.Done():
	case <-timer.C:
	}
}

// add notes that a limiter is open. It reports false if the client was closed.
func (c *Client) add(l openLimiter) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limiters == nil {
		return false
	}
	name := l.common().budget
	c.limiters[l] = struct{}{}
	c.byBudget[name] = append(c.byBudget[name], l)
	c.scheduler.start()
	c.autonomy.Start()
	c.watcher.Add(name)
	return true
}

// forget notes that a limiter was closed.
func (c *Client) forget(l openLimiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.limiters, l)
	name := l.common().budget
	others := slices.DeleteFunc(c.byBudget[name], func(o openLimiter) bool { return o == l })
	if c.byBudget[name] = others; len(others) == 0 {
		delete(c.byBudget, name)
	}
	c.watcher.Remove(name)
}

// limitersOn returns the limiters that are open on a budget.
func (c *Client) limitersOn(budget string) []openLimiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.byBudget[budget])
}

// budgetChanged tells the limiters of a budget which revision it has now.
func (c *Client) budgetChanged(budget string, revision uint64) {
	c.spend.Invalidate(budget)
	if revision == 0 {
		c.denials.Deleted(budget)
		c.known.Delete(budget)
	}
	for _, l := range c.limitersOn(budget) {
		l.changed(revision)
	}
}

// moved makes the client forget what its previous cluster has said of budgets and keys, as if the
// budgets had been deleted. Each limiter then asks at once, and finds that it has lost its session.
func (c *Client) moved() {
	for name := range c.records.Range {
		c.budgetChanged(name.(string), 0)
	}
	c.reconnected()
}

// keysChanged tells the limiters of a budget which keys have other overrides now.
func (c *Client) keysChanged(name string, keys []budget.Labels) {
	c.spend.Invalidate(name)
	blocked := c.denials.Changed(name, keys)
	for _, l := range c.limitersOn(name) {
		l.keysChanged(keys)
	}
	c.recheck(name, blocked)
}

// Close closes all limiters concurrently, as Limiter.Close does, and then closes the connections.
// It blocks until it is done, with the same timeouts as Limiter.Close. Credits that were not
// returned by then stay charged until their window ends. Later calls return nil immediately.
//
// Close also reports the remaining LLM spend and shadow traffic, for at most five seconds. With
// WithTraceDir, a stalled trace disk can block Close for five more seconds, even after ctx is done.
func (c *Client) Close(ctx context.Context) error {
	c.mu.Lock()
	limiters := c.limiters
	c.limiters = nil
	c.mu.Unlock()
	if limiters == nil {
		return nil
	}
	var (
		closing sync.WaitGroup
		mu      sync.Mutex
		errs    []error
	)
	for l := range limiters {
		closing.Go(func() {
			if err := l.Close(ctx); err != nil {
				mu.Lock()
				defer mu.Unlock()
				errs = append(errs, err)
			}
		})
	}
	closing.Go(func() { c.depth.Close(ctx) })
	posting, cancel := closingContext(ctx, closeTime)
	defer cancel()
	start := time.Now()
	unreported := c.closeSpend(ctx)
	closing.Wait()
	c.closeShadow(ctx, start)
	c.batcher.AwaitPosts(posting)
	c.autonomy.Close()
	c.watcher.Close()
	c.pipeline.Close()
	c.cluster.Close()
	c.batcher.Close()
	c.detector.Close()
	c.scheduler.close()
	if c.ownTrace != nil { // last, when nothing records any more
		_ = c.ownTrace.Close() // the writer logs its failures, which are not the client's
	}
	if len(errs) > maxCloseErrors {
		errs = append(errs[:maxCloseErrors:maxCloseErrors], omittedErrors(errs[maxCloseErrors:]))
	}
	return errors.Join(append(errs, unreported)...)
}

// CallCounters count the RPCs that a client has sent for its limiters.
type CallCounters struct {
	Calls    uint64 // messages sent
	Requests uint64 // requests in those messages, including retries
}

// Calls returns the number of RPCs sent so far to open sessions and to acquire and return credits.
func (c *Client) Calls() CallCounters {
	if c.batcher == nil {
		return CallCounters{}
	}
	return CallCounters(c.batcher.Counts())
}

// WithTracer is for package client/tracing, whose function With is the option that programs use.
func WithTracer(t rpc.Tracer) Option { return func(o *options) { o.tracer = t } }
