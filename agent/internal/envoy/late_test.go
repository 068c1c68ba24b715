package envoy

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/overload"
)

func pause(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
	synctest.Wait()
}

// A cost that Envoy reported after the response was once dropped with the call.
func TestAReportedCostOutlivesItsCall(t *testing.T) {
	for _, settings := range []Settings{{}, {RefundOthers: true}} {
		for _, outage := range []time.Duration{0, 20 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, settings)
				w.play("site=a > OK 9")
				w.cluster.Stop()
				for _, descriptors := range []string{"site=a,hits=4 site=b,hits=99", "site=c"} {
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
					_, _ = w.ShouldRateLimit(ctx, requestOf(descriptors))
					cancel()
				}
				if pause(outage); outage > 0 {
					w.play("site=d,hits=3 > Unavailable\n site=e > Unavailable")
				}
				w.cluster.Start()
				pause(20 * time.Second)
				w.play("site=a,hits=0 site=b,hits=0 site=c,hits=0 > !OK 5 !0 9")
				if outage > 0 { // a plain hit that has got its error is no report
					w.play("site=d,hits=0 site=e,hits=0 > OK 7 10")
				}
			})
		}
	}
}

func TestOverloadShedsTheCallButNotItsCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Settings{})
		w.play("site=warm > OK 9")
		for _, descriptor := range []string{"site=a,hits=4", "site=b"} {
			r, err := w.ShouldRateLimit(overload.NonBlocking(t.Context()), requestOf(descriptor))
			if r.GetOverallCode() != codeOver {
				t.Errorf("%s: got %v, %v", descriptor, r, err)
			}
		}
		pause(time.Second)
		w.play("site=a,hits=0 site=b,hits=0 > OK 6 10")
	})
}

// A descriptor that needed the cluster once shed the others too, even if it was in shadow mode.
func TestOverloadShedsEachDescriptorByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Settings{})
		for range 100 { // a busy key leases credits
			_, _ = w.ShouldRateLimit(t.Context(), requestOf("huge=a"))
			pause(time.Millisecond)
		}
		for descriptors, allowed := range map[string]bool{
			"huge=a": true, "trial=new huge=a": true, "user=new": false, "user=new huge=a": false,
		} {
			r, err := w.ShouldRateLimit(overload.NonBlocking(t.Context()), requestOf(descriptors))
			if err != nil || (r.GetOverallCode() == codeOK) != allowed {
				t.Errorf("%s: got %v, %v", descriptors, r, err)
			}
		}
		if n := testutil.ToFloat64(w.metrics.late); n != 0 {
			t.Errorf("%g shed calls count as responses after their deadline", n)
		}
	})
}

// The hits of a whole outage were charged to the window in which it ended.
func TestLateHitsCountOnlyInTheirWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Settings{})
		w.load("{domain: d, descriptors: [{key: k, rate_limit: {unit: minute, requests_per_unit: 10}}]}")
		w.play("k=a > OK 9")
		w.cluster.Stop()
		pause(40 * time.Second)
		w.play("k=a,hits=6 > Unavailable")
		pause(25 * time.Second)
		w.play("k=a,hits=3 > Unavailable")
		w.cluster.Start()
		pause(20 * time.Second)
		w.play("k=a,hits=0 > OK 7")
	})
}

// The limiter reports what fails open, so the server must not charge those hits again.
func TestHitsThatFailOpenAreChargedOnce(t *testing.T) {
	for _, settings := range []Settings{{}, {RefundOthers: true}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, settings, func(c *admission.Config) { c.FailOpen = true })
			w.play("site=warm > OK 9")
			w.cluster.Stop()
			// This call ends before the outage is known, so its hits fail open in a retry.
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			_, _ = w.ShouldRateLimit(ctx, requestOf("site=a,hits=2"))
			pause(20 * time.Second)
			for _, descriptors := range []string{"site=b,hits=3", "site=c,hits=4 site=d"} {
				r, err := w.ShouldRateLimit(t.Context(), requestOf(descriptors))
				if err != nil || r.GetOverallCode() != codeOK {
					t.Errorf("%s: got %v, %v", descriptors, r, err)
				}
			}
			pause(2 * time.Second)
			w.cluster.Start()
			pause(20 * time.Second)
			w.play("site=a,hits=0 site=b,hits=0 site=c,hits=0 site=d,hits=0 > OK 8 7 6 9")
		})
	}
}
