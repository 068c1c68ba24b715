package admission

import (
	"context"
	"strconv"
	"testing"
	"time"
)

func denyForAnHour(context.Context, Request) Decision {
	return Decision{Outcome: Denied, RetryAfter: time.Hour}
}

func TestDenialCounterIsBounded(t *testing.T) {
	c := NewDenialCounter()
	for i := range maxDenialCounts + 10 {
		c.Decide(t.Context(), Request{Budget: strconv.Itoa(i)}, denyForAnHour)
	}
	if len(c.counts) != maxDenialCounts {
		t.Errorf("got %d counts, want %d", len(c.counts), maxDenialCounts)
	}
}

func TestSlowAdmissionKeepsLaterDenials(t *testing.T) {
	c, r := NewDenialCounter(), Request{Budget: "b"}
	c.Decide(t.Context(), r, func(ctx context.Context, r Request) Decision {
		c.Decide(ctx, r, denyForAnHour)
		return Decision{Outcome: Allowed}
	})
	if got := c.Count(r); got != 1 {
		t.Errorf("got %d denials, want 1", got)
	}
}
