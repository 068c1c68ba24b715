//go:build linux && integration && nightly

package process

import (
	"flag"
	"testing"
	"time"
)

var plant = flag.String("process.plant", "", "a fault of the harness that a soak must find")

// TestSoak has a cluster live as long as it was told to, at a low load, while an operator renews,
// replaces and restarts what there is.
func TestSoak(t *testing.T) {
	length := max(*duration, time.Minute) // the default duration is too short for the operator's tasks
	o := Options{Seed: *seed, Nodes: 3, Fleets: len(soakWorkloads), Duration: length,
		Round: length, Pause: time.Second, Workload: "soak", Soak: true, Elect: *patience,
		Plant: *plant}
	t.Logf("make soak DURATION=%s SEED=%d", o.Duration, o.Seed)
	wantValid(t, play(t, o, out(t)))
}
