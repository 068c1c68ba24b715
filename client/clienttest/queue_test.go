package clienttest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// The waiters of several processes are served in the order of their arrival, also when Advance
// moves the clock and no timer fires.
func TestAdvanceServesWaitersInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCoordinator(requests("api", 1))
		defer c.Close()
		limiters := []*client.Limiter{open(t, c.Client(), "api"), open(t, c.Client(), "api"),
			open(t, c.Client(), "api")}
		c.Exhaust("api")
		served := make(chan int, len(limiters))
		order := []int{2, 0, 1}
		for _, i := range order {
			go func() {
				if err := limiters[i].Wait(t.Context(), 1); err != nil {
					t.Error(err)
				}
				served <- i
			}()
			time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
		}
		for _, want := range order {
			c.Advance(time.Minute)
			synctest.Wait()
			if len(served) != 1 {
				t.Fatalf("%d waiters were served in one window, want 1", len(served))
			}
			if got := <-served; got != want {
				t.Errorf("process %d was served, want %d", got, want)
			}
		}
	})
}

func TestRepeatedDenialsNeedNoCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCoordinator(budget.Budget{Name: "api", Keyed: true, Limits: requests("", 5).Limits})
		defer c.Close()
		keys, err := c.Client().Keyed(t.Context(), "api")
		if err != nil {
			t.Fatal(err)
		}
		c.Exhaust("api", "alice")
		before := c.Commands()
		for range 50 {
			d, err := keys.For("alice").Decide(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			want(t, d, client.Denied)
			time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
		}
		if n := c.Commands() - before; n > 2 {
			t.Errorf("50 denials took %d commands, want at most 2", n)
		}
	})
}
