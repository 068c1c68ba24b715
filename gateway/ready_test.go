package gateway_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/test/provider"
)

// TestReadinessFollowsTheCluster: a gateway without a cluster reported that it was ready.
func TestReadinessFollowsTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPipedWorld(t, provider.Config{})
		d := w.door()
		want := func(when string, after time.Duration, status int) {
			t.Helper()
			time.Sleep(after) //nolint:forbidigo // in a bubble
			began := time.Now()
			if resp, text := d.call("/-/leased/ready", ""); resp.StatusCode != status ||
				time.Since(began) >= time.Second || strings.Contains(text, w.budget) {
				t.Errorf("%s: got %s %q after %s, want %d", when, resp.Status, text,
					time.Since(began), status)
			}
			if resp, _ := d.call("/-/leased/live", ""); resp.StatusCode != 200 {
				t.Errorf("%s: liveness is %s", when, resp.Status)
			}
		}
		want("at the start", 0, 200)
		want("after an hour without probes", time.Hour, 200)
		w.fleet.Stop()
		want("during an election", 2*time.Second, 200)
		want("during an outage", 5*time.Second, 503)
		want("later in the outage", time.Minute, 503)
		w.fleet.Start()
		want("after the outage", time.Minute, 200)
		if err := w.client.Admin().DeleteBudget(t.Context(), w.budget); err != nil {
			t.Fatal(err)
		}
		want("without the budget", time.Minute, 200)
		d.Stop()
		want("while stopping", 0, 503)
	})
}
