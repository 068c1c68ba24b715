package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// openKeyed opens a limiter on a keyed budget of perKey requests a minute for each key.
func openKeyed(
	t testing.TB, f *fake.Cluster, c *Client, perKey int64, opts ...LimiterOption,
) *KeyedLimiter {
	t.Helper()
	f.PutKeyed("llm", perMinute("requests", budget.Credits(perKey)))
	k, err := c.Keyed(t.Context(), "llm", opts...)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// beforeAnyAnswer runs ask while the cluster holds its answers back. What is asked first is pending
// then, however long this goroutine stands still between sending and deciding.
func beforeAnyAnswer(f *fake.Cluster, ask func()) {
	answer := make(chan struct{})
	f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
		<-answer
		return decide()
	})
	ask()
	f.Intercept(nil)
	close(answer)
}

func TestAKeyIsOpenedByItsFirstUse(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10, forgetAfter(time.Hour))
		before := len(f.Calls())
		beforeAnyAnswer(f, func() { want(t, k.For("a").AllowN(3), Pending) })
		synctest.Wait() // a session, and credits for what was asked
		want(t, k.For("a").AllowN(3), Allowed)
		// Only the cluster knows that b has no override.
		wantErr(t, waitByLease(within(t, time.Second), k.For("b").handle, 11), ErrTooLarge)
		want(t, k.For("b").AllowN(11), TooLarge)
		if err := k.For("b").Wait(within(t, time.Second), 10); err != nil {
			t.Fatal(err)
		}
		if a, b := f.Used("llm", "a", 0), f.Used("llm", "b", 0); a < 3 || a > 10 || b != 10 {
			t.Errorf("charged %d and %d, want each key's own", a, b)
		}
		if calls := len(f.Calls()) - before; calls > 6 {
			t.Errorf("%d requests, want few", calls)
		}
		denied := uint64(1)
		if d := k.For("b").AllowN(1); d.Verdict == Denied { // and not pending: it was heard by then
			denied++
		}
		synctest.Wait()
		want(t, k.For("b").AllowN(1), Denied)
		if err := k.For("b").Wait(within(t, time.Second), 1); !errors.Is(err, ErrDenied) {
			t.Errorf("got %v, want ErrDenied", err)
		}
		if err := k.For("b").WaitCost(within(t, time.Minute), Cost{"requests": 1}); err != nil {
			t.Errorf("after the roll: %v", err)
		}
		want(t, k.For("b").AllowCost(Cost{"tokens": 1}), Invalid)
		want(t, k.For("b").AllowCost(nil), Invalid)
		want(t, k.For("").AllowN(1), Invalid)
		if d := k.For("a\x00b").AllowN(1); !errors.As(d.cause, new(*budget.FieldError)) {
			t.Errorf("a malformed key: got %v", d.Err())
		}
		synctest.Wait() // a opens a session to prefetch credits of the new window
		s := k.Status()
		if s.Keys != 2 || s.Opening != 0 || s.Counters.Admitted != 3 || s.Counters.Denied != denied ||
			s.Waiting != 0 || s.Unavailable || s.LastError != nil {
			t.Errorf("status %+v", s)
		}
		if one := k.For("a").Status(); one.Key != "a" || one.Session == 0 {
			t.Errorf("status of a key: %+v", one)
		}
		if k.For("stranger").Status().Session != 0 || k.Status().Keys != 2 {
			t.Error("a status opens a key")
		}
	})
}

// TestAnEvictedKeyIsForgivenNothing: its account is the coordinator's.
func TestAnEvictedKeyIsForgivenNothing(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10, MaxKeys(1))
		if err := waitByLease(within(t, time.Second), k.For("a").handle, 10); err != nil {
			t.Fatal(err)
		}
		pass(evictAfter)
		if err := waitByLease(within(t, time.Second), k.For("b").handle, 1); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if s := k.Status(); s.Keys != 1 || s.Evicted != 1 || s.Leaving != 0 || f.SessionsOf("a") != 0 {
			t.Errorf("got %+v and %d sessions, want one key, and the other rid of", s, f.SessionsOf("a"))
		}
		pass(evictAfter)
		beforeAnyAnswer(f, func() { want(t, k.For("a").AllowN(1), Pending) })
		synctest.Wait()
		want(t, k.For("a").AllowN(1), Denied)
		if used := f.Used("llm", "a", 0); used != 10 {
			t.Errorf("charged %d, want the 10 that were spent", used)
		}
		pass(time.Minute)
		if err := waitByLease(within(t, time.Second), k.For("a").handle, 10); err != nil {
			t.Errorf("in the next window: %v", err)
		}
	})
}

// TestTheKeyThatWasIdleLongestMakesRoom: and gives back what it has. None that is in use does.
func TestTheKeyThatWasIdleLongestMakesRoom(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Grant = func(_, left budget.Credits) budget.Credits { return left }
		k := openKeyed(t, f, c, 10, MaxKeys(3))
		for _, key := range []string{"a", "b", "c"} {
			if err := waitByLease(within(t, time.Second), k.For(key).handle, 3); err != nil {
				t.Fatal(err)
			}
			want(t, k.For(key).Allow(), Allowed) // so the key keeps a credit for the next caller
			pass(100 * time.Millisecond)
		}
		before := len(f.Calls())
		want(t, k.For("d").AllowN(1), TooManyKeys)
		wantErr(t, k.For("d").AllowN(1).Err(), ErrTooManyKeys)
		wantErr(t, waitByLease(within(t, time.Minute), k.For("d").handle, 1), ErrTooManyKeys)
		synctest.Wait()
		if len(f.Calls()) != before || f.SessionsOf("d") != 0 || k.Status().Refused != 3 {
			t.Errorf("a key without a place was asked for: %+v", k.Status())
		}
		pass(evictAfter - 250*time.Millisecond)
		k.For("a").AllowN(1) // from now on, b is the one
		pass(200 * time.Millisecond)
		beforeAnyAnswer(f, func() { want(t, k.For("d").AllowN(1), Pending) })
		synctest.Wait()
		for key, wantOpen := range map[string]bool{"a": true, "b": false, "c": true} {
			if open := k.For(key).lookup() != nil; open != wantOpen {
				t.Errorf("key %s is open: %t, want only the longest idle key evicted", key, open)
			}
		}
		if used := f.Used("llm", "b", 0); used != 4 {
			t.Errorf("charged %d, want the 4 that were spent", used)
		}
		// Who waits is not idle, however long it takes.
		done := make(chan error, 1)
		go func() { done <- waitByLease(within(t, time.Minute), k.For("c").handle, 10) }()
		synctest.Wait()
		pass(3 * evictAfter)
		for _, key := range []string{"e", "f"} {
			k.For(key).AllowN(1)
			synctest.Wait()
		}
		want(t, k.For("g").AllowN(1), TooManyKeys)
		decides(t, k.For("g"), 1, Allowed) // which needs no Limiter
		if err := <-done; err != nil {
			t.Errorf("who waited: %v", err)
		}
	})
}

func TestIdleKeysAreForgotten(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10, forgetAfter(20*time.Second))
		beforeAnyAnswer(f, func() { k.For("k0").AllowN(2) })
		synctest.Wait()
		goroutines := runtime.NumGoroutine()
		beforeAnyAnswer(f, func() {
			for i := range 499 {
				k.For(fmt.Sprint("k", i+1)).AllowN(2)
			}
		})
		synctest.Wait()
		// Some are of what other tests have left, and of the runtime; a key has none of its own.
		if n := runtime.NumGoroutine(); n > goroutines+100 {
			t.Errorf("%d goroutines with 500 keys, %d with one", n, goroutines)
		}
		for i := range 500 {
			want(t, k.For(fmt.Sprint("k", i)).AllowN(2), Allowed)
		}
		pass(15 * time.Second)
		if used := f.Used("llm", "k7", 0); used < 4 || used > 6 {
			t.Errorf("an idle key has %d, want what was spent, and credits for one or two calls", used)
		}
		want(t, k.For("k0").AllowN(1), Allowed)
		pass(6 * time.Second)
		if s := k.Status(); s.Keys != 1 || s.Forgotten != 499 || s.Leaving != 0 {
			t.Errorf("%+v, want one key", s)
		}
		if s := k.Status().Counters; s.Admitted != 501 || s.Pending != 500 {
			t.Errorf("counted %+v, want what forgotten keys did too", s)
		}
		if sessions := f.Sessions(); sessions != 2 {
			t.Errorf("%d sessions, want the parent and that of one key", sessions)
		}
	})
}

// TestUnknownOutcomesOfKeys: a request whose answer is lost is charged once, whatever else is in
// its batch.
func TestUnknownOutcomesOfKeys(t *testing.T) {
	for name, lose := range unknownOutcomes {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.Grant = func(need, _ budget.Credits) budget.Credits { return need }
				anHour := perMinute("requests", 100)
				anHour.Per = time.Hour
				f.PutKeyed("llm", anHour)
				k, err := c.Keyed(t.Context(), "llm", forgetAfter(time.Hour))
				if err != nil {
					t.Fatal(err)
				}
				var calls atomic.Int64
				f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
					resp, err := decide()
					if _, is := req.(*leasedv1.AcquireRequest); !is || calls.Add(1)%67 > 0 {
						return resp, err
					}
					return lose(resp, err)
				})
				const keys = 30
				var waiting sync.WaitGroup
				for i := range keys {
					waiting.Go(func() {
						for range 3 {
							if err := waitByLease(within(t, time.Minute), k.For(fmt.Sprint(i)).handle, 7); err != nil {
								t.Error(err)
							}
						}
					})
				}
				waiting.Wait()
				f.Intercept(nil)
				pass(DefaultCallTimeout * 3)
				synctest.Wait()
				for i := range keys {
					one := k.For(fmt.Sprint(i)).Status()
					held := one.Limits[0].Live
					if used := f.Used("llm", fmt.Sprint(i), 0); used != 21+held {
						t.Errorf("key %d: charged %d, want the 21 spent and the %d held", i, used, held)
					}
				}
				if s := k.Status(); s.Counters.Retries == 0 || s.Counters.Unknown == 0 || s.Unavailable {
					t.Errorf("%+v, want retries of unknown outcomes", s)
				}
			})
		})
	}
}

func TestKeysOutliveWhatHappensToBudgetsAndSessions(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10)
		wait := func(key string, n int64) {
			t.Helper()
			if err := k.For(key).Wait(within(t, 20*time.Second), n); err != nil {
				t.Fatal(err)
			}
		}
		wait("a", 10)
		f.PutKeyed("llm", perMinute("requests", 50))
		// It asks and is told that the limit was raised, and with it all keys are: at once, or, if
		// it was denied meanwhile, in the next window.
		for range 100 {
			k.For("a").AllowN(1)
			pass(time.Second)
			if k.For("a").Status().Limits[0].Amount == 50 {
				break
			}
		}
		wait("a", 20)
		wait("b", 50)
		f.ExpireSessions()
		pass(time.Minute)
		wait("a", 50)
		f.Delete("llm")
		pass(time.Minute)
		err := k.For("new").Wait(within(t, time.Minute), 1)
		wantErr(t, err, ErrUnknownBudget)
		f.PutKeyed("llm", perMinute("requests", 5))
		k.For("new").Allow() // without a watch, only a request reveals that the budget is back
		pass(2 * time.Second)
		wait("new", 4)
		f.Blackhole(true)
		want(t, k.For("late").AllowN(1), Pending)
		pass(DefaultUnavailableAfter + DefaultCallTimeout)
		want(t, k.For("late").AllowN(1), Unavailable)
		if s := k.Status(); !s.Unavailable || s.Opening == 0 || s.LastError == nil {
			t.Errorf("%+v, want unavailable", s)
		}
		f.Blackhole(false)
		wait("late", 5)
	})
}

func TestKeysFailOpen(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10, FailOpen())
		f.Node("a:1").Intercept(func(context.Context, any, func() (any, error)) (any, error) {
			return nil, fake.Refuse(codes.Unavailable, "OUTCOME_UNKNOWN", "no majority")
		})
		want(t, k.For("a").AllowN(1), Pending)
		if err := k.For("b").Wait(within(t, time.Minute), 1); err != nil {
			t.Fatal(err)
		}
		want(t, k.For("a").AllowN(1), FailedOpen)
		if s := k.Status().Counters; s.FailedOpen != 2 || s.Admitted != 0 {
			t.Errorf("%+v, want two outside the bound", s)
		}
	})
}

func TestCloseOfAllKeys(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Grant = func(_, left budget.Credits) budget.Credits { return left }
		k := openKeyed(t, f, c, 10)
		beforeAnyAnswer(f, func() {
			for i := range 700 {
				k.For(fmt.Sprint(i)).AllowN(1)
			}
		})
		synctest.Wait()
		for i := range 700 {
			want(t, k.For(fmt.Sprint(i)).AllowN(1), Allowed)
		}
		beforeAnyAnswer(f, func() { k.For("opening").AllowN(1) })
		waiter := make(chan error, 1)
		go func() { waiter <- k.For("1").Wait(context.Background(), 10) }()
		synctest.Wait()
		calls := c.Calls().Calls
		if err := k.Close(within(t, 10*time.Second)); err != nil {
			t.Fatal(err)
		}
		wantErr(t, <-waiter, ErrClosed)
		want(t, k.For("1").AllowN(1), Closed)
		wantErr(t, k.For("x").Wait(context.Background(), 1), ErrClosed)
		if n := c.Calls().Calls - calls; n > 70 { // six, but for chance
			t.Errorf("%d calls to close 700 keys", n)
		}
		for i := range 700 {
			if used := f.Used("llm", fmt.Sprint(i), 0); used != 1 {
				t.Fatalf("key %d: charged %d, want what was spent", i, used)
			}
		}
		if n := f.Sessions(); n > 0 {
			t.Errorf("%d sessions are left", n)
		}
		if err := k.Close(within(t, time.Second)); err != nil {
			t.Errorf("closed again: %v", err)
		}
		if s := k.Status(); s.Keys != 0 || s.Leaving != 0 || s.Counters.Admitted != 700 {
			t.Errorf("%+v", s)
		}
	})
}

// TestCloseOfKeysWithNobodyThere: it ends, and says that something may still be charged.
func TestCloseOfKeysWithNobodyThere(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Grant = func(_, left budget.Credits) budget.Credits { return left }
		k := openKeyed(t, f, c, 10)
		for _, key := range []string{"a", "b"} {
			if err := waitByLease(within(t, time.Second), k.For(key).handle, 1); err != nil {
				t.Fatal(err)
			}
		}
		f.Node("a:1").Blackhole(true)
		start := time.Now()
		err := k.Close(within(t, 5*time.Second))
		wantErr(t, err, ErrUnavailable)
		if !strings.Contains(err.Error(), "2 keys") || time.Since(start) > 5*time.Second {
			t.Errorf("got %v after %s", err, time.Since(start))
		}
	})
}

func TestOptionsOfKeyed(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("llm", perMinute("requests", 10))
		f.Put("plain", perMinute("requests", 10))
		for _, tc := range []struct {
			budget string
			opts   []LimiterOption
			err    error
			says   string
		}{
			{"none", nil, ErrUnknownBudget, `"none"`},
			{"plain", nil, ErrInvalid, `budget "plain" is not keyed`},
			{"llm", []LimiterOption{WithPriority("urgent")}, ErrInvalid, "urgent"},
			{"llm", []LimiterOption{WithKey("a")}, ErrInvalid, `key "a"`},
			{"llm", []LimiterOption{MaxKeys(0)}, ErrInvalid, "MaxKeys is 0, must be in 1..1000000"},
			{"llm", []LimiterOption{MaxKeys(1_000_001)}, ErrInvalid, "MaxKeys is 1000001"},
			{"llm", []LimiterOption{UnavailableAfter(-1)}, ErrInvalid, "UnavailableAfter is -1ns"},
		} {
			_, err := c.Keyed(within(t, time.Second), tc.budget, tc.opts...)
			if !errors.Is(err, tc.err) || !strings.Contains(fmt.Sprint(err), tc.says) {
				t.Errorf("%s: got %v, want %v that says %s", tc.budget, err, tc.err, tc.says)
			}
		}
		_, err := c.Limiter(within(t, time.Second), "llm", WithKey("a"), MaxKeys(3))
		wantErr(t, err, ErrInvalid)
		if err := c.Close(within(t, time.Second)); err != nil {
			t.Fatal(err)
		}
		_, err = c.Keyed(within(t, time.Second), "llm")
		wantErr(t, err, ErrClosed)
	})
}

// TestManyCallersAndFewPlaces: keys come and go under many hands, and no key is admitted more than
// its limit, nor loses what it gave back.
func TestManyCallersAndFewPlaces(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		const keys, limit = 60, 25
		k := openKeyed(t, f, c, limit, MaxKeys(10), forgetAfter(4*time.Second))
		var admitted [keys]atomic.Int64
		var callers sync.WaitGroup
		for caller := range 20 {
			rng := rand.New(rand.NewPCG(7, uint64(caller)))
			callers.Go(func() {
				for range 150 {
					i := rng.IntN(keys)
					if k.For(fmt.Sprint(i)).AllowN(1 + rng.Int64N(2)).Allowed() {
						admitted[i].Add(1)
					}
					pass(time.Duration(rng.Int64N(int64(600 * time.Millisecond))))
					if time.Since(f.Born) > 50*time.Second {
						return // all in one window
					}
				}
			})
		}
		callers.Wait()
		pass(4 * time.Second)
		s, sum := k.Status(), int64(0)
		for i := range admitted {
			if n := admitted[i].Load(); n > limit {
				t.Errorf("key %d: %d admissions of a limit of %d", i, n, limit)
			}
			sum += admitted[i].Load()
		}
		if s.Evicted == 0 || s.Forgotten == 0 || s.Keys+s.Leaving > 0 || sum < keys ||
			s.Counters.Admitted != uint64(sum) {
			t.Errorf("admitted %d, %+v: want keys that come and go", sum, s)
		}
	})
}

// Idle keys have no sessions, and the parent sends no keepalives.
func TestIdleKeysCauseNoRequests(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		const keys = 1500
		k := openKeyed(t, f, c, 1000, forgetAfter(time.Hour))
		for i := range keys {
			k.For(fmt.Sprint(i)).AllowN(1)
		}
		pass(lease.KeepAlive + time.Second) // they return what they had ready
		before := c.Calls()
		pass(3 * lease.KeepAlive)
		if requests := c.Calls().Requests - before.Requests; requests != 0 {
			t.Errorf("%d requests of %d idle keys", requests, keys)
		}
		if s := k.Status(); s.Keys != keys || s.Opening != 0 {
			t.Errorf("%+v, want all keys", s)
		}
	})
}

// A server that decides on each request serves the first one of every key, and refuses none while
// its account has credits: Key.Allow answered Pending there.
func TestDecideKeyServesFirstRequests(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		const perKey = 5
		k := openKeyed(t, f, c, perKey)
		var requests sync.WaitGroup
		for key := range 200 {
			requests.Go(func() {
				for i := range perKey + 2 {
					l := k.For(fmt.Sprint(key))
					ask := func() (Decision, error) { return l.Decide(t.Context(), 1) }
					if i%2 == 1 {
						ask = func() (Decision, error) {
							return l.DecideCost(t.Context(), Cost{"requests": 1})
						}
					}
					d, err := ask()
					if err != nil || d.Allowed() != (i < perKey) || !d.Allowed() && d.Verdict != Denied {
						t.Errorf("key %d, request %d: got %v, %v", key, i, d.Verdict, err)
					}
				}
			})
		}
		requests.Wait()
		d, err := k.For("").Decide(t.Context(), 1)
		if err != nil || d.Verdict != Invalid {
			t.Errorf("no key: got %v, %v", d.Verdict, err)
		}
	})
}

// Decide has a patience of its own where its context has no deadline, whatever keeps the answer.
func TestDecideHasPatienceOfItsOwn(t *testing.T) {
	for _, unavailableAfter := range []time.Duration{0, time.Second, 5 * time.Second} {
		for _, open := range []bool{false, true} {
			bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
				opts, verdict := []LimiterOption{UnavailableAfter(unavailableAfter)}, Unavailable
				k := openKeyed(t, f, c, 10, opts...)
				if open {
					k, verdict = openKeyed(t, f, c, 10, append(opts, FailOpen())...), FailedOpen
				}
				f.Blackhole(true)
				start := time.Now()
				d, err := k.For("a").Decide(context.WithoutCancel(t.Context()), 1)
				if err != nil || d.Verdict != verdict {
					t.Errorf("got %v, %v, want %v", d.Verdict, err, verdict)
				}
				if took := time.Since(start); took > max(DefaultPatience, unavailableAfter) {
					t.Errorf("it took %v", took)
				}
			})
		}
	}
}

// TestCountersIncludeLeavingKeys: the status and the metrics omitted an evicted key's decisions
// until the key had returned its credits, so cumulative counters fell.
func TestCountersIncludeLeavingKeys(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Grant = func(_, left budget.Credits) budget.Credits { return left }
		k := openKeyed(t, f, c, 10, forgetAfter(2*time.Second))
		if err := waitByLease(within(t, time.Second), k.For("a").handle, 1); err != nil {
			t.Fatal(err)
		}
		f.Node("a:1").Blackhole(true)
		sawLeaving := false
		for range 600 {
			pass(100 * time.Millisecond)
			synctest.Wait() // or an eviction at this instant may come between the two reads
			s, total := k.Status(), c.totals()["llm"]
			sawLeaving = sawLeaving || s.Leaving > 0
			if admitted := total.Counters.Admitted; s.Counters.Admitted != 1 || admitted != 1 {
				t.Fatalf("with %d leaving keys, the status has %d admissions and the metrics %d, want 1",
					s.Leaving, s.Counters.Admitted, admitted)
			}
			if s.Keys+s.Leaving > 1 || total.Limiters != s.Keys {
				t.Fatalf("got %+v and %d limiters, want the key counted once", s, total.Limiters)
			}
		}
		if s := k.Status(); !sawLeaving || s.Keys+s.Leaving > 0 {
			t.Errorf("got %+v, want the key to have left during the test", s)
		}
	})
}

func forgetAfter(d time.Duration) LimiterOption { return clientInternals{}.ForgetAfter(d) }
