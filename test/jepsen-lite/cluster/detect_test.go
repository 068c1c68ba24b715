//go:build nightly

package cluster

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/leased-io/leased/test/jepsen-lite/mutants"
)

// Package mutants builds this package with a mutant in it, and sets these flags.
var (
	findings = flag.String("cluster.findings", "", "the file to which TestDetect writes its result")
	detector = flag.String("cluster.detector", string(mutants.Cluster), "which runs TestDetect draws")
)

// detectors has the generator of each detector, and the arguments of go test that replay a run.
var detectors = map[mutants.Detector]struct {
	draw   func(seed uint64) Options
	replay string
}{
	mutants.Cluster:  {Draw, "-run TestCluster"},
	mutants.Calendar: {DrawCalendar, "-run TestCalendar"},
	mutants.Faults: {func(seed uint64) Options { return DrawLong(seed, 2*time.Minute) },
		fmt.Sprint("-run TestLong -cluster.hours=", 2./60)},
}

// TestDetect runs seeds until a run fails or the trace checker reports a violation.
func TestDetect(t *testing.T) {
	if *findings == "" {
		t.Skip("make mutants runs this test")
	}
	d, begin := detectors[mutants.Detector(*detector)], time.Now()
	c := mutants.Catch{Judge: mutants.Checker}
	for s := *seed; s < *seed+uint64(*runs) && !c.Caught; s++ {
		_, judged := Judge(t, d.draw(s), t.TempDir())
		c.Schedules, c.Seed = c.Schedules+1, s
		for j := &judged; j != nil && !c.Caught; j = j.Next { // Next: the restored cluster
			if r := j.Trace; r != nil && r.Violation != nil {
				c.Caught, c.What, c.Text = true, r.Violation.Invariant, r.Violation.Error()
			} else if j.Err != nil {
				c.Judge, c.Caught, c.What, c.Text = mutants.Oracle, true, "fails", j.Err.Error()
			}
		}
	}
	c.After = time.Since(begin)
	c.Replay = fmt.Sprintf("go test ./test/jepsen-lite/cluster %s -cluster.seed=%d -cluster.runs=1",
		d.replay, c.Seed)
	data, err := json.Marshal(mutants.Findings{Catches: []mutants.Catch{c}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(*findings, data, 0o600); err != nil {
		t.Fatal(err)
	}
}
