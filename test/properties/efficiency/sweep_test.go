//go:build nightly

package efficiency

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

const (
	// A cell that misses a target may be this much worse than its published result.
	servedTolerance, commandsTolerance = 0.01, 1.05
	// preciseRounds makes the standard error of served a quarter of servedTolerance. In one round,
	// goroutine order gives a noisy cell a standard deviation of that whole tolerance.
	preciseRounds = 16
)

// TestEfficiency is the sweep of "make efficiency". It runs one cell per CPU at a time.
func TestEfficiency(t *testing.T) {
	seeds, err := strconv.Atoi(cmp.Or(os.Getenv("SEEDS"), "5"))
	if err != nil || seeds < 1 {
		t.Fatalf("SEEDS is %q, want a positive number", os.Getenv("SEEDS"))
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	cells := selectCells(t, catalog())
	write := os.Getenv("WRITE") != ""
	known, knownSeeds := published()
	if err := checkWrite(catalog(), cells, seeds, knownSeeds); write && err != nil {
		t.Fatal(err)
	}
	results := make([]result, len(cells))
	var next atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(cells)); i = next.Add(1) - 1 {
				t.Run(cells[i].line, func(t *testing.T) {
					r := measure(t, cells[i], seeds, 1)
					if r.needsPrecision(known, write) {
						r = measure(t, cells[i], seeds, preciseRounds)
					}
					results[i] = r
					fmt.Println(r)
				})
			}
		})
	}
	workers.Wait()
	if t.Failed() {
		return
	}
	if write {
		for name, text := range generate(merge(catalog(), known, results), seeds) {
			if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	reportMisses(t, results)
}

// selectCells returns the cells in CELLS, or else the given ones, as far as they match ONLY.
func selectCells(t *testing.T, cells []cell) []cell {
	only, err := regexp.Compile(os.Getenv("ONLY"))
	if err != nil {
		t.Fatalf("ONLY: %v", err)
	}
	if lines := os.Getenv("CELLS"); lines != "" {
		cells = nil
		separator := func(r rune) bool { return r == ';' || r == '\n' }
		for line := range strings.FieldsFuncSeq(lines, separator) {
			c, err := parseCell(line)
			if err != nil {
				t.Fatal(err)
			}
			cells = append(cells, c)
		}
	}
	excluded := func(c cell) bool { return !only.MatchString(c.line) }
	if cells = slices.DeleteFunc(slices.Clone(cells), excluded); len(cells) == 0 {
		t.Fatalf("no cell matches ONLY=%s", only)
	}
	return cells
}

// regressed reports whether the result is a miss that is new, or worse than the known one.
func (r result) regressed(known []result) bool {
	return r.misses() != "" && !slices.ContainsFunc(known, func(k result) bool {
		return k.line == r.line && (k.missesServed() || !r.missesServed()) &&
			r.served >= k.served-servedTolerance && r.commands <= commandsTolerance*k.commands
	})
}

// needsPrecision reports whether one round is too noisy to publish a miss or former miss, or to
// judge a recorded miss. A regression of all other cells does not multiply the sweep's time.
func (r result) needsPrecision(known []result, write bool) bool {
	recorded := slices.ContainsFunc(known, func(k result) bool {
		return k.line == r.line && k.misses() != ""
	})
	if write {
		return recorded || r.misses() != ""
	}
	return recorded && r.regressed(known)
}

// reportMisses counts the cells that miss a target, and fails if one has regressed.
func reportMisses(t *testing.T, results []result) {
	known, _ := published()
	var worse []string
	for _, r := range results {
		if r.regressed(known) {
			worse = append(worse,
				fmt.Sprintf("%s: %s (%.3f, %.3f)", r.line, r.misses(), r.served, r.commands))
		}
	}
	fmt.Printf("%d of %d cells miss a target\n",
		count(results, func(r result) bool { return r.misses() != "" }), len(results))
	if len(worse) > 0 {
		t.Errorf("%s does not list these misses, or lists better figures:\n%s", resultsFile,
			strings.Join(worse, "\n"))
	}
}

// TestWhichCellsGetMoreRounds: with one round, a noisy cell failed 5 of 30 runs.
func TestWhichCellsGetMoreRounds(t *testing.T) {
	c := must(parseCell("sliding 10/1s 20 0.5 Allow rtt=30ms"))
	of := func(served, commands float64) result {
		return result{c, figures{served: served, commands: commands}}
	}
	miss, hit := of(0.54, 2.6), of(0.54, 1)
	for name, test := range map[string]struct {
		known, got                result
		write, regressed, precise bool
	}{
		"within the tolerance": {known: miss, got: of(0.535, 2.7)},
		"serves less":          {known: miss, got: of(0.525, 2.6), regressed: true, precise: true},
		"more commands":        {known: miss, got: of(0.54, 2.8), regressed: true, precise: true},
		"new miss":             {known: hit, got: miss, regressed: true},
		"publish a miss":       {known: miss, got: miss, write: true, precise: true},
		"publish a new miss":   {known: hit, got: miss, write: true, regressed: true, precise: true},
		"publish a new hit":    {known: miss, got: hit, write: true, precise: true},
		"publish a hit":        {known: hit, got: hit, write: true},
	} {
		known := []result{test.known}
		regressed, precise := test.got.regressed(known), test.got.needsPrecision(known, test.write)
		if regressed != test.regressed || precise != test.precise {
			t.Errorf("%s: regressed is %t and needsPrecision %t, want %t and %t", name,
				regressed, precise, test.regressed, test.precise)
		}
	}
}
