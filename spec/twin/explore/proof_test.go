//go:build nightly

package explore

import (
	"fmt"
	"runtime"
	"testing"
	"time"
)

// TestProof runs everything, which takes some minutes and gigabytes.
func TestProof(t *testing.T) {
	fmt.Fprintf(t.Output(), "%-22s %11s %10s %11s %10s %5s %6s %9s  %s\n", "configuration",
		"generated", "distinct", "TLC gen.", "TLC dist.", "depth", "equal", "states/s", "verdict")
	for _, c := range Recorded() {
		runtime.GC() // the last one's states
		config, _ := Find(c.Config)
		begin := time.Now()
		r := config.Run(Options{})
		rate := float64(r.Generated) / time.Since(begin).Seconds()
		equal := "-" // where TLC's counts are no figure to compare with
		if c.Comparable() {
			equal = "no"
			if r.Generated == c.Generated && r.Distinct == c.Distinct {
				equal = "yes"
			}
		}
		depth := max(r.Depth, len(r.Trace))
		fmt.Fprintf(t.Output(), "%-22s %11d %10d %11d %10d %5d %6s %9.0f  %s\n", c.Config,
			r.Generated, r.Distinct, c.Generated, c.Distinct, depth, equal, rate, r.Verdict())
		judge(t, c, r)
	}
}
