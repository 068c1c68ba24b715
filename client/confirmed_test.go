package client

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
)

// No notices arrive in these tests unless they enable the watch.

func (p Part) decide(t *testing.T, r Request, v Verdict) Quota {
	t.Helper()
	admit := p.Key.Admit
	if p.Limiter != nil {
		admit = p.Limiter.Admit
	}
	res, err := admit(t.Context(), r)
	if err != nil || res.Verdict != v {
		t.Fatalf("%+v: got %v (%v, %v), want %v", r, res.Verdict, res.Err(), err, v)
	}
	_ = res.Reservation.Settle(nil) // there may be none
	return res.Quota()
}

func succeeds[T any](t *testing.T) func(T, error) {
	return func(_ T, err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheNextCallSeesAConfirmedChange(t *testing.T) {
	eachPath(t, 2, func(t *testing.T, b budget.Budget) {
		for _, hold := range []Hold{HoldNothing, HoldReservation} { // a reservation opens a key
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				slowResponses(f)
				ctx, a, put := t.Context(), c.Admin(), succeeds[admin.PutResult](t)
				p, key := openLimited(t, f, c, b).part("ann"), map[bool]string{true: "ann"}[b.Keyed]
				one := Request{Cost: Cost{"requests": 1}, Hold: hold}
				for range 2 {
					p.decide(t, one, Allowed)
					p.decide(t, one, Allowed)
					p.decide(t, one, Denied)
					succeeds[admin.CreditResult](t)(a.ResetAccount(ctx, "b", admin.CreditTarget{Key: key}))
				}
				p.decide(t, one, Allowed)
				put(a.SetLimit(ctx, "b", admin.LimitSetting{Metric: "requests", Key: key}))
				p.decide(t, one, Denied)
				put(a.SetLimit(ctx, "b", admin.LimitSetting{Metric: "requests", Key: key, Clear: true}))
				p.decide(t, one, Allowed)

				more, tokens := b, Request{Cost: Cost{"tokens": 1}, Hold: hold}
				more.Limits = []budget.Limit{b.Limits[0], perMinute("tokens", 10)}
				put(a.PutBudget(ctx, more))
				p.decide(t, tokens, Allowed)
				if err := a.DeleteBudget(ctx, "b"); err != nil {
					t.Fatal(err)
				}
				p.decide(t, tokens, UnknownBudget)
				pass(10 * time.Second)
				f.PutBudget(more) // by another process, as the next call finds out
				_, err := a.PutBudget(ctx, b, admin.IfAbsent())
				wantErr(t, err, ErrConflict)
				p.decide(t, tokens, Allowed)

				more.Limits = append(more.Limits, perMinute("images", 10))
				f.PutBudget(more)
				put(a.PutBudget(ctx, more))
				p.decide(t, Request{Cost: Cost{"images": 1}, Hold: hold}, Allowed)
			})
		}
	})
}

// A limiter kept the credits that it had leased under the higher limit, and reported the whole new
// limit as remaining.
func TestRemainingIncludesTheUsageBeforeAChange(t *testing.T) {
	const used = 100
	eachPath(t, 4000, func(t *testing.T, b budget.Budget) {
		for _, confirmed := range []bool{true, false} {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				if !confirmed {
					f.EnableWatch()
				}
				p := openLimited(t, f, c, b).part("ann")
				for range used {
					p.decide(t, p.Request, Allowed)
					pass(100 * time.Microsecond)
				}
				resize := func(n budget.Credits) {
					edited := budget.Budget{Name: "b", Keyed: b.Keyed, Rules: b.Rules}
					for _, limit := range ofEachKind(n) {
						if limit.Kind == b.Limits[0].Kind {
							edited.Limits = []budget.Limit{limit}
						}
					}
					if confirmed {
						succeeds[admin.PutResult](t)(c.Admin().PutBudget(t.Context(), edited))
						return
					}
					f.PutBudget(edited)
					pass(50 * time.Millisecond)
				}
				for i, n := range []budget.Credits{9000, 1000, used + 3} {
					resize(n)
					if b.Limits[0].Kind == budget.KindBucket && i > 0 { // a lower burst only caps the tokens
						if q := p.decide(t, p.Request, Allowed); q.Remaining >= n {
							t.Errorf("got %d of %d remaining after a request", q.Remaining, n)
						}
						continue
					}
					if q := p.decide(t, p.Request, Allowed); q.Remaining != n-used-1-budget.Credits(i) {
						t.Errorf("got %d of %d remaining after %d requests", q.Remaining, q.Limit, used+1+i)
					}
				}
				if b.Limits[0].Kind != budget.KindBucket {
					p.decide(t, p.Request, Denied)
				}
			})
		}
	})
}

func TestAChangeOfAnAncestorIsSeen(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Put("org", perDay(1))
			b := daily("b", keyed, 10)
			b.Parent = "org"
			p := openLimited(t, f, c, b).part("ann")
			wantLeft(t, p, 1)
			succeeds[admin.PutResult](t)(c.Admin().PutBudget(t.Context(), daily("org", false, 3)))
			wantLeft(t, p, 2)
			succeeds[admin.CreditResult](t)(c.Admin().ResetAccount(t.Context(), "org", admin.CreditTarget{}))
			wantLeft(t, p, 3)
		})
	}
}

func TestAChangeWaitsForLimitersAtMostOneCallTimeout(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		openLimited(t, f, c, daily("b", false, 1))
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			if _, is := req.(*leasedv1.AcquireRequest); is {
				return nil, fake.Lost()
			}
			return decide()
		})
		start := time.Now()
		succeeds[admin.PutResult](t)(c.Admin().PutBudget(t.Context(), daily("b", false, 2)))
		if took := time.Since(start); took != c.cluster.CallTimeout() {
			t.Errorf("the change took %s, want %s", took, c.cluster.CallTimeout())
		}
	})
}

// Otherwise every step of a bulk edit would take a call timeout.
func TestAChangeDoesNotWaitForLimitersThatHaveNothingToLearn(t *testing.T) {
	for _, b := range []budget.Budget{daily("b", false, 1), daily("b", true, 1)} {
		for _, b.Mode = range []budget.Mode{budget.ModeLeased, budget.ModeStrict} {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				ctx, a, put := t.Context(), c.Admin(), succeeds[admin.PutResult](t)
				p := openLimited(t, f, c, b).part("ann")
				block := func() { put(a.SetLimit(ctx, "b", admin.LimitSetting{Metric: "requests"})) }
				create := func() { put(a.PutBudget(ctx, b)) }
				remove := func() { succeeds[any](t)(nil, a.DeleteBudget(ctx, "b")) }
				for i, change := range []func(){create, block, block, remove, create, remove, create} {
					start := time.Now()
					if change(); time.Since(start) >= c.cluster.CallTimeout()/10 {
						t.Errorf("%+v: change %d took %s", b, i, time.Since(start))
					}
					_, _ = AdmitAll(ctx, Part{Limiter: p.Limiter, Key: p.Key,
						Request: Request{Cost: Cost{"requests": 1}, Hold: HoldReservation}})
				}
			})
		}
	}
}

func TestAChangeDoesNotWaitForAClosedLimiter(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		l := openLimited(t, f, c, daily("b", false, 1)).single
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			if _, is := req.(*leasedv1.AcquireRequest); is {
				return nil, fake.Lost()
			}
			return decide()
		})
		start, closing := time.Now(), within(t, 20*time.Millisecond)
		time.AfterFunc(10*time.Millisecond, func() { _ = l.Close(closing) })
		succeeds[admin.PutResult](t)(c.Admin().PutBudget(t.Context(), daily("b", false, 2)))
		if took := time.Since(start); took >= c.cluster.CallTimeout() {
			t.Errorf("the change took %s", took)
		}
	})
}

// The retry after a lost response changes no key, so SetKeys did not update the limiters.
func TestSetKeysIsSeenAfterALostResponse(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		key := openKeyed(t, f, c, 10).For("ann")
		set := func(blocked bool) {
			succeeds[int](t)(c.Admin().SetKeys(t.Context(), "llm",
				[]budget.KeySettings{{Key: "ann", Blocked: blocked}}, admin.SetKeysOptions{}))
		}
		set(true)
		decides(t, key, 1, Denied)
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			resp, err := decide()
			if r, is := req.(*leasedv1.SetKeysRequest); is && !r.GetDryRun() {
				f.Intercept(nil)
				return nil, fake.Lost()
			}
			return resp, err
		})
		set(false)
		decides(t, key, 1, Allowed)
	})
}
