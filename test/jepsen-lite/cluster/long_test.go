package cluster

import (
	"cmp"
	"flag"
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

var hours = flag.Float64("cluster.hours", 1./120, "virtual hours of each run of TestLong")

// TestLong runs 20 limiters on three or five nodes, under faults of every kind.
func TestLong(t *testing.T) {
	n, length := cmp.Or(*runs, 1), time.Duration(*hours*float64(time.Hour))
	faults := map[string]int64{}
	var allowed, denials, restores, regranted int
	var epochs int64
	for s := *seed; s < *seed+uint64(n); s++ {
		o, dir := DrawLong(s, length), traceDir(t)
		out, result := Run(t, o, dir)
		t.Logf("seed %d: %s; %d nodes, %v, %d requests allowed, all served %v after healing", s,
			result, o.Nodes, out.Virtual.Round(time.Second), out.Allowed,
			out.Served.Round(time.Millisecond))
		if !result.OK() {
			t.Errorf("seed %d failed: %+v\nreplay the faults: go test ./test/jepsen-lite/cluster "+
				"-run '^TestLong$' -v -cluster.seed=%[1]d -cluster.hours=%[3]v", s, o, *hours)
			continue
		}
		for kind, count := range out.Faults {
			faults[kind] += count
		}
		allowed += out.Allowed
		epochs += result.Trace.Epochs
		denials += countEvents(t, dir)[trace.KindDeny]
		if result.Next != nil {
			restores++
			regranted += result.Next.crossing.limits
		}
	}
	t.Log("faults:", listed(faults))
	if t.Failed() || n < 3 && length < roundLength { // a short run need not reach everything
		return
	}
	if allowed == 0 || denials == 0 || epochs < 2 || len(faults) < 10 {
		t.Errorf("too little was exercised: %d requests allowed, %d denials, %d epochs", allowed,
			denials, epochs)
	}
	if restores > 0 && regranted == 0 {
		t.Errorf("none of %d restored clusters granted anything", restores)
	}
}
