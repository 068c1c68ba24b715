//go:build nightly && !race

package toolcmd

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/testing/testseed"
)

var rewrite = flag.Bool("rewrite", false, "replace the traces in testdata")

// maxRuns bounds the runs that are recorded for one set. Some corruptions need an event that
// depends on timing, such as a denial in the log.
const maxRuns = 20

// TestFreshTraces is TestCorruptedTraces for new recordings, which it makes in real time. With
// -rewrite, they replace those in testdata/traces.
func TestFreshTraces(t *testing.T) {
	for set := range corruptionSets {
		t.Run(set, func(t *testing.T) {
			runs := recordSet(t, set)
			checkCorruptions(t, set, runs)
			if *rewrite && !t.Failed() {
				saveRuns(t, filepath.Join("testdata/traces", set), runs)
			}
		})
	}
}

// recordSet records runs until every corruption of the set applies to one of them.
func recordSet(t *testing.T, set string) []*traceRun {
	var runs []*traceRun
	missing := slices.Clone(corruptionSets[set])
	for seed := range testseed.Range(t, maxRuns) {
		run, before := recordRun(t, set, seed), len(missing)
		missing = slices.DeleteFunc(missing,
			func(c corruption) bool { return len(c.candidates(run)) > 0 })
		if len(missing) < before {
			runs = append(runs, run)
		}
		if len(missing) == 0 {
			break
		}
	}
	return runs
}

// recordRun records the set's workload once. Only the demo takes a seed.
func recordRun(t *testing.T, set string, seed uint64) *traceRun {
	switch set {
	case "restored":
		_, restored := recordRestore(t)
		return restored
	case "kinds":
		return record(t, kindsBudgets, spendKinds)
	case "slots":
		return record(t, slotsBudget, useSlots)
	case "retries":
		return recordLostResponses(t)
	case "family":
		return record(t, clitest.HierarchyBudgets, spendHierarchy)
	}
	cfg := demo.DefaultConfig()
	cfg.Seed, cfg.Limiters, cfg.Speedup = seed, 14, 15 // a small trace
	cfg.Duration, cfg.Window, cfg.TraceDir = 3*time.Second, recordedWindow, t.TempDir()
	if _, err := demo.Run(t.Context(), cfg, io.Discard, false); err != nil {
		t.Fatal(err)
	}
	return readRun(t, cfg.TraceDir)
}

func saveRuns(t *testing.T, dir string, runs []*traceRun) {
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for i, run := range runs {
		sub := filepath.Join(dir, strconv.Itoa(i+1))
		if err := os.MkdirAll(sub, 0o755); err != nil {
			t.Fatal(err)
		}
		for _, f := range run.files {
			clitest.WriteFile(t, filepath.Join(sub, f.name+".zst"), zstd.EncodeTo(nil, f.bytes(t)))
		}
	}
}
