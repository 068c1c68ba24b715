package regions

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/testseed"
)

const (
	homeRTT = 10 * time.Millisecond
	nearRTT = 80 * time.Millisecond
	farRTT  = 200 * time.Millisecond
	// waitTimeout is the deadline of each call.
	waitTimeout = 2 * time.Second
)

// world is a cluster with the budget "api", and its callers. Its instants are durations since
// start.
type world struct {
	*testcluster.Cluster
	t      *testing.T
	budget budget.Budget
	start  time.Time
	random *rand.Rand

	stopped chan struct{}
	stop    func() // ends all traffic, and waits for the calls in flight
	callers sync.WaitGroup
	sites   []*site
}

// simulate runs a scenario in virtual time, and then checks the bound. fields is the budget in
// YAML, without its name. The budget "other" is a copy, for AdmitAll.
func simulate(t *testing.T, nodes int, fields string, scenario func(*world)) {
	t.Parallel()
	budgets, err := budgetfile.Parse(
		fmt.Appendf(nil, "budgets: [{name: api, %s}, {name: other, %[1]s}]", fields))
	check(t, err)
	seed := testseed.Get(t)
	synctest.Test(t, func(t *testing.T) {
		w := &world{Cluster: testcluster.New(t, testcluster.Config{Nodes: nodes}), t: t,
			budget: budgets[0], stopped: make(chan struct{}),
			random: rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(t.Name())))))}
		w.stop = sync.OnceFunc(func() {
			close(w.stopped)
			w.callers.Wait()
		})
		defer w.stop()
		w.Put(budgets...)
		w.start = time.Now()
		scenario(w)
		w.stop()
		w.checkBound()
	})
}

func (w *world) now() time.Duration { return time.Since(w.start) }

// sleep lets d pass, and returns the time then.
func (w *world) sleep(d time.Duration) time.Duration {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
	return w.now()
}

// site is a region: the clients behind one link, and their calls.
type site struct {
	*testcluster.Link
	w       *world
	clients []*client.Client

	mu    sync.Mutex
	calls calls
}

func (w *world) newSite(rtt time.Duration) *site {
	s := &site{Link: w.NewLink(rtt), w: w}
	w.sites = append(w.sites, s)
	return s
}

// decider makes one request, and reports whether it was admitted.
type decider func(context.Context, client.Cost) bool

var methods = []string{"Allow", "Decide", "Wait", "Reserve", "AdmitAll"}

// open starts a client with one limiter, and returns one of its methods.
func (s *site) open(method string, opts ...client.Option) decider {
	t, c := s.w.t, s.Client(opts...)
	s.clients = append(s.clients, c)
	l, err := c.Limiter(t.Context(), "api")
	check(t, err)
	switch method {
	case "Allow":
		return func(_ context.Context, cost client.Cost) bool { return l.AllowCost(cost).Allowed() }
	case "Wait":
		return func(ctx context.Context, cost client.Cost) bool { return l.WaitCost(ctx, cost) == nil }
	case "Reserve":
		return func(ctx context.Context, cost client.Cost) bool {
			estimate := maps.Clone(cost)
			for metric := range estimate {
				estimate[metric] += estimate[metric] / 4
			}
			r, err := l.TryReserve(ctx, estimate)
			if err == nil {
				s.w.callers.Go(func() {
					s.w.sleep(300 * time.Millisecond)
					if err := r.Settle(cost); err != nil {
						t.Error(err)
					}
				})
			}
			return err == nil
		}
	case "AdmitAll":
		other, err := c.Limiter(t.Context(), "other")
		check(t, err)
		return func(ctx context.Context, cost client.Cost) bool {
			r := client.Request{Cost: cost}
			_, err := client.AdmitAll(ctx, client.Part{Limiter: l, Request: r},
				client.Part{Limiter: other, Request: r})
			return err == nil
		}
	}
	return func(ctx context.Context, cost client.Cost) bool {
		d, err := l.DecideCost(ctx, cost)
		return err == nil && d.Allowed()
	}
}

// traffic is an open-loop workload. A request costs 50 to 150 tokens, if the budget limits them.
type traffic struct {
	rate    float64       // requests per second
	poisson bool          // otherwise they are evenly spaced
	until   time.Duration // 0: until the world stops
}

// offer starts traffic.
func (s *site) offer(decide decider, load traffic) {
	w := s.w
	random := rand.New(rand.NewPCG(w.random.Uint64(), 0))
	hasTokens := slices.ContainsFunc(w.budget.Limits,
		func(l budget.Limit) bool { return l.Metric == "tokens" })
	w.callers.Go(func() {
		for load.until == 0 || w.now() < load.until {
			gap := float64(time.Second) / load.rate
			if load.poisson {
				gap *= random.ExpFloat64()
			}
			select {
			case <-time.After(time.Duration(gap)):
			case <-w.stopped:
				return
			}
			cost := client.Cost{"requests": 1}
			if hasTokens {
				cost["tokens"] = 50 + random.Int64N(101)
			}
			w.callers.Go(func() { s.call(decide, cost) })
		}
	})
}

func (s *site) call(decide decider, cost client.Cost) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	c := call{cost: cost, sent: s.w.now()}
	c.admitted = decide(ctx, cost)
	c.decided = s.w.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, c)
}

// between returns the finished calls that were sent in [from, to).
func (s *site) between(from, to time.Duration) calls {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls.where(func(c call) bool { return from <= c.sent && c.sent < to })
}

type call struct {
	cost          client.Cost
	sent, decided time.Duration
	admitted      bool
}

func admitted(c call) bool { return c.admitted }

// waited reports whether a call has blocked. A local decision takes no virtual time.
func waited(c call) bool { return c.decided > c.sent }

type calls []call

func (cs calls) where(matches func(call) bool) (selected calls) {
	for _, c := range cs {
		if matches(c) {
			selected = append(selected, c)
		}
	}
	return selected
}

// share returns the fraction of the calls that match. Without calls it is NaN, which meets no
// target.
func (cs calls) share(matches func(call) bool) float64 {
	return float64(len(cs.where(matches))) / float64(len(cs))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
