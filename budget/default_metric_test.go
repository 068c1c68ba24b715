package budget_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// withMetrics returns a budget with a limit for each word. "~" marks a concurrency limit, and "="
// the DefaultMetric.
func withMetrics(words string) (b budget.Budget) {
	for word := range strings.FieldsSeq(words) {
		l := budget.Limit{Metric: strings.Trim(word, "~="), Amount: 1, Per: time.Minute}
		switch word[0] {
		case '~':
			l.Kind = budget.KindSlots
		case '=':
			b.DefaultMetric = l.Metric
		}
		b.Limits = append(b.Limits, l)
	}
	return b.Canonical()
}

func TestEditsKeepTheDefaultCostName(t *testing.T) {
	for _, tt := range []struct{ edits, name, stored string }{
		{"tokens", "tokens", ""},
		{"tokens requests", "requests", ""},
		{"calls ~jobs", "calls", ""},
		{"calls tokens", "", ""},
		{"requests > requests tokens", "requests", ""},
		{"tokens > requests tokens", "tokens", "tokens"},
		{"tokens > requests tokens > bytes requests tokens", "tokens", "tokens"},
		{"tokens > requests tokens > tokens", "tokens", ""},
		{"tokens > requests tokens > requests", "requests", ""},
		{"tokens > requests tokens > =requests tokens", "requests", ""},
		{"calls ~jobs > calls ~jobs tokens", "calls", "calls"},
		{"~jobs > calls ~jobs", "jobs", "jobs"},
		{"calls > bytes tokens", "", ""},
	} {
		var b budget.Budget
		for words := range strings.SplitSeq(tt.edits, ">") {
			b = withMetrics(words).Adopt(b)
			if again := withMetrics(words).Adopt(b); !again.Equal(b) {
				t.Errorf("%s: repeating an edit gives %+v, want %+v", tt.edits, again, b)
			}
		}
		if got := b.DefaultCostName(); got != tt.name || b.DefaultMetric != tt.stored {
			t.Errorf("%s: got %q, stored as %q; want %q, stored as %q", tt.edits, got, b.DefaultMetric,
				tt.name, tt.stored)
		}
	}
}
