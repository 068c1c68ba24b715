package parts

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestSaturatedSessionsLeaveHeadroom(t *testing.T) {
	type credits = []budget.Credits
	for _, c := range []struct {
		max            budget.Credits
		needs, targets credits
	}{
		{25, credits{25, 24}, credits{2, 23}},
		{25, credits{25, 17, 17}, credits{2, 12, 11}},
		{25, credits{25, 4}, credits{21, 4}},
		{25, credits{25, 25, 25}, credits{9, 8, 8}},
		{10_000, credits{10_000, 9000}, credits{4800, 5200}},
		{0, credits{5}, credits{0}},
	} {
		var table Table
		for _, need := range c.needs {
			table.Sessions = append(table.Sessions, tableRow{Need: need, Want: need + 5, SilentAt: 1})
		}
		for i, want := range c.targets {
			if got := table.target(i, Terms{Max: c.max}, 0); got != want {
				t.Errorf("%d parts, needs %v: session %d got %d, want %d", c.max, c.needs, i, got, want)
			}
		}
	}
}
