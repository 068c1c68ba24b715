package rpc

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/wire"
)

// offer makes n requests at a fixed interval, each with the round trip rtt, after one whose round
// trip was first. It returns the longest latency and the number of batches.
func offer(
	t *testing.T, first, rtt, interval time.Duration, n int,
) (worst time.Duration, batches uint64) {
	t.Helper()
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			pass(rtt)
			return decide()
		})
		b.RecordRoundTrip(first)
		took := make([]time.Duration, n)
		var callers sync.WaitGroup
		for i := range n {
			callers.Go(func() {
				start := time.Now()
				if err := open(b); err != nil {
					t.Error(err)
				}
				took[i] = time.Since(start)
			})
			pass(interval)
		}
		callers.Wait()
		worst, batches = slices.Max(took), b.Counts().Calls
	})
	return worst, batches
}

// Waiting for the batch in flight would take up to two round trips, and 1.5 in the median.
func TestARequestTakesOneRoundTripOnASlowNetwork(t *testing.T) {
	const rtt, n = 200 * time.Millisecond, 300
	for _, interval := range []time.Duration{3 * time.Millisecond, 47 * time.Millisecond} {
		worst, batches := offer(t, rtt, rtt, interval, n)
		if most := rtt + rtt/batchesPerRoundTrip; worst > most {
			t.Errorf("a request every %v: one took %v, want at most %v", interval, worst, most)
		}
		if most := uint64(n*interval/rtt+2) * maxInFlight; batches > most {
			t.Errorf("a request every %v: %d batches, want at most %d", interval, batches, most)
		}
	}
}

func TestBatchesStayLargeOnALAN(t *testing.T) {
	const rtt, perRoundTrip, roundTrips = 2 * time.Millisecond, 20, 10
	_, batches := offer(t, rtt, rtt, rtt/perRoundTrip, perRoundTrip*roundTrips)
	if batches > roundTrips+2 {
		t.Errorf("%d batches in %d round trips", batches, roundTrips)
	}
}

// A busy cluster was taken for a slow network, and got a batch every 5 ms.
func TestBatchesStayLargeWhenTheClusterIsBusy(t *testing.T) {
	const rtt, perRoundTrip, roundTrips = 40 * time.Millisecond, 10, 20
	for network, most := range map[time.Duration]uint64{
		time.Millisecond:      roundTrips + 2,
		10 * time.Millisecond: 2 * roundTrips,
	} {
		_, batches := offer(t, network, rtt, rtt/perRoundTrip, perRoundTrip*roundTrips)
		if batches > most {
			t.Errorf("network latency %v: %d batches, want at most %d", network, batches, most)
		}
	}
}

// The leader may move to another region.
func TestMinRTTForgetsOldSamples(t *testing.T) {
	const near, far = time.Millisecond, 200 * time.Millisecond
	for _, gap := range []time.Duration{time.Second, 2 * minRTTWindow} {
		var m windowedMin
		now := time.Unix(1, 0)
		m.record(now, near)
		for age := gap; age <= 2*minRTTWindow; age += gap {
			m.record(now.Add(age), far)
			want := near
			if age == 2*minRTTWindow {
				want = far
			}
			if got := m.value(); got != want {
				t.Errorf("a sample every %v: got %v after %v, want %v", gap, got, age, want)
			}
		}
	}
}

func TestDecideRequestsDoNotWaitForEachOther(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		release := make(chan struct{})
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			<-release
			return decide()
		})
		post := func() {
			b.Post(emptyDecide())
			synctest.Wait()
		}
		b.RecordRoundTrip(2 * minDecidePace)
		for sent := range uint64(maxInFlight + 2) {
			if post(); b.Counts().Calls != min(max(sent, min(sent+1, maxUnpacedDecides)), maxInFlight) {
				t.Errorf("%d calls at once for %d requests", b.Counts().Calls, sent+1)
			}
			if sent >= maxUnpacedDecides {
				pass(minDecidePace)
			}
			if synctest.Wait(); b.Counts().Calls != min(sent+1, maxInFlight) {
				t.Errorf("%d calls for %d requests", b.Counts().Calls, sent+1)
			}
		}
		close(release)
		if synctest.Wait(); b.Counts().Requests != maxInFlight+2 {
			t.Errorf("%d requests were sent, want %d", b.Counts().Requests, maxInFlight+2)
		}
	})
}

// emptyDecide returns a request that confirms nothing.
func emptyDecide() *Request {
	return &Request{Method: Decide, Read: func(proto.Message) error { return nil },
		Message: wire.EncodeDecide(direct.Batch{Sessions: []direct.Session{{ID: 1}}})}
}

// Each caller stands for a strict limiter.
func TestDecidesStayBelowTheCallRateOnAFastNetwork(t *testing.T) {
	const rtt, duration = 250 * time.Microsecond, 50 * time.Millisecond
	const most = 500 // at the default of --max-calls
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			pass(rtt)
			return decide()
		})
		var callers sync.WaitGroup
		start := time.Now()
		for range maxUnpacedDecides {
			callers.Go(func() {
				for time.Since(start) < duration {
					if err := b.Attempt(t.Context(), emptyDecide()); err != nil {
						t.Error(err)
						return
					}
				}
			})
			pass(rtt / maxUnpacedDecides)
		}
		callers.Wait()
		if got := b.Counts().Calls; got > most {
			t.Errorf("%d calls in %v, a node allows %d", got, duration, most)
		}
	})
}

// A node rejects a client's requests beyond 8,192 in flight, and then pauses its stream.
func TestRequestsInFlightAreBounded(t *testing.T) {
	const rtt, n, share = 200 * time.Millisecond, 40, 8192 / 4
	heavy := direct.Batch{Sessions: []direct.Session{{ID: 1}}, Serial: 1, TTL: time.Second}
	for range direct.MaxItems {
		heavy.Items = direct.AppendItem(heavy.Items, direct.Part{Cost: []budget.Credits{1}})
	}
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Cluster, b *Batcher) {
		release := make(chan struct{})
		f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			<-release
			return decide()
		})
		b.RecordRoundTrip(rtt)
		for range n {
			r := emptyDecide()
			r.Message = wire.EncodeDecide(heavy)
			b.Post(r)
			pass(rtt / batchesPerRoundTrip)
		}
		if synctest.Wait(); b.Counts().Requests != share/direct.FullWeight {
			t.Errorf("%d full batches are in flight, want %d", b.Counts().Requests,
				share/direct.FullWeight)
		}
		close(release)
		if synctest.Wait(); b.Counts().Requests != n {
			t.Errorf("%d requests were sent, want %d", b.Counts().Requests, n)
		}
	})
}
