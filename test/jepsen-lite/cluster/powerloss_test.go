//go:build nightly && !race

package cluster

import (
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
)

// TestPowerLoss: all nodes lose power at once, again and again. Where disks do not sync, replicas
// apply others entries than they had, and the trace says so. What comes back is another cluster to
// its clients, who are served no more. Disks that sync lose nothing.
func TestPowerLoss(t *testing.T) {
	o := short()
	o.Every, o.Length, o.Holders = 2*time.Second, 20*time.Second, 6
	o.Majority, o.Strikes = true, []string{"blackout"}
	for noSync, want := range map[bool]twin.Verdict{false: twin.Valid, true: twin.Invalid} {
		o.NoSync = noSync
		out, j := Judge(t, o, t.TempDir())
		if j.Trace == nil || j.Trace.Verdict != want || j.OK() == noSync || out.Faults["blackout"] == 0 {
			t.Errorf("NoSync %t: %v; %+v", noSync, out.Faults, j.verdicts())
		}
	}
}
