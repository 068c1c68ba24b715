package checkscale

import (
	"runtime"
	"testing"

	"github.com/leased-io/leased/internal/testing/tier"
	"github.com/leased-io/leased/spec/twin"
)

// heapWorkloads have each kind of limit and each protocol, and say whether the client's file is
// checked too.
var heapWorkloads = map[string]bool{
	"window-24h/blocking": false, "calendar-day/direct": false, "sliding-24h/direct": true,
	"sliding-1h/prefetch": true, "bucket-1h/direct": true, "bucket-1h/children": true,
	"slots-1s/blocking": true,
}

// TestHeapDoesNotGrow: the checker's live heap is no larger at the end of a trace than in its first
// half. The checker used to keep up to 3 KB of each decision until its window or the horizon ended.
func TestHeapDoesNotGrow(t *testing.T) {
	tier.Long(t)
	const (
		decisions = 20_000
		// The least that a decision could leave behind, an admission, takes 120 bytes.
		maxGrowth = 80 * decisions / 2
	)
	// With few keys, the lists of their admissions reach their capacity early.
	for _, w := range workloads(decisions, 3, 6, 1) {
		hasClient, selected := heapWorkloads[w.name]
		if !selected {
			continue
		}
		if w.protocol == directDecisions {
			w.perSecond, w.perEntry = 1000, 32
		}
		t.Run(w.name, func(t *testing.T) {
			node, client := generate(t, w, t.TempDir())
			files := []string{node}
			if hasClient {
				files = append(files, client)
			}
			if early, late := peakHeaps(t, files); late > early+maxGrowth {
				t.Errorf("the live heap grew from %d to %d bytes, want at most %d more", early, late,
					maxGrowth)
			}
		})
	}
}

// peakHeaps checks a trace, and returns the largest live heap in its first and its second half.
func peakHeaps(t *testing.T, files []string) (early, late uint64) {
	t.Helper()
	var stats runtime.MemStats
	r, err := twin.Check(files, twin.Options{Progress: func(read, total int64) {
		runtime.GC()
		runtime.ReadMemStats(&stats)
		if read < total/2 {
			early = max(early, stats.HeapAlloc)
		} else {
			late = max(late, stats.HeapAlloc)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	if r.Verdict == twin.Invalid || len(r.Fleet) > 0 && r.Verdict != twin.Valid ||
		early == 0 || late == 0 {
		t.Fatalf("got %s (%v) and heaps of %d and %d bytes", r.Verdict, r.Violation, early, late)
	}
	return early, late
}
