package trace

import "testing"

func TestClockOffsetsAreParsed(t *testing.T) {
	for text, want := range map[string]int64{
		"monotonic           0         0\nboottime            0         0\n": 0,
		"boottime 7 0\nmonotonic -5 250\n":                                   -5e9 + 250,
		"1 5000 0\n7 0 0\n":                                                  5000e9,
	} {
		if got, err := parseAhead(text); got != want || err != nil {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "boottime 0 0\n", "monotonic 0\n"} {
		if got, err := parseAhead(text); err == nil {
			t.Errorf("%q: got %d, want an error", text, got)
		}
	}
}
