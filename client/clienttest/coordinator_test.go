package clienttest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func requests(name string, amount budget.Credits) budget.Budget {
	return budget.Budget{Name: name, Limits: []budget.Limit{
		{Metric: "requests", Amount: amount, Per: time.Minute},
	}}
}

func open(t *testing.T, c *client.Client, name string) *client.Limiter {
	t.Helper()
	l, err := c.Limiter(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func want(t *testing.T, d client.Decision, v client.Verdict) {
	t.Helper()
	if d.Verdict != v {
		t.Fatalf("got %v (%v), want %v", d.Verdict, d.Err(), v)
	}
}

// everywhere runs a test in real time, and in a bubble.
func everywhere(t *testing.T, test func(t *testing.T)) {
	t.Run("real time", test)
	t.Run("a bubble", func(t *testing.T) { synctest.Test(t, test) })
}

func TestALimitersLife(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		start := time.Now()
		c := NewCoordinator(requests("api", 100))
		defer c.Close()
		l := open(t, c.Client(), "api")
		want(t, l.Allow(), client.Allowed)
		c.Exhaust("api")
		d := l.Allow()
		want(t, d, client.Denied)
		if d.RetryAfter > time.Minute || d.RetryAfter < time.Minute-time.Since(start) {
			t.Errorf("retry after %s, want the rest of the minute", d.RetryAfter)
		}
		c.Advance(d.RetryAfter)
		want(t, l.Allow(), client.Allowed)
		c.Stop()
		c.Advance(2 * time.Minute)
		want(t, l.Allow(), client.Unavailable)
		c.Start()
		want(t, l.Allow(), client.Allowed)
	})
}

func TestSlotsAreKeptAndLost(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		c := NewCoordinator(budget.Budget{Name: "jobs", Limits: []budget.Limit{
			{Metric: "jobs", Kind: budget.KindSlots, Amount: 1, Per: 30 * time.Second},
		}})
		defer c.Close()
		slot, err := open(t, c.Client(), "jobs").AcquireSlot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c.Advance(time.Hour)
		if err := slot.Err(); err != nil {
			t.Errorf("after an hour: %v", err)
		}
		c.Stop()
		c.Advance(30 * time.Second)
		if err := slot.Err(); !errors.Is(err, client.ErrSlotLost) {
			t.Errorf("without a coordinator: %v", err)
		}
		<-slot.Lost()
		c.Start() // or Close waits for its timeout
	})
}

func TestWhoWaitsIsServedInTheNextWindow(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		c := NewCoordinator(requests("api", 5))
		defer c.Close()
		l := open(t, c.Client(), "api")
		c.Exhaust("api")
		served := make(chan error, 1)
		go func() { served <- l.Wait(context.Background(), 3) }()
		for l.Status().Waiting == 0 {
			pass(time.Millisecond)
		}
		c.Advance(time.Minute)
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// pass lets d pass.
func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble it takes no real time
}

// TestExhaustWhileALeaseIsOnItsWay: a lease that was granted before Exhaust, and came after it, was
// admitted from.
func TestExhaustWhileALeaseIsOnItsWay(t *testing.T) {
	c := NewCoordinator(requests("api", 1000))
	defer c.Close()
	l := open(t, c.Client(), "api")
	for range 50 {
		for range 20 { // so many that the limiter asks for more
			l.Allow()
		}
		c.Exhaust("api")
		want(t, l.Allow(), client.Denied)
		c.Advance(time.Minute)
	}
}
