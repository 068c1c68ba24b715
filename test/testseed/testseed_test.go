package testseed

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestParse(t *testing.T) {
	for value, want := range map[string]uint64{"": 1, "7": 7, "0": 0, "-1": 0, "seven": 0} {
		if got, err := parse(value); got != want || (err != nil) != (want == 0) {
			t.Errorf("parse(%q): got %d, %v, want %d", value, got, err, want)
		}
	}
}

func TestRangeStartsAtTheSeed(t *testing.T) {
	t.Setenv(Env, "7")
	if got, want := slices.Collect(Range(t, 3)), []uint64{7, 8, 9}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCheckRepeatsItsCases(t *testing.T) {
	draw := func() (cases []uint64) {
		Check(t, func(t *rapid.T) { cases = append(cases, rapid.Uint64().Draw(t, "case")) })
		return cases
	}
	if first, second := draw(), draw(); len(first) == 0 || !slices.Equal(first, second) {
		t.Errorf("got %v, then %v, want the same cases", first, second)
	}
}
