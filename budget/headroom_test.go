package budget

import (
	"testing"
	"time"
)

func TestHeadroomOrder(t *testing.T) {
	ascending := []Headroom{
		{0, 1, time.Hour}, {0, 500, time.Second}, {900, 500, time.Minute}, {9, 0, time.Second},
		{500, 1, time.Hour}, {MaxAmount, 1 << 20, time.Hour}, {MaxAmount, 1 << 12, time.Hour},
		{MaxAmount, 1, time.Hour},
	}
	for i, a := range ascending {
		for j, b := range ascending {
			if got := a.Less(b); got != (i < j) {
				t.Errorf("%+v.Less(%+v) = %t", a, b, got)
			}
		}
	}
}
