//go:build nightly

package cluster

import (
	"cmp"
	"testing"

	"github.com/leased-io/leased/trace"
)

// TestCalendar runs calendar limits while leaders fail, on wall clocks that step and are hours
// apart. The traces must be valid, and the calendar must converge to true time.
func TestCalendar(t *testing.T) {
	for s := *seed; s < *seed+uint64(cmp.Or(*runs, 1)); s++ {
		dir := traceDir(t)
		out, result := Run(t, DrawCalendar(s), dir)
		if !result.OK() {
			t.Fatalf("seed %d: %s\nreplay the faults: go test -tags nightly "+
				"./test/jepsen-lite/cluster -run TestCalendar -cluster.seed=%[1]d", s, result)
		}
		if rolls := countEvents(t, dir)[trace.KindRoll]; out.Allowed == 0 || rolls == 0 {
			t.Errorf("seed %d: %d requests allowed, %d rolls; want some of each", s, out.Allowed, rolls)
		}
	}
}
