// Package bench loads a cluster and measures what the callers of a fleet see of it. The load is
// open-loop: requests come at fixed instants, however long the ones before them take, and each is
// timed from the instant at which it was to begin. So a stall is paid for by every request that it
// delayed, and not by the few that were under way (no coordinated omission).
//
// By default the cluster is three nodes of its own, each a process that syncs its log, whose leader
// is killed half-way, and at the end the checker judges what was recorded.
package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/demo"
)

// Config says how to load what.
type Config struct {
	// Endpoints are of a cluster that runs already; empty: three nodes are started.
	Endpoints []string
	// TLSDir has the certificates of the clients, and of the nodes if they are started; empty: plain
	// text.
	TLSDir string
	// ClientOptions apply to each client, for example to authenticate it.
	ClientOptions []client.Option
	// Node is the command line that runs a node, without the flags of "leased serve".
	Node []string
	// Limiters, 1..maxLimiters, share the budget. They are spread over Clients, 1..Limiters, each of
	// which has its own connections and stands for a process of the fleet.
	Limiters, Clients int
	Rate              int           // requests a second, 1..maxRate
	Load              float64       // the part of the budget that is asked for, up to maxLoad
	Duration          time.Duration // of the load: minDuration..maxDuration
	Window            time.Duration // of the budget
	Kill              bool          // kills the leader half-way; not with Endpoints
	// TraceDir is where the trace is kept; empty: a new temporary directory. A cluster that
	// runs already is not traced.
	TraceDir string
}

// Bounds of a Config.
const (
	// maxLimiters bounds the fleet: a limiter has a session.
	maxLimiters = 10_000
	// maxRate is more than one pacer can keep to.
	maxRate = 1_000_000
	// maxLoad bounds the overload: what is not admitted waits, in this process.
	maxLoad = 10.0
	// minDuration leaves some milliseconds to each column of the plot.
	minDuration = time.Second
	// maxDuration bounds the trace on the disk.
	maxDuration = time.Hour
)

// DefaultConfig returns a minute at four fifths of the budget, but for Node.
func DefaultConfig() Config {
	return Config{
		Limiters: 100,
		Clients:  4,
		Rate:     20_000,
		Load:     0.8,
		Duration: time.Minute,
		Window:   10 * time.Second,
		Kill:     true,
	}
}

// Validate returns every problem of c, joined; each matches demo.ErrConfig.
func (c Config) Validate() error {
	var problems []error
	require := func(ok bool, name string, have any, want string) {
		if !ok {
			problems = append(problems,
				fmt.Errorf("%s %v %w: want %s", name, have, demo.ErrConfig, want))
		}
	}
	require(c.Limiters >= 1 && c.Limiters <= maxLimiters, "limiters", c.Limiters,
		fmt.Sprintf("1..%d", maxLimiters))
	require(c.Clients >= 1 && c.Clients <= max(1, c.Limiters), "clients", c.Clients,
		"at least 1, and no more than the number of limiters")
	require(c.Rate >= 1 && c.Rate <= maxRate, "rate", c.Rate, fmt.Sprintf("1..%d per "+
		"second", maxRate))
	require(c.Load > 0 && c.Load <= maxLoad, "load", c.Load,
		fmt.Sprintf("above 0, at most %g: the offered load as a fraction of the budget", maxLoad))
	require(c.Duration >= minDuration && c.Duration <= maxDuration, "duration",
		budget.FormatPer(c.Duration),
		fmt.Sprintf("%s..%s", budget.FormatPer(minDuration), budget.FormatPer(maxDuration)))
	require(c.Window >= budget.MinPer && c.Window <= budget.MaxPer, "window",
		budget.FormatPer(c.Window),
		fmt.Sprintf("%s..%s", budget.FormatPer(budget.MinPer), budget.FormatPer(budget.MaxPer)))
	require(!c.Kill || len(c.Endpoints) == 0, "kill", true,
		"--no-kill with --endpoints: the nodes of an existing cluster are never killed")
	require(c.TraceDir == "" || len(c.Endpoints) == 0, "trace directory", c.TraceDir,
		"none with --endpoints: the nodes' part of the trace would be missing")
	if problems == nil {
		amount := c.amount()
		require(amount >= 1 && amount <= budget.MaxAmount, "budget", amount,
			fmt.Sprintf("1..%d credits per window: change rate, load or window", budget.MaxAmount))
	}
	return errors.Join(problems...)
}

// amount is what the budget admits in a window.
func (c Config) amount() budget.Credits {
	amount := math.Round(float64(c.Rate) * c.Window.Seconds() / c.Load)
	return budget.Credits(min(amount, float64(budget.MaxAmount)+1))
}

// policy is the budget that is loaded. Its name is random, so that it is none of those that a
// cluster which runs already has.
func (c Config) policy() budget.Budget {
	return budget.Budget{
		Name: "leased-bench-" + strings.ToLower(rand.Text()[:8]),
		Limits: []budget.Limit{{Metric: "requests", Kind: budget.KindWindow,
			Amount: c.amount(), Per: c.Window}},
	}
}

// fleet is the fleet that loads a budget. Without a directory it is not traced.
func (c Config) fleet(endpoints []string, budget, dir, run string) demo.FleetConfig {
	return demo.FleetConfig{Endpoints: endpoints, Budget: budget, Limiters: c.Limiters,
		Clients: c.Clients, TraceDir: dir, Run: run, TLSDir: c.TLSDir,
		ClientOptions: c.ClientOptions}
}

// connect returns a client of its own for the bench.
func (c Config) connect(endpoints []string) (*client.Client, error) {
	if c.TLSDir == "" {
		return client.New(endpoints, c.ClientOptions...)
	}
	return client.New(endpoints, append(slices.Clip(c.ClientOptions), client.WithTLS(c.TLSDir))...)
}

// Run loads the cluster, shows its progress on out, and returns what was measured. When ctx ends
// it stops early, in order, and reports what there is. An error means that there is no report.
func Run(ctx context.Context, cfg Config, out io.Writer, terminal bool) (*Report, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &stage{cfg: cfg, policy: cfg.policy(), run: "bench-" + rand.Text(),
		screen: screen{out: out, terminal: terminal}}
	var err error
	if len(cfg.Endpoints) == 0 {
		s.dir, err = demo.TraceDir(cfg.TraceDir, "bench")
	} else {
		err = cfg.checkEndpoints(ctx)
	}
	if err != nil {
		return nil, err
	}
	fmt.Fprint(out, s.introduction())
	if err := s.play(ctx); err != nil {
		if s.dir != "" {
			err = fmt.Errorf("%w (its trace is in %s)", err, s.dir)
		}
		return nil, err
	}
	return s.report()
}

// checkEndpoints returns what is wrong with addresses as such. Nobody is called.
func (c Config) checkEndpoints(ctx context.Context) error {
	admin, err := c.connect(c.Endpoints)
	if err != nil {
		return fmt.Errorf("--endpoints: %w", err)
	}
	return admin.Close(ctx)
}

// introduction says what is about to happen.
func (s *stage) introduction() string {
	where := "three nodes, each a local process that syncs its log to disk"
	if len(s.cfg.Endpoints) > 0 {
		where = "the cluster at " + strings.Join(s.cfg.Endpoints, ", ")
	}
	kill := ""
	if s.cfg.Kill {
		kill = "; the leader is killed halfway through"
	}
	return fmt.Sprintf("leased bench: %s%s\n"+
		"load: %s requests per second on a fixed schedule for %s, %d limiters of %d clients\n"+
		"budget: %s requests per %s, offered load %.0f %%\n\n",
		where, kill, demo.Grouped(int64(s.cfg.Rate)), budget.FormatPer(s.cfg.Duration), s.cfg.Limiters,
		s.cfg.Clients,
		demo.Grouped(int64(s.cfg.amount())), budget.FormatPer(s.cfg.Window), 100*s.cfg.Load)
}
