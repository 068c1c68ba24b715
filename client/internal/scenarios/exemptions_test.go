package scenarios

import (
	"context"
	"flag"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/trace"
)

var exemptionSeeds = flag.Uint64("exemptions.seeds", 2, "number of runs of TestHonestExemptions")

// TestHonestExemptions changes modes and cuts a client's link at random. The checker must find the
// evidence for every shadow and fail-open admission, also from a later file on.
func TestHonestExemptions(t *testing.T) {
	tier.Long(t)
	var shadowed, failedOpen int64
	for seed := range *exemptionSeeds {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			playExemptions(t, startNodes(t, dir).(*nodesWorld), rand.New(rand.NewPCG(seed, 0)))
		})
		files, err := trace.Files(dir)
		if err != nil {
			t.Fatal(err)
		}
		r, err := twin.Check(files, twin.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if r.Verdict != twin.Valid {
			t.Errorf("seed %d: %q", seed, r.Summary())
		}
		if err := hosts.VerifySuffix(files, seed, twin.Options{}); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		shadowed, failedOpen = shadowed+r.Shadow, failedOpen+r.FailOpen
	}
	if shadowed == 0 || failedOpen == 0 {
		t.Errorf("got %d shadow and %d fail-open credits, want both", shadowed, failedOpen)
	}
}

func playExemptions(t *testing.T, w *nodesWorld, rng *rand.Rand) {
	limits := []budget.Limit{{Metric: "requests", Amount: 5, Per: 2 * time.Second}}
	setMode := func(mode budget.Mode) {
		rules := budget.Rules{Mode: mode, Degraded: budget.DegradedOpen}
		org := budget.Rules{Degraded: budget.DegradedOpen}
		if rng.IntN(2) == 0 {
			org.Mode = budget.ModeShadow
		}
		w.Cluster.Put(budget.Budget{Name: "org", Limits: limits, Rules: org},
			budget.Budget{Name: "api", Limits: limits, Rules: rules},
			budget.Budget{Name: "users", Keyed: true, Parent: "org", Limits: limits, Rules: rules})
	}
	setMode(budget.ModeShadow)
	link := w.NewLink(10 * time.Millisecond)
	c := link.Client(w.Options(t)...)
	api, err := c.Limiter(t.Context(), "api")
	if err != nil {
		t.Fatal(err)
	}
	users, err := c.Keyed(t.Context(), "users")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	for decide, pause := range map[decider]time.Duration{api: 100 * time.Millisecond,
		users.For("busy"): 50 * time.Millisecond, users.For("idle"): 1700 * time.Millisecond} {
		callers.Go(func() {
			for ; ctx.Err() == nil; pass(pause) {
				_, _ = decide.Decide(ctx, 1) // the trace has the outcome
			}
		})
	}
	modes := []budget.Mode{budget.ModeLeased, budget.ModeStrict, budget.ModeShadow}
	faults := []testcluster.Fault{testcluster.Drop, testcluster.Stall, testcluster.Reset}
	for range 6 {
		pass(time.Duration(rng.Int64N(int64(4 * time.Second))))
		if rng.IntN(2) == 0 {
			link.Cut(faults[rng.IntN(len(faults))])
		}
		setMode(modes[rng.IntN(len(modes))])
		pass(time.Duration(rng.Int64N(int64(4 * time.Second))))
		link.Heal()
	}
	stop()
	callers.Wait()
}

type decider interface {
	Decide(context.Context, int64) (client.Decision, error)
}
