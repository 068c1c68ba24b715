//go:build !race

package toolcmd

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/leased-io/leased/internal/testing/testseed"
	"github.com/leased-io/leased/internal/testing/tier"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// corruptionSets maps each set of traces to the corruptions that apply to it.
var corruptionSets = map[string][]corruption{
	"demo": corruptions(), "restored": restoredCorruptions, "kinds": kindCorruptions,
	"slots": slotCorruptions, "family": hierarchyCorruptions, "retries": retryCorruptions,
}

// uncoveredInvariants cannot be violated in the recorded runs, which have no corrected limit, debt,
// durable reservation or parts. Package twin tests them with generated traces.
var uncoveredInvariants = []string{
	twin.Settled, twin.DebtFirst, twin.SettledOnce,
	twin.PartsCharge, twin.PartsReuse, twin.PartsStop, twin.PartsWait, twin.PartsEdit,
}

// TestEditsPreserveValidTraces checks the editing helpers: a re-encoded line equals the recorded
// one, and a restart from a correct snapshot keeps a trace valid.
func TestEditsPreserveValidTraces(t *testing.T) {
	for _, run := range fixtures(t, "demo") {
		for _, f := range run.files {
			for i, l := range f.lines {
				if got := encode(t, l.event); !bytes.Equal(got, l.text) {
					t.Fatalf("%s:%d: got %s, want %s", f.name, i+1, got, l.text)
				}
			}
		}
		restarted := run.clone()
		entries := restarted.followerEntries()
		restarted.restart(entries[len(entries)/2], func(*trace.Event) {})
		if got, text := checkRun(t, restarted); got != string(twin.Valid) {
			t.Errorf("run %s, a restart: %s %s", run.name, got, text)
		}
	}
}

// TestCorruptedTraces applies every corruption to the stored traces, at random places where it is
// possible. The checker must name the invariant that it violates.
func TestCorruptedTraces(t *testing.T) {
	tier.Long(t)
	seen := map[string]bool{}
	for set, list := range corruptionSets {
		checkCorruptions(t, set, fixtures(t, set))
		for _, c := range list {
			seen[c.want] = true
		}
	}
	for _, invariant := range twin.Invariants() {
		if !seen[invariant.Name] && !slices.Contains(uncoveredInvariants, invariant.Name) {
			t.Errorf("no corruption breaks %s", invariant.Name)
		}
	}
}

// checkCorruptions checks that the runs are valid, and then tries each corruption of their set at
// two places. A trace with a wrong verdict is kept as an artifact.
func checkCorruptions(t *testing.T, set string, runs []*traceRun) {
	t.Helper()
	for _, run := range runs {
		leased(t, "", "trace", "check", run.write(t)).WantOut(t, "VALID: no limit was exceeded .*")
	}
	for i, c := range corruptionSets[set] {
		t.Run(set+"/"+c.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.Get(t), uint64(i)))
			for range 2 {
				run, chosen, total := corruptRandomly(t, runs, c, rng)
				if got, text := checkRun(t, run); got != c.want {
					dir := filepath.Join(t.ArtifactDir(), fmt.Sprint("place-", chosen))
					t.Errorf("place %d of %d: got %q, want %s: %s\n-artifacts keeps the trace in %s (%v)",
						chosen, total, got, c.want, text, dir, os.CopyFS(dir, os.DirFS(run.write(t))))
				}
			}
		})
	}
}

// corruptRandomly returns a copy of one run with one edit, chosen uniformly from the candidates of
// all runs.
func corruptRandomly(t *testing.T, runs []*traceRun, c corruption, rng *rand.Rand,
) (run *traceRun, chosen, total int) {
	t.Helper()
	counts := make([]int, len(runs))
	for i, run := range runs {
		counts[i] = len(c.candidates(run))
		total += counts[i]
	}
	if total == 0 {
		t.Fatalf("%s: the traces have no place for it", c.name)
	}
	chosen = rng.IntN(total)
	i, left := 0, chosen
	for left >= counts[i] {
		left -= counts[i]
		i++
	}
	run = runs[i].clone()
	c.candidates(run)[left]()
	return run, chosen, total
}
