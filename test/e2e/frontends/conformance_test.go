//go:build integration

package frontends

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/middleware"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/trace"
)

// limits are the sizes of the suite. The periods are long and do not follow the calendar, so no
// window ends during a test.
var limits = []int{10, 300}

type verdict int

const (
	failed verdict = iota
	allowed
	denied
)

// frontend sends one request for a key of the limit of size n, through the agent with index i.
type frontend func(i, n int, key string) verdict

type fleet struct {
	cluster *testcluster.Cluster
	agents  []*agentProcess
	traces  string
	closers []func() error // of the middleware's clients and traces
}

func newFleet(t *testing.T) *fleet {
	f, dir, envoy := &fleet{traces: t.TempDir()}, t.TempDir(), t.TempDir()
	f.cluster = testcluster.New(t, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3,
		Command: func(string) []string {
			return []string{testcluster.Binary(t), "serve", "--trace-dir", f.traces}
		}})
	budgets, rules, policies := "budgets:\n", "domain: d\ndescriptors:\n", "limiters:\n"
	for _, n := range limits {
		size := strings.NewReplacer("N", fmt.Sprint(n)).Replace
		budgets += size("- {name: bN, keyed: true, limits: [{metric: requests, amount: N, per: 30d}]}\n")
		rules += size("- {key: kN, rate_limit: {unit: year, requests_per_unit: N}}\n")
		policies += size("  checkN: {strategy: gcra, limit: N, period: 300d}\n" +
			"  debitN: {tokenBudget: {budget: N, windowMs: 7200000}}\n" +
			"  fleetN: {strategy: fixedWindow, limit: N, period: 2h, federated: {}}\n")
	}
	writeFile(t, envoy, "d.yaml", rules)
	for range 3 {
		f.agents = append(f.agents, startAgent(t, nil, endpoints(f.cluster), "--trace-dir", f.traces,
			"-f", writeFile(t, dir, "budgets.yaml", budgets), "--envoy-config", envoy,
			"--throttlekit-config", writeFile(t, dir, "policies.yaml", policies)))
	}
	return f
}

func ofStatus(code int) verdict {
	return map[int]verdict{http.StatusOK: allowed, http.StatusTooManyRequests: denied}[code]
}

func ofResult(ok bool, err error) verdict {
	switch {
	case err != nil:
		return failed
	case ok:
		return allowed
	}
	return denied
}

func envoyRequest(key, value string) *rlsv3.RateLimitRequest {
	return &rlsv3.RateLimitRequest{Domain: "d", Descriptors: []*ratelimitv3.RateLimitDescriptor{
		{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: key, Value: value}}}}}
}

func (f *fleet) frontends(t *testing.T) map[string]frontend {
	ctx := t.Context()
	post := func(path, format string) frontend {
		return func(i, n int, key string) verdict {
			return ofStatus(send(http.MethodPost, "http://"+f.agents[i].http+path,
				fmt.Sprintf(format, n, key)).StatusCode)
		}
	}
	return map[string]frontend{
		"http check":   post("/v1/check", `{"budget": "b%d", "key": %q}`),
		"http reserve": post("/v1/reserve", `{"budget": "b%d", "key": %q}`),
		"http inline": post("/v1/check",
			`{"budget": "i", "limit": {"amount": %d, "per": "30d"}, "key": %q}`),
		"envoy json": post("/json",
			`{"domain": "d", "descriptors": [{"entries": [{"key": "k%d", "value": %q}]}]}`),
		"middleware": f.middleware(t),
		"forward auth": func(i, n int, key string) verdict {
			return ofStatus(get(fmt.Sprintf("http://%s/v1/auth/b%d/key=header:K", f.agents[i].http, n),
				"K", key).StatusCode)
		},
		"envoy grpc": func(i, n int, key string) verdict {
			r, err := rlsv3.NewRateLimitServiceClient(f.agents[i].conn).ShouldRateLimit(ctx,
				envoyRequest(fmt.Sprint("k", n), key))
			return ofResult(r.GetOverallCode() == rlsv3.RateLimitResponse_OK, err)
		},
		"throttlekit check": func(i, n int, key string) verdict {
			r, err := pb.NewRateLimiterClient(f.agents[i].conn).Check(ctx,
				&pb.CheckRequest{Policy: fmt.Sprint("check", n), Key: key})
			return ofResult(r.GetDecision().GetAllowed(), err)
		},
		"throttlekit debit": func(i, n int, key string) verdict {
			r, err := pb.NewRateLimiterClient(f.agents[i].conn).Debit(ctx,
				&pb.DebitRequest{Policy: fmt.Sprint("debit", n), Key: key})
			return ofResult(r.GetDecision().GetAllowed(), err)
		},
		"throttlekit fleet": func(i, n int, key string) verdict {
			r, err := pb.NewFleetClient(f.agents[i].conn).Reserve(ctx,
				&pb.ReserveRequest{Policy: fmt.Sprint("fleet", n), Caller: &pb.Caller{Domain: key}})
			return ofResult(r.GetLease().GetCapacity() == 1, err)
		},
	}
}

// middleware returns the front end of three servers in this process, each with its own client.
func (f *fleet) middleware(t *testing.T) frontend {
	handlers := map[[2]int]http.Handler{}
	for i := range f.agents {
		name := fmt.Sprint("server-", i)
		w, err := trace.Create(filepath.Join(f.traces, name+".jsonl"), trace.Event{Run: "default",
			Recorder: name, Role: trace.RoleFleet, DriftPPM: lease.DefaultMaxClockDriftPPM,
		}, trace.SystemClock())
		if err != nil {
			t.Fatal(err)
		}
		c := f.cluster.Client(client.WithTrace(w))
		f.closers = append(f.closers, func() error {
			return errors.Join(c.Close(context.Background()), w.Close())
		})
		for _, n := range limits {
			l, err := middleware.New(c, middleware.Config{Budget: fmt.Sprint("b", n),
				Key: middleware.Header("K"), Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			handlers[[2]int{i, n}] = l.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		}
	}
	return func(i, n int, key string) verdict {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("K", key)
		return ofStatus(admissiontest.Serve(handlers[[2]int{i, n}], r).Code)
	}
}

// decided repeats a request until there is a decision. A busy machine may cause an election.
func decided(t *testing.T, request func() verdict) (v verdict) {
	for range 100 {
		if v = request(); v != failed {
			return v
		}
	}
	t.Error("no decision in 100 attempts")
	return v
}

func TestConformance(t *testing.T) {
	f := newFleet(t)
	frontends := f.frontends(t)
	var all sync.WaitGroup
	for name, send := range frontends {
		all.Go(func() { exactLimit(t, name, send) })
	}
	all.Wait()
	f.boundUnderFailures(t, frontends)
	f.checkTrace(t)
}

// exactLimit: a key that sends exactly its limit is served in full, and never more, however its
// requests are spread.
func exactLimit(t *testing.T, name string, send frontend) {
	for _, n := range limits {
		rng := rand.New(rand.NewPCG(1, uint64(n)))
		for spread, agent := range map[string]func(int) int{
			"at random":           func(int) int { return rng.IntN(3) },
			"from agent to agent": func(i int) int { return 3 * i / n % 3 },
		} {
			// Inline limits that differ only in their amounts would share the count of one key.
			key, served := fmt.Sprint(name, " ", spread, " ", n), 0
			for i := range n + 6 {
				to := agent(i)
				if i >= n {
					to = i % 3
				}
				if decided(t, func() verdict { return send(to, n, key) }) == allowed {
					served++
				}
				if i == n-1 && served != n {
					t.Errorf("%s: %d of %d requests were served", key, served, n)
				}
			}
			if served > n {
				t.Errorf("%s: %d requests were served, the limit is %d", key, served, n)
			}
		}
	}
}

// boundUnderFailures kills the leader and an agent while each front end sends thrice its limit.
func (f *fleet) boundUnderFailures(t *testing.T, frontends map[string]frontend) {
	n := limits[len(limits)-1]
	var all, third sync.WaitGroup
	killed, served := make(chan struct{}), map[string]*atomic.Int64{}
	for name, send := range frontends {
		count := new(atomic.Int64)
		served[name] = count
		for agent := range f.agents {
			third.Add(1)
			all.Go(func() {
				for i := range n {
					switch i {
					case n / 9:
						third.Done()
					case n / 4: // some requests overlap with the failures, and the rest follow them
						<-killed
					}
					request := func() verdict { return send(agent, n, name) }
					if agent == 0 && request() == allowed || agent > 0 && decided(t, request) == allowed {
						count.Add(1)
					}
				}
			})
		}
	}
	leader := f.cluster.Leader()
	third.Wait()
	f.cluster.Kill(leader)
	_ = f.agents[0].stop(syscall.SIGKILL) // the error is the signal
	close(killed)
	all.Wait()
	for name, count := range served {
		if got := int(count.Load()); got > n || got < n/2 {
			t.Errorf("%s: %d requests were served, the limit is %d", name, got, n)
		}
	}
}

func (f *fleet) checkTrace(t *testing.T) {
	for _, a := range f.agents[1:] {
		if err := a.stop(syscall.SIGTERM); err != nil {
			t.Errorf("stop an agent: %v", err)
		}
	}
	for _, closeClient := range f.closers {
		if err := closeClient(); err != nil {
			t.Error(err)
		}
	}
	f.cluster.WaitConverged()
	for _, id := range f.cluster.Running() {
		f.cluster.Stop(id)
	}
	files, err := trace.Files(f.traces)
	if err != nil {
		t.Fatal(err)
	}
	report, err := twin.Check(files, twin.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if report.Verdict != twin.Valid {
		var text strings.Builder
		_ = report.WriteText(&text) // to memory
		t.Errorf("the trace is not valid:\n%.3000s", &text)
	}
}
