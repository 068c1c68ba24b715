package kinds

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim"
)

var (
	firstSeed = flag.Uint64("kinds.seed", 1, "the first seed of TestSchedules and TestLogs")
	runs      = flag.Uint64("kinds.runs", 12, "how many seeds they run of each generator")
)

// TestSchedules: under all faults, every kind of limit keeps its bound, according to the oracle,
// the invariants and the trace checker.
func TestSchedules(t *testing.T) {
	for _, draw := range []func(uint64) sim.Options{Draw, DrawSlots, DrawFamily} {
		for seed := *firstSeed; seed < *firstSeed+*runs; seed++ {
			checkSchedule(t, draw, seed)
		}
	}
}

// TestBudgetDeletedTwiceInOneWindow: the trace checker once took the second deletion for a change
// of the key template, and charged one key's old leases to another key.
func TestBudgetDeletedTwiceInOneWindow(t *testing.T) {
	checkSchedule(t, leasesOnly(DrawFamily), 83)
}

// TestQueuedCostsAcrossAnEdit: the simulated callers kept their queued costs when an edit replaced
// one metric by another, and so charged the wrong limits.
func TestQueuedCostsAcrossAnEdit(t *testing.T) { checkSchedule(t, leasesOnly(DrawFamily), 1373) }

// TestClosureBeyondTheRun: replacements kept a token bucket closed until after the run, because
// each of them extended the closure, and its callers starved.
func TestClosureBeyondTheRun(t *testing.T) { checkSchedule(t, leasesOnly(Draw), 1493) }

// TestRestoreAndUpgradeInOneEntry: the trace checker judged a restore by the version that a later
// command of its entry introduced.
func TestRestoreAndUpgradeInOneEntry(t *testing.T) { checkSchedule(t, leasesOnly(Draw), 1618) }

// TestLostEventsOfASlotHolder: the trace checker reported a violation when a client had lost the
// events that took slots into use.
func TestLostEventsOfASlotHolder(t *testing.T) {
	checkSchedule(t, withoutRecalls(DrawSlots), 1001)
}

// TestClientFileEndsBeforeItsRenewals: the trace checker kept counting the slots of a client's last
// recorded lease, after the log had taken some of them back.
func TestClientFileEndsBeforeItsRenewals(t *testing.T) { checkSchedule(t, DrawSlots, 3136) }

// TestSeveralLimitsReplacedAtOnce: the simulated callers had different costs on the limits of one
// metric, so the charges of one replaced limit did not cover those of the other.
func TestSeveralLimitsReplacedAtOnce(t *testing.T) { checkSchedule(t, Draw, 700280) }

// TestCheckpointAtAReleaseOfParts: the trace checker charged the released parts of a replaced limit
// as if they could still be spent.
func TestCheckpointAtAReleaseOfParts(t *testing.T) { checkSchedule(t, sim.DrawRegional, 5004) }

// TestOverrideOfAReplacedLimit: the oracle forgot a key's override when an edit changed the period.
func TestOverrideOfAReplacedLimit(t *testing.T) { checkSchedule(t, DrawSlots, 1798424453) }

// TestHeartbeatOnARecreatedLimit: the oracle and the trace checker lost track of the slots in use
// when a heartbeat was granted as a new lease. The holder had learned its limits before cluster
// version 3, without serial numbers, so it could not tell the recreated limit from the old one.
func TestHeartbeatOnARecreatedLimit(t *testing.T) { checkSchedule(t, DrawSlots, 55400021) }

// TestRoundingPrecedesASpentReport: the nodes rounded an account before they applied a report, but
// recorded the rounding after it. The trace checker then dropped a charge that still counted.
func TestRoundingPrecedesASpentReport(t *testing.T) { checkSchedule(t, Draw, 630273) }

// TestBurstLoweredAfterACheckpoint: the trace checker refilled the usage above a lowered burst more
// slowly than the nodes, which remembered a higher rate from before the checkpoint.
func TestBurstLoweredAfterACheckpoint(t *testing.T) { checkSchedule(t, Draw, 7) }

// TestReturnToAReplacedBucketAfterACheckpoint: the trace checker did not refund a returned lease to
// the new bucket, if another limit that was replaced with the old one had no charges.
func TestReturnToAReplacedBucketAfterACheckpoint(t *testing.T) { checkSchedule(t, Draw, 810092) }

// withoutRecalls returns the schedules of draw without recalls.
func withoutRecalls(draw func(uint64) sim.Options) func(uint64) sim.Options {
	return func(seed uint64) sim.Options {
		o := draw(seed)
		o.Recall = 0
		return o
	}
}

// leasesOnly returns the schedules of draw without direct decisions and recalls.
func leasesOnly(draw func(uint64) sim.Options) func(uint64) sim.Options {
	return func(seed uint64) sim.Options {
		o := draw(seed)
		o.Direct, o.Recall = 0, 0
		return o
	}
}

// checkSchedule runs a schedule, and fails the test if the oracle, the invariants or the trace
// checker report a violation.
func checkSchedule(
	t *testing.T, draw func(uint64) sim.Options, seed uint64,
) (sim.Outcome, *twin.Report) {
	t.Helper()
	dir, err := os.MkdirTemp("", "leased-kinds-") // there may be thousands
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a leftover directory affects no result
	o := draw(seed)
	o.Verify = true
	out, r, panicked, err := sim.Judge(o, dir)
	if err != nil || panicked != "" || len(out.Violations)+len(out.Starved) > 0 ||
		out.Broken != "" || r.Verdict == twin.Invalid {
		t.Fatalf("%v %s %v %v %s %s\n%+v\n%s", err, panicked, out.Violations, out.Starved,
			out.Broken, reportText(r), o, replay("TestSchedules", seed))
	}
	return out, r
}

func wantSteps(t *testing.T, covered twin.Coverage, steps ...string) {
	t.Helper()
	t.Log(&covered)
	for _, step := range steps {
		if slices.Contains(covered.Missing(), step) {
			t.Errorf("no run took the step %s", step)
		}
	}
}

// reportText formats the trace checker's report, which may be nil.
func reportText(r *twin.Report) string {
	var text strings.Builder
	if r != nil {
		_ = r.WriteText(&text) // to memory
	}
	return text.String()
}

// replay returns the command that repeats one seed of a test.
func replay(test string, seed uint64) string {
	return fmt.Sprintf("replay: go test ./test/jepsen-lite/kinds -run %s -kinds.seed=%d "+
		"-kinds.runs=1", test, seed)
}
