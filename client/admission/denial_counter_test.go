package admission

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

func denyForAnHour(context.Context, Request) Decision {
	return Decision{Outcome: Denied, RetryAfter: time.Hour}
}

func TestFullDenialCounterDropsLeastRecentlyUsed(t *testing.T) {
	c := NewDenialCounter()
	request := func(i int) Request { return Request{Budget: strconv.Itoa(i)} }
	for i := range maxDenialCounts {
		c.Decide(t.Context(), request(i), denyForAnHour)
	}
	c.Decide(t.Context(), request(0), denyForAnHour)
	c.Decide(t.Context(), request(maxDenialCounts), denyForAnHour)
	for i, want := range map[int]int64{0: 2, 1: 0, 2: 1, maxDenialCounts: 1} {
		if got := c.Get(request(i)).Count; got != want {
			t.Errorf("account %d: got %d denials, want %d", i, got, want)
		}
	}
}

// TestDenialsIDShowsLostDenials: a caller that missed the loss refunded other requests for its
// denied ones, so a key got more than its limit.
func TestDenialsIDShowsLostDenials(t *testing.T) {
	for remaining, wantSame := range map[budget.Credits]bool{0: false, 4: true} {
		c, r := NewDenialCounter(), Request{Budget: "b"}
		_, denied := c.Decide(t.Context(), r, denyForAnHour)
		c.Decide(t.Context(), r, func(context.Context, Request) Decision {
			return Decision{Outcome: Allowed, Quota: client.Quota{Limit: 5, Remaining: remaining}}
		})
		if got := c.Get(r); got.Count != 0 || (got.ID == denied.ID) != wantSame {
			t.Errorf("%d remaining: got %+v after %+v, want 0 and same ID %t",
				remaining, got, denied, wantSame)
		}
	}
}

// TestExpiryChangesDenialsID: the count of a block without an end expires at once. A caller took
// its denial for refunded, and so refunded an admitted request for each blocked one.
func TestExpiryChangesDenialsID(t *testing.T) {
	c, r := NewDenialCounter(), Request{Budget: "b"}
	block := func(context.Context, Request) Decision { return Decision{Outcome: Denied} }
	_, first := c.Decide(t.Context(), r, block)
	expired := c.decrement(c.accountHash(r))
	_, second := c.Decide(t.Context(), r, block)
	if expired != (Denials{}) || second.ID == first.ID {
		t.Errorf("got %+v and %+v after %+v, want no count and a new ID", expired, second, first)
	}
}

func TestSlowAdmissionKeepsLaterDenials(t *testing.T) {
	c, r := NewDenialCounter(), Request{Budget: "b"}
	c.Decide(t.Context(), r, func(ctx context.Context, r Request) Decision {
		c.Decide(ctx, r, denyForAnHour)
		return Decision{Outcome: Allowed}
	})
	if got := c.Get(r).Count; got != 1 {
		t.Errorf("got %d denials, want 1", got)
	}
}
