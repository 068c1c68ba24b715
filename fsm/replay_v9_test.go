package fsm

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

// Digests of version 9 cover texts. Go 1.27 stopped escaping this character, so a node would have
// diverged from those of 0.5.0.
func TestDetailsDoNotDependOnTheUnicodeVersion(t *testing.T) {
	const emoji, escaped = "\U0001FAE9", `"\U0001fae9`
	r, _ := tracedReplicas(t, 9)
	r.mustApply(t, 0, put("b", daily(budget.KindWindow, 10)))
	for name, c := range map[string]Command{
		"override": overrideKey(emoji, 1),
		"block":    blockWholeKey(emoji, 0),
		"metric":   {SetLimit: &SetLimit{Budget: "b", Metric: emoji, Amount: 1}},
	} {
		if got := r.at(t, 0, c)[0].Detail; !strings.Contains(got, escaped) {
			t.Errorf("%s: got %s, want %s in it", name, got, escaped)
		}
	}
}
