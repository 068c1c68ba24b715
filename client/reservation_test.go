package client

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

// reserve returns a reservation of n tokens, or fails the test.
func reserve(t testing.TB, l *Limiter, n int64) *Reservation {
	t.Helper()
	r, err := l.Reserve(within(t, time.Second), Cost{"tokens": n})
	if err != nil {
		t.Fatalf("reserve %d: %v", n, err)
	}
	return r
}

// settle settles with n tokens used, or fails the test.
func settle(t testing.TB, r *Reservation, n int64) {
	t.Helper()
	if err := r.Settle(Cost{"tokens": n}); err != nil {
		t.Fatalf("settle %d: %v", n, err)
	}
}

func TestReservationsDrainABudgetExactly(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("tokens", 1000))
		l := open(t, c, "llm")
		for left := int64(1000); left > 0; left -= 10 { // each reserves what it may need, and uses 10
			settle(t, reserve(t, l, min(left, 100)), 10)
		}
		_, err := l.TryReserve(within(t, time.Second), Cost{"tokens": 1})
		wantErr(t, err, ErrDenied)
	})
}

func TestOnlyTheFirstSettlementCounts(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("tokens", 100))
		l := open(t, c, "llm")
		r := reserve(t, l, 100)
		var settling sync.WaitGroup
		var mu sync.Mutex
		first := 0
		for range 32 {
			settling.Go(func() {
				err := r.Settle(Cost{"tokens": 40})
				mu.Lock()
				defer mu.Unlock()
				if err == nil {
					first++
				} else if !errors.Is(err, ErrSettled) {
					t.Errorf("got %v, want ErrSettled", err)
				}
			})
		}
		settling.Wait()
		r.Cancel()
		if first != 1 {
			t.Errorf("%d settlements counted, want 1", first)
		}
		settle(t, reserve(t, l, 60), 60)
		_, err := l.TryReserve(within(t, time.Second), Cost{"tokens": 1})
		wantErr(t, err, ErrDenied)
	})
}

func TestRefundsAreThereForOthersWithinASecond(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("tokens", 1000))
		l, other := open(t, c, "llm"), open(t, newClient(t, f), "llm")
		r := reserve(t, l, 900) // and not 1000: the other has one from the start
		_, err := other.TryReserve(within(t, time.Second), Cost{"tokens": 500})
		wantErr(t, err, ErrDenied)
		settle(t, r, 100)
		pass(time.Second)
		if used := f.Used("llm", "", 0); used > 120 {
			t.Errorf("a second after the settlement %d tokens are charged, want 100, and 20 that the "+
				"other has ready", used)
		}
	})
}

func TestDebtIsRepaidByTheNextWindow(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("tokens", 100))
		l := open(t, c, "llm")
		settle(t, reserve(t, l, 80), 150) // 70 more, of which 20 were left
		_, err := l.TryReserve(within(t, time.Second), Cost{"tokens": 1})
		wantErr(t, err, ErrDenied)
		f.ExpireSessions() // a new session does not forgive it
		pass(time.Minute - time.Since(f.Born))
		pass(time.Second)
		settle(t, reserve(t, l, 50), 50)
		_, err = l.TryReserve(within(t, time.Second), Cost{"tokens": 1})
		wantErr(t, err, ErrDenied)
		settle(t, func() *Reservation {
			pass(time.Minute)
			return reserve(t, l, 1)
		}(), 1e9) // absurd: it costs a window, and no more
		pass(2 * time.Minute)
		settle(t, reserve(t, l, 100), 0)
	})
}

func TestUnsettledReservationsCountAsUsed(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		limit := perMinute("tokens", 100)
		limit.Per = time.Hour
		f.Put("llm", limit)
		l := open(t, c, "llm", ReservationLifetime(time.Minute))
		r := reserve(t, l, 60)
		pass(time.Minute + time.Millisecond)
		synctest.Wait()
		if open := l.reservations.count.Load(); open != 0 {
			t.Errorf("%d reservations are open after their lifetime", open)
		}
		wantErr(t, r.Settle(Cost{"tokens": 10}), ErrExpired)
		wantErr(t, r.Settle(Cost{"tokens": 10}), ErrSettled)
		settle(t, reserve(t, l, 40), 40)
		_, err := l.TryReserve(within(t, time.Second), Cost{"tokens": 1})
		wantErr(t, err, ErrDenied)
	})
}

func TestReservationHoldsItsSlot(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("jobs", budget.Limit{
			Metric: "jobs", Kind: budget.KindSlots, Amount: 1, Per: 30 * time.Second,
		})
		l := open(t, c, "jobs")
		r, err := l.Reserve(within(t, time.Second), Cost{"jobs": 1})
		if err != nil {
			t.Fatal(err)
		}
		pass(5 * time.Minute) // kept by heartbeats
		_, err = l.TryReserve(within(t, time.Second), Cost{"jobs": 1})
		wantErr(t, err, ErrDenied)
		if err := r.Settle(nil); err != nil {
			t.Fatal(err)
		}
		if _, err = l.Reserve(within(t, time.Second), Cost{"jobs": 1}); err != nil {
			t.Fatal(err)
		}
	})
}

func TestDoSettlesWhatWasUsed(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 10), perMinute("tokens", 100))
		l := open(t, c, "llm")
		failed := errors.New("upstream failed")
		err := l.Do(context.Background(), Cost{"requests": 1, "tokens": 100},
			func(context.Context) (Cost, error) { return Cost{"tokens": 30}, failed })
		wantErr(t, err, failed)
		err = l.Do(context.Background(), Cost{"requests": 9, "tokens": 70},
			func(context.Context) (Cost, error) { return nil, nil })
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Record(Cost{"tokens": 5}); err != nil {
			t.Fatal(err)
		}
		_, err = l.TryReserve(within(t, time.Second), Cost{"requests": 1})
		wantErr(t, err, ErrDenied)
	})
}

// TestReservationsShareNoHolding: a settled reservation leaves its holding to the next one, and
// must not give back what that has taken. One that is overdue keeps its own until it is settled.
func TestReservationsShareNoHolding(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		limit := perMinute("tokens", 100)
		limit.Per = time.Hour
		f.Put("llm", limit)
		l := open(t, c, "llm", ReservationLifetime(time.Minute))
		overdue := reserve(t, l, 30)
		pass(time.Minute + time.Millisecond)
		synctest.Wait()
		settled := reserve(t, l, 20)
		settle(t, settled, 0)
		next := reserve(t, l, 10)
		wantErr(t, settled.Settle(Cost{"tokens": 0}), ErrSettled)
		wantErr(t, overdue.Settle(Cost{"tokens": 0}), ErrExpired)
		settle(t, next, 10)
		settle(t, reserve(t, l, 60), 60)
		_, err := l.TryReserve(within(t, time.Second), Cost{"tokens": 1})
		wantErr(t, err, ErrDenied)
	})
}
