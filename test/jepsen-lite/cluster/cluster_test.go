package cluster

import (
	"cmp"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/leased-io/leased/test/jepsen-lite/tracefile"
	"github.com/leased-io/leased/trace"
)

var (
	seed = flag.Uint64("cluster.seed", 1, "the first seed")
	runs = flag.Int("cluster.runs", 0, "how many seeds; 0: a few")
)

// TestCluster plays some runs. Each must keep the bound, by its trace, and admit something.
func TestCluster(t *testing.T) {
	n := uint64(cmp.Or(*runs, 2))
	begin := time.Now()
	var allowed, failovers, reservations int
	var reserves bool
	var direct int64
	for s := *seed; s < *seed+n; s++ {
		o := Draw(s)
		out, result := Run(t, o, traceDir(t))
		if !result.OK() {
			t.Fatalf("seed %d: %s\n%+v\nreplay the faults: go test ./test/jepsen-lite/cluster "+
				"-run TestCluster -cluster.seed=%[1]d -cluster.runs=1", s, result, o)
		}
		allowed += out.Allowed
		failovers += out.Failovers
		reservations += out.Reservations
		reserves = reserves || o.Errands
		direct += result.Trace.DirectAdmissions
	}
	t.Logf("%d runs from seed %d in %v: valid; %d requests allowed, %d directly, %d failovers", n,
		*seed, time.Since(begin).Round(time.Millisecond), allowed, direct, failovers)
	if allowed == 0 || failovers == 0 || reserves && reservations == 0 {
		t.Error("the runs exercised too little to prove anything")
	}
}

// traceDir returns a directory for a run's trace, which is kept if the test fails.
func traceDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "leased-cluster-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("trace:", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// countEvents returns the number of events of each kind in the nodes' files in dir.
func countEvents(t *testing.T, dir string) map[trace.Kind]int {
	t.Helper()
	files, err := trace.Files(dir)
	if err != nil {
		t.Fatal(err)
	}
	counts := map[trace.Kind]int{}
	err = tracefile.Walk(files, trace.RoleNode, func(_, e *trace.Event) { counts[e.Kind]++ })
	if err != nil {
		t.Fatal(err)
	}
	return counts
}
