//go:build nightly && !race

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// TestPowerLoss: all nodes lose power at once, again and again. Where disks do not sync, replicas
// come back as another cluster, which serves no client, and the trace checker says so. Disks that
// sync lose nothing.
func TestPowerLoss(t *testing.T) {
	o := short()
	o.Every, o.Length, o.Holders = 2*time.Second, 20*time.Second, 6
	o.Majority, o.Strikes = true, []string{"blackout"}
	for _, noSync := range []bool{false, true} {
		o.NoSync = noSync
		out, result := Run(t, o, t.TempDir())
		noticed := result.Trace != nil && result.Trace.Verdict == twin.Invalid ||
			result.Err != nil && strings.Contains(result.Err.Error(), "are of different clusters")
		if noticed != noSync || result.OK() == noSync || out.Faults["blackout"] == 0 {
			t.Errorf("NoSync %t: %v; %s", noSync, out.Faults, result)
		}
	}
}
