package cluster

import (
	"testing"
	"time"
)

// TestDiskFaults: with disk faults alone the leader changes, and the run is valid.
func TestDiskFaults(t *testing.T) {
	o := Draw(1)
	o.Length, o.Every, o.Sleep = 2*time.Minute, time.Second, 0
	o.Strikes = []string{"stalled disk", "slow disks"}
	out, result := Run(t, o, t.TempDir())
	if !result.OK() {
		t.Fatalf("seed %d: %s", o.Seed, result)
	}
	if out.Faults["stalled disk"] == 0 || out.Faults["slow disks"] == 0 ||
		result.Trace.Epochs < 2 || out.Allowed == 0 {
		t.Errorf("seed %d: faults %v, %d epochs, %d requests allowed", o.Seed, out.Faults,
			result.Trace.Epochs, out.Allowed)
	}
}
