package client

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// decides fails the test unless Decide on n credits has the verdict v.
func decides(t testing.TB, key Key, n int64, v Verdict) Decision {
	t.Helper()
	d, err := key.Decide(within(t, 10*time.Second), n)
	if err != nil {
		t.Fatal(err)
	}
	want(t, d, v)
	return d
}

// override sets the amount of one key of the budget "llm". An amount of 0 blocks the key.
func override(t testing.TB, c *Client, key string, amount budget.Credits) {
	t.Helper()
	_, err := c.Admin().SetLimit(t.Context(), "llm",
		admin.LimitSetting{Metric: "requests", Key: key, Amount: amount})
	if err != nil {
		t.Fatal(err)
	}
}

func TestAColdKeyCostsOneRequestAndLeavesNoSession(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		const keys = 200
		k := openKeyed(t, f, c, 5)
		for i := range keys {
			decides(t, k.For(fmt.Sprint(i)), 1, Allowed)
			pass(10 * time.Millisecond)
		}
		if n := f.Sessions(); n != 1 {
			t.Errorf("%d sessions, want only the parent", n)
		}
		pass(2 * defaultForgetAfter)
		if s := k.Status(); s.Keys != 0 || s.Forgotten != 0 {
			t.Errorf("%+v, want no key opened", s)
		}
		if err := k.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if n := c.Calls().Requests; n != keys+2 {
			t.Errorf("%d requests, want one for each of %d keys, and two for the parent", n, keys)
		}
		if n := f.Sessions(); n != 0 {
			t.Errorf("%d sessions after Close", n)
		}
	})
}

// The close of an idle key's session is lost. Client.Close waits for its retry, but not for long.
func TestCloseAwaitsTheCloseOfAnIdleKey(t *testing.T) {
	for recovers, sessions := range map[bool]int{true: 0, false: 1} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			reserves(t, openKeyed(t, f, c, 5, forgetAfter(time.Hour)).For("k"), Allowed)
			var up atomic.Bool
			f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
				if r, ok := req.(*leasedv1.ReturnRequest); ok && r.GetClose() && !up.Load() {
					return nil, fake.Lost()
				}
				return decide()
			})
			pass(3 * time.Minute)
			up.Store(recovers)
			start := time.Now()
			err := c.Close(t.Context())
			if n := f.SessionsOf("k"); err != nil || n != sessions || time.Since(start) > closeTime {
				t.Errorf("recovers: %t: got %v and %d sessions after %v", recovers, err, n,
					time.Since(start))
			}
		})
	}
}

// Idle keys must not use up the client's session quota, however long they stay in the table.
func TestIdleKeysCloseTheirSessions(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		const keys = 320
		k := openKeyed(t, f, c, 5, forgetAfter(time.Hour))
		var callers sync.WaitGroup
		for i := range keys {
			callers.Go(func() { reserves(t, k.For(fmt.Sprint(i)), Allowed) })
		}
		callers.Wait()
		if n := f.Sessions(); n != keys+1 {
			t.Errorf("%d sessions, want the parent and one for each of %d keys", n, keys)
		}
		pass(keySessionIdle + time.Second)
		if n, s := f.Sessions(), k.Status(); n != 1 || s.Keys != keys || s.Opening != 0 {
			t.Errorf("%d sessions and %+v, want only the parent, and all keys", n, s)
		}
		reserves(t, k.For("7"), Allowed)
		if used := f.Used("llm", "7", 0); used != 2 {
			t.Errorf("charged %d, want 2", used)
		}
	})
}

// reserves spends one request through the key's cache, which decides would not open. It fails the
// test unless the verdict is v.
func reserves(t testing.TB, key Key, v Verdict) {
	t.Helper()
	cost := Cost{"requests": 1}
	res, err := admitByLease(within(t, 10*time.Second), key.handle,
		Request{Cost: cost, Hold: HoldReservation})
	if res.Reservation != nil {
		err = res.Reservation.Settle(cost)
	}
	if err != nil || res.Verdict != v {
		t.Errorf("got %v, %v, want %v", res.Verdict, err, v)
	}
}

func TestKeysContinueAfterTheParentIsLost(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 5)
		decides(t, k.For("a"), 3, Allowed)
		synctest.Wait()
		f.ExpireSessions()
		decides(t, k.For("a"), 2, Allowed)
		decides(t, k.For("a"), 1, Denied)
		decides(t, k.For("b"), 5, Allowed)
		if n := f.SessionsOf(""); n != 1 {
			t.Errorf("%d parents, want one", n)
		}
	})
}

func TestAnExpiredParentIsReopenedOnItsNextUse(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 5)
		for i, step := range []struct {
			idle     time.Duration
			requests uint64
		}{{parentTTL - time.Second, 1}, {parentTTL - time.Second, 1}, {parentTTL, 2}, {time.Hour, 2}} {
			before := c.Calls().Requests
			pass(step.idle)
			decides(t, k.For("a"), 1, Allowed)
			if n := c.Calls().Requests - before; n != step.requests {
				t.Errorf("step %d: %d requests, want %d", i, n, step.requests)
			}
		}
		pass(time.Hour)
		beforeAnyAnswer(f, func() { want(t, k.For("b").Allow(), Pending) })
		synctest.Wait()
		want(t, k.For("b").Allow(), Allowed)
	})
}

// A batch waits while the parent is refreshed or reopened, and not for the override of one key.
func TestTheParentRecoversFromEachOutcomeOfABatch(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		p := &openKeyed(t, f, c, 5).parent
		for _, outcome := range []lease.Outcome{lease.Changed, lease.UnknownSession, lease.Stale} {
			id, old, _ := p.session()
			if id == 0 {
				t.Fatal("the parent takes no batches")
			}
			amount := old.Limits[0].Amount + 1
			f.PutKeyed("llm", perMinute("requests", amount))
			beforeAnyAnswer(f, func() {
				p.responded(id, old, outcome)
				if next, _, _ := p.session(); next != 0 {
					t.Errorf("%v: the next batch does not wait", outcome)
				}
			})
			pass(100 * time.Millisecond)
			p.responded(id, old, outcome) // of another batch that was in flight
			next, terms, _ := p.session()
			if next == 0 || next == id != (outcome == lease.Changed) || terms.Limits[0].Amount != amount {
				t.Fatalf("%v: session %d after %d, with %+v", outcome, next, id, terms)
			}
		}
		beforeAnyAnswer(f, func() {
			p.checkRevision(1000)
			if id, _, _ := p.session(); id == 0 {
				t.Error("a batch waits for a revision that one key has seen")
			}
		})
	})
}

func TestKeysOpenOwnSessionsWhileTheParentIsRefused(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		var permitted atomic.Bool
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			if r, ok := req.(*leasedv1.OpenSessionRequest); ok && r.GetParent() && !permitted.Load() {
				return nil, fake.Refuse(codes.PermissionDenied, wire.ReasonNotAllowed, "no permission")
			}
			return decide()
		})
		permitted.Store(true)
		k := openKeyed(t, f, c, 5)
		permitted.Store(false)
		_, err := c.Keyed(t.Context(), "llm")
		wantErr(t, err, ErrNotAllowed)
		override(t, c, "large", 50)
		pass(parentTTL + time.Second) // the next decision reopens the parent session
		decides(t, k.For("a"), 5, Allowed)
		decides(t, k.For("a"), 1, Denied)
		decides(t, k.For("large"), 50, Allowed)
		decides(t, k.For("b"), 6, TooLarge)
		if n := f.SessionsOf("a"); n != 1 || k.parent.takesBatches() {
			t.Errorf("%d sessions of a key, want 1, and no direct decisions", n)
		}
		pass(retryParentAfter + time.Second)
		permitted.Store(true)
		pass(retryParentAfter)
		if n := f.Sessions(); n != 1 || !k.parent.takesBatches() {
			t.Errorf("%d sessions with the permission, want one parent that takes batches", n)
		}
		decides(t, k.For("c"), 1, Allowed)
	})
}

// A key's first request used to be judged by the limits of the key that was opened last.
func TestAKeyIsJudgedByItsOwnAmount(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.EnableWatch()
		k := openKeyed(t, f, c, 10)
		override(t, c, "small", 1)
		override(t, c, "large", 100)
		decides(t, k.For("small"), 2, TooLarge)
		decides(t, k.For("plain"), 10, Allowed)
		if q := decides(t, k.For("large"), 60, Allowed).Quota(); q.Limit != 100 || q.Remaining != 40 {
			t.Errorf("got %+v, want 40 of 100", q)
		}
		decides(t, k.For("other"), 11, TooLarge)
		if q := k.For("large").Quota(); q.Limit != 100 || q.Remaining != 40 {
			t.Errorf("got %+v, want 40 of 100", q)
		}
		_, err := c.Admin().SetLimit(t.Context(), "llm",
			admin.LimitSetting{Metric: "requests", Key: "small", Clear: true})
		if err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		if q := decides(t, k.For("small"), 2, Allowed).Quota(); q.Limit != 10 {
			t.Errorf("got %+v after the override was cleared, want a limit of 10", q)
		}
	})
}

// A KeyedLimiter without open keys used to miss changes of its budget.
func TestAColdKeyFollowsTheLatestBudget(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.EnableWatch()
		k := openKeyed(t, f, c, 10)
		f.PutKeyed("llm", perMinute("tokens", 20))
		pass(time.Second)
		d, err := k.For("a").DecideCost(t.Context(), Cost{"tokens": 20})
		if err != nil || d.Verdict != Allowed {
			t.Errorf("got %v, %v", d.Err(), err)
		}
	})
}

// The notification and the response to SetLimit may arrive in either order. The parent used to
// refresh its terms if the response came first, as it always does without a Watch stream.
func TestAChangeOfOneKeyCausesNoRequestsOfOthers(t *testing.T) {
	for name, source := range map[string]struct{ watch, ownChange bool }{
		"notification": {watch: true}, "response": {ownChange: true}, "both": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				if source.watch {
					f.EnableWatch()
				}
				operator := c
				if !source.ownChange {
					operator = newClient(t, f)
				}
				k := openKeyed(t, f, c, 1000)
				open(t, c, "llm", WithKey("single"))
				pass(time.Second) // it leases its burst reserve
				for i := range 20 {
					k.For(fmt.Sprint(i)).Allow()
				}
				pass(100 * time.Millisecond)
				blocked := k.For("7").Status().Session
				before := len(f.Acquires())
				override(t, operator, "7", 0)
				pass(100 * time.Millisecond)
				for _, call := range f.Acquires()[before:] {
					if lease.SessionID(call.Acquire.GetSession()) != blocked {
						t.Errorf("request of another key: %v", call.Acquire)
					}
				}
				if d := decides(t, k.For("7"), 1, Denied); !d.Blocked {
					t.Errorf("got %v, want a block", d.Err())
				}
				decides(t, k.For("8"), 1, Allowed)
				override(t, operator, "7", 5)
				pass(100 * time.Millisecond)
				decides(t, k.For("7"), 1, Allowed)
			})
		})
	}
}

// A change that left a key's limits as they were does not explain a later change of the budget.
func TestAKeyReportsABudgetChangeAfterAChangeWithoutEffect(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 1000)
		reserves(t, k.For("a"), Allowed)
		synctest.Wait()
		c.keysChanged("llm", []budget.Labels{{{Name: keyLabel, Value: "a"}}})
		pass(100 * time.Millisecond)
		f.PutKeyed("llm", perMinute("requests", 2000))
		k.For("a").AllowN(900)
		pass(100 * time.Millisecond)
		if amount := k.terms.Load().Limits[0].Amount; amount != 2000 {
			t.Errorf("the parent has the amount %d, want 2000", amount)
		}
	})
}

// Each new key used to wait for its own timeout.
func TestNewKeysFailOpenAtOnceInAKnownOutage(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 10, FailOpen(), MaxKeys(20))
		decides(t, k.For("idle"), 1, Allowed)
		f.Blackhole(true)
		decides(t, k.For("first"), 1, FailedOpen)
		pass(DefaultCallTimeout)
		if !k.Status().Unavailable {
			t.Fatal("the outage is not known")
		}
		start := time.Now()
		decides(t, k.For("idle"), 1, FailedOpen)
		for i := range 100 {
			decides(t, k.For(fmt.Sprint(i)), 1, FailedOpen)
			synctest.Wait()
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("new keys waited for %v", took)
		}
		pass(2 * defaultForgetAfter) // no key is left to notice that the outage ends
		f.Blackhole(false)
		pass(10 * time.Second)
		decides(t, k.For("last"), 1, Allowed)
	})
}

// A key used to get a new allowance each time that it was evicted.
func TestEvictionDoesNotRenewAFallbackAllowance(t *testing.T) {
	for name, opts := range map[string][]LimiterOption{
		"FailOpenWithin": {FailOpenWithin(perMinute("requests", 3))},
		"share":          nil,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				f.PutKeyed("llm", perMinute("requests", 30))
				f.SetRules("llm", budget.Rules{Degraded: budget.DegradedShare, Share: 10})
				k, err := c.Keyed(t.Context(), "llm", append(opts, forgetAfter(time.Second))...)
				if err != nil {
					t.Fatal(err)
				}
				f.Blackhole(true)
				decides(t, k.For("a"), 3, FailedOpen)
				pass(20 * time.Second)
				if k.Status().Keys != 0 {
					t.Fatal("the key was not evicted")
				}
				decides(t, k.For("a"), 1, Unavailable)
				decides(t, k.For("b"), 3, FailedOpen)
				pass(41 * time.Second)
				decides(t, k.For("a"), 3, FailedOpen)
			})
		})
	}
}

func TestAKeyFailsClosedIfItsShareCannotBeKept(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 30, FailOpenWithin(perMinute("requests", 1)))
		k.outside.capacity = 2
		f.Blackhole(true)
		decides(t, k.For("a"), 1, FailedOpen)
		decides(t, k.For("b"), 1, FailedOpen)
		decides(t, k.For("c"), 1, Unavailable)
		decides(t, k.For("a"), 1, Unavailable)
	})
}

// New keys used to be rejected for two seconds.
func TestAFullTableEvictsEmptyKeysAtOnce(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		k := openKeyed(t, f, c, 1, MaxKeys(2))
		for _, v := range []Verdict{Allowed, Denied} {
			for i := range 50 {
				reserves(t, k.For(fmt.Sprint(i)), v)
				synctest.Wait()
			}
		}
		if n := f.Sessions(); n != 3 {
			t.Errorf("%d sessions, want the parent and those of two keys", n)
		}
		if s := k.Status(); s.Keys != 2 || s.Refused != 0 || s.Leaving != 0 {
			t.Errorf("%+v, want two keys and no rejection", s)
		}
	})
}

func TestSlotsOfKeys(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.PutKeyed("jobs", budget.Limit{
			Metric: "jobs", Kind: budget.KindSlots, Amount: 1, Per: 10 * time.Second,
		})
		k, err := c.Keyed(t.Context(), "jobs", MaxKeys(2), forgetAfter(time.Second))
		if err != nil {
			t.Fatal(err)
		}
		a, err := k.For("a").AcquireSlot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		b, d, _ := k.For("b").DecideSlotCost(t.Context(), Cost{"jobs": 1})
		want(t, d, Allowed)
		pass(time.Minute)
		_, d, _ = k.For("a").DecideSlot(t.Context())
		want(t, d, Denied)
		if a.Err() != nil || b.Err() != nil {
			t.Errorf("slots in use were lost: %v, %v", a.Err(), b.Err())
		}
		a.Release()
		b.Release()
		pass(5 * time.Second)
		if s := k.Status(); s.Keys != 0 || f.Used("jobs", "a", 0) != 0 {
			t.Errorf("%+v with %d slots, want none", s, f.Used("jobs", "a", 0))
		}
	})
}

func TestKeysWithLabels(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.EnableWatch()
		f.PutBudget(budget.Budget{Name: "llm", Keyed: true, Template: "{org}/{team}",
			Limits: []budget.Limit{perMinute("requests", 3)}})
		k, err := c.Keyed(t.Context(), "llm")
		if err != nil {
			t.Fatal(err)
		}
		labels := map[string]string{"org": "acme", "team": "red"}
		red := k.ForLabels(labels)
		labels["team"] = "blue"
		if s := red.Status(); s.Labels["team"] != "red" || len(s.Limits) != 1 {
			t.Errorf("status of a key that is not open: %+v", s)
		}
		decides(t, red, 3, Allowed)
		decides(t, red, 1, Denied)
		decides(t, k.ForLabels(labels), 3, Allowed)
		override(t, c, "acme/red", 4)
		pass(time.Second)
		decides(t, red, 1, Allowed)
		for _, bad := range []Key{
			k.For("acme/red"), k.For(red.id), k.ForLabels(nil),
			k.ForLabels(map[string]string{"org": "acme"}),
			k.ForLabels(map[string]string{"org": "acme", "team": ""}),
			k.ForLabels(map[string]string{"org": "acme", "team": "red", "user": "ann"}),
		} {
			decides(t, bad, 1, Invalid)
			reserves(t, bad, Invalid) // only the cluster knows whether "user" may be added
			wantErr(t, bad.Allow().Err(), ErrInvalid)
		}
		if k.ForLabels(map[string]string{"key": "a"}) != k.For("a") {
			t.Error(`the label "key" differs from the key`)
		}
	})
}
