//go:build nightly

package cluster

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

// maxAttempts bounds the runs of one seed. A seed fixes the faults but not the scheduling, so a run
// whose nodes are paused most of the time can end without a direct admission.
const maxAttempts = 10

// TestDirectDecisions plays the next runs that have a keyed budget. Their first process decides
// directly under the faults.
func TestDirectDecisions(t *testing.T) {
	for s, left := *seed, max(*runs, 3); left > 0; s++ {
		o := Draw(s)
		if l := o.Loads[0]; l.Keys == 0 || l.Budget.Limits[0].Kind == budget.KindSlots {
			continue
		}
		left--
		checkDirectDecisions(t, o)
	}
}

// checkDirectDecisions runs o until a run has direct admissions. Every run must be valid.
func checkDirectDecisions(t *testing.T, o Options) {
	t.Helper()
	for range maxAttempts {
		_, result := Run(t, o, t.TempDir())
		if !result.OK() {
			t.Errorf("seed %d: %s; want no violation", o.Seed, result)
			return
		}
		if result.Trace.DirectAdmissions > 0 {
			return
		}
	}
	t.Errorf("seed %d: no direct admission in %d runs", o.Seed, maxAttempts)
}
