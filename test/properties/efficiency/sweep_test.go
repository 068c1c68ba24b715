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

// TestEfficiency is the sweep of "make efficiency". It runs one cell per CPU at a time.
func TestEfficiency(t *testing.T) {
	seeds, err := strconv.Atoi(cmp.Or(os.Getenv("SEEDS"), "5"))
	if err != nil || seeds < 1 {
		t.Fatalf("SEEDS is %q, want a positive number", os.Getenv("SEEDS"))
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	cells := selectCells(t, catalog().cells)
	write := os.Getenv("WRITE") != ""
	known, knownSeeds := published()
	if err := checkWrite(catalog().cells, cells, seeds, knownSeeds); write && err != nil {
		t.Fatal(err)
	}
	results := make([]result, len(cells))
	var next atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(cells)); i = next.Add(1) - 1 {
				t.Run(cells[i].line, func(t *testing.T) {
					results[i] = measure(t, cells[i], seeds)
					fmt.Println(results[i])
				})
			}
		})
	}
	workers.Wait()
	if t.Failed() {
		return
	}
	if write {
		for name, text := range generate(merge(catalog().cells, known, results), seeds) {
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

// reportMisses counts the cells that miss a target. It fails for a miss that is new or worse than
// the published result. Goroutine order varies the figures, so commands may exceed that by 5 %.
func reportMisses(t *testing.T, results []result) {
	known, _ := published()
	var worse []string
	for _, r := range results {
		if r.misses() != "" && !slices.ContainsFunc(known, func(k result) bool {
			return k.line == r.line && (k.missesServed() || !r.missesServed()) &&
				r.served >= k.served-0.01 && r.commands <= 1.05*k.commands
		}) {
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
