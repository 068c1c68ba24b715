package client_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

// held runs a test in a bubble with a coordinator of one budget, "llm" with 100 tokens a minute.
func held(t *testing.T, test func(t *testing.T, c *clienttest.Coordinator)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{
			{Metric: "tokens", Amount: 100, Per: time.Minute},
		}})
		defer c.Close()
		test(t, c)
	})
}

// afterCall has f see each call once it was decided, and change its outcome.
func afterCall(f func(method string, err error) error) client.Option {
	return client.WithDialOptions(grpc.WithChainUnaryInterceptor(func(ctx context.Context,
		method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
		opts ...grpc.CallOption,
	) error {
		return f(method, invoke(ctx, method, req, reply, cc, opts...))
	}))
}

// TestReserveOfABlockedLimit says that it is blocked, and not that it is used up.
func TestReserveOfABlockedLimit(t *testing.T) {
	held(t, func(t *testing.T, c *clienttest.Coordinator) {
		c.Put(budget.Budget{Name: "llm", Limits: []budget.Limit{
			{Metric: "tokens", Per: time.Minute, Blocked: true},
		}})
		_, err := c.Client().Reservations().TryReserve(t.Context(), client.NewReservationID(), "llm",
			client.Cost{"tokens": 1})
		if !errors.Is(err, client.ErrBlocked) || !errors.Is(err, client.ErrDenied) {
			t.Errorf("got %v, want it blocked", err)
		}
	})
}

// TestHeldReservation: every other answer is lost. Still a reservation is charged once, and settled
// once, by another process.
func TestHeldReservation(t *testing.T) {
	held(t, func(t *testing.T, c *clienttest.Coordinator) {
		ctx := t.Context()
		var calls atomic.Int64
		lossy := afterCall(func(_ string, err error) error {
			if calls.Add(1)%2 == 1 {
				return status.Error(codes.Unavailable, "lost")
			}
			return err
		})
		id := client.NewReservationID()
		first, second := c.Client(lossy).Reservations(), c.Client(lossy).Reservations()
		r, err := first.Reserve(ctx, id, "llm", client.Cost{"tokens": 60})
		if err != nil || r.State != client.ReservationOpen || r.BeginWithin() < 58*time.Second {
			t.Fatalf("got %+v, %v", r, err)
		}
		_, err = first.TryReserve(ctx, client.NewReservationID(), "llm", client.Cost{"tokens": 41})
		if denied, ok := errors.AsType[*client.DeniedError](err); !ok || denied.Left != 40 {
			t.Errorf("got %v, want it denied with 40 left", err)
		}
		for range 2 {
			if r, err = second.Settle(ctx, id, client.Cost{"tokens": 10}); err != nil {
				t.Fatal(err)
			}
		}
		if r.Used["tokens"] != 10 || r.BeginWithin() != 0 {
			t.Errorf("got %+v, want 10 used", r)
		}
		if err := first.Cancel(ctx, id); !errors.Is(err, client.ErrSettled) {
			t.Errorf("canceled after it was settled: %v", err)
		}
		if _, err := first.Reserve(ctx, id, "llm", client.Cost{"tokens": 60}); !errors.Is(err,
			client.ErrSettled) {
			t.Errorf("reserved again after it was settled: %v", err)
		}
		left, err := c.Client().Admin().GetBudget(ctx, "llm", "")
		if err != nil || left.Limits[0].Left != 90 {
			t.Errorf("got %+v, %v, want 90 left", left, err)
		}
		got, err := first.Get(ctx, id)
		if err != nil || got.State != client.ReservationSettled || got.Cost["tokens"] != 60 {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}

// TestReplace: what was reserved for gets the id that others know it by only when it has begun.
// Every other answer is lost. Nobody else gets the credits, and whoever sees the end settles.
func TestReplace(t *testing.T) {
	held(t, func(t *testing.T, c *clienttest.Coordinator) {
		ctx, cost := t.Context(), client.Cost{"tokens": 60}
		var calls atomic.Int64
		first := c.Client(afterCall(func(_ string, err error) error {
			if calls.Add(1)%2 == 1 {
				return status.Error(codes.Unavailable, "lost")
			}
			return err
		})).Reservations()
		other := c.Client().Reservations()
		draft, job := client.NewReservationID(), client.NewReservationID()
		if _, err := first.Reserve(ctx, draft, "llm", cost); err != nil {
			t.Fatal(err)
		}
		_, err := other.Replace(ctx, draft, job, "llm", client.Cost{"tokens": 101})
		if is, _ := other.Get(ctx, draft); !errors.Is(err, client.ErrTooLarge) || is == nil ||
			is.State != client.ReservationOpen {
			t.Fatalf("a replacement that is too large got %v, and left %+v", err, is)
		}
		for _, r := range []client.Reservations{first, other} {
			if is, err := r.Replace(ctx, draft, job, "llm", cost); err != nil || is.Cost["tokens"] != 60 {
				t.Fatalf("got %+v, %v", is, err)
			}
		}
		_, err = other.TryReserve(ctx, client.NewReservationID(), "llm", client.Cost{"tokens": 41})
		if denied, ok := errors.AsType[*client.DeniedError](err); !ok || denied.Left != 40 {
			t.Errorf("got %v, want it denied with 40 left", err)
		}
		if err := other.Cancel(ctx, job); err != nil {
			t.Error(err)
		}
		if _, err := first.Replace(ctx, draft, job, "llm", cost); !errors.Is(err, client.ErrSettled) {
			t.Errorf("counted again behind its end: %v", err)
		}
		_, err = other.Replace(ctx, draft, client.NewReservationID(), "llm", client.Cost{"tokens": 101})
		if !errors.Is(err, client.ErrTooLarge) {
			t.Errorf("got %v", err)
		}
	})
}

// TestReserveWaits: Reserve waits for the next window, and its context ends that.
func TestReserveWaits(t *testing.T) {
	held(t, func(t *testing.T, c *clienttest.Coordinator) {
		r := c.Client().Reservations()
		began := time.Now()
		for range 2 {
			if _, err := r.Reserve(t.Context(), client.NewReservationID(), "llm",
				client.Cost{"tokens": 60}); err != nil {
				t.Fatal(err)
			}
		}
		if waited := time.Since(began); waited < 59*time.Second || waited > 62*time.Second {
			t.Errorf("waited for %s, want a minute", waited)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := r.Reserve(ctx, client.NewReservationID(), "llm", client.Cost{"tokens": 60})
		if !errors.Is(err, client.ErrDenied) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}

// TestReserveComesTooLate: the window is over when the answer arrives, so that the call would begin
// in the next one. It is charged to that.
func TestReserveComesTooLate(t *testing.T) {
	held(t, func(t *testing.T, c *clienttest.Coordinator) {
		late := true
		slow := afterCall(func(_ string, err error) error {
			if late {
				late = false
				time.Sleep(time.Minute) //nolint:forbidigo // in a bubble
			}
			return err
		})
		r, err := c.Client(slow, client.WithCallTimeout(time.Hour)).Reservations().Reserve(t.Context(),
			client.NewReservationID(), "llm", client.Cost{"tokens": 60})
		if err != nil || r.BeginWithin() == 0 {
			t.Fatalf("got %+v, %v", r, err)
		}
		got, err := c.Client().Admin().GetBudget(t.Context(), "llm", "")
		if err != nil || got.Limits[0].Window != 1 || got.Limits[0].Left != 40 {
			t.Errorf("got %+v, %v, want 40 left of the second window", got, err)
		}
	})
}

// TestRefusedReservations: what a caller is told that reserves nonsense.
func TestRefusedReservations(t *testing.T) {
	held(t, func(t *testing.T, c *clienttest.Coordinator) {
		r, id := c.Client().Reservations(), client.NewReservationID()
		for name, test := range map[string]struct {
			id     client.ReservationID
			budget string
			cost   client.Cost
			option client.LimiterOption
			err    error
			text   string
		}{
			"id": {"x", "llm", client.Cost{"tokens": 1}, client.WithKey(""), client.ErrInvalid,
				`leased: reserve from budget "llm": invalid argument: reservation id: has 1 characters, ` +
					`must be 32 hex digits`},
			"budget": {id, "none", client.Cost{"tokens": 1}, client.WithKey(""), client.ErrUnknownBudget,
				`leased: reserve from budget "none": unknown budget`},
			"metric": {id, "llm", client.Cost{"money": 1}, client.WithKey(""), client.ErrInvalid,
				`leased: reserve from budget "llm": invalid argument: cost: "money" is no metric of budget ` +
					`"llm", which has tokens`},
			"amount": {id, "llm", client.Cost{"tokens": 101}, client.WithKey(""), client.ErrTooLarge,
				`leased: budget "llm": cost 101 exceeds the limit of 100 tokens per 1m`},
			"lifetime": {id, "llm", client.Cost{"tokens": 1}, client.ReservationLifetime(25 * time.Hour),
				client.ErrInvalid, `leased: reserve from budget "llm": invalid argument: lifetime: is 1d1h, ` +
					`must be in 1s..1d`},
		} {
			_, err := r.Reserve(t.Context(), test.id, test.budget, test.cost, test.option)
			if !errors.Is(err, test.err) || err.Error() != test.text {
				t.Errorf("%s: got %v\nwant %s", name, err, test.text)
			}
		}
		if _, err := r.Settle(t.Context(), id, nil); !errors.Is(err, client.ErrUnknownReservation) {
			t.Errorf("got %v", err)
		}
	})
}

// A reservation's lease ended with a tenth of a sliding window or a sixteenth of a bucket's fill
// time, so with a longer round trip every response came too late to start the work.
func TestDurableReservationOutlastsTheRoundTrip(t *testing.T) {
	const rtt = 150 * time.Millisecond
	for _, kind := range []string{"sliding", "bucket"} {
		fields := "limits: [{metric: requests, kind: " + kind + ", amount: 10, per: 1s}]"
		withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
			far := c.Client(afterCall(func(_ string, err error) error {
				pass(rtt)
				return err
			})).Reservations()
			for i, most := range []time.Duration{3 * rtt, rtt, rtt} { // the first measures the round trip
				ctx, cancel := context.WithTimeout(t.Context(), most+time.Millisecond)
				r, err := far.TryReserve(ctx, client.NewReservationID(), "b", client.Cost{"requests": 1})
				cancel()
				if err != nil || r.BeginWithin() <= 0 {
					t.Fatalf("%s, reservation %d: got %+v, %v", kind, i, r, err)
				}
			}
		})
	}
}

func TestCanceledDurableReservationsDoNotDrainABucket(t *testing.T) {
	const fields = "limits: [{metric: failures, kind: bucket, amount: 5, per: 1m}]"
	withBudget(t, fields, func(t *testing.T, c *clienttest.Coordinator) {
		reservations := c.Client().Reservations()
		for i := range 10 {
			id := client.NewReservationID()
			_, err := reservations.TryReserve(t.Context(), id, "b", client.Cost{"failures": 5})
			pass(5 * time.Second)
			if err := errors.Join(err, reservations.Cancel(t.Context(), id)); err != nil {
				t.Fatalf("attempt %d: %v", i, err)
			}
		}
	})
}
