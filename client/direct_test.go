package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/transport/leasedv1"
)

// ofEachKind returns a limit of each kind of rate limit that allows n requests at once, and no more
// within a test.
func ofEachKind(n budget.Credits) []budget.Limit {
	return []budget.Limit{
		{Metric: "requests", Kind: budget.KindWindow, Amount: n, Per: time.Hour},
		{Metric: "requests", Kind: budget.KindSliding, Amount: n, Per: time.Hour},
		{Metric: "requests", Kind: budget.KindBucket, Amount: 1, Per: time.Hour, Burst: n},
	}
}

// keyedOn opens a limiter on the keyed budget "llm", which exists.
func keyedOn(t *testing.T, c *Client, opts ...LimiterOption) *KeyedLimiter {
	t.Helper()
	k, err := c.Keyed(t.Context(), "llm", opts...)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// onDecide intercepts the batches of direct decisions.
func onDecide(f *fake.Cluster, handle func(decide func() (any, error)) (any, error)) {
	f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
		if _, is := req.(*leasedv1.DecideRequest); is {
			return handle(decide)
		}
		return decide()
	})
}

// stallOnce delays the next batch before and after the cluster decides it.
func stallOnce(f *fake.Cluster, before, after time.Duration) {
	var stalled atomic.Bool
	onDecide(f, func(decide func() (any, error)) (any, error) {
		if !stalled.Swap(true) {
			pass(before)
			defer pass(after)
		}
		return decide()
	})
}

func wantNoLimiter(t *testing.T, k *KeyedLimiter) {
	t.Helper()
	if n := k.Status().Keys; n != 0 {
		t.Errorf("%d keys got a Limiter, want none", n)
	}
}

// A token bucket denied the first request of a key after a commit of 0.3 s: its only credit had
// expired in transit.
func TestASlowCommitDeniesNoLawfulRequest(t *testing.T) {
	const stall = 700 * time.Millisecond
	for _, limit := range ofEachKind(1) {
		for _, before := range []time.Duration{0, stall} {
			t.Run(fmt.Sprint(limit.Kind, "/", before), func(t *testing.T) {
				bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
					f.PutKeyed("llm", limit)
					k := keyedOn(t, c)
					decides(t, k.For("other"), 1, Allowed)
					pass(time.Second)
					stallOnce(f, before, stall-before)
					decides(t, k.For("ann"), 1, Allowed)
					decides(t, k.For("ann"), 1, Denied)
					wantNoLimiter(t, k)
				})
			})
		}
	}
}

func TestACallerThatLeavesLosesNoCredit(t *testing.T) {
	const stall = 500 * time.Millisecond
	for _, limit := range ofEachKind(1) {
		for _, before := range []time.Duration{0, stall} {
			t.Run(fmt.Sprint(limit.Kind, "/", before), func(t *testing.T) {
				bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
					f.PutKeyed("llm", limit)
					k, other := keyedOn(t, c), keyedOn(t, newClient(t, f))
					stallOnce(f, before, stall-before)
					_, err := k.For("ann").Decide(within(t, stall/2), 1)
					wantErr(t, err, context.DeadlineExceeded)
					pass(stall)
					decides(t, other.For("ann"), 1, Allowed)
					decides(t, k.For("ann"), 1, Denied)
				})
			})
		}
	}
}

// Responses are delayed, reordered and lost, and requests are duplicated.
func TestABurstOfExactlyTheLimitIsServedInFull(t *testing.T) {
	const clients, each, keys = 3, 20, 5
	for _, limit := range ofEachKind(clients * each) {
		t.Run(string(limit.Kind), func(t *testing.T) {
			seed := testseed.Get(t)
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Client) {
				f.PutKeyed("llm", limit)
				var mu sync.Mutex
				rng := rand.New(rand.NewPCG(seed, 0))
				draw := func(n int) int {
					mu.Lock()
					defer mu.Unlock()
					return rng.IntN(n)
				}
				onDecide(f, func(decide func() (any, error)) (any, error) {
					pass(time.Duration(draw(40)) * time.Millisecond)
					response, err := decide()
					switch draw(6) {
					case 0:
						return nil, fake.Lost()
					case 1:
						response, err = decide()
					}
					pass(time.Duration(draw(40)) * time.Millisecond)
					return response, err
				})
				var callers sync.WaitGroup
				var k *KeyedLimiter
				for range clients {
					k = keyedOn(t, newClient(t, f), UnavailableAfter(time.Minute))
					for i := range each * keys {
						key := k.For(fmt.Sprint(i % keys))
						callers.Go(func() {
							pass(time.Duration(draw(100)) * time.Millisecond)
							if d, err := key.Decide(t.Context(), 1); d.Verdict != Allowed {
								t.Errorf("got %v, %v, want allowed", d.Verdict, err)
							}
						})
					}
				}
				callers.Wait()
				for i := range keys {
					decides(t, k.For(fmt.Sprint(i)), 1, Denied)
				}
				wantNoLimiter(t, k)
			})
		})
	}
}

// The median was 1.5 round trips, because each caller waited for the batch in flight.
func TestABusyClientDecidesInOneRoundTrip(t *testing.T) {
	const rtt, requests = 200 * time.Millisecond, 100
	for _, limit := range ofEachKind(10) {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.PutKeyed("llm", limit)
			setRoundTrip(f, rtt)
			k := keyedOn(t, c)
			took := make([]time.Duration, requests)
			var callers sync.WaitGroup
			for i := range took {
				callers.Go(func() {
					start := time.Now()
					if d, err := k.For(fmt.Sprint(i)).Decide(t.Context(), 1); d.Verdict != Allowed {
						t.Errorf("got %v, %v", d.Verdict, err)
					}
					took[i] = time.Since(start)
				})
				pass(7 * time.Millisecond)
			}
			callers.Wait()
			slices.Sort(took)
			if median := took[requests/2]; median > rtt+rtt/10 || took[requests-1] > rtt+rtt/5 {
				t.Errorf("%s: the median is %s and the maximum %s, want about %s",
					limit.Kind, median, took[requests-1], rtt)
			}
		})
	}
}

// A charge that is not confirmed would keep the bucket from refilling for two seconds.
func TestAKeyGetsItsWholeRate(t *testing.T) {
	for _, limit := range []budget.Limit{
		{Metric: "requests", Kind: budget.KindBucket, Amount: 1, Per: time.Second, Burst: 1},
		{Metric: "requests", Kind: budget.KindSliding, Amount: 1, Per: time.Second},
	} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.PutKeyed("llm", limit)
			setRoundTrip(f, 4*time.Millisecond)
			key := keyedOn(t, c).For("ann")
			for range 10 {
				decides(t, key, 1, Allowed)
				pass(map[budget.Kind]time.Duration{
					budget.KindBucket: 1020 * time.Millisecond, budget.KindSliding: 996 * time.Millisecond,
				}[limit.Kind])
			}
		})
	}
}

func TestOnlyBusyKeysWithManyCreditsGetALimiter(t *testing.T) {
	for name, test := range map[string]struct {
		amount budget.Credits
		mode   budget.Mode
		leases bool
	}{
		"small":  {amount: 100},
		"large":  {amount: 1_000_000, leases: true},
		"strict": {amount: 1_000_000, mode: budget.ModeStrict},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.PutKeyed("llm", perMinute("requests", test.amount))
				f.SetRules("llm", budget.Rules{Mode: test.mode})
				k := keyedOn(t, c)
				const requests = 300
				for range requests {
					if _, err := k.For("ann").Decide(t.Context(), 1); err != nil {
						t.Fatal(err)
					}
					pass(time.Millisecond)
				}
				s, admitted := k.Status(), uint64(min(requests, test.amount))
				if s.Counters.Admitted != admitted || s.Counters.Denied != requests-admitted {
					t.Errorf("counted %+v, want %d admitted", s.Counters, admitted)
				}
				if (s.Keys == 1) != test.leases || test.leases && s.Counters.Calls > 40 {
					t.Errorf("got %d Limiters and %d calls", s.Keys, s.Counters.Calls)
				}
			})
		})
	}
}

func TestADenialIsRepeatedUntilSomethingChanges(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *Client, *Reservation){
		"an override":  func(t *testing.T, c *Client, _ *Reservation) { override(t, c, "ann", 2) },
		"a new amount": func(t *testing.T, c *Client, _ *Reservation) { override(t, c, "", 2) },
		"a refund": func(t *testing.T, c *Client, r *Reservation) {
			r.Cancel()
			if err := c.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.EnableWatch()
				f.PutKeyed("llm", perHour(1))
				other := newClient(t, f)
				r, err := open(t, other, "llm", WithKey("ann")).Reserve(t.Context(), Cost{"requests": 1})
				if err != nil {
					t.Fatal(err)
				}
				key := keyedOn(t, c).For("ann")
				synctest.Wait()
				first := decides(t, key, 1, Denied)
				before := len(f.Decides()) // the first decision has awaited a recall
				pass(10 * time.Millisecond)
				second := decides(t, key, 1, Denied)
				if n := len(f.Decides()) - before; n != 0 || first.RetryAfter-second.RetryAfter != 10e6 {
					t.Errorf("got %d more batches, and retry times of %s and %s",
						n, first.RetryAfter, second.RetryAfter)
				}
				change(t, other, r)
				pass(500 * time.Millisecond)
				decides(t, key, 1, Allowed)
			})
		})
	}
}

func TestQuotasAfterADirectDecision(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perMinute("requests", 10), perMinute("tokens", 100))
		override(t, c, "ann", 4)
		k := keyedOn(t, c)
		key := k.For("ann")
		d, err := key.DecideCost(t.Context(), Cost{"requests": 1, "tokens": 10})
		if err != nil {
			t.Fatal(err)
		}
		requests := Quota{Limit: 4, Remaining: 3, Reset: time.Minute, Budget: "llm",
			Metric: "requests", Kind: budget.KindWindow, Per: time.Minute}
		tokens := requests
		tokens.Metric, tokens.Limit, tokens.Remaining = "tokens", 100, 90
		if d.Quota() != requests || key.Quota() != requests ||
			!slices.Equal(key.Quotas(), []Quota{requests, tokens}) {
			t.Errorf("got %+v and %+v, want %+v first", d.Quota(), key.Quotas(), requests)
		}
		if s := k.For("ann").Status(); s.Limits[0].Amount != 4 || s.Limits[1].Remaining != 90 {
			t.Errorf("got the status %+v", s)
		}
		d, _ = key.DecideCost(t.Context(), Cost{"requests": 5})
		if want(t, d, TooLarge); d.Amount != 4 || d.Cost != 5 {
			t.Errorf("got %v", d.Err())
		}
		d, _ = key.DecideCost(t.Context(), Cost{"unknown": 1})
		wantErr(t, d.Err(), ErrCost)
		if d, _ = key.DecideCost(t.Context(), Cost{"tokens": 0}); d.Quota() != requests {
			t.Errorf("got %+v for a zero cost, want %+v", d.Quota(), requests)
		}
		wantNoLimiter(t, k)
	})
}

func TestAnOutageTakesOneTimeoutAndKeepsDenials(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 1, FailOpen())
		decides(t, k.For("ann"), 1, Allowed)
		decides(t, k.For("ann"), 1, Denied)
		pass(2 * time.Second)
		f.Blackhole(true)
		start := time.Now()
		decides(t, k.For("bob"), 1, FailedOpen)
		decides(t, k.For("eve"), 1, FailedOpen)
		decides(t, k.For("ann"), 1, Denied)
		if took := time.Since(start); took != DefaultUnavailableAfter {
			t.Errorf("took %s, want %s", took, DefaultUnavailableAfter)
		}
		f.Blackhole(false)
		pass(20 * time.Second)
		before := len(f.Acquires())
		decides(t, k.For("eve"), 1, Denied) // what has failed open is charged
		decides(t, k.For("kim"), 1, Allowed)
		if n := len(f.Acquires()) - before; n != 0 {
			t.Errorf("a key with an idle Limiter sent %d requests for leases, want a direct decision", n)
		}
	})
}

func TestWaitersThatWereDeniedTogetherKeepTheirOrder(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		key := openKeyed(t, f, c, 1).For("ann")
		decides(t, key, 1, Allowed)
		setRoundTrip(f, 20*time.Millisecond)
		const waiters = 8
		served := make(chan int, waiters)
		for i := range waiters {
			go func() {
				if err := key.Wait(t.Context(), 1); err != nil {
					t.Error(err)
				}
				served <- i
			}()
			synctest.Wait()
		}
		for i := range waiters {
			if got := <-served; got != i {
				t.Errorf("waiter %d was served in place %d", got, i)
			}
		}
	})
}

func TestCloseRefundsDirectDecisionsInFlight(t *testing.T) {
	type limiter interface{ Close(context.Context) error }
	for _, strict := range []bool{false, true} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.PutKeyed("llm", perMinute("requests", 1))
			var l limiter
			var decide func(context.Context, int64) (Decision, error)
			if strict {
				f.SetRules("llm", budget.Rules{Mode: budget.ModeStrict})
				one := open(t, c, "llm", WithKey("ann"))
				l, decide = one, one.Decide
			} else {
				k := keyedOn(t, c)
				l, decide = k, k.For("ann").Decide
			}
			stallOnce(f, 0, 500*time.Millisecond)
			decided := make(chan Decision)
			go func() {
				d, _ := decide(t.Context(), 1)
				decided <- d
			}()
			synctest.Wait()
			if used := f.Used("llm", "ann", 0); used != 1 {
				t.Fatalf("%d credits are charged, want 1", used)
			}
			if err := l.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			want(t, <-decided, Closed)
			pass(time.Second)
			if used, sessions := f.Used("llm", "ann", 0), f.Sessions(); used != 0 || sessions != 0 {
				t.Errorf("strict %t: %d credits and %d sessions remain", strict, used, sessions)
			}
		})
	}
}

func TestAStrictLimiterDecidesDirectly(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", perMinute("requests", 5))
		f.SetRules("llm", budget.Rules{Mode: budget.ModeStrict})
		l := open(t, c, "llm", FailOpen())
		want(t, decide(t, l, 2), Allowed)
		if q, n := l.Quota(), len(f.Acquires()); q.Remaining != 3 || n != 0 {
			t.Errorf("got %+v and %d requests for leases, want 3 remaining and none", q, n)
		}

		f.ExpireSessions()
		want(t, decide(t, l, 1), Allowed)
		f.Put("llm", perMinute("requests", 4))
		f.SetRules("llm", budget.Rules{Mode: budget.ModeStrict})
		want(t, decide(t, l, 1), Allowed)
		before := len(f.Acquires())
		if d := decide(t, l, 1); d.Verdict != Denied || d.Amount != 4 || len(f.Acquires()) != before {
			t.Errorf("got %v of %d, want a direct denial under the new amount", d.Verdict, d.Amount)
		}

		pass(time.Minute)
		f.Blackhole(true)
		for start := time.Now(); ; { // callers that give up early must still learn of the outage
			if d, _ := l.Decide(within(t, 300*time.Millisecond), 1); d.Verdict == FailedOpen {
				break
			}
			if time.Since(start) > DefaultUnavailableAfter {
				t.Fatal("the limiter does not fail open")
			}
		}
		f.Blackhole(false)
		pass(10 * time.Second)
		want(t, decide(t, l, 1), Allowed)
	})
}

func TestASharedBudgetIsDecidedDirectly(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutBudget(budget.Budget{Name: "org", Limits: []budget.Limit{perMinute("requests", 1000)},
			Sharing: &budget.Sharing{By: "key"}})
		f.PutBudget(budget.Budget{Name: "llm", Keyed: true, Parent: "org",
			Limits: []budget.Limit{perMinute("requests", 10)}})
		k := keyedOn(t, c)
		for i := range 5 {
			decides(t, k.For(fmt.Sprint(i)), 1, Allowed)
		}
		wantNoLimiter(t, k)
	})
}

func TestDirectDecisionsAreShadowedAndCounted(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perMinute("requests", 3))
		f.SetRules("llm", budget.Rules{Mode: budget.ModeShadow})
		k := keyedOn(t, c)
		decides(t, k.For("ann"), 1, Allowed)
		decides(t, k.For("ann"), 2, Allowed)
		res, _ := k.For("ann").Admit(t.Context(), Request{N: 1, Wait: WaitForCredits})
		if res.Would != Denied {
			t.Errorf("got %v for %v, want a shadowed denial", res.Verdict, res.Would)
		}
		wantCounts := Counters{Admitted: 2, Denied: 1, Shadowed: 1, Waited: 3, Calls: 3}
		total := c.totals()["llm"]
		if got := k.Status().Counters; got != wantCounts || total.Counters != wantCounts {
			t.Errorf("counted %+v and %+v, want %+v", got, total.Counters, wantCounts)
		}
		if of := total.Limits[nameOf(perMinute("requests", 3))]; of.Spent != 3 || of.UsedUp != 1 {
			t.Errorf("got the metrics %+v, want 3 spent and 1 denial", of)
		}
		wantNoLimiter(t, k)
	})
}

func TestARepeatedDenialAllocatesNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		key, ctx := openKeyed(t, f, c, 1).For("ann"), t.Context()
		decides(t, key, 1, Allowed)
		decides(t, key, 1, Denied)
		synctest.Wait()
		if n := testing.AllocsPerRun(100, func() { _, _ = key.Decide(ctx, 1) }); n != 0 {
			t.Errorf("got %v allocations, want 0", n)
		}
	})
}

// An attempt that hung until the call timeout started an outage, although its caller had left and
// later requests were answered. A strict limiter then stayed in that outage.
func TestAnObsoleteAttemptStartsNoOutage(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perMinute("requests", 10))
		f.SetRules("llm", budget.Rules{Mode: budget.ModeStrict})
		limiters := []admitter{keyedOn(t, c).For("ann"), open(t, c, "llm", WithKey("ann"))}
		for _, l := range limiters {
			var hung atomic.Bool
			f.Intercept(func(ctx context.Context, req any, decide func() (any, error)) (any, error) {
				if _, is := req.(*leasedv1.DecideRequest); is && !hung.Swap(true) {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				pass(50 * time.Millisecond)
				return decide()
			})
			_, err := l.Admit(within(t, 100*time.Millisecond), Request{N: 1})
			wantErr(t, err, context.DeadlineExceeded)
			pass(DefaultCallTimeout - 90*time.Millisecond)
			res, _ := l.Admit(t.Context(), Request{N: 1})
			want(t, res.Decision, Allowed)
		}
	})
}

// Each client kept a few spare credits for a key that it had promoted, and the others were denied.
func TestABurstOfExactlyTheLimitIsServedInFullByLeases(t *testing.T) {
	const clients, callers, each = 3, 16, 15
	for _, limit := range ofEachKind(clients * callers * each) {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Client) {
			limit.Per = time.Minute // a longer one is not leased ahead
			f.PutKeyed("llm", limit)
			setRoundTrip(f, 2*time.Millisecond)
			var limiters []*KeyedLimiter
			for range clients {
				limiters = append(limiters, keyedOn(t, newClient(t, f)))
			}
			var burst sync.WaitGroup
			for i := range clients * callers {
				burst.Go(func() {
					for range each {
						if d, err := limiters[i%clients].For("ann").Decide(t.Context(), 1); !d.Allowed() {
							t.Errorf("%s: got %v, %v, want allowed", limit.Kind, d.Verdict, err)
						}
						pass(200 * time.Microsecond)
					}
				})
			}
			burst.Wait()
			if len(f.Acquires()) == 0 {
				t.Errorf("%s: no client has leased credits", limit.Kind)
			}
		})
	}
}

// The caller of a parked key waited for up to a minute after its denial had ended.
func TestAWaiterFailsOpenWhenItsDenialEnds(t *testing.T) {
	for name, deny := range map[string]func(*testing.T, Key){
		"direct": func(t *testing.T, key Key) { decides(t, key, 1, Denied) },
		"leased": func(t *testing.T, key Key) { reserves(t, key, Denied) },
	} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			const per = 10 * time.Second
			f.PutKeyed("llm", budget.Limit{Metric: "requests", Amount: 1, Per: per})
			k, start := keyedOn(t, c, FailOpen()), time.Now()
			decides(t, k.For("ann"), 1, Allowed)
			deny(t, k.For("ann"))
			pass(keySessionIdle + time.Second)
			f.Blackhole(true)
			decides(t, k.For("bob"), 1, FailedOpen)
			err := k.For("ann").Wait(t.Context(), 1)
			if took := time.Since(start); err != nil || took < per || took > per+per/10 {
				t.Errorf("%s: got %v after %s, want to fail open after %s", name, err, took, per)
			}
		})
	}
}

// The round trips of a request counted as one wait, so a cluster that responded to each of them in
// time was reported as unavailable.
func TestASlowClusterIsNotUnavailableWhileTheParentIsReopened(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 1, FailOpen())
		setRoundTrip(f, DefaultUnavailableAfter*3/5)
		f.ExpireSessions()
		decides(t, k.For("ann"), 1, Allowed)
	})
}

// The timeout of a caller without a deadline started again once the parent was reopened.
func TestReopeningTheParentDoesNotRestartTheTimeout(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 1)
		pass(parentTTL)
		setRoundTrip(f, DefaultPatience*3/4)
		start := time.Now()
		d, err := k.For("ann").Decide(t.Context(), 1)
		if took := time.Since(start); d.Verdict != Unavailable || took != DefaultPatience {
			t.Errorf("got %v, %v after %s, want unavailable after %s",
				d.Verdict, err, took, DefaultPatience)
		}
	})
}
