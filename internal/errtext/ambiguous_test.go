package errtext

import (
	"testing"
)

func TestRewordAmbiguousLimits(t *testing.T) {
	for _, prefix := range []string{"must name one of ", "exactly one of the limits "} {
		want := prefix + "m/1d/window, n/1m/bucket (the m/1d/window limits differ only in align or " +
			"zone: add the zone of one, such as UTC, or the zone none for one that is not aligned)"
		got := Reword(prefix + "m/1d/window, m/1d/window, n/1m/bucket")
		if got != want || Reword(got) != want {
			t.Errorf("got %q, then %q; want %q", got, Reword(got), want)
		}
	}
}
