package overview

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

func TestExhaustedText(t *testing.T) {
	l := budget.Limit{Metric: "requests", Kind: budget.KindWindow, Amount: 6000, Per: time.Minute}
	if got := ExhaustedText(l); got != "" {
		t.Errorf("got %q for a fixed window, want no text", got)
	}
	l.Kind, l.Burst = budget.KindBucket, 600
	const want = "burst of 600 requests exhausted (refills at 6,000 per minute)"
	if got := ExhaustedText(l); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
