package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/amounts"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/test/testseed"
)

// ofEachWindow runs a test on a fixed and a sliding window whose requests carry their amounts.
func ofEachWindow(t *testing.T, test func(*testing.T, *fake.Cluster, *KeyedLimiter)) {
	for _, limit := range ofEachKind(budget.RequestAmountCeiling)[:2] {
		t.Run(string(limit.Kind), func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.EnableWatch()
				f.PutKeyed("llm", limit)
				test(t, f, keyedOn(t, c))
			})
		})
	}
}

// leaves checks that a request for n credits is allowed, and its quota.
func leaves(t *testing.T, key Key, n int64, remaining, limit budget.Credits) {
	t.Helper()
	d, err := key.Decide(t.Context(), n)
	if q := d.Quota(); err != nil || !d.Allowed() || q.Remaining != remaining || q.Limit != limit {
		t.Fatalf("got %s, %+v, %v; want %d of %d left", d.Verdict, q, err, remaining, limit)
	}
}

func TestAmountsOfAKeyShareOneCount(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, f *fake.Cluster, k *KeyedLimiter) {
		ann := k.For("ann")
		leaves(t, ann.WithAmount(3), 3, 0, 3)
		decides(t, ann.WithAmount(3), 1, Denied)
		leaves(t, ann.WithAmount(10), 1, 6, 10) // the cached denial is for another amount
		decides(t, ann.WithAmount(4), 1, Denied)
		decides(t, ann.WithAmount(4), 5, TooLarge)
		leaves(t, ann.WithAmount(1).WithAmount(5), 1, 0, 5)
		leaves(t, k.For("bob").WithAmount(3), 1, 2, 3)

		decides(t, ann.WithAmount(5), 1, Denied)
		f.Reset("llm", "ann")
		synctest.Wait()
		leaves(t, ann.WithAmount(5), 1, 4, 5)
	})
}

func TestAHotKeyWithAnAmountLeasesAndKeepsItsCount(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, f *fake.Cluster, k *KeyedLimiter) {
		const requests = 2000
		ann := k.For("ann")
		for range requests {
			decides(t, ann.WithAmount(100_000), 1, Allowed)
			pass(100 * time.Microsecond)
		}
		if calls := len(f.Calls()); calls > requests/10 {
			t.Errorf("%d requests took %d calls", requests, calls)
		}
		leaves(t, ann.WithAmount(requests+2), 1, 1, requests+2) // the spare credits were returned
		leaves(t, ann.WithAmount(100_000), 1, 100_000-requests-2, 100_000)
		decides(t, ann.WithAmount(requests+2), 1, Denied)
	})
}

// However the requests interleave, the last grant under an amount of at most A has seen all others.
func TestLeasesAndReservationsStayWithinTheirAmounts(t *testing.T) {
	seed := testseed.Get(t)
	ofEachWindow(t, func(t *testing.T, _ *fake.Cluster, k *KeyedLimiter) {
		limits := []int64{20, 150, 200}
		admitted := make([]atomic.Int64, len(limits))
		var callers sync.WaitGroup
		for i := range 2 * len(limits) {
			rng, key := rand.New(rand.NewPCG(seed, uint64(i))), k.For("ann").WithAmount(limits[i/2])
			callers.Go(func() {
				for range 80 {
					if admitsOne(t.Context(), key, rng.IntN(8)) {
						admitted[i/2].Add(1)
					}
					pass(time.Duration(rng.IntN(2000)) * time.Microsecond)
				}
			})
		}
		callers.Wait()
		sum := int64(0)
		for i, amount := range limits {
			if sum += admitted[i].Load(); sum > amount {
				t.Errorf("amounts up to %d have admitted %d", amount, sum)
			}
		}
		if sum < limits[1] {
			t.Errorf("only %d were admitted", sum)
		}
	})
}

// admitsOne asks for one credit in one of several ways.
func admitsOne(ctx context.Context, key Key, way int) bool {
	switch way {
	case 0:
		r, err := key.TryReserve(ctx, Cost{"requests": 1})
		return err == nil && r.Settle(nil) == nil
	case 1:
		_, err := key.Reservations().TryReserve(ctx, NewReservationID(), "llm", Cost{"requests": 1},
			WithKey("ann"))
		return err == nil
	case 2:
		return key.Allow().Allowed()
	}
	d, _ := key.Decide(ctx, 1)
	return d.Allowed()
}

func TestAWaiterHoldsUpOnlyItsOwnAmount(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, f *fake.Cluster, k *KeyedLimiter) {
		small, large := k.For("ann").WithAmount(2), k.For("ann").WithAmount(4)
		leaves(t, small, 2, 0, 2)
		r, err := large.TryReserve(t.Context(), Cost{"requests": 1})
		if err != nil {
			t.Fatal(err)
		}
		smallDone, largeDone := make(chan error, 1), make(chan error, 1)
		go func() { smallDone <- small.Wait(t.Context(), 1) }()
		pass(time.Second)
		leaves(t, large, 1, 0, 4)
		go func() { largeDone <- large.Wait(t.Context(), 1) }()
		calls := len(f.Calls())
		pass(10 * time.Second)
		if n := len(f.Calls()) - calls; n > 10 {
			t.Errorf("the waiters made %d calls", n)
		}
		r.Cancel()
		if err := <-largeDone; err != nil || len(smallDone) > 0 {
			t.Fatalf("got %v, and %d small waiters are done", err, len(smallDone))
		}
		if err := <-smallDone; err != nil {
			t.Fatal(err)
		}
	})
}

func TestInvalidAmounts(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, f *fake.Cluster, k *KeyedLimiter) {
		leaves(t, k.For("ann").WithAmount(5), 1, 4, 5)
		k.For("ann").WithAmount(5).Allow() // which opens the key
		for _, key := range []Key{
			k.For("ann").WithAmount(0), k.For("ann").WithAmount(-1), k.For("").WithAmount(1),
			k.For("ann").WithAmount(int64(budget.MaxAmount) + 1), k.For(amounts.Join("ann", 5)),
		} {
			decides(t, key, 1, Invalid)
			want(t, key.Allow(), Invalid)
		}
		f.PutKeyed("llm", ofEachKind(5)[2])
		synctest.Wait()
		decides(t, k.For("bob").WithAmount(1), 1, Invalid)
		_, err := k.For("bob").WithAmount(1).TryReserve(t.Context(), Cost{"requests": 1})
		if !errors.Is(err, ErrInvalid) {
			t.Errorf("a token bucket: got %v", err)
		}
	})
}

func TestTheShareOfAnOutageFollowsTheAmount(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, f *fake.Cluster, k *KeyedLimiter) {
		f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 2})
		pass(time.Second)
		key := k.For("ann").WithAmount(4)
		if p := key.OutagePolicy(); p == nil || p.Share[0].Amount != 2 {
			t.Errorf("got the policy %+v, want a share of 2", p)
		}
		bob := k.For("bob")
		leaves(t, bob.WithAmount(2), 2, 0, 2)
		decides(t, bob.WithAmount(2), 1, Denied)
		f.Blackhole(true)
		decides(t, key, 2, FailedOpen)
		decides(t, bob.WithAmount(2), 1, Denied)
		decides(t, bob.WithAmount(3), 1, FailedOpen)
		if d, _ := key.Decide(t.Context(), 1); d.Allowed() {
			t.Errorf("got %s beyond the share", d.Verdict)
		}
	})
}

func TestAnAssumedDefinitionDoesNotRaiseTheAmount(t *testing.T) {
	ofEachWindow(t, func(t *testing.T, f *fake.Cluster, k *KeyedLimiter) {
		f.Blackhole(true)
		key := k.For("ann").WithAmount(4)
		decides(t, key, 1, Unavailable)
		b := budget.Budget{Name: "llm", Keyed: true, Limits: k.terms.Load().Limits}
		b.Degraded, b.Share = budget.DegradedShare, 2
		if err := k.client.Assume([]budget.Budget{b}, nil); err != nil {
			t.Fatal(err)
		}
		if p := key.OutagePolicy(); p == nil || p.Share[0].Amount != 2 {
			t.Errorf("got the policy %+v, want a share of 2", p)
		}
		if n := testing.AllocsPerRun(100, func() { key.isShadow() }); n != 0 {
			t.Errorf("isShadow made %v allocations with an assumed definition, want 0", n)
		}
		decides(t, key, 2, FailedOpen)
		decides(t, key, 1, Unavailable)
	})
}

func TestADenialOutlivesGrantsUnderALargerAmount(t *testing.T) {
	for way := range 4 {
		ofEachWindow(t, func(t *testing.T, f *fake.Cluster, k *KeyedLimiter) {
			f.SetRules("llm", budget.Rules{Degraded: budget.DegradedOpen})
			pass(time.Second)
			small, large := k.For("ann").WithAmount(2), k.For("ann").WithAmount(100)
			leaves(t, small, 2, 0, 2)
			decides(t, small, 1, Denied)
			admitsOne(t.Context(), large, way)
			synctest.Wait()
			if used := f.Used("llm", "ann", 0); used <= 2 {
				t.Fatalf("way %d was granted nothing", way)
			}
			f.Blackhole(true)
			decides(t, k.For("bob"), 1, FailedOpen)
			decides(t, small, 1, Denied)
		})
	}
}
