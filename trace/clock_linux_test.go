package trace

import "testing"

func TestClockOffsetsAreParsed(t *testing.T) {
	for text, want := range map[string]int64{
		"monotonic           0         0\nboottime            0         0\n": 0,
		"monotonic 7 0\nboottime -5 250\n":                                   -5e9 + 250,
		"1 0 0\n7 5000 0\n":                                                  5000e9,
	} {
		if got, err := parseAhead(text); got != want || err != nil {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "monotonic 0 0\n", "boottime 0\n"} {
		if got, err := parseAhead(text); err == nil {
			t.Errorf("%q: got %d, want an error", text, got)
		}
	}
}
