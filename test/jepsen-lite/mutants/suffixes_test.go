//go:build nightly

package mutants

import (
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
)

// needsSharedClock has the mutants whose overshoot a trace from separate hosts cannot always show.
// Two use a lease after a suspension. The trace clocks in this test keep running meanwhile; one
// that stops can hide such admissions even in a whole trace.
var needsSharedClock = map[string]string{
	"monotonic-only":         usesPriorLease,
	"expires-by-both-clocks": usesPriorLease,
	"clock-ahead":            addsTime,
	"clock-at-wall":          addsTime,
}

const (
	usesPriorLease = "no response dates the client's use of a lease from before the checkpoint"
	addsTime       = "a new leader may add the time since the last entry to the cluster's clock"
)

// heldSlots matches the report of a suffix in which some work holds a slot since before its start.
// Such a suffix lacks a part of the overshoot.
var heldSlots = regexp.MustCompile(`concurrency leases? went to processes without a trace`)

// onlySlots matches the options of a schedule whose only limit is a concurrency limit.
var onlySlots = regexp.MustCompile(` limits=[^ ,]*/concurrent `)

// minOvershooting is how many mutants must overshoot in some suffix, so that the test checks them.
const minOvershooting = 40

// suffixSchedules is how many schedules of each shape are searched for an overshoot.
const suffixSchedules = 60

// TestSuffixes: where a mutant exceeds a limit within a suffix of its trace, the checker finds a
// violation in that suffix alone, also if every process has its own clock.
func TestSuffixes(t *testing.T) {
	root, pattern := moduleRoot(t), regexp.MustCompile(*only)
	table, err := ReadTable(root)
	if err != nil {
		t.Fatal(err)
	}
	chosen := slices.DeleteFunc(All(), func(m Mutant) bool {
		return m.By != Pure || table[m.Name][Oracle] != "bound" || !pattern.MatchString(m.Name)
	})
	runner, err := NewRunner(root, t.TempDir(), chosen)
	if err != nil {
		t.Fatal(err)
	}
	runner.Suffixes = true
	var overshooting atomic.Int64
	t.Cleanup(func() {
		if n := overshooting.Load(); *only == "" && n < minOvershooting {
			t.Errorf("%d mutants overshot in a suffix, want at least %d", n, minOvershooting)
		}
	})
	for _, m := range chosen {
		t.Run(m.Name, func(t *testing.T) {
			t.Parallel()
			found, err := runner.Run(t.Context(), t.TempDir(), m, suffixSchedules)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%d suffixes with an overshoot", len(found.Catches)/2)
			overshooting.Add(int64(min(1, len(found.Catches))))
			for _, c := range found.Catches {
				switch why := needsSharedClock[m.Name]; {
				case c.Caught:
				case c.Judge == SeparateClocks && why != "":
					t.Logf("seed %d needs a shared clock: %s", c.Seed, why)
				case heldSlots.MatchString(c.Text) && onlySlots.MatchString(c.Replay):
					t.Logf("seed %d: slots are held since before the suffix", c.Seed)
				default:
					t.Errorf("%s: not caught: %s\n  replay, with the mutant in place: %s",
						c.Judge, c.Text, c.Replay)
				}
			}
		})
	}
}
