package blocks

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

// parse reads levels that are separated by "|". A limit is its metric, followed by "0" for an
// amount of 0 or by "!" for the key's block. A level that starts with "~" is in shadow mode.
func parse(text string) (limits []budget.Limit, levels budget.Levels) {
	for level := range strings.SplitSeq(text, "|") {
		level, shadow := strings.CutPrefix(level, "~")
		for l := range strings.FieldsSeq(level) {
			limits = append(limits,
				budget.Limit{Metric: l[:1], Blocked: len(l) > 1, KeyBlocked: strings.HasSuffix(l, "!")})
		}
		levels = append(levels, budget.Level{Limits: len(strings.Fields(level)), Shadow: shadow})
	}
	return limits, levels
}

// A cost of 0 passed, because the child's own metric had no blocked limit.
func TestLimitFollowsWeights(t *testing.T) {
	limits, levels := parse("a|b0")
	levels[1].Weights = []budget.Weight{{Metric: "b", Cost: "a", Times: 2}}
	if got := Limit(limits, levels, false, []budget.Credits{0, 0}); got != 1 {
		t.Errorf("got %d, want 1", got)
	}
}

func TestLimit(t *testing.T) {
	type cost = []budget.Credits
	for _, c := range []struct {
		what, limits string
		shadow       bool
		cost         cost
		want         int
	}{
		{"a block in a parent", "a|b! c!", false, cost{1, 0, 0}, 1},
		{"a block in a child", "a!|b", false, cost{0, 1}, 0},
		{"a block in shadow mode", "a|b!", true, cost{1, 0}, 1},
		{"a cost that draws on the block", "a|b! c!", false, cost{1, 0, 1}, -1},
		{"one override of 0", "a|b! c", false, cost{1, 0, 0}, -1},
		{"a plan in a parent", "a|b0", false, cost{1, 0}, -1},
		{"a plan in a parent, at a cost of 0", "a|b0", false, cost{0, 0}, -1},
		{"an allowlist", "a0 b0", false, cost{0, 0}, 0},
		{"an allowlist in a parent", "a|a0", false, cost{0, 0}, 1},
		{"one of two periods", "a a0", false, cost{0, 0}, 1},
		{"an allowlist in shadow mode", "a0", true, cost{0}, -1},
		{"an allowlist in a shadow level", "a|~a0", false, cost{0, 0}, -1},
		{"an allowlist above a shadow level", "~a|a0", true, cost{0, 0}, 1},
		{"no limits", "", false, nil, -1},
	} {
		limits, levels := parse(c.limits)
		if got := Limit(limits, levels, c.shadow, c.cost); got != c.want {
			t.Errorf("%s: got %d, want %d", c.what, got, c.want)
		}
	}
}
