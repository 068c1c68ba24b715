package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

var retrySeeds = flag.Int("retry.seeds", 4, "seeds of TestRetryAfterIsRight for each shape")

// shapes make budgets of all kinds, the one that is drawn on last.
var shapes = map[string]func(rng *rand.Rand) []budget.Budget{
	"window":  ofKind(budget.KindWindow),
	"sliding": ofKind(budget.KindSliding),
	"bucket":  ofKind(budget.KindBucket),
	"slots":   ofKind(budget.KindSlots),
	"aligned": func(rng *rand.Rand) []budget.Budget {
		return one(budget.Limit{Metric: "a", Amount: drawAmount(rng), Align: budget.AlignMinute})
	},
	"several": func(rng *rand.Rand) []budget.Budget {
		return one(drawLimit(rng, "a", drawKind(rng)), drawLimit(rng, "b", drawKind(rng)))
	},
	"levels": func(rng *rand.Rand) []budget.Budget {
		of := one(drawLimit(rng, "a", drawKind(rng)))
		of[0].Parent = "above"
		return []budget.Budget{{Name: "above",
			Limits: []budget.Limit{drawLimit(rng, "a", drawKind(rng))}}, of[0]}
	},
	"shared": func(rng *rand.Rand) []budget.Budget {
		of := one(drawLimit(rng, "a", drawKind(rng)))
		of[0].Sharing = &budget.Sharing{By: "tenant"}
		return of
	},
}

func ofKind(kind budget.Kind) func(rng *rand.Rand) []budget.Budget {
	return func(rng *rand.Rand) []budget.Budget { return one(drawLimit(rng, "a", kind)) }
}

func one(limits ...budget.Limit) []budget.Budget {
	return []budget.Budget{{Name: "b", Limits: limits}}
}

func drawKind(rng *rand.Rand) budget.Kind {
	return []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}[rng.IntN(3)]
}

func drawAmount(rng *rand.Rand) budget.Credits { return budget.Credits(1 + rng.IntN(40)) }

func drawLimit(rng *rand.Rand, metric string, kind budget.Kind) budget.Limit {
	l := budget.Limit{Metric: metric, Kind: kind, Amount: drawAmount(rng),
		Per: []time.Duration{4 * time.Second, 10 * time.Second, time.Minute}[rng.IntN(3)]}
	if kind == budget.KindBucket {
		l.Burst = l.Amount * budget.Credits(1+rng.IntN(3))
	}
	return l
}

// TestRetryAfterIsRight: whoever is told when to try again, and asks then before others do, is
// admitted, at whatever kind of limit. What nobody can know is not told.
func TestRetryAfterIsRight(t *testing.T) {
	tier.Long(t)
	for name, shape := range shapes {
		t.Run(name, func(t *testing.T) {
			told, unknown := 0, 0
			first := testseed.Get(t)
			for i := range *retrySeeds {
				synctest.Test(t, func(t *testing.T) {
					a, b := retryAfter(t, first+uint64(i), shape)
					told, unknown = told+a, unknown+b
				})
				if t.Failed() {
					break
				}
			}
			t.Logf("%d denials told when to try again, %d did not know", told, unknown)
			if told <= 2*unknown && name != "slots" {
				t.Error("few were told")
			}
		})
	}
}

// TestRetryAfterIsFresh: others may take what was to come. Once, a caller was refused by an answer
// from before that, and was told too early a time.
func TestRetryAfterIsFresh(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindBucket} {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clienttest.NewCoordinator(one(
					budget.Limit{Metric: "a", Kind: kind, Amount: 20, Per: 20 * time.Second})...)
				defer c.Close()
				decide := func(l *client.Limiter, n int64) client.Decision {
					d, err := l.Decide(t.Context(), n)
					if err != nil {
						t.Fatal(err)
					}
					return d
				}
				open := func() *client.Limiter {
					l, err := c.Client().Limiter(t.Context(), "b")
					if err != nil {
						t.Fatal(err)
					}
					return l
				}
				take := func(n int64) {
					other := open()
					if d := decide(other, n); !d.Allowed() {
						t.Fatal(d.Err())
					}
					if err := other.Close(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				l := open()
				take(16)
				if d := decide(l, 18); d.Verdict != client.Denied {
					t.Fatalf("got %v", d)
				}
				pass(time.Second)
				take(4)
				d := decide(l, 18)
				if d.Verdict != client.Denied || d.RetryAfter == 0 {
					t.Fatalf("got %v", d)
				}
				pass(d.RetryAfter)
				if again := decide(l, 18); !again.Allowed() {
					t.Errorf("%v\nthen %v", d.Err(), again.Err())
				}
			})
		})
	}
}

func retryAfter(
	t *testing.T, seed uint64, shape func(*rand.Rand) []budget.Budget,
) (told, unknown int) {
	rng := rand.New(rand.NewPCG(seed, 7))
	budgets := shape(rng)
	of := budgets[len(budgets)-1]
	c := clienttest.NewCoordinator(budgets...)
	defer c.Close()
	open := func(tenant int) *client.Limiter {
		var opts []client.LimiterOption
		if of.Sharing != nil {
			opts = append(opts, client.WithLabels(map[string]string{"tenant": fmt.Sprint(tenant)}))
		}
		l, err := c.Client().Limiter(t.Context(), "b", opts...)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	slots := of.Limits[0].Kind == budget.KindSlots
	decide := func(l *client.Limiter, cost client.Cost) client.Decision {
		if slots {
			_, d := l.TrySlot()
			return d
		}
		d, err := l.DecideCost(t.Context(), cost)
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	draw := func() client.Cost {
		cost := client.Cost{}
		for _, l := range of.Limits {
			cost[l.Metric] = 1 + rng.Int64N(max(1, int64(l.Amount)/3))
		}
		return cost
	}
	l := open(0)
	for round := range 10 {
		others := []*client.Limiter{open(1), open(2)}
		for range rng.IntN(30) {
			decide(others[rng.IntN(len(others))], draw())
			pass(time.Duration(rng.Int64N(int64(time.Second / 2))))
		}
		for _, other := range others {
			if err := other.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		for range 100 {
			cost := draw()
			d := decide(l, cost)
			if d.Verdict != client.Denied {
				continue
			}
			if d.RetryAfter == 0 {
				unknown++
				pass(time.Second)
				break
			}
			told++
			pass(d.RetryAfter)
			again := decide(l, cost)
			if of.Limits[0].Align != "" && 0 < again.RetryAfter &&
				again.RetryAfter <= time.Millisecond {
				pass(time.Millisecond) // calendar time may have been slowed down a little meanwhile
				again = decide(l, cost)
			}
			if !again.Allowed() {
				t.Fatalf("seed %d, round %d: %v of %+v:\n%v\nthen %v", seed, round, cost, budgets, d.Err(),
					again.Err())
			}
			break
		}
	}
	return told, unknown
}

// A waiter that one limit denies makes its limiter return the credits of the other limits. The
// limiter then reported an unknown retry time, and SDKs retried each second for the whole window.
func TestRetryAfterSurvivesReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		coordinator := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{
			{Metric: "requests", Amount: 1000, Per: time.Hour},
			{Metric: "tokens", Amount: 100_000, Per: time.Hour},
		}})
		defer coordinator.Close()
		l, err := coordinator.Client().Limiter(t.Context(), "llm")
		if err != nil {
			t.Fatal(err)
		}
		if err := l.WaitCost(t.Context(), client.Cost{"tokens": 100_000}); err != nil {
			t.Fatal(err)
		}
		for try := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := l.Reserve(ctx, client.Cost{"requests": 1, "tokens": 10})
			cancel()
			denied, ok := errors.AsType[*client.DeniedError](err)
			if !ok || denied.RetryAfter < 59*time.Minute {
				t.Errorf("try %d: got %v, want a retry time of nearly an hour", try, err)
			}
		}
	})
}
