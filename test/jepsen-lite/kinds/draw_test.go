package kinds

import (
	"reflect"
	"testing"

	"github.com/leased-io/leased/test/jepsen-lite/sim"
)

// TestOptionsRoundTrip: the options that a failure prints replay its schedule, whatever the kinds
// of its limits.
func TestOptionsRoundTrip(t *testing.T) {
	for seed := uint64(1); seed <= 100; seed++ {
		for _, o := range []sim.Options{Draw(seed), DrawSlots(seed), DrawFamily(seed)} {
			if got, err := sim.ParseOptions(o.String()); err != nil || !reflect.DeepEqual(got, o) {
				t.Fatalf("seed %d: got %#v, %v, want %#v", seed, got, err, o)
			}
		}
	}
}
