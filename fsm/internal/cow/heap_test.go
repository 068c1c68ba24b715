package cow

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/test/testseed"
)

type timer struct{ due, index int }

func (a *timer) Before(b *timer) bool { return a.due < b.due }
func (a *timer) SetHeapIndex(i int)   { a.index = i }

// TestHeap checks after each operation that the heap has the expected items, that they are in heap
// order, and that each knows its index.
func TestHeap(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		var h Heap[*timer]
		var want []*timer
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			due := rapid.IntRange(0, 99).Draw(t, "due")
			switch op := rapid.IntRange(0, 9).Draw(t, "op"); {
			case op > 4 || len(want) == 0:
				want = append(want, &timer{due: due})
				h.Push(want[len(want)-1])
			case op > 2:
				want[0].due = due
				h.Fix(want[0].index)
			case op > 0:
				h.Remove(want[0].index)
				want = want[1:]
			default:
				odd := func(a *timer) bool { return a.due%2 == 1 }
				h.DeleteFunc(odd)
				want = slices.DeleteFunc(want, odd)
			}
			if len(h) != len(want) {
				t.Fatalf("got %d items, want %d", len(h), len(want))
			}
			for _, a := range want {
				if h[a.index] != a || a.Before(h[max(a.index-1, 0)/2]) {
					t.Fatalf("item %+v is misplaced", *a)
				}
			}
		}
	})
}
