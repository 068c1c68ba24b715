package regions

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
)

var full = flag.Bool("regions.full", false, "run all cases, and print a table of the results")

// The figures that the tests measure, in the order of the table.
var (
	servedInCut     = atLeast(0.98, "served during a cut, for all of `survive`")
	servedTooLate   = atMost(0, "served during a cut, after five minutes")
	notLocal        = atMost(0.01, "decisions that wait or are rejected, while connected")
	fewParts        = atMost(0.03, "the same when three limiters share 25 parts")
	resumption      = atMost(3, "seconds until service resumes")
	utilisation     = atLeast(0.9, "utilisation by three overloaded regions")
	slowSliding     = atLeast(0.83, "the same for a sliding window of 1 s at 200 ms")
	servedOnShift   = atLeast(0.98, "served during a cut, three periods and 10 s after demand moved")
	servedInRestart = atLeast(0.98, "served during a rolling restart, relative to before it")
	leastUsage      = atLeast(1, "usage per admitted credit, lower bound")
	mostUsage       = atMost(1, "usage per admitted credit, upper bound")
	roundTrips      = atMost(1.3, "round trips of a central decision, 99th percentile")
	lateRefills     = atMost(0.05, "decisions of a busy limiter that wait, without `regional`")
)

var figures []*figure

// figure is a measured quantity with a target.
type figure struct {
	name    string
	target  float64
	isFloor bool

	mu     sync.Mutex
	values []float64
}

func atMost(target float64, name string) *figure {
	f := &figure{name: name, target: target}
	figures = append(figures, f)
	return f
}

func atLeast(target float64, name string) *figure {
	f := atMost(target, name)
	f.isFloor = true
	return f
}

func (f *figure) want() string {
	if f.isFloor {
		return fmt.Sprint("at least ", f.target)
	}
	return fmt.Sprint("at most ", f.target)
}

// record adds a measurement, and fails the test if it misses the target.
func (f *figure) record(t *testing.T, value float64) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.values = append(f.values, value)
	if met := f.isFloor && value >= f.target || !f.isFloor && value <= f.target; !met {
		t.Errorf("%s: got %.4f, want %s", f.name, value, f.want())
	}
}

func TestMain(m *testing.M) {
	if m.Run(); !*full {
		return
	}
	fmt.Println("| figure | target | samples | median | worst |\n| --- | --- | ---: | ---: | ---: |")
	for _, f := range figures {
		if slices.Sort(f.values); !f.isFloor {
			slices.Reverse(f.values)
		}
		if n := len(f.values); n > 0 {
			fmt.Printf("| %s | %s | %d | %#.2g | %#.2g |\n",
				f.name, f.want(), n, f.values[n/2], f.values[0])
		}
	}
}

// sample returns all values with -regions.full, and otherwise the first.
func sample[T any](values ...T) []T {
	if *full {
		return values
	}
	return values[:1]
}
