//go:build linux && integration && nightly

package process

import (
	"testing"
	"time"
)

// TestDamagedLog: a node started without its log and voted, or crashed with a stack trace. Each
// fault applies every damage of its store, so one occurrence covers them all.
func TestDamagedLog(t *testing.T) {
	for _, kind := range []string{damageBolt, damageWAL} {
		t.Run(kind, func(t *testing.T) {
			o := Draw(*seed, time.Second)
			o.Nodes, o.Fleets, o.Workload, o.Only = 3, 2, Ample, []string{kind}
			o.Snapshots = false       // so that the log is needed
			o.Pause = time.Nanosecond // the first fault begins at once
			r := play(t, o, t.TempDir())
			wantValid(t, r)
			if countFaults(r, kind) == 0 {
				t.Error("no log was damaged")
			}
		})
	}
}
