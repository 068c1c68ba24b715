package unreplicated

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestWatchesAreBounded(t *testing.T) {
	ws := NewWatches(&fakeState{revisions: map[string]uint64{"a": 3}})
	var many []string
	for i := range MaxWatched + 1 {
		many = append(many, fmt.Sprint("b", i))
	}
	for _, names := range [][]string{nil, many} {
		if _, err := ws.Add(names); err == nil {
			t.Errorf("a watch on %d budgets was accepted", len(names))
		}
	}
	for range 2 { // closed watches do not count
		all := make([]*Watch, MaxWatches)
		for i := range all {
			var err error
			if all[i], err = ws.Add([]string{"a"}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := ws.Add([]string{"a"}); !errors.Is(err, ErrWatches) {
			t.Errorf("got %v, want ErrWatches", err)
		}
		if got := all[0].Take(); !slices.Equal(got, []Revision{{"a", 3}}) {
			t.Errorf("got %v, want revision 3 of a", got)
		}
		for _, w := range append(all, all[0]) {
			w.Close()
		}
		if len(ws.byBudget) != 0 || ws.count != 0 {
			t.Errorf("%d closed watches are kept, on %d budgets", ws.count, len(ws.byBudget))
		}
	}
}
