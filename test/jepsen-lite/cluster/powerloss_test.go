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
		out, j := Judge(t, o, t.TempDir())
		noticed := j.Trace != nil && j.Trace.Verdict == twin.Invalid ||
			j.Err != nil && strings.Contains(j.Err.Error(), "are of different clusters")
		if noticed != noSync || j.OK() == noSync || out.Faults["blackout"] == 0 {
			t.Errorf("NoSync %t: %v; %+v", noSync, out.Faults, j.verdicts())
		}
	}
}
