package efficiency

import (
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// runVirtual runs a cell once, in virtual time.
func runVirtual(t *testing.T, c cell) (f figures) {
	budgets, err := c.budgets("b")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		// The fleet is up before the first request, which comes with a new window.
		zero := time.Now().Add(c.per * ((10*time.Second + c.per - 1) / c.per))
		coordinator := clienttest.NewCoordinator(budgets...)
		fleet, all := &fleet{cell: c, budget: "b"}, c.arrivals()
		fleet.connect = func(process int, link client.Option) *client.Client {
			return coordinator.Client(c.clientOptions(process, link)...)
		}
		fleet.start(t.Context(), 0, c.processes+c.idle)
		sleepUntil(zero)
		before := coordinator.Commands()
		got, requests := fleet.play(t.Context(), all, zero)
		f = c.compare(all, got, 0, requests, coordinator.Commands()-before)
		fleet.stop(t.Context())
		coordinator.Close()
		sleepUntil(time.Now().Add(time.Minute)) // until the slots are released and the links are empty
	})
	return f
}

// measure returns the mean of a cell's runs with consecutive seeds, each run rounds times.
func measure(t *testing.T, c cell, seeds, rounds int) result {
	var runs []figures
	for i := range seeds * rounds {
		run := c
		run.seed += i % seeds
		runs = append(runs, runVirtual(t, run))
	}
	return result{c, mean(runs)}
}

// catalog returns the cells of testdata/cells.txt.
var catalog = sync.OnceValue(func() (cells []cell) {
	for line := range strings.Lines(string(must(os.ReadFile("testdata/cells.txt")))) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			cells = append(cells, must(parseCell(line)))
		}
	}
	return cells
})

func TestCellFile(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range catalog() {
		if _, err := c.budgets("b"); err != nil || seen[c.line] {
			t.Errorf("%s: listed before: %t, error: %v", c.line, seen[c.line], err)
		}
		seen[c.line] = true
	}
}

func TestBadCells(t *testing.T) {
	for line, want := range map[string]string{
		"window 10/1s":                            "want KIND",
		"leaky 10/1s 1 1 Allow":                   `kind is "leaky"`,
		"window 0/1s 1 1 Allow":                   "must be positive",
		"window 10/1s 1 1 DecideSlot":             `method is "DecideSlot"`,
		"window 10/1s 1 1 Allow rtt=fast":         "invalid duration",
		"window 10/1s 1 1 Allow cost=11":          "want 1..10",
		"window 10/1s 1 1 Allow rate=3":           `unknown option "rate"`,
		"window 10/1s 1 1 Allow tenants=1":        "want positive PROCESSES:DEMAND",
		"window 10/1s 1 1 Allow large=11":         "large is 11, want 0..10",
		"window 10/1s 1 1 Wait retry=2s":          "retry needs",
		"window 10/1s 1 1 Allow pause=2s":         "pause needs",
		"window 10/1s 1 1 Wait second=5 joint=60": "second needs",
		"window 10/1s 1 1 Allow restart=2s":       "restart needs",
		"window 10/1s 3 1 Allow tenants=1:1,1:2":  "have 2 processes, want 3",
	} {
		if _, err := parseCell(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", line, err, want)
		}
	}
}

// TestSample judges a few cells with one seed each. They meet their targets with enough margin that
// the order of goroutines does not matter.
func TestSample(t *testing.T) {
	for _, line := range []string{
		"window 5/1m 20 1 Decide keys=50 shape=visit gap=2s",
		"window 100/1m 50 0.5 Decide keys=4 shape=visit run=1m",
		"window 100/1m 3 0.05 Decide keys=20 parent=200 run=2m",
		"window 10/1s 20 0.5 Decide",
		"sliding 10/1s 20 0.5 Decide",
		"sliding 100/1m 20 3 Wait run=3m",
		"bucket 10/1s 3 0.5 Allow",
		"bucket 10/1s 3 0.5 Decide rtt=80ms",
		"slots 10/30s 20 0.5 Allow run=10s",
		"slots 10/30s 20 0.3 DecideSlot run=10s",
		"window 6000/1m 3 0.5 Decide run=1m",
		"sliding 5000/1h 10 0.4 Decide shape=visit gap=5ms spread=random run=10s large=2800 at=9s " +
			"retry=2s",
		"bucket 20/1s 1 0.5 Allow burst=50 shape=visit gap=0s pause=5s run=2m retry=2s",
		"bucket 300/15s 4 0.7 Decide regional=1 restart=8s run=2m retry=2s",
		"sliding 300/15s 4 0.7 Decide regional=1 restart=8s run=2m retry=2s seed=3",
	} {
		t.Run(line, func(t *testing.T) {
			if r := measure(t, must(parseCell(line)), 1, 1); r.misses() != "" {
				t.Error(r)
			}
		})
	}
}
