//go:build nightly

package efficiency

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// TestServiceDuringOutage measures how long one process keeps admitting after the cluster stops.
// docs/operations/outages.md states the results; the ranges below add a margin.
func TestServiceDuringOutage(t *testing.T) {
	for _, test := range []struct {
		name, workload    string
		shortest, longest time.Duration
	}{
		{"per day", "window 8640000/24h 1 0.2 Decide", 20 * time.Minute, 30 * time.Minute},
		{"per minute", "window 6000/1m 1 0.2 Decide", 100 * ms, 8 * time.Second},
		{"per second", "window 100/1s 1 0.2 Decide", 0, 250 * ms},
		{"small per-user limit", "window 100/1m 1 0.6 Decide keys=1", 0, 0},
		{"rarely used key", "window 100000/24h 1 0.288 Decide keys=1", 0, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := must(parseCell(test.workload + " shape=paced"))
			var times []time.Duration
			// The outages begin at different phases of the leases and windows.
			for i := range time.Duration(20) {
				stop := 30*time.Second + i*1570*ms
				c.run = stop + test.longest + 12*time.Second
				times = append(times, lastAdmissionAfterStop(t, c, stop))
			}
			slices.Sort(times)
			shortest, longest := times[0], times[len(times)-1]
			t.Logf("admitted for %s to %s, median %s", shortest, longest, times[len(times)/2])
			if shortest < test.shortest || longest > test.longest {
				t.Errorf("want %s to %s", test.shortest, test.longest)
			}
		})
	}
}

// lastAdmissionAfterStop stops the cluster during a workload, and returns the time from then to the
// last request that was admitted.
func lastAdmissionAfterStop(t *testing.T, c cell, stop time.Duration) (last time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		zero, all := time.Now(), c.arrivals()
		cluster := clienttest.NewCoordinator(must(c.budgets("b"))...)
		fleet := &fleet{cell: c, budget: "b"}
		fleet.connect = func(_ int, link client.Option) *client.Client { return cluster.Client(link) }
		time.AfterFunc(stop, cluster.Stop)
		fleet.start(t.Context(), 0, c.processes)
		outcomes, _ := fleet.play(t.Context(), all, zero)
		for i, o := range outcomes {
			if o.Admitted {
				last = max(last, all[i].at-stop)
			} else if all[i].at < stop-c.rtt {
				t.Errorf("the request at %s was rejected before the outage at %s", all[i].at, stop)
			}
		}
		cluster.Start()
		fleet.stop(t.Context())
		cluster.Close()
		sleepUntil(time.Now().Add(time.Minute)) // until the links are empty
	})
	return last.Round(time.Millisecond)
}
