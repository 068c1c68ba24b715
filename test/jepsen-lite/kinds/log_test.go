package kinds

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
)

// commands is the length of each log.
const commands = 300

// logGenerator is a source of random logs.
type logGenerator struct {
	name string
	play func(seed uint64, commands int, dir string) (file string, broken, err error)
}

var logGenerators = []logGenerator{
	{"Play", Play}, {"PlaySlots", PlaySlots}, {"PlayErrands", PlayErrands},
	{"PlayCalendar", PlayCalendar}, {"PlayCredits", PlayCredits}, {"PlayPlans", PlayPlans},
	{"PlayExtended", PlayExtended},
}

// TestLogs: the trace checker accepts what a State does with random commands. Its verdict is
// unknown only because the logs have no admissions.
func TestLogs(t *testing.T) {
	for _, g := range logGenerators {
		g.check(t, *firstSeed, *runs)
	}
}

// TestOverrideEqualsAnAssumedBurst: the trace checker took a new override for a repetition, because
// its burst equalled the upper bound that the checker had assumed for the old one.
func TestOverrideEqualsAnAssumedBurst(t *testing.T) {
	logGenerator{"PlayPlans", PlayPlans}.check(t, 630195, 1)
}

// TestResetBetweenTwoResizes: a bucket that was lowered, reset and raised at one instant held more
// than its burst.
func TestResetBetweenTwoResizes(t *testing.T) {
	logGenerator{"PlayCredits", PlayCredits}.check(t, 700014, 1)
}

// TestManyResizesAfterAReplacement: the merged rate history forgot inherited usage above the first
// burst.
func TestManyResizesAfterAReplacement(t *testing.T) {
	logGenerator{"PlayExtended", PlayExtended}.check(t, 700231, 1)
}

// TestManyResizesOfAnIdleBucket: overstated usage made an excess refill at too high a rate.
func TestManyResizesOfAnIdleBucket(t *testing.T) {
	logGenerator{"Play", Play}.check(t, 105279, 1)
	logGenerator{"Play", Play}.check(t, 200926, 1)
}

// TestLogOfFortyYears: the trace checker took every window after 36 years for stale.
func TestLogOfFortyYears(t *testing.T) {
	logGenerator{"PlayPlans", PlayPlans}.check(t, 320143, 1)
}

// TestCheckpointAtTimeZero: the trace checker dropped the buckets of such a checkpoint.
func TestCheckpointAtTimeZero(t *testing.T) {
	logGenerator{"PlayPlans", PlayPlans}.check(t, 700240, 1)
}

// TestLimitAddedBetweenTwoRemovals: the trace checker charged a new limit for the usage of one that
// a later edit removed.
func TestLimitAddedBetweenTwoRemovals(t *testing.T) {
	logGenerator{"PlayCalendar", PlayCalendar}.check(t, 810172, 1)
}

// TestConflictingEditNeedsALaterVersion: the generator expected a revision conflict for an edit
// that the cluster version does not support.
func TestConflictingEditNeedsALaterVersion(t *testing.T) {
	logGenerator{"PlayCredits", PlayCredits}.check(t, 820050, 1)
}

// check runs the logs of n seeds, and returns the steps of the model that they took.
func (g logGenerator) check(t *testing.T, first, n uint64) (covered twin.Coverage) {
	t.Helper()
	for seed := first; seed < first+n; seed++ {
		file, broken, err := g.play(seed, commands, t.TempDir())
		if err != nil || broken != nil {
			t.Fatalf("%s: %v %v\n%s", g.name, broken, err, replay("TestLogs", seed))
		}
		r, err := twin.Check([]string{file}, twin.Options{})
		if err != nil || r.Verdict != twin.Unknown || len(r.Reasons) != 1 {
			t.Fatalf("%s: %v %s\n%s", g.name, err, reportText(r), replay("TestLogs", seed))
		}
		if err := hosts.VerifySuffix([]string{file}, seed, twin.Options{}); err != nil {
			t.Fatalf("%s: %v\n%s", g.name, err, replay("TestLogs", seed))
		}
		covered.Merge(r.Coverage)
	}
	return covered
}

// TestAReplayIsCompared: a replica that comes to something else is noticed.
func TestAReplayIsCompared(t *testing.T) {
	l := &log{s: fsm.New(nil), again: fsm.New(nil), index: 1}
	l.s.Apply(1, 1, fsm.Entry{Open: true}) // and the other one opens no epoch
	l.do(0, fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: "b"}})
	if l.broken == nil || !strings.Contains(l.broken.Error(), "a replay answers otherwise") {
		t.Errorf("got %v", l.broken)
	}
}
