package demo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/trace"
)

const (
	// refreshInterval is how often the trace is read and the progress is shown.
	refreshInterval = 100 * time.Millisecond
	// traceDelay is how long a step's last admissions are given to reach the trace files.
	traceDelay = 400 * time.Millisecond
	// setupTimeout bounds the creation of the budget, and each growth of the fleet.
	setupTimeout = 30 * time.Second
	// maxClients bounds the clients, each of which has its own connections and trace file.
	maxClients = 20
)

// target is the cluster that a runner uses: real nodes on loopback, or in-memory ones in tests.
type target interface {
	endpoints() []string
	// leader returns the leader's API address, or "" during an election.
	leader() string
	// kill stops the leader without blocking. It returns the leader's ID, or "" if there is none.
	kill() string
}

var _ target = (*cluster)(nil)

// runner runs the phases. One goroutine sends the traffic, and another reads the trace and shows
// the progress, so that neither the disk nor the terminal delays a request.
type runner struct {
	cfg        Config
	policy     budget.Budget
	runID, dir string
	cluster    target
	options    []client.Option
	traceClock trace.Clock

	// These are set before the traffic starts.
	fleet     *Fleet
	generator *generator
	clock     windowClock
	started   time.Time

	// These belong to the goroutine that shows the progress.
	screen screen
	tails  *tails

	// These belong to the goroutine that sends the traffic.
	windows     map[int64]windowLoad
	interrupted bool

	killed    atomic.Pointer[leaderKill]
	recovered atomic.Bool // a new leader has granted a lease

	mu       sync.Mutex
	finished []*stepRun
	current  *stepRun
}

// stepRun is a step with its measurements, which may be read once it is in runner.finished.
type stepRun struct {
	step
	fleet []*client.Limiter
	stats *phaseStats // shared by the steps of a phase

	first, end                    int64 // its windows are [first, end)
	offeredTokens, baselineTokens int64
	rpcs                          int64
	partial                       bool // the run was interrupted in it
	began, ended                  time.Time
}

// windowLoad is what the load generator saw in one window.
type windowLoad struct{ denied, waitingAtEnd int64 }

// leaderKill records the kill of the leader.
type leaderKill struct {
	node    string
	at      time.Time
	traceAt int64 // at, on the trace's clock
	stats   *phaseStats
}

// run creates the budget and the fleet, runs the phases and closes the fleet. Every request has
// finished when it returns.
func (r *runner) run(ctx context.Context, rng *rand.Rand) (err error) {
	r.fleet = &Fleet{}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		// A busy machine may not return all credits in time. That is harmless: the cluster stops next.
		_ = r.fleet.closeClients(closing)
		err = errors.Join(err, r.fleet.closeTraces())
	}()
	steps := r.cfg.plan()
	if err := r.setUp(ctx, steps[0].limiters); err != nil {
		return err
	}
	r.started, r.windows = time.Now(), map[int64]windowLoad{}
	r.generator = &generator{
		workload: r.cfg.Workload, next: r.cfg.Workload.Next(), speedup: r.cfg.Speedup, rng: rng,
		baseline: newBaseline(r.policy, steps[0].limiters, r.cfg.Limiters), sentTo: r.started,
	}
	group, running := errgroup.WithContext(ctx)
	running, stop := context.WithCancel(running)
	group.Go(func() error {
		defer stop()
		defer r.generator.waiters.Wait()
		return r.runSteps(running, steps)
	})
	group.Go(func() error { return r.showProgress(running) })
	err = group.Wait()
	r.interrupted = ctx.Err() != nil
	return err
}

// setUp creates the budget, reads the cluster's clock and opens the first limiters. It is short,
// and ignores an interrupt so that there is always a trace to check.
func (r *runner) setUp(ctx context.Context, limiters int) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), setupTimeout)
	defer cancel()
	err := r.fleet.connect(FleetConfig{Endpoints: r.cluster.endpoints(), TraceDir: r.dir, Run: r.runID,
		Clients: min(r.cfg.Limiters, maxClients)}, r.traceClock, r.options)
	if err != nil {
		return err
	}
	admin := r.fleet.clients[0].Admin()
	if _, err := admin.PutBudget(ctx, r.policy); err != nil {
		return fmt.Errorf("create the budget: %w", err)
	}
	endpoint, err := awaitLeader(ctx, r.cluster)
	if err != nil {
		return err
	}
	status, err := admin.Status(ctx, endpoint)
	if err != nil {
		return fmt.Errorf("read the cluster time: %w", err)
	}
	r.clock = windowClock{origin: time.Now().Add(-status.ClusterTime), length: r.cfg.Window}
	return r.fleet.grow(ctx, limiters, budgetName)
}

// runSteps runs the steps in order, until ctx is done. During each, it opens the limiters that the
// next one adds. They lease nothing before their first request.
func (r *runner) runSteps(ctx context.Context, steps []step) error {
	// The traffic starts at once if most of the current window is left, and otherwise with the next.
	window := r.clock.nearest(r.started)
	if start := r.clock.start(window); start.After(r.started) {
		r.generator.sentTo = start
	}
	stats := map[string]*phaseStats{}
	for i := 0; i < len(steps) && ctx.Err() == nil; i++ {
		s := &stepRun{step: steps[i], fleet: r.fleet.Limiters, first: window, end: window}
		if stats[s.phase] == nil {
			stats[s.phase] = newPhaseStats()
		}
		s.stats = stats[s.phase]
		var growing errgroup.Group
		growing.Go(func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), setupTimeout)
			defer cancel()
			next := steps[min(i+1, len(steps)-1)]
			return r.fleet.grow(ctx, next.limiters, budgetName, client.WithoutPrefetch())
		})
		r.runStep(ctx, s)
		if err := growing.Wait(); err != nil {
			return fmt.Errorf("add limiters: %w", err)
		}
		window = s.end
	}
	return nil
}

// runStep sends the traffic of a step, window by window.
func (r *runner) runStep(ctx context.Context, s *stepRun) {
	r.mu.Lock()
	r.current = s
	r.mu.Unlock()
	sleepUntil(ctx, r.generator.sentTo)
	s.began = time.Now()
	// Requests, unlike Calls, does not benefit from the batching of limiters that share a client.
	rpcs := r.fleet.Calls().Requests
	for ; ctx.Err() == nil && r.hasNextWindow(s); s.end++ {
		denied := s.stats.counts().Denied
		r.generator.baseline.reset()
		if s.phase == phaseFailover && r.killed.Load() == nil {
			r.generator.send(ctx, s, r.clock.start(s.end).Add(r.cfg.Window/2))
			r.killLeader(ctx, s.stats)
		}
		r.generator.send(ctx, s, r.clock.start(s.end+1))
		r.windows[s.end] = windowLoad{s.stats.counts().Denied - denied, r.generator.inFlight.Load()}
	}
	s.rpcs = int64(r.fleet.Calls().Requests - rpcs)
	s.partial, s.ended = ctx.Err() != nil, time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = append(r.finished, s)
}

// hasNextWindow reports whether a step continues. A slow election extends the failover phase.
func (r *runner) hasNextWindow(s *stepRun) bool {
	overtime := time.Duration(s.end-s.first-s.windows) * r.cfg.Window
	return overtime < 0 || s.phase == phaseFailover && !r.recovered.Load() && overtime < electTimeout
}

func (r *runner) killLeader(ctx context.Context, stats *phaseStats) {
	if ctx.Err() != nil {
		return
	}
	k := &leaderKill{at: time.Now(), traceAt: r.traceClock.Now(), stats: stats}
	if k.node = r.cluster.kill(); k.node != "" {
		stats.keepOutcomes()
		r.killed.Store(k)
	}
}

// showProgress follows the trace and updates the screen until ctx is done.
func (r *runner) showProgress(ctx context.Context) error {
	defer r.screen.setStatus("")
	for sleepUntil(ctx, time.Now().Add(refreshInterval)) {
		if err := errors.Join(r.fleet.Flush(), r.tails.catchUp()); err != nil {
			return fmt.Errorf("read the trace: %w", err)
		}
		if k := r.killed.Load(); k != nil && !r.recovered.Load() {
			_, recovered := r.tails.ledger.Failover(k.traceAt)
			r.recovered.Store(recovered)
		}
		r.mu.Lock()
		finished, current := r.finished, r.current
		r.mu.Unlock()
		if current == nil {
			continue
		}
		r.screen.print(phaseLines(r.cfg.plan(), r.phases(settled(finished, current)), nil, true))
		r.screen.setStatus(statusLine(time.Since(r.started), len(current.fleet), current.stats.counts()))
	}
	return nil
}

// settled returns the leading steps whose figures are final while the current one runs.
func settled(finished []*stepRun, current *stepRun) []*stepRun {
	for i, s := range finished {
		draining := s.phase != current.phase && s.stats.counts().Cut > 0
		if s == current || draining || time.Since(s.ended) < traceDelay {
			return finished[:i]
		}
	}
	return finished
}
