package client

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
)

// limited is an open limiter, which has keys if its budget has.
type limited struct {
	single *Limiter
	keyed  *KeyedLimiter
}

// openLimited creates a budget and opens its limiter.
func openLimited(
	t *testing.T, f *fake.Cluster, c *Client, b budget.Budget, opts ...LimiterOption,
) limited {
	t.Helper()
	if f.PutBudget(b); !b.Keyed {
		return limited{single: open(t, c, b.Name, opts...)}
	}
	k, err := c.Keyed(t.Context(), b.Name, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return limited{keyed: k}
}

// part returns a request for one credit. A budget without keys ignores the key.
func (l limited) part(key string) Part {
	if l.keyed == nil {
		return Part{Limiter: l.single, Request: Request{N: 1}}
	}
	return Part{Key: l.keyed.For(key), Request: Request{N: 1}}
}

func daily(name string, keyed bool, n budget.Credits) budget.Budget {
	return budget.Budget{Name: name, Keyed: keyed, Limits: []budget.Limit{perDay(n)}}
}

// wantAll calls AdmitAll, and checks the verdict of each part.
func wantAll(t *testing.T, parts []Part, verdicts ...Verdict) []Result {
	t.Helper()
	results, err := AdmitAll(t.Context(), parts...)
	admitted := true
	for i, res := range results {
		if admitted = admitted && res.Allowed(); res.Verdict != verdicts[i] {
			t.Fatalf("part %d: got %v (%v), want %v", i, res.Verdict, err, verdicts[i])
		}
	}
	if admitted != (err == nil) {
		t.Fatalf("got the error %v with the verdicts %v", err, verdicts)
	}
	return results
}

// wantLeft spends all that a part has left, and checks how much that was.
func wantLeft(t *testing.T, p Part, n int) {
	t.Helper()
	for i := range n + 1 {
		if _, err := AdmitAll(t.Context(), p); (err == nil) != (i < n) {
			t.Fatalf("request %d: got %v, want %d admitted", i+1, err, n)
		}
	}
}

func slowResponses(f *fake.Cluster) {
	f.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
		defer pass(20 * time.Millisecond)
		return decide()
	})
}

// eachPath runs a test for each way in which the budget of a part can be decided.
func eachPath(t *testing.T, n budget.Credits, test func(*testing.T, budget.Budget)) {
	for _, limit := range ofEachKind(n) {
		b := budget.Budget{Name: "b", Limits: []budget.Limit{limit}}
		keyed, strict := b, b
		keyed.Keyed, strict.Mode = true, budget.ModeStrict
		for name, b := range map[string]budget.Budget{"leased": b, "keyed": keyed, "strict": strict} {
			t.Run(fmt.Sprint(limit.Kind, "/", name), func(t *testing.T) { test(t, b) })
		}
	}
}

func TestAdmitAllChargesAllPartsOrNone(t *testing.T) {
	eachPath(t, 5, func(t *testing.T, b budget.Budget) {
		for _, keyed := range []bool{true, false} {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				slowResponses(f)
				wide, narrow := openLimited(t, f, c, b), openLimited(t, f, c, daily("a", keyed, 2))
				parts := []Part{wide.part("ann"), narrow.part("ann")}
				wantAll(t, parts, Allowed, Allowed)
				wantAll(t, parts, Allowed, Allowed)
				for range 4 {
					if q := wantAll(t, parts, Allowed, Denied)[0].Quota(); q.Remaining != 3 {
						t.Errorf("got %+v for the part that was not charged, want 3 remaining", q)
					}
					pass(2 * time.Second)
				}
				wantLeft(t, parts[0], 3)
				wantAll(t, parts, Denied, Denied)
			})
		}
	})
}

func TestKeyedPartsShareBatches(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		a, b := openLimited(t, f, c, daily("a", true, 5)), openLimited(t, f, c, daily("b", true, 5))
		wantAll(t, []Part{a.part("x"), b.part("x")}, Allowed, Allowed)
		if n := len(f.Decides()); n != 1 {
			t.Errorf("got %d batches for one request, want 1", n)
		}
		slowResponses(f)
		var callers sync.WaitGroup
		for i := range 200 {
			parts := []Part{a.part(fmt.Sprint(i)), b.part(fmt.Sprint(i))}[:1+i%2]
			callers.Go(func() { wantAll(t, parts, Allowed, Allowed) })
			synctest.Wait()
		}
		callers.Wait()
		if n := len(f.Decides()); n > 25 {
			t.Errorf("got %d batches for 200 concurrent requests of two forms", n)
		}
		wantNoLimiter(t, a.keyed)
		wantNoLimiter(t, b.keyed)
	})
}

// The first burst is not known to be denied, so it reserves all credits of the global limit.
func TestAFloodStarvesNoOtherCaller(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		slowResponses(f)
		address := openLimited(t, f, c, daily("address", true, 1))
		global := openLimited(t, f, c, daily("global", false, 10))
		var admitted atomic.Int64
		var callers sync.WaitGroup
		for i := range 108 {
			parts := []Part{global.part(""), address.part(fmt.Sprint(max(0, i-99)))}
			callers.Go(func() {
				if _, err := AdmitAll(t.Context(), parts...); err == nil {
					admitted.Add(1)
				}
			})
			synctest.Wait()
		}
		if callers.Wait(); admitted.Load() != 9 {
			t.Errorf("%d requests were admitted, want one for each of 9 addresses", admitted.Load())
		}
		wantLeft(t, global.part(""), 1)
	})
}

func TestAFloodCostsTheOtherPartsNoRequests(t *testing.T) {
	for _, keyed := range [][2]bool{{true, true}, {true, false}, {false, true}, {false, false}} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			slowResponses(f)
			other := openLimited(t, f, c, daily("other", keyed[0], 1000))
			flooded := openLimited(t, f, c, daily("flooded", keyed[1], 1)).part("ann")
			wantLeft(t, flooded, 1)
			before := len(f.Decides()) + len(f.Acquires())
			var callers sync.WaitGroup
			for i := range 300 {
				callers.Go(func() { wantAll(t, []Part{other.part(fmt.Sprint(i)), flooded}, Allowed, Denied) })
				pass(5 * time.Millisecond)
			}
			callers.Wait()
			if n := len(f.Decides()) + len(f.Acquires()) - before; n > 6 {
				t.Errorf("keyed %v: a flood of 1.5 s caused %d requests", keyed, n)
			}
			if l := other.single; l != nil && l.Status().Counters.Admitted > 1 {
				t.Errorf("%d requests reserved credits of the other limit", l.Status().Counters.Admitted)
			}
		})
	}
}

func TestBusyPartsAreDecidedLocally(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		parts := []Part{openLimited(t, f, c, daily("key", true, 1e6)).part("ann"),
			openLimited(t, f, c, daily("global", false, 1e6)).part("")}
		for range 2000 {
			wantAll(t, parts, Allowed, Allowed)
			pass(100 * time.Microsecond)
		}
		if n := len(f.Decides()) + len(f.Acquires()); n > 100 {
			t.Errorf("2,000 requests caused %d requests to the cluster", n)
		}
	})
}

func TestPartsOfOneAccountCountTogether(t *testing.T) {
	eachPath(t, 3, func(t *testing.T, b budget.Budget) {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			p := openLimited(t, f, c, b).part("ann")
			wantAll(t, []Part{p, p}, Allowed, Allowed)
			_, err := AdmitAll(t.Context(), p, p)
			wantErr(t, err, ErrDenied)
			p.Request.Wait = WaitForCredits
			_, err = AdmitAll(within(t, 3*time.Second), p, p)
			wantErr(t, err, ErrDenied, context.DeadlineExceeded)
			p.Request.Wait = WaitForDecision
			wantLeft(t, p, 1)
		})
	})
}

func TestPartsWithACommonParentCountTogether(t *testing.T) {
	for _, mode := range []budget.Mode{budget.ModeLeased, budget.ModeShadow} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Put("org", perDay(3))
			a, b := daily("a", true, 5), daily("b", true, 5)
			a.Parent, b.Parent, b.Mode = "org", "org", mode
			parts := []Part{openLimited(t, f, c, a).part("x"), openLimited(t, f, c, b).part("x")}
			wantAll(t, parts, Allowed, Allowed)
			wantAll(t, parts, Denied, Allowed) // the parent is enforced in either mode
			wantLeft(t, parts[0], 1)
		})
	}
}

func TestAShadowedPartRejectsNothing(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			b := daily("shadow", keyed, 1)
			b.Mode = budget.ModeShadow
			shadow, enforced := openLimited(t, f, c, b), openLimited(t, f, c, daily("a", true, 3))
			wantLeft(t, enforced.part("bob"), 3)
			wantAll(t, []Part{shadow.part("ann"), enforced.part("bob")}, Allowed, Denied)
			parts := []Part{shadow.part("ann"), enforced.part("ann")}
			wantAll(t, parts, Allowed, Allowed)
			wantAll(t, parts, Shadowed, Allowed)
			wantAll(t, parts, Shadowed, Allowed)
			wantAll(t, parts, Shadowed, Denied)
		})
	}
}

func TestRefusedPartsChargeNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		good := openLimited(t, f, c, daily("good", true, 2)).part("ann")
		bad := openLimited(t, f, c, daily("bad", true, 2))
		_, err := c.Admin().SetKeys(t.Context(), "bad",
			[]budget.KeySettings{{Key: "eve", Blocked: true}}, admin.SetKeysOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if res := wantAll(t, []Part{good, bad.part("eve")}, Allowed, Denied); !res[1].Blocked {
			t.Errorf("got %v, want a block", res[1].Err())
		}
		large, unknown := bad.part("ann"), bad.part("ann")
		large.Request, unknown.Request = Request{N: 3}, Request{Cost: Cost{"tokens": 1}}
		labeled := Part{Key: bad.keyed.ForLabels(map[string]string{"a": "b"}), Request: Request{N: 1}}
		wantAll(t, []Part{good, large}, Allowed, TooLarge)
		wantAll(t, []Part{good, unknown}, Allowed, Invalid)
		wantAll(t, []Part{good, labeled}, Allowed, Invalid)
		wantAll(t, []Part{good, bad.part("")}, Allowed, Invalid)
		wantAll(t, []Part{good, {Request: Request{N: 1}}}, Allowed, Closed)
		f.Delete("bad")
		wantAll(t, []Part{good, bad.part("bob")}, Allowed, UnknownBudget)
		for _, parts := range [][]Part{nil, make([]Part, MaxParts+1), {good, {}},
			{good, {Request: Request{N: 1, Wait: NoWait}}}} {
			_, err := AdmitAll(t.Context(), parts...)
			wantErr(t, err, ErrInvalid)
		}
		wantLeft(t, good, 2)
	})
}

func TestAdmitAllFollowsChangesOfAnyPart(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		a, b := openLimited(t, f, c, daily("a", true, 9)), openLimited(t, f, c, daily("b", true, 9))
		parts := []Part{a.part("ann"), b.part("ann")}
		wantAll(t, parts, Allowed, Allowed)
		f.ExpireSessions()
		wantAll(t, parts, Allowed, Allowed)
		f.PutBudget(daily("b", true, 2))
		wantAll(t, parts, Allowed, Denied)
		wantNoLimiter(t, a.keyed)
		wantLeft(t, parts[0], 7)
	})
}

func TestASharedPartIsChargedWithTheOthers(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		org, b := daily("org", false, 1000), daily("b", true, 1)
		org.Sharing, b.Parent = &budget.Sharing{By: "key"}, "org"
		f.PutBudget(org)
		plain := openLimited(t, f, c, daily("a", true, 3))
		parts := []Part{plain.part("ann"), openLimited(t, f, c, b).part("ann")}
		wantAll(t, parts, Allowed, Allowed)
		wantAll(t, parts, Allowed, Denied)
		wantLeft(t, parts[0], 2)
		wantNoLimiter(t, plain.keyed)
	})
}

func TestACanceledCallerIsChargedNothing(t *testing.T) {
	eachPath(t, 1, func(t *testing.T, b budget.Budget) {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			parts := []Part{openLimited(t, f, c, daily("a", true, 1)).part("ann"),
				openLimited(t, f, c, b).part("ann")}
			stallOnce(f, 0, 200*time.Millisecond)
			_, err := AdmitAll(within(t, 100*time.Millisecond), parts...)
			wantErr(t, err, context.DeadlineExceeded)
			pass(time.Second)
			wantAll(t, parts, Allowed, Allowed)
		})
	})
}

// shedContext ends as that of a request which a server sheds.
type shedContext struct{ context.Context }

func (c shedContext) Err() error {
	if c.Context.Err() != nil {
		return ErrOverloaded
	}
	return nil
}

func TestShedPartsGetTheirKnownDenial(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		a, b := openLimited(t, f, c, daily("a", true, 9)), openLimited(t, f, c, daily("b", true, 1))
		wantAll(t, []Part{a.part("ann"), b.part("ann")}, Allowed, Allowed)
		wantAll(t, []Part{a.part("ann"), b.part("ann")}, Allowed, Denied)
		pass(time.Minute)
		slowResponses(f)
		for key, want := range map[string]error{"ann": ErrDenied, "bob": ErrOverloaded} {
			_, err := AdmitAll(shedContext{within(t, time.Millisecond)}, a.part(key), b.part(key))
			wantErr(t, err, want)
		}
	})
}

func TestAWaitingCallerHoldsNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		slots, rate := daily("jobs", false, 1), daily("rate", true, 1)
		slots.Limits[0].Kind, slots.Limits[0].Per = budget.KindSlots, 10*time.Second
		rate.Limits[0].Per = time.Minute
		job, keys := openLimited(t, f, c, slots).part(""), openLimited(t, f, c, rate)
		job.Request.Hold = HoldSlot
		first := wantAll(t, []Part{job, keys.part("ann")}, Allowed, Allowed)[0].Slot
		wantAll(t, []Part{job, keys.part("bob")}, Denied, Allowed)
		waiting := []Part{job, keys.part("ann")}
		waiting[0].Request.Wait, waiting[1].Request.Wait = WaitForCredits, WaitForCredits
		var waiter sync.WaitGroup
		waiter.Go(func() { wantAll(t, waiting, Allowed, Allowed)[0].Slot.Release() })
		pass(time.Second)
		first.Release()
		pass(time.Second)
		second := wantAll(t, []Part{job, keys.part("bob")}, Allowed, Allowed)[0].Slot
		if pass(2 * time.Minute); second.Err() != nil {
			t.Errorf("the slot was lost: %v", second.Err())
		}
		second.Release()
		waiter.Wait()
	})
}

func TestAWaitingCallerOutlastsAnInterruption(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		parts := []Part{openLimited(t, f, c, daily("a", true, 9), FailOpen()).part("ann"),
			openLimited(t, f, c, daily("b", true, 9), FailOpen()).part("ann")}
		parts[0].Request.Wait, parts[1].Request.Wait = WaitForCredits, WaitWhileAvailable
		f.Blackhole(true)
		time.AfterFunc(2*DefaultUnavailableAfter, func() { f.Blackhole(false) })
		wantAll(t, parts, Allowed, Allowed)
		pass(time.Minute)
		f.Blackhole(true)
		wantAll(t, parts, FailedOpen, FailedOpen)
	})
}

func TestAPartThatFailsClosedUsesNoShare(t *testing.T) {
	for _, own := range []bool{false, true} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			b, opts := daily("share", true, 4), []LimiterOption{FailOpenWithin(perDay(2))}
			if !own {
				b.Degraded, b.Share, opts = budget.DegradedShare, 2, nil
			}
			share := openLimited(t, f, c, b, opts...).part("ann")
			closed := openLimited(t, f, c, daily("closed", true, 1))
			failsOpen := openLimited(t, f, c, daily("open", false, 1), FailOpen()).part("")
			wantLeft(t, closed.part("eve"), 1)
			pass(time.Minute)
			f.Blackhole(true)
			for range 3 {
				wantAll(t, []Part{share, closed.part("ann")}, FailedOpen, Unavailable)
			}
			_, err := AdmitAll(t.Context(), share, closed.part("ann"), closed.part("eve"))
			wantErr(t, err, ErrDenied)
			for range 2 {
				if _, err := AdmitAll(t.Context(), share, failsOpen); err != nil {
					t.Fatal(err)
				}
			}
			wantAll(t, []Part{share}, Unavailable)
		})
	}
}
