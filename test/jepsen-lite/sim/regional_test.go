package sim

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

// TestRegionalBounds: after 10 credits at time 0, the oracle allows exactly what each kind does.
func TestRegionalBounds(t *testing.T) {
	for _, tt := range []struct {
		kind        budget.Kind
		at, allowed int64
	}{
		{budget.KindSliding, 99, 0}, {budget.KindSliding, 100, 10},
		{budget.KindWindow, 99, 0}, {budget.KindWindow, 100, 10},
		{budget.KindBucket, 50, 5}, {budget.KindBucket, 500, 10},
	} {
		s := settings{kind: tt.kind, per: 100, real: 100, level: level{10, 10}}
		b := bound{settings: s, refill: s.rate(), window: -1, to: 2}
		for want := range int64(2) {
			_, got := b.overshoot([]admission{{n: 10}, {at: tt.at, t: tt.at, n: tt.allowed + want}})
			if got != want {
				t.Errorf("%s at %d: got an overshoot of %d, want %d", tt.kind, tt.at, got, want)
			}
		}
	}
}
