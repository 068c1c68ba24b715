package demo

import (
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/trace"
)

// memoryCluster is a target in virtual time, whose leader changes only when it is killed.
type memoryCluster struct {
	*testcluster.Cluster
	leaderID string
	killed   chan struct{}
}

func (c memoryCluster) endpoints() []string { return c.Endpoints() }
func (c memoryCluster) leader() string      { return c.Endpoint(c.leaderID) }
func (c memoryCluster) kill() string        { close(c.killed); return c.leaderID }

// runVirtual runs the demo in a synctest bubble. Its clients are 10 ms from the cluster, which
// stands for the synced log writes of a slow disk. They are cut off after outageAt, unless it is 0.
func runVirtual(
	ctx context.Context, t *testing.T, cfg Config, out io.Writer, outageAt time.Duration,
) *Report {
	t.Helper()
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	cfg.Workload = defaultWorkload(rng, cfg.Speedup)
	policy, err := cfg.policy(cfg.Workload.Rate())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	clock := trace.Clock{Name: "virtual", Now: func() int64 { return time.Now().UnixNano() }}
	nodes := testcluster.New(t, testcluster.Config{Nodes: cfg.Nodes,
		Configure: func(c *node.Config) { c.TraceDir, c.Run, c.TraceClock = dir, "demo", clock }})
	cluster := memoryCluster{nodes, nodes.Leader(), make(chan struct{})}
	link := nodes.NewLink(10 * time.Millisecond)
	if outageAt > 0 {
		time.AfterFunc(outageAt, func() { link.Cut(testcluster.Reset) })
	}
	r := &runner{
		cfg: cfg, policy: policy, runID: "demo", dir: dir, cluster: cluster, traceClock: clock,
		options: []client.Option{client.WithDialOptions(grpc.WithContextDialer(link.Dial))},
		tails:   newTails(dir, NewLedger()), screen: screen{out: out},
	}
	defer r.tails.close()
	done := make(chan error, 1)
	go func() { done <- r.run(ctx, rng) }()
	select {
	case <-cluster.killed:
		nodes.Kill(cluster.leaderID)
		err = <-done
	case err = <-done:
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range nodes.Running() {
		nodes.Stop(id)
	}
	report, err := r.report()
	if err != nil {
		t.Fatal(err)
	}
	checkAccounting(t, report)
	return report
}

// checkAccounting checks what holds for every run, on any machine.
func checkAccounting(t *testing.T, r *Report) {
	t.Helper()
	// Without admissions there is no bound to check.
	if r.Check.Verdict != twin.Valid && r.Requests.Offered > 0 {
		t.Errorf("got %s", r.headline())
	}
	q := r.Requests
	if q.Cut != 0 || q.Offered != q.Admitted+q.Denied+q.Failed {
		t.Errorf("unfinished requests: %+v", q)
	}
	var admitted int64
	for _, w := range r.Windows {
		for _, use := range w.Uses {
			if use.Metric == metricRequests {
				admitted += use.Admitted
			}
		}
	}
	if admitted != q.Admitted {
		t.Errorf("the trace has %d requests admitted, their callers saw %d", admitted, q.Admitted)
	}
}

// TestPhases uses a small fleet. The nightly TestDefaultPhases uses the default one.
func TestPhases(t *testing.T) {
	tier.Long(t)
	cfg := DefaultConfig()
	cfg.Limiters = 20
	checkPhases(t, cfg, []int{5, 7, 10, 14, 20})
}

// checkPhases checks the claim of each phase. sizes are those of the fleet in the bounded phase.
func checkPhases(t *testing.T, cfg Config, sizes []int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		began := time.Now()
		r := runVirtual(t.Context(), t, cfg, &out, 0)
		t.Log(out.String())
		// The in-memory election takes a random time. Limiters report a long one as an outage.
		outage := r.Failover.GapSec > 0.8*client.DefaultUnavailableAfter.Seconds()
		if r.Phases[0].Requests.Failed+r.Phases[1].Requests.Failed > 0 ||
			r.Requests.Failed > 0 && !outage {
			t.Errorf("failed requests: %+v", r.Requests)
		}
		if took := time.Since(began); (took - cfg.Duration).Seconds() > 7+r.Failover.PauseSec {
			t.Errorf("took %s for %s of traffic", took, cfg.Duration)
		}
		checkLocal(t, r.Phases[0])
		checkBounded(t, r.Phases[1], sizes)
		if n := countSessions(t, r.TraceDir); n != cfg.Limiters {
			t.Errorf("the trace has %d sessions, want %d", n, cfg.Limiters)
		}
		if f := r.Failover; f.PauseSec <= 0 || f.PauseSec > f.GapSec || f.AdmittedLocally == 0 {
			t.Errorf("failover %+v", f)
		}
		// The only cause of denials at normal load is that the pause extends a window.
		if denied := r.Phases[2].Requests.Denied; denied > r.Failover.InPause.Offered {
			t.Errorf("%d denials are more than the pause explains: %+v", denied, r.Failover)
		}
		// The trace also has the RPCs that open and close the limiters.
		if rpcs := r.Phases[0].RPCs + r.Phases[1].RPCs + r.Phases[2].RPCs; rpcs < r.Calls*9/10 {
			t.Errorf("the phases have %d RPCs, the trace %d", rpcs, r.Calls)
		}
		want := strings.Join(phaseLines(cfg.plan(), r.Phases, r.Failover, false), "\n") + "\n"
		if out.String() != want {
			t.Errorf("the figures printed during the run differ from the final ones:\n%s", want)
		}
	})
}

func checkLocal(t *testing.T, p Phase) {
	t.Helper()
	if share(p.Local.Count, p.Requests.Offered) < 0.95 || share(p.RPCs, p.Requests.Offered) > 0.05 {
		t.Errorf("want 95 %% local decisions and at most 0.05 RPCs per decision: %+v", p)
	}
	// Virtual time passes only while a caller waits.
	if p.Local.P99Sec != 0 || p.Remote.MedianSec == 0 {
		t.Errorf("latency: local %+v, remote %+v", p.Local, p.Remote)
	}
	if math.Abs(p.Load-0.8) > 0.05 || p.Requests.Denied != 0 {
		t.Errorf("want a load of 0.8 and no denials: %+v", p)
	}
}

func checkBounded(t *testing.T, p Phase, want []int) {
	t.Helper()
	var sizes []int
	for _, s := range p.Steps {
		sizes = append(sizes, s.Limiters)
		if s.Admitted > s.Limit || s.Admitted < s.Limit*9/10 {
			t.Errorf("want 90..100 %% of the limit admitted: %+v", s)
		}
		most := min(s.Offered, s.Limit*int64(s.Limiters)/initialLimiters)
		if s.Offered < 2*s.Limit || s.PerProcess > most || s.PerProcess < most*9/10 {
			t.Errorf("want overload, and nearly %d admitted by per-process limits: %+v", most, s)
		}
	}
	if !slices.Equal(sizes, want) {
		t.Errorf("fleet sizes: got %v, want %v", sizes, want)
	}
}

// An interrupt leaves no request unfinished, and no partial step is compared with the limit.
func TestInterruptDrains(t *testing.T) {
	for _, after := range []time.Duration{0, 5 * time.Second, 11 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), after)
			defer cancel()
			cfg := DefaultConfig()
			cfg.Limiters, cfg.Speedup = 6, 5
			r := runVirtual(ctx, t, cfg, io.Discard, 0)
			if !r.Interrupted || r.Requests.Failed != 0 || r.Failover != nil {
				t.Errorf("after %s: %+v", after, r)
			}
			if len(r.Phases) == 1 && len(r.Phases[0].Steps) != 0 {
				t.Errorf("after %s: a partial step is reported: %+v", after, r.Phases)
			}
		})
	}
}

// Limiters that could not return their credits used to end the demo with one error each, and no
// verdict.
func TestUnreachableClusterIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.Limiters, cfg.Speedup, cfg.Kill, cfg.Duration = 2, 5, false, 8*time.Second
		r := runVirtual(t.Context(), t, cfg, io.Discard, 3*time.Second)
		if r.Requests.Failed == 0 || !strings.Contains(r.Text(), "cluster unavailable") {
			t.Errorf("got %+v: %s", r.Requests, r.Text())
		}
	})
}

// countSessions returns how many sessions the trace in dir shows being opened.
func countSessions(t *testing.T, dir string) int {
	t.Helper()
	files, err := trace.Files(dir)
	if err != nil {
		t.Fatal(err)
	}
	sessions := map[uint64]bool{}
	for _, file := range files {
		r, err := trace.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		for err == nil {
			var e trace.Event
			e, err = r.Next()
			if e.Kind == trace.KindSession {
				sessions[e.Session] = true
			}
		}
		if closeErr := r.Close(); !errors.Is(err, io.EOF) || closeErr != nil {
			t.Fatal(err, closeErr)
		}
	}
	return len(sessions)
}
