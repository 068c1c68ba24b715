package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/internal/fake"
)

const recallLimit = 5000

// recallFleet has three processes that have spent some of one key's credits, and hold more.
type recallFleet struct {
	*testing.T
	cluster *clienttest.Coordinator
	keys    []client.Key
	left    int64 // by an exact counter
}

func newRecallFleet(t *testing.T, limit budget.Limit, opts ...client.Option) *recallFleet {
	// A key of a longer limit leases almost nothing ahead.
	limit.Metric, limit.Amount, limit.Per = "items", recallLimit, min(limit.Per, 59*time.Minute)
	if limit.Kind == budget.KindBucket {
		limit.Amount, limit.Burst = 1, recallLimit
	}
	f := &recallFleet{T: t, left: recallLimit, cluster: clienttest.NewCoordinator(
		budget.Budget{Name: "api", Keyed: true, Limits: []budget.Limit{limit}},
		budget.Budget{Name: "other", Keyed: true, Limits: []budget.Limit{
			{Metric: "items", Amount: 1 << 30, Per: time.Hour}}})}
	t.Cleanup(f.cluster.Close)
	for range 3 {
		f.keys = append(f.keys, f.key(f.cluster.Client(opts...), "api"))
	}
	return f
}

func (f *recallFleet) key(c *client.Client, name string) client.Key {
	keyed, err := c.Keyed(f.Context(), name)
	if err != nil {
		f.Fatal(err)
	}
	return keyed.For("ann")
}

// spend makes requests in turn, and checks that the processes hold unspent credits afterwards.
func (f *recallFleet) spend(requests int, gap time.Duration, allow bool) {
	for i := range requests {
		if k := f.keys[i%3]; k.Allow().Allowed() || !allow && k.Wait(f.Context(), 1) == nil {
			f.left--
		}
		pause(gap)
	}
	held := int64(0)
	for _, k := range f.keys[1:] {
		held += int64(k.Status().Limits[0].Live)
	}
	if held == 0 {
		f.Fatal("the other processes hold no credits")
	}
}

func (f *recallFleet) decide(k client.Key, n int64) client.Decision {
	d, err := k.Decide(f.Context(), n)
	if err != nil {
		f.Fatal(err)
	}
	return d
}

func pause(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // virtual time
	synctest.Wait()
}

// recallPaths ask for n credits, and return whether they were admitted, or else the retry time.
var recallPaths = map[string]struct {
	atOnce bool // the first attempt awaits the recall
	ask    func(f *recallFleet, n int64) (bool, time.Duration)
}{
	"Decide with a lease": {true, func(f *recallFleet, n int64) (bool, time.Duration) {
		d := f.decide(f.keys[0], n)
		return d.Allowed(), d.RetryAfter
	}},
	"direct decision": {true, func(f *recallFleet, n int64) (bool, time.Duration) {
		d := f.decide(f.key(f.cluster.Client(), "api"), n)
		return d.Allowed(), d.RetryAfter
	}},
	"Wait": {true, func(f *recallFleet, n int64) (bool, time.Duration) {
		ctx, cancel := context.WithTimeout(f.Context(), 500*time.Millisecond)
		defer cancel()
		return outcomeOf(f.keys[0].Wait(ctx, n))
	}},
	"TryReserve": {true, func(f *recallFleet, n int64) (bool, time.Duration) {
		_, err := f.keys[0].TryReserve(f.Context(), client.Cost{"items": n})
		return outcomeOf(err)
	}},
	"AdmitAll": {false, func(f *recallFleet, n int64) (bool, time.Duration) {
		c, r := f.cluster.Client(), client.Request{N: n}
		results, err := client.AdmitAll(f.Context(), client.Part{Key: f.key(c, "api"), Request: r},
			client.Part{Key: f.key(c, "other"), Request: r})
		if err != nil {
			return outcomeOf(err)
		}
		return results[0].Allowed(), results[0].RetryAfter
	}},
	"durable reservation": {false, func(f *recallFleet, n int64) (bool, time.Duration) {
		_, err := f.keys[0].Reservations().TryReserve(f.Context(), client.NewReservationID(), "api",
			client.Cost{"items": n}, client.WithKey("ann"))
		return outcomeOf(err)
	}},
}

func outcomeOf(err error) (admitted bool, retry time.Duration) {
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		retry = denied.RetryAfter
	}
	return err == nil, retry
}

// A request for all that an exact counter has left is admitted, and the next is denied.
func TestUnspentLeasesAreRecalled(t *testing.T) {
	const year = 365 * 24 * time.Hour // so that the bucket does not refill during the test
	loads := map[string]func(*recallFleet){
		"burst": func(f *recallFleet) { f.spend(2000, 0, false) },
		"Allow": func(f *recallFleet) { f.spend(100, 10*time.Millisecond, true) },
	}
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for load, spend := range loads {
			for name, path := range recallPaths {
				t.Run(fmt.Sprint(kind, "/", load, "/", name), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						f := newRecallFleet(t, budget.Limit{Kind: kind, Per: year})
						spend(f)
						admitted, retry := path.ask(f, f.left)
						if !admitted && !path.atOnce && retry > 0 && retry <= 2*time.Second {
							pause(retry)
							admitted, retry = path.ask(f, f.left)
						}
						if !admitted {
							t.Fatalf("the last %d credits were denied for %v", f.left, retry)
						}
						if d := f.decide(f.keys[1], 1); d.Allowed() || d.RetryAfter < time.Minute {
							t.Errorf("one more: got %v for %v, want a long denial", d.Verdict, d.RetryAfter)
						}
					})
				})
			}
		}
	}
}

// A limiter in debt recalled nothing, and its denials covered no caller. Decide therefore blocked
// for a second without a decision, and a request that would fit was denied.
func TestALimiterInDebtRecalls(t *testing.T) {
	for _, c := range []struct {
		kind  budget.Kind
		left  int64
		pause time.Duration
	}{
		{budget.KindWindow, 1, 0}, {budget.KindWindow, 1, time.Second},
		{budget.KindWindow, 0, 0}, {budget.KindWindow, -50, time.Second},
		{budget.KindSliding, 1, 0}, {budget.KindSliding, 1, time.Second},
		{budget.KindSliding, 0, 0}, {budget.KindSliding, -50, time.Second},
		// For a token bucket that has credits left, see the known issues.
		{budget.KindBucket, 0, time.Second}, {budget.KindBucket, -50, time.Second},
	} {
		for _, name := range []string{"Decide with a lease", "Wait", "TryReserve"} {
			t.Run(fmt.Sprint(c, "/", name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newRecallFleet(t, budget.Limit{Kind: c.kind, Per: 365 * 24 * time.Hour})
					f.spend(100, 10*time.Millisecond, true)
					if err := f.keys[0].Record(client.Cost{"items": f.left - c.left}); err != nil {
						t.Fatal(err)
					}
					if c.pause > 0 { // Otherwise the caller arrives while the debt is asked for.
						pause(c.pause)
					}
					start := time.Now()
					admitted, retry := recallPaths[name].ask(f, 1)
					if admitted != (c.left > 0) || !admitted && retry < time.Minute {
						t.Errorf("got admitted %t, and a retry after %v", admitted, retry)
					}
					if took := time.Since(start); took > 10*time.Millisecond && name != "Wait" {
						t.Errorf("the decision took %v", took)
					}
				})
			})
		}
	}
}

// A burst's prefetch took the account below a quarter, so the leader recalled it. The limiter then
// returned it and leased it again, once per round trip.
func TestABurstDoesNotLeaseWhatIsRecalledAtOnce(t *testing.T) {
	for _, processes := range []int{1, 2, 3} {
		synctest.Test(t, func(t *testing.T) {
			f := newRecallFleet(t, budget.Limit{Per: time.Hour})
			const requests = recallLimit * 9 / 10
			for i := range requests {
				before := f.cluster.Commands()
				if !f.decide(f.keys[i%processes], 1).Allowed() {
					t.Fatalf("%d processes: request %d was rejected", processes, i)
				}
				pause(100 * time.Microsecond)
				if n := f.cluster.Commands() - before; n > 20 {
					t.Fatalf("%d processes: request %d caused %d commands", processes, i, n)
				}
			}
		})
	}
}

// Decide awaits the recall, so a request that does not fit gets its true retry time. That denial
// does not cover a smaller request, and nor does the denial of one that could never have fitted.
func TestDenialsAfterARecall(t *testing.T) {
	for _, direct := range []bool{false, true} {
		for _, excess := range []int64{1, 2000} {
			synctest.Test(t, func(t *testing.T) {
				f := newRecallFleet(t, budget.Limit{Per: 24 * time.Hour})
				f.spend(2000, 0, false)
				k := f.keys[0]
				if direct {
					k = f.key(f.cluster.Client(), "api")
				}
				if d := f.decide(k, f.left+excess); d.Allowed() || d.RetryAfter < 50*time.Minute {
					t.Errorf("direct %v, %d too many: got %v for %v", direct, excess, d.Verdict, d.RetryAfter)
				}
				if d := f.decide(k, f.left); !d.Allowed() {
					t.Errorf("direct %v, after %d too many: %v", direct, excess, d.Err())
				}
			})
		}
	}
}

// The wait for another part does not count towards the time for which a part awaits a recall.
func TestAPartAwaitsARecallAfterAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRecallFleet(t, budget.Limit{Per: 24 * time.Hour})
		f.spend(100, 10*time.Millisecond, true)
		other := f.key(f.cluster.Client(), "other")
		all, err := other.Reserve(t.Context(), client.Cost{"items": 1 << 30})
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(500*time.Millisecond, all.Cancel)
		if _, err := client.AdmitAll(t.Context(),
			client.Part{Key: other, Request: client.Request{N: 1, Wait: client.WaitForCredits}},
			client.Part{Key: f.keys[0], Request: client.Request{N: f.left}}); err != nil {
			t.Error(err)
		}
	})
}

func TestAllowRecallsForALargeCost(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		synctest.Test(t, func(t *testing.T) {
			f := newRecallFleet(t, budget.Limit{Kind: kind, Per: 24 * time.Hour})
			f.spend(2000, 0, false)
			for attempt := 0; ; attempt++ {
				d := f.keys[0].AllowN(f.left)
				if d.Allowed() {
					return
				}
				if pause(100 * time.Millisecond); attempt == 3 || d.RetryAfter > 2*time.Second {
					t.Fatalf("%v: %v", kind, d.Err())
				}
			}
		})
	}
}

// The cached denials of Allow and of its prefetches have not recalled standby credits.
func TestDecideRecallsAfterAllowWasDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRecallFleet(t, budget.Limit{Per: 24 * time.Hour})
		f.decide(f.keys[2], recallLimit-1)
		for _, k := range f.keys[:2] { // the first gets the last credit
			k.Allow()
			pause(time.Millisecond)
		}
		before := f.keys[1].Status().Counters.Calls
		for range 100 {
			f.keys[1].Allow()
			pause(time.Millisecond)
		}
		if n := f.keys[1].Status().Counters.Calls - before; n > 2 {
			t.Errorf("100 denied calls of Allow made %d requests", n)
		}
		if d := f.decide(f.keys[1], 1); !d.Allowed() {
			t.Error(d.Err())
		}
	})
}

// FailFast needs the true retry time, also if the recall has not freed enough.
func TestFailFastAfterAFruitlessRecall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRecallFleet(t, budget.Limit{Per: 24 * time.Hour})
		f.spend(2000, 0, false)
		l, err := f.cluster.Client().Limiter(f.Context(), "api", client.WithKey("ann"), client.FailFast())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if _, retry := outcomeOf(l.Wait(ctx, f.left+1)); retry < 50*time.Minute ||
			time.Since(start) > 100*time.Millisecond {
			t.Errorf("got a retry time of %v after %v", retry, time.Since(start))
		}
	})
}

// A request recalls the credits of every level, also of a limit with fair sharing.
func TestRecallOfAParent(t *testing.T) {
	for _, sharing := range []*budget.Sharing{nil, {By: "key"}} {
		synctest.Test(t, func(t *testing.T) {
			daily := []budget.Limit{{Metric: "items", Amount: recallLimit, Per: 24 * time.Hour}}
			f := &recallFleet{T: t, left: recallLimit, cluster: clienttest.NewCoordinator(
				budget.Budget{Name: "all", Limits: daily, Sharing: sharing},
				budget.Budget{Name: "api", Keyed: true, Parent: "all", Limits: daily})}
			defer f.cluster.Close()
			for range 3 {
				f.keys = append(f.keys, f.key(f.cluster.Client(), "api"))
			}
			f.spend(2000, 0, false)
			if d := f.decide(f.keys[0], f.left); !d.Allowed() {
				t.Errorf("sharing %v: %v", sharing, d.Err())
			}
		})
	}
}

// If non-blocking callers recalled each other's standby credits, none would spend the last one.
func TestAllowSpendsTheLastCredits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRecallFleet(t, budget.Limit{Per: 24 * time.Hour})
		f.decide(f.keys[0], recallLimit-2)
		admitted := 0
		for i := range 12 {
			if f.keys[i%3].Allow().Allowed() {
				admitted++
			}
			pause(3 * time.Second)
		}
		if admitted != 2 {
			t.Errorf("admitted %d, want the last 2", admitted)
		}
	})
}

// A holder that gets no notices delays no decision for long, and its credits count as spent soon.
func TestRecallOfAnUnreachableHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRecallFleet(t, budget.Limit{Kind: budget.KindBucket, Per: 24 * time.Hour},
			client.WithDialOptions(fake.WithoutStreams()))
		f.spend(100, 10*time.Millisecond, true)
		k, start := f.keys[0], time.Now()
		if d := f.decide(k, f.left); d.Allowed() || d.RetryAfter.Round(time.Second) != time.Second ||
			time.Since(start) > 300*time.Millisecond {
			t.Errorf("got %v for %v after %v, want a denial for 1s", d.Verdict, d.RetryAfter,
				time.Since(start))
		}
		for f.decide(k, f.left).RetryAfter.Round(time.Second) == time.Second {
			if pause(time.Second); time.Since(start) > 15*time.Second {
				t.Fatal("the retry time stays short")
			}
		}
	})
}

func TestRecallAfterAReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRecallFleet(t, budget.Limit{Per: 24 * time.Hour})
		f.spend(100, 10*time.Millisecond, true)
		f.cluster.Stop()
		pause(time.Second)
		f.cluster.Start()
		pause(5 * time.Second)
		if d := f.decide(f.key(f.cluster.Client(), "api"), f.left); !d.Allowed() {
			t.Error(d.Err())
		}
	})
}
