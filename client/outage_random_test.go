package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// The injected faults are the oracle: nothing fails open while the cluster is slow, overloaded or
// briefly interrupted, and every decision fails open at once when an outage has lasted long enough.
func TestAClientFailsOpenOnlyInAnOutageAndThenAtOnce(t *testing.T) {
	for seed := range testseed.Range(t, tier.Sample[uint64](8)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				r := &faultRun{t: t, f: f, c: c, rng: rand.New(rand.NewPCG(seed, 0)),
					keyed: openKeyed(t, f, c, 10, FailOpen())}
				phases := []func(){r.slow, r.slow, r.overloaded, r.interrupted, r.down}
				for _, i := range r.rng.Perm(len(phases)) {
					phases[i]()
					r.heal()
				}
			})
		})
	}
}

// faultRun is one seed's run of random calls under random faults.
type faultRun struct {
	t           *testing.T
	f           *fake.Cluster
	c           *Client
	keyed       *KeyedLimiter
	rng         *rand.Rand
	calls       sync.WaitGroup
	mayFailOpen atomic.Bool
}

func (r *faultRun) upTo(d time.Duration) time.Duration {
	return 1 + time.Duration(r.rng.Int64N(int64(d)))
}

// newKey returns a key that has no lease and no denial.
func (r *faultRun) newKey() Key { return r.keyed.For(fmt.Sprint(r.rng.Uint64())) }

// inject delays every request, and then refuses it if there is a reason. A status needs no leader.
func (r *faultRun) inject(latency time.Duration, reason string) {
	r.t.Logf("%s: latency %s, refusal %q", time.Now().Format(time.StampMilli), latency, reason)
	r.f.Intercept(func(ctx context.Context, req any, decide func() (any, error)) (any, error) {
		if err := r.c.cluster.Pause(ctx, latency); err != nil {
			return nil, err
		}
		if _, isStatus := req.(*leasedv1.StatusRequest); isStatus || reason == "" {
			return decide()
		}
		return nil, fake.Refuse(codes.Unavailable, reason, "injected")
	})
}

// traffic starts overlapping calls for d, many of which time out.
func (r *faultRun) traffic(d time.Duration) {
	const step = 20 * time.Millisecond
	kinds, maxTimeout, every := 1+r.rng.IntN(4), r.upTo(1500*time.Millisecond), 2+r.rng.IntN(15)
	for range d / step {
		if r.rng.IntN(every) == 0 {
			ctx, kind, key := within(r.t, r.upTo(maxTimeout)), r.rng.IntN(kinds), r.newKey()
			r.calls.Go(func() { r.call(ctx, kind, key) })
		}
		if pass(step); r.c.Outage() > 0 && !r.mayFailOpen.Load() {
			r.t.Errorf("%s: the client reports a false outage", time.Now().Format(time.StampMilli))
			return
		}
	}
}

func (r *faultRun) call(ctx context.Context, kind int, key Key) {
	var d Decision
	switch kind { // any call may time out
	case 0:
		_, _ = r.c.Admin().GetBudget(ctx, "llm", "")
	case 1:
		_, _ = r.c.Admin().Members(ctx)
	case 2:
		d, _ = key.Decide(ctx, 1)
	default:
		d = key.Allow()
	}
	if d.Verdict == FailedOpen && !r.mayFailOpen.Load() {
		r.t.Error("a request failed open without an outage")
	}
}

func (r *faultRun) slow() {
	r.inject(DefaultUnavailableAfter*9/10-r.upTo(600*time.Millisecond), "")
	r.traffic(3 * time.Second)
}

func (r *faultRun) overloaded() {
	r.inject(r.upTo(800*time.Millisecond), wire.ReasonOverloaded)
	r.traffic(2 * time.Second)
}

// interrupted is short enough that a retry after the longest backoff is answered in time.
func (r *faultRun) interrupted() {
	latency := r.upTo(30 * time.Millisecond)
	r.inject(latency, wire.ReasonNotLeader)
	r.traffic(r.upTo(250 * time.Millisecond))
	r.inject(latency, "")
	r.traffic(2 * time.Second)
}

func (r *faultRun) down() {
	r.inject([]time.Duration{0, time.Hour}[r.rng.IntN(2)], wire.ReasonNotLeader)
	time.AfterFunc(DefaultUnavailableAfter-1, func() { r.mayFailOpen.Store(true) })
	r.traffic(r.upTo(time.Second))
	first := r.newKey()
	r.calls.Go(func() {
		if d, err := first.Decide(r.t.Context(), 1); d.Verdict != FailedOpen {
			r.t.Errorf("got %s, %v for a caller that waited for the outage", d.Verdict, err)
		}
	})
	r.traffic(DefaultUnavailableAfter * 11 / 10)
	for range 4 {
		start := time.Now()
		d, err := r.newKey().Decide(r.t.Context(), 1)
		if took := time.Since(start); d.Verdict != FailedOpen || took != 0 {
			r.t.Errorf("got %s, %v after %s in an outage", d.Verdict, err, took)
		}
		r.traffic(r.upTo(time.Second))
		pass(r.upTo(2 * time.Second))
	}
}

// heal ends the fault, and gives the client time for a probe after one that hangs.
func (r *faultRun) heal() {
	r.f.Intercept(nil)
	r.calls.Wait()
	pass(2 * DefaultCallTimeout)
	r.mayFailOpen.Store(false)
	decides(r.t, r.newKey(), 1, Allowed)
	pass(time.Second)
}
