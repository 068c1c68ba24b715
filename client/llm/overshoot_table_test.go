//go:build nightly

package llm_test

import (
	"testing"
	"testing/synctest"
)

// TestOvershootTable measures the table in docs/internals/benchmarks.md.
func TestOvershootTable(t *testing.T) {
	shortOutputs := workload{"short outputs", "openai", 0, 300, 300, false}
	for _, l := range []workload{looseCap, shortOutputs, coldStart, outputsJump, jumpInBurst} {
		for _, mode := range everyMode {
			for _, processes := range []int{1, 10} {
				synctest.Test(t, func(t *testing.T) {
					used, peak := l.run(t, mode, processes)
					t.Logf("%-13s %-10s %2d processes: utilisation %3d %%, busiest minute %3d %%",
						l.name, mode, processes, used, peak)
					if used == 0 {
						t.Error("nothing was admitted after the first minute")
					}
				})
			}
		}
	}
}
