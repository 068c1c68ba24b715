package budget

import (
	"slices"
	"testing"
	"time"
)

func TestPair(t *testing.T) {
	window := func(per time.Duration) Limit {
		return Limit{Metric: "m", Kind: KindWindow, Amount: 10, Per: per}
	}
	with := func(kind Kind, l Limit) Limit {
		l.Kind = kind
		return l
	}
	second, minute := window(time.Second), window(time.Minute)
	hour, day := window(time.Hour), window(24*time.Hour)
	sliding, slots := with(KindSliding, minute), with(KindSlots, minute)
	other := Limit{Metric: "other", Kind: KindWindow, Amount: 10, Per: time.Minute}
	for _, c := range []struct {
		name      string
		old, next []Limit
		want      []int
	}{
		{"all removed", []Limit{minute}, nil, []int{-1}},
		{"another metric", []Limit{minute}, []Limit{other}, []int{-1}},
		{"equal limits first", []Limit{sliding, minute}, []Limit{minute, sliding}, []int{1, 0}},
		{"then the same period", []Limit{minute}, []Limit{day, sliding}, []int{1}},
		{"then by descending period", []Limit{second, hour}, []Limit{day, minute}, []int{1, 0}},
		{"the longest of two is kept", []Limit{second, day}, []Limit{minute}, []int{-1, 0}},
		{"the longest of two inherits", []Limit{minute}, []Limit{second, day}, []int{1}},
		{"slots prefer slots", []Limit{slots, hour}, []Limit{minute, with(KindSlots, hour)},
			[]int{1, 0}},
		{"slots take what is left", []Limit{slots}, []Limit{hour}, []int{0}},
	} {
		if got := Pair(c.old, c.next); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
