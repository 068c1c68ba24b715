package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/fake"
)

// An error says once that it is of leased, and once which budget it is about.
func TestErrorsNameTheBudgetOnce(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10))
		l := open(t, c, "llm")
		if err := l.Wait(t.Context(), 10); err != nil {
			t.Fatal(err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, unknown := c.Limiter(t.Context(), "llm.none")
		_, keyed := c.Keyed(t.Context(), "llm")
		_, ofEnded := l.Decide(ended, 1)
		for _, err := range []error{
			l.AllowN(11).Err(), l.AllowN(-1).Err(), l.AllowCost(Cost{"nonsense": 1}).Err(),
			l.Wait(within(t, time.Second), 1), l.Allow().Err(), ofEnded, unknown, keyed,
			c.Admin().DeleteBudget(t.Context(), "llm.none"),
			Decision{Verdict: Pending, Decider: l.by}.Err(),
			Decision{Verdict: Unavailable, Decider: l.by}.Err(),
		} {
			text := err.Error()
			if !strings.HasPrefix(text, "leased: ") || strings.Count(text, "leased: ") != 1 ||
				strings.Count(text, `"llm`) != 1 {
				t.Errorf("got %s", text)
			}
			t.Log(text)
		}
	})
}

// Whoever forgets to open something gets an answer that says so, and no panic.
func TestZeroValues(t *testing.T) {
	ctx := t.Context()
	var (
		c    Client
		l    Limiter
		k    KeyedLimiter
		key  Key
		slot Slot
		d    Decision
	)
	_, one := c.Limiter(ctx, "llm")
	_, all := c.Keyed(ctx, "llm")
	_, read := c.Admin().GetBudget(ctx, "llm", "")
	_, status := c.Admin().Status(ctx, "a:1")
	_, acquired := l.AcquireSlot(ctx)
	_, tried := l.TrySlot()
	decided, err := l.Decide(ctx, 1)
	for i, err := range []error{
		one, all, read, status, acquired, tried.Err(), decided.Err(), errors.Join(err, ErrClosed),
		l.Allow().Err(), l.AllowCost(Cost{"a": 1}).Err(), l.Wait(ctx, 1), k.For("a").AllowN(1).Err(),
		k.For("a").Wait(ctx, 1), key.Allow().Err(), key.Wait(ctx, 1), k.For("a").AllowCost(nil).Err(),
	} {
		if !errors.Is(err, ErrClosed) {
			t.Errorf("%d: got %v, want ErrClosed", i, err)
		}
	}
	for i, err := range []error{c.Close(ctx), l.Close(ctx), k.Close(ctx)} {
		if err != nil {
			t.Errorf("%d: closing what is not open: %v", i, err)
		}
	}
	slot.Release()
	wantErr(t, slot.Err(), ErrSlotLost)
	<-slot.Lost()
	if k.For("a").Status().Budget != "" || l.Status().Budget != "" || k.Status().Keys != 0 ||
		key.Status().Budget != "" || c.Calls() != (CallCounters{}) {
		t.Error("a zero value has a status")
	}
	if d.Allowed() || d.Err() == nil || errors.Is(d.Err(), ErrClosed) {
		t.Errorf("a zero decision is %v", d.Err())
	}
}
