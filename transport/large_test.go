package transport

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// viewed counts how often its state is read. Entries wait for each of these.
type viewed struct {
	*fakeNode
	times atomic.Int64
}

func (v *viewed) View(read func(*fsm.State)) {
	v.times.Add(1)
	v.fakeNode.View(read)
}

// TestListsLetOthersIn: programs that listed a thousand budgets in a loop once kept the state to
// themselves for many milliseconds, and the processors as well. Now a list reads a few budgets at a
// time, and lists and backups are made one after the other.
func TestListsLetOthersIn(t *testing.T) {
	node := &viewed{fakeNode: newFakeNode()}
	s, err := New(Config{Coordinator: node, Cluster: node, DriftPPM: 1})
	if err != nil {
		t.Fatal(err)
	}
	c, _ := serveOn(t, s)
	var want []string
	for i := range 2*listedAtOnce + 1 {
		want = append(want, fmt.Sprintf("b%03d", i))
		putBudget(t, c, want[i], 100)
	}
	before := node.times.Load()
	list, err := c.budgets.ListBudgets(t.Context(), &leasedv1.ListBudgetsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if times := node.times.Load() - before; times < 4 {
		t.Errorf("%d budgets were read in %d steps, want at least 4", len(want), times)
	}
	var got []string
	for _, b := range list.GetBudgets() {
		got = append(got, b.GetBudget().GetName())
	}
	if !slices.Equal(got, want) {
		t.Errorf("listed %v, want %v", got, want)
	}

	done, err := s.beginLarge(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	soon, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := s.beginLarge(soon); reasonOf(err) != wire.ReasonOverloaded {
		t.Errorf("two large reads at a time: got %v, want %s", err, wire.ReasonOverloaded)
	}
	done()
	if _, err := c.budgets.ListBudgets(t.Context(), &leasedv1.ListBudgetsRequest{}); err != nil {
		t.Errorf("after the other one was done: %v", err)
	}
}

// Concurrent lists once shared one pause, so a client could multiply its pace.
func TestConcurrentListsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode()
		s, err := New(Config{Coordinator: node, Cluster: node})
		if err != nil {
			t.Fatal(err)
		}
		c, _ := serveOn(t, s)
		for i := range 500 { // 50 ms per list
			putBudget(t, c, fmt.Sprint("b", i), 100)
		}
		other := "other"
		for s.rates.cell(Caller{Process: other}) == s.rates.cell(Caller{Process: "busy"}) {
			other += "+"
		}
		list := func(process string, want time.Duration) {
			ctx := metadata.AppendToOutgoingContext(t.Context(), wire.ProcessHeader, process)
			start := time.Now()
			_, err := c.budgets.ListBudgets(ctx, &leasedv1.ListBudgetsRequest{})
			if got := time.Since(start); err != nil || got != want {
				t.Errorf("%s: got %v after %s, want a list after %s", process, err, got, want)
			}
		}
		list(other, 0)
		var lists sync.WaitGroup
		for _, ms := range []time.Duration{0, 0, 0, 50, 100, 150} {
			lists.Go(func() { list("busy", ms*time.Millisecond) })
			synctest.Wait()
		}
		list(other, 0)
		lists.Wait()
	})
}

func TestListDelayIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, busy := newRates(MaxCalls), Caller{Process: "busy"}
		delayOfLast := func(c Caller, lists int) (delay time.Duration) {
			for range lists {
				delay = r.listDelay(c, fsm.MaxBudgets)
			}
			return delay
		}
		if got := delayOfLast(busy, 100); got != 0 {
			t.Errorf("the only client waits %s, want 0", got)
		}
		r.crowded.Store(int64(time.Hour))
		if got := delayOfLast(Caller{}, 100); got != 0 {
			t.Errorf("the node itself waits %s, want 0", got)
		}
		for i, want := range []time.Duration{0, 0, maxListTime, maxListTime} {
			if got := delayOfLast(busy, 1); got != want {
				t.Errorf("sequential list %d waits %s, want %s", i, got, want)
			}
			<-time.After(want)
		}
		if got := delayOfLast(busy, 100); got != maxListDelay {
			t.Errorf("the last of 100 concurrent lists waits %s, want %s", got, maxListDelay)
		}
		<-time.After(maxListDelay + maxListTime)
		if got := delayOfLast(busy, 1); got != 0 {
			t.Errorf("a list after a rest waits %s, want 0", got)
		}
	})
}
