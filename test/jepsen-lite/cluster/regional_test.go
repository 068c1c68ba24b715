//go:build nightly

package cluster

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/test/jepsen-lite/tracefile"
	"github.com/leased-io/leased/trace"
)

// requestStorm is more requests than the callers of one limiter cause in a run.
const requestStorm = 8_000

// TestRegional runs regional limiters on real nodes, under WAN cuts and all other faults.
func TestRegional(t *testing.T) {
	var inCuts int64
	n := uint64(cmp.Or(*runs, 3))
	for s := *seed; s < *seed+n; s++ {
		out, result := Run(t, DrawRegional(s, 2*time.Minute), traceDir(t))
		if !result.OK() {
			t.Errorf("seed %d: %s\nreplay the faults: go test -tags nightly "+
				"./test/jepsen-lite/cluster -run TestRegional -cluster.seed=%[1]d -cluster.runs=1",
				s, result)
		}
		inCuts += spentInCuts(t, s, out)
	}
	t.Logf("%d runs: %d credits admitted from parts during WAN cuts", n, inCuts)
	if inCuts == 0 {
		t.Error("no limiter spent parts during a WAN cut")
	}
}

// spentInCuts returns what processes admitted from parts while their own region was cut off. It
// fails the test if a session has sent requests in a loop.
func spentInCuts(t *testing.T, seed uint64, out Outcome) (credits int64) {
	t.Helper()
	count := func(header, e *trace.Event) {
		if e.Kind == trace.KindSend && e.Seq == requestStorm {
			t.Errorf("seed %d: %s sent %d requests in one session", seed, header.Recorder, e.Seq)
		}
		at := time.Duration(e.Last - clockStart)
		if e.Kind == trace.KindPartsAdmit && header.Clock == "virtual" &&
			slices.ContainsFunc(out.Timeline, func(f Fault) bool {
				return f.Kind == "WAN cut" && f.From < at && at < f.To &&
					slices.Contains(strings.Split(f.Target, ", "), header.Recorder)
			}) {
			credits += e.N
		}
	}
	for _, life := range out.lives {
		files, err := trace.Files(life.dir)
		if err != nil {
			t.Fatal(err)
		}
		if err := tracefile.Walk(files, trace.RoleFleet, count); err != nil {
			t.Fatal(err)
		}
	}
	return credits
}
