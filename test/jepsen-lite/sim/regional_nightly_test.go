//go:build nightly

package sim

import (
	"runtime/debug"
	"testing"
)

// TestRegionalOracle runs fixed seeds without the trace checker and without assertions of coverage.
// So a mutant that fails it has admitted what it must not.
func TestRegionalOracle(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(garbage))
	for seed := range uint64(3_000) {
		o := DrawRegional(seed)
		if found := Run(o, nil).Violations; len(found) > 0 {
			t.Fatalf("seed %d: %s\nreplay: %s", seed, found[0], o.Replay())
		}
	}
}
