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
		list := func(process string, timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			ctx = metadata.AppendToOutgoingContext(ctx, wire.ProcessHeader, process)
			_, err := c.budgets.ListBudgets(ctx, &leasedv1.ListBudgetsRequest{})
			return err
		}
		if err := list(other, time.Millisecond); err != nil {
			t.Fatal(err)
		}
		var lists sync.WaitGroup
		var served atomic.Int64
		for range 64 {
			lists.Go(func() {
				if err := list("busy", time.Second); err == nil {
					served.Add(1)
				} else if reasonOf(err) != wire.ReasonTooFast {
					t.Errorf("got %v, want %s", err, wire.ReasonTooFast)
				}
			})
		}
		synctest.Wait()
		if err := list(other, time.Millisecond); err != nil {
			t.Errorf("another client: %v", err)
		}
		if list("busy", time.Millisecond) == nil { // a timeout is not counted as a rejection
			t.Error("a list bypassed the rate limit")
		}
		lists.Wait()
		if got, rejected := served.Load(), s.Refused()["rate"]; got != 22 || rejected != 42 {
			t.Errorf("%d lists were served and %d rejected, want 22 and 42", got, rejected)
		}
		if err := list("busy", 75*time.Millisecond); err != nil {
			t.Errorf("rejected lists were charged: %v", err)
		}
	})
}

func TestAllowList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, busy := newRates(MaxCalls), Caller{Process: "busy"}
		check := func(name string, c Caller, want int) {
			got := 0
			for got < 100 && r.allowList(c, fsm.MaxBudgets) {
				got++
			}
			if got != want {
				t.Errorf("%s: %d of 100 lists are allowed, want %d", name, got, want)
			}
		}
		check("the only client", busy, 100)
		r.crowded.Store(int64(time.Hour))
		check("the node itself", Caller{}, 100)
		check("beside other clients", busy, 2)
		<-time.After(100 * time.Millisecond)
		check("after 100 ms", busy, 1)
		<-time.After(time.Minute)
		check("after a minute", busy, 2)
	})
}
