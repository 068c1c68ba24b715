package cow

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/test/testseed"
)

// TestList compares a list and its frozen copies with slices.
func TestList(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		var v List[int]
		var want []int
		type frozenCopy struct {
			v    List[int]
			want []int
		}
		var frozen []frozenCopy
		written := map[int]bool{} // the elements written since the last freeze
		for i := range rapid.IntRange(1, 300).Draw(t, "steps") {
			switch k := rapid.IntRange(0, 9).Draw(t, "do"); {
			case k == 0:
				frozen = append(frozen, frozenCopy{v.Freeze(), slices.Clone(want)})
				clear(written)
			case k == 1 && len(want) > 0:
				at, last := rapid.IntRange(0, len(want)-1).Draw(t, "out"), len(want)-1
				moved := v.Remove(at)
				if (moved == nil) != (at == last) || moved != nil && *moved != want[last] {
					t.Fatalf("removed element %d of %d: moved %v", at, last+1, moved)
				}
				want[at] = want[last]
				want = want[:last]
				written[at] = written[last]
				delete(written, last)
			case k < 4 && len(want) > 0:
				at := rapid.IntRange(0, len(want)-1).Draw(t, "at")
				x, first := v.Writable(at)
				if *x != want[at] || first == written[at] {
					t.Fatalf("element %d is %d, first %t, want %d", at, *x, first, want[at])
				}
				*x, want[at], written[at] = i, i, true
			default:
				if got := v.Push(i); *got != i {
					t.Fatalf("pushed %d, and got %d", i, *got)
				}
				written[len(want)] = true
				want = append(want, i)
			}
			if got := slices.Collect(v.All()); !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
		for _, c := range frozen {
			if got := slices.Collect(c.v.All()); !slices.Equal(got, c.want) {
				t.Fatalf("a frozen copy changed to %v, want %v", got, c.want)
			}
		}
	})
}
