package audit

import (
	"testing"

	"github.com/leased-io/leased/budget"
)

// Records are replicated, so nodes that were built with Go 1.26 and 1.27 must write the same text.
func TestLabelsDoNotDependOnTheUnicodeVersion(t *testing.T) {
	const want = `team="é\U0001fae9"`
	if got := formatLabels(budget.Labels{{Name: "team", Value: "é\U0001FAE9"}}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
