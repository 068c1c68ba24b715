package budget

import "testing"

func TestCapOverruns(t *testing.T) {
	in, out := Weight{Cost: "in", Times: 1}, Weight{Cost: "out", Times: 1}
	prices := []Weight{{Cost: "in", Times: 3}, {Cost: "out", Times: 15}}
	own := func(reserved, headroom Credits, by ...Weight) Usage {
		return Usage{Weights: by, Reserved: reserved, Headroom: headroom}
	}
	for name, c := range map[string]struct {
		below    []Usage
		by       []Weight
		reserved Credits
		want     Credits // of an absurd use of a parent's limit of a million
	}{
		"same cost":              {[]Usage{own(5, 10, in)}, []Weight{in}, 5, 15},
		"no headroom":            {[]Usage{own(5, 0, in)}, []Weight{in}, 5, 5},
		"one limit for both":     {[]Usage{own(2, 10, in, out)}, prices, 18, 12 * 15},
		"a limit for each":       {[]Usage{own(1, 10, in), own(1, 20, out)}, prices, 18, 11*3 + 21*15},
		"a cost without a limit": {[]Usage{own(1, 10, in)}, prices, 200, 2200},
		"nominal reservation":    {nil, []Weight{in}, 1, 1001},
		"large reservation":      {nil, []Weight{in}, 200_000, 700_000},
		"no reservation":         {nil, []Weight{in}, 0, 500_000},
		"largest numbers": {[]Usage{own(MaxAmount, MaxAmount, in)},
			[]Weight{{Cost: "in", Times: MaxWeight}}, 1, MaxAmount + 1},
	} {
		usage := append(c.below, Usage{Level: 1, Weights: c.by, Bound: 1_000_000,
			Reserved: c.reserved, Used: MaxAmount + 1, Headroom: 1_000_000})
		if CapOverruns(usage); usage[len(c.below)].Used != c.want {
			t.Errorf("%s: got %d, want %d", name, usage[len(c.below)].Used, c.want)
		}
	}
}
