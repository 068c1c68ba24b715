package overload

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
)

func TestGate(t *testing.T) {
	g := NewGate(1)
	if first, second := g.Enter(), g.Enter(); !first || second || g.InFlight() != 2 {
		t.Errorf("got %t and %t with %d in flight", first, second, g.InFlight())
	}
	g.Leave()
	if g.Leave(); !g.Enter() {
		t.Error("a request may not block at an empty gate")
	}
}

func TestWaitingCancelsANonBlockingContext(t *testing.T) {
	ctx := NonBlocking(t.Context())
	if ctx.Err() != nil || Shed(ctx) || !IsNonBlocking(ctx) || IsNonBlocking(t.Context()) {
		t.Fatalf("before any wait: %v", ctx.Err())
	}
	derived, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	<-derived.Done()
	for _, c := range []context.Context{ctx, derived} {
		if !Shed(c) || !errors.Is(c.Err(), client.ErrOverloaded) ||
			!errors.Is(c.Err(), context.Canceled) {
			t.Errorf("got %v", c.Err())
		}
	}
}
