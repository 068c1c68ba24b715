// Package demo runs a cluster and a fleet of limiters in one process, and measures three phases:
// local decisions under normal load, the limit under overload while the fleet grows, and a
// failover. It then checks the recorded trace against the specification.
//
// The Go API of this package may change in any release.
package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	mathrand "math/rand/v2"
	"os"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// The demo's budget.
const (
	budgetName     = "llm"
	metricRequests = "requests"
	metricTokens   = "tokens"
	// requestOverload is the offered requests at overload, as a multiple of their limit. It is less
	// than overload, so that the token limit is the one that binds.
	requestOverload = 2.7
)

// Config says how a demo runs.
type Config struct {
	Nodes    int // 1, 3 or 5; 1 only without Kill
	Limiters int // the size that the fleet grows to: 1..MaxLimiters
	// Duration is that of the traffic: at least 2 windows. It is rounded to whole windows, and each
	// phase gets at least one.
	Duration time.Duration
	Window   time.Duration // of both limits
	Seed     uint64
	// Speedup divides the workload's times in the bounded phase; the other phases are slower. The
	// budget grows with it.
	Speedup float64
	// TraceDir is where the trace is kept; empty: a new temporary directory.
	TraceDir string
	// Kill enables the failover phase.
	Kill bool
	// Workload is the traffic; nil: the request sizes of Drawn, with Poisson arrivals.
	Workload Workload
}

// MaxLimiters bounds the fleet: a limiter holds a session.
const MaxLimiters = 2000

// maxPerSec bounds the requests per second, and with them what waits: one machine does all.
const maxPerSec = 10_000

// ErrConfig is returned when a configuration is not allowed; the message says what is.
var ErrConfig = errors.New("is not allowed")

// DefaultConfig returns a run of twenty seconds that shows every phase.
func DefaultConfig() Config {
	return Config{
		Nodes:    3,
		Limiters: 200,
		Duration: 20 * time.Second,
		Window:   2 * time.Second,
		Seed:     1,
		Speedup:  200,
		Kill:     true,
	}
}

// Validate returns every problem of c, joined; each matches ErrConfig.
func (c Config) Validate() error {
	var problems []error
	require := func(ok bool, have, want string) {
		if !ok {
			problems = append(problems, refused(have, want))
		}
	}
	require(c.Nodes == 1 || c.Nodes == 3 || c.Nodes == 5,
		fmt.Sprintf("%d nodes", c.Nodes), "1, 3 or 5")
	require(c.Nodes != 1 || !c.Kill,
		"1 node with a kill", "--no-kill, or more nodes: no node would be left to become leader")
	require(c.Limiters >= 1 && c.Limiters <= MaxLimiters,
		fmt.Sprintf("%d limiters", c.Limiters), fmt.Sprintf("1..%d", MaxLimiters))
	require(c.Window >= budget.MinPer && c.Duration >= 2*c.Window,
		fmt.Sprintf("a duration of %s", c.Duration), fmt.Sprintf("at least %s", 2*c.Window))
	require(c.Speedup > 0, fmt.Sprintf("a speed-up of %g", c.Speedup), "more than 0")
	return errors.Join(problems...)
}

// refused is an error that matches ErrConfig.
func refused(have, want string) error {
	return fmt.Errorf("%s %w: want %s", have, ErrConfig, want)
}

// speedups returns the range of speed-ups that suit a workload.
func (c Config) speedups(rate Rate) (least, most float64) {
	least = max(float64(rate.LargestTokens)*overload/rate.TokensPerSec,
		requestOverload/rate.RequestsPerSec) / c.Window.Seconds()
	return least, maxPerSec / rate.RequestsPerSec
}

// FitSpeedup brings Speedup into the range that suits the workload, if there is one. It reports
// whether that has changed it.
func (c *Config) FitSpeedup() bool {
	before := c.Speedup
	least, most := c.speedups(c.Workload.Rate())
	c.Speedup = max(min(before, math.Floor(most*10)/10), math.Ceil(least*10)/10)
	return c.Speedup != before
}

// policy is the budget that the workload overloads at Speedup. Its limits are on requests and on
// tokens, in this order.
func (c Config) policy(rate Rate) (budget.Budget, error) {
	least, most := c.speedups(rate)
	if c.Speedup < least || c.Speedup > most {
		return budget.Budget{}, refused(fmt.Sprintf("a speed-up of %g", c.Speedup),
			fmt.Sprintf("%.1f..%.1f: a window must admit the largest request (%d tokens), and this "+
				"machine must sustain the traffic", least+0.1, most, rate.LargestTokens))
	}
	limit := func(metric string, perSec, over float64) budget.Limit {
		amount := perSec * c.Speedup * c.Window.Seconds() / over
		return budget.Limit{Metric: metric, Kind: budget.KindWindow,
			Amount: budget.Credits(amount), Per: c.Window}
	}
	return budget.Budget{Name: budgetName, Limits: []budget.Limit{
		limit(metricRequests, rate.RequestsPerSec, requestOverload),
		limit(metricTokens, rate.TokensPerSec, overload),
	}}, nil
}

// Run runs the demo, shows its progress on out, and returns what the checker says. It takes
// the configured duration and a few seconds, a few more if a failover is slow. When ctx ends,
// it stops early, in order, and reports what was recorded until then. An error means that there
// is nothing to report.
func Run(ctx context.Context, cfg Config, out io.Writer, terminal bool) (*Report, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	rng := mathrand.New(mathrand.NewPCG(cfg.Seed, 0))
	if cfg.Workload == nil {
		cfg.Workload = defaultWorkload(rng, cfg.Speedup)
	}
	policy, err := cfg.policy(cfg.Workload.Rate())
	if err != nil {
		return nil, err
	}
	dir, err := TraceDir(cfg.TraceDir, "demo")
	if err != nil {
		return nil, err
	}
	r := &runner{
		cfg: cfg, policy: policy, runID: "demo-" + rand.Text(), dir: dir,
		traceClock: trace.SystemClock(), tails: newTails(dir, NewLedger()),
		screen: screen{out: out, terminal: terminal},
	}
	defer r.tails.close()
	fmt.Fprint(out, introduction(cfg, policy))
	if err := r.runOnNewCluster(ctx, rng); err != nil {
		return nil, fmt.Errorf("%w (its trace is in %s)", err, dir)
	}
	return r.report()
}

// runOnNewCluster starts the nodes, runs the phases and stops the nodes. An interrupt takes effect
// after the first election, so that it ends the demo with a report rather than an error.
func (r *runner) runOnNewCluster(ctx context.Context, rng *mathrand.Rand) error {
	nodes, err := startCluster(context.WithoutCancel(ctx), r.cfg.Nodes, r.dir, r.runID)
	if err != nil {
		return err
	}
	r.cluster = nodes
	err = r.run(ctx, rng)
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), nodeStopTimeout)
	defer cancel()
	return errors.Join(err, nodes.stop(stopping))
}

// TraceDir returns an empty directory for the trace of one run: dir, or a new temporary one for the
// named command if dir is empty. A directory with a trace in it matches ErrConfig: runs must not
// mix.
func TraceDir(dir, command string) (string, error) {
	if dir == "" {
		return os.MkdirTemp("", "leased-"+command+"-trace-")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	if files, err := trace.Files(dir); err == nil {
		return "", refused("a directory that already contains a trace, "+files[0]+",",
			"an empty directory: each run needs its own")
	}
	return dir, nil
}
