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

// A change between the signal and Take used to leave a second signal with nothing to take.
func TestTakeConsumesTheSignalOfItsChanges(t *testing.T) {
	ws := NewWatches(&fakeState{})
	w, err := ws.Add([]string{"a"})
	if err != nil {
		t.Fatal(err)
	}
	<-w.Changed()
	ws.Notify([]string{"a"})
	if got := w.Take(); len(got) != 1 || len(w.Changed()) != 0 {
		t.Errorf("got %v and %d signals, want one revision and no signal", got, len(w.Changed()))
	}
	if ws.Notify([]string{"a"}); len(w.Changed()) != 1 {
		t.Error("a later change has no signal")
	}
}
