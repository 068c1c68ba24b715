package kinds

import (
	"testing"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim"
)

// brokenSchedules is within how many schedules each rule that is broken must show.
const brokenSchedules = 150

// TestBrokenSlots: without one of the rules more slots are held than there are, and both judges say
// so.
func TestBrokenSlots(t *testing.T) {
	for _, rule := range []sim.Broken{sim.ResumeAhead, sim.NoMargin, sim.TimeFromReceipt} {
		oracle, checker := uint64(0), uint64(0)
		for seed := uint64(1); seed <= brokenSchedules && (oracle == 0 || checker == 0); seed++ {
			o := DrawSlots(seed)
			o.Broken = rule
			out, r, panicked, err := sim.Judge(o, t.TempDir())
			if err != nil || panicked != "" {
				t.Fatalf("%s, seed %d: %v %s", rule, seed, err, panicked)
			}
			if len(out.Violations) > 0 && oracle == 0 {
				oracle = seed
			}
			if r.Verdict == twin.Invalid && checker == 0 {
				checker = seed
			}
		}
		t.Logf("%s: seen by the oracle in seed %d, by the checker in seed %d", rule, oracle, checker)
		if oracle == 0 || checker == 0 {
			t.Errorf("%s is broken, and nobody notices (oracle: seed %d, checker: seed %d; 0: none)",
				rule, oracle, checker)
		}
	}
}

// TestAnswersThatAreVeryLate: a holder takes an answer that is told of a lease long after that was
// over, and before the log has told of it to the checker.
func TestAnswersThatAreVeryLate(t *testing.T) {
	const seed = 503
	_, r, panicked, err := sim.Judge(DrawSlots(seed), t.TempDir())
	if err != nil || panicked != "" || r.Verdict == twin.Invalid {
		t.Fatalf("%v %s %v; replay: sim.Judge(kinds.DrawSlots(%d), dir)",
			err, panicked, r.Violation, seed)
	}
}
