package client_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/test/tier"
)

// TestBucketGetsRefunds: 20 callers reserve 4,596 tokens at a time of a bucket that fills in 6 s.
// Refunded credits used to stay on their old lease, which ended before the next reservation did.
func TestBucketGetsRefunds(t *testing.T) {
	tier.Long(t)
	const reserved, warmUp, measured = 4596, 6 * time.Second, 24 * time.Second
	limit := budget.Limit{Metric: "tokens", Kind: budget.KindBucket, Amount: 100_000, Burst: 50_000,
		Per: 12 * time.Second}
	for _, tt := range []struct {
		mode      budget.Mode
		processes int
		used      int64
		latency   time.Duration // on average
		least     int64         // percent of the limit
	}{
		{budget.ModeLeased, 1, 800, 2 * time.Second, 50},
		{budget.ModeStrict, 4, 800, 2 * time.Second, 50},
		{budget.ModeLeased, 1, 800, time.Second / 2, 80},
		{budget.ModeLeased, 1, reserved, 8 * time.Second, 90}, // the leases end first
	} {
		synctest.Test(t, func(t *testing.T) {
			b := budget.Budget{Name: "llm", Limits: []budget.Limit{limit}}
			b.Mode = tt.mode
			c := clienttest.NewCoordinator(b)
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), warmUp+measured)
			defer cancel()
			var callers sync.WaitGroup
			var used atomic.Int64
			start := time.Now()
			for p := range tt.processes {
				l, err := c.Client().Limiter(ctx, "llm")
				if err != nil {
					t.Fatal(err)
				}
				for i := range 20 / tt.processes {
					random := rand.New(rand.NewPCG(uint64(p), uint64(i)))
					call := func(context.Context) (client.Cost, error) {
						if time.Since(start) >= warmUp {
							used.Add(tt.used)
						}
						pass(tt.latency/2 + time.Duration(random.Int64N(int64(tt.latency))))
						return client.Cost{"tokens": tt.used}, nil
					}
					callers.Go(func() {
						for ctx.Err() == nil {
							_ = l.Do(ctx, client.Cost{"tokens": reserved}, call) // fails at the deadline
						}
					})
				}
			}
			callers.Wait()
			got := 100 * used.Load() / (int64(limit.Amount) * int64(measured/limit.Per))
			if t.Logf("%+v: %d %%, %d commands", tt, got, c.Commands()); got < tt.least || got > 125 {
				t.Errorf("got %d %% of the limit, want %d to 125", got, tt.least)
			}
		})
	}
}

// refundCase is a way in which one process refunds credits, and another one wants them.
type refundCase struct {
	limit          budget.Limit
	mode           budget.Mode
	keyed          bool
	refunder, next string
}

// TestRefundsReachOthersWithinASecond: a process reserves 900 of 1,000 tokens for a while and uses
// 100, while another one needs 500.
func TestRefundsReachOthersWithinASecond(t *testing.T) {
	tier.Long(t)
	var cases []refundCase
	for _, limit := range []budget.Limit{{Per: time.Hour}, {Align: budget.AlignMonth},
		{Kind: budget.KindSliding, Per: time.Hour}, {Kind: budget.KindBucket, Per: time.Hour}} {
		limit.Metric, limit.Amount = "tokens", 1000
		for _, mode := range []budget.Mode{budget.ModeLeased, budget.ModeStrict} {
			for _, keyed := range []bool{false, true} {
				for _, refunder := range []string{"idle", "quick", "busy", "durable"} {
					if mode == budget.ModeStrict && refunder == "durable" { // which no mode affects
						continue
					}
					for _, next := range []string{"Reserve", "TryReserve", "Allow", "durable"} {
						if !keyed || next != "Allow" { // a key that never reserves caches denials for longer
							cases = append(cases, refundCase{limit, mode, keyed, refunder, next})
						}
					}
				}
			}
		}
	}
	for _, tt := range cases {
		var err error
		synctest.Test(t, func(t *testing.T) { err = tt.run(t.Context()) })
		if err != nil {
			t.Errorf("%s%s, %s, keyed %t, %s refunds to %s: %v",
				tt.limit.Kind, tt.limit.Align, tt.mode, tt.keyed, tt.refunder, tt.next, err)
		}
	}
}

// reserver has the methods that client.Limiter and client.Key share.
type reserver interface {
	Reserve(context.Context, client.Cost) (*client.Reservation, error)
	TryReserve(context.Context, client.Cost) (*client.Reservation, error)
	AllowN(int64) client.Decision
	Reservations() client.Reservations
}

func (tt refundCase) open(ctx context.Context, c *client.Client) (reserver, error) {
	if !tt.keyed {
		return c.Limiter(ctx, "llm")
	}
	k, err := c.Keyed(ctx, "llm")
	if err != nil {
		return nil, err
	}
	return k.For("k"), nil
}

func (tt refundCase) account() []client.LimiterOption {
	if tt.keyed {
		return []client.LimiterOption{client.WithKey("k")}
	}
	return nil
}

func (tt refundCase) run(ctx context.Context) error {
	b := budget.Budget{Name: "llm", Keyed: tt.keyed, Limits: []budget.Limit{tt.limit}}
	b.Mode = tt.mode
	c := clienttest.NewCoordinator(b)
	defer c.Close()
	var callers sync.WaitGroup
	defer callers.Wait()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	first, err := tt.open(ctx, c.Client())
	if err != nil {
		return err
	}
	second, err := tt.open(ctx, c.Client())
	if err != nil {
		return err
	}
	settle, err := tt.reserve(ctx, first)
	if err != nil {
		return err
	}
	admitted := make(chan time.Time, 1)
	callers.Go(func() {
		for ctx.Err() == nil && tt.admit(ctx, second) != nil {
			pass(250 * time.Millisecond)
		}
		admitted <- time.Now()
	})
	if pass(10 * time.Millisecond); tt.refunder != "quick" {
		pass(4500 * time.Millisecond)
	}
	settled := time.Now()
	if tt.refunder == "busy" {
		callers.Go(func() {
			for ; ctx.Err() == nil; pass(200 * time.Millisecond) {
				if r, err := first.TryReserve(ctx, client.Cost{"tokens": 10}); err == nil {
					r.Cancel()
				}
			}
		})
	}
	if err := settle(client.Cost{"tokens": 100}); err != nil {
		return err
	}
	if took := (<-admitted).Sub(settled); took < 0 || took > time.Second {
		return fmt.Errorf("the other process was admitted %s after the refund", took)
	}
	return nil
}

func (tt refundCase) reserve(ctx context.Context, l reserver) (func(client.Cost) error, error) {
	cost := client.Cost{"tokens": 900}
	if tt.refunder != "durable" {
		r, err := l.Reserve(ctx, cost)
		return r.Settle, err
	}
	id := client.NewReservationID()
	_, err := l.Reservations().Reserve(ctx, id, "llm", cost, tt.account()...)
	return func(used client.Cost) error {
		_, err := l.Reservations().Settle(ctx, id, used)
		return err
	}, err
}

func (tt refundCase) admit(ctx context.Context, l reserver) (err error) {
	switch cost := (client.Cost{"tokens": 500}); tt.next {
	case "Reserve":
		_, err = l.Reserve(ctx, cost)
	case "TryReserve":
		_, err = l.TryReserve(ctx, cost)
	case "Allow":
		err = l.AllowN(500).Err()
	default:
		_, err = l.Reservations().Reserve(ctx, client.NewReservationID(), "llm", cost, tt.account()...)
	}
	return err
}

// TestNewPeriodChargesNoUnspentLease: a limiter has used 400 of 1,000 tokens and leased more ahead
// when the period becomes an hour. Another process then gets the other 600.
func TestNewPeriodChargesNoUnspentLease(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for _, keyed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				ctx, tt := t.Context(), refundCase{keyed: keyed}
				per := func(d time.Duration) budget.Budget {
					return budget.Budget{Name: "llm", Keyed: keyed,
						Limits: []budget.Limit{{Metric: "tokens", Kind: kind, Amount: 1000, Per: d}}}
				}
				c := clienttest.NewCoordinator(per(time.Minute))
				defer c.Close()
				l, err := tt.open(ctx, c.Client())
				if err != nil {
					t.Fatal(err)
				}
				for range 40 {
					r, err := l.Reserve(ctx, client.Cost{"tokens": 10})
					if err != nil || r.Settle(nil) != nil {
						t.Fatalf("%s: %v", kind, err)
					}
				}
				rest := func(n int64) error {
					_, err := c.Client().Reservations().TryReserve(ctx, client.NewReservationID(), "llm",
						client.Cost{"tokens": n}, tt.account()...)
					return err
				}
				c.Put(per(time.Hour))
				pass(100 * time.Millisecond)
				if err := rest(600); err != nil || rest(1) == nil {
					t.Errorf("%s, keyed %t: got %v, want exactly 600 tokens left", kind, keyed, err)
				}
			})
		}
	}
}

// TestLateRefundKeepsTheBucketsBound: while a reservation is open, the bucket refills what it has
// written off. Two processes together still get no more than the burst when it is cancelled.
func TestLateRefundKeepsTheBucketsBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{
			{Metric: "tokens", Kind: budget.KindBucket, Amount: 1000, Per: time.Minute}}})
		defer c.Close()
		ctx, admitted := t.Context(), 0
		open := func() *client.Limiter {
			l, err := c.Client().Limiter(ctx, "llm")
			if err != nil {
				t.Fatal(err)
			}
			return l
		}
		first := open()
		r, err := first.Reserve(ctx, client.Cost{"tokens": 400})
		if err != nil {
			t.Fatal(err)
		}
		pass(30 * time.Second)
		for _, l := range []*client.Limiter{open(), first} {
			for d, _ := l.Decide(ctx, 10); d.Allowed(); d, _ = l.Decide(ctx, 10) {
				admitted += 10
			}
			r.Cancel()
		}
		if admitted < 950 || admitted > 1000 {
			t.Errorf("%d tokens were admitted at once, want 950 to 1000", admitted)
		}
	})
}
