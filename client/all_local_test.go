package client

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// A full table rejected the request although the part's budget is in shadow mode. Every result said
// that it was allowed, so the agent admitted it without charging the enforced limit.
func TestAShadowedPartWithoutRoomRejectsNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		b := daily("shadow", true, 9)
		b.Mode, b.Limits[0].Kind = budget.ModeShadow, budget.KindBucket // its reservations take a lease
		shadow := openLimited(t, f, c, b, MaxKeys(1))
		enforced := openLimited(t, f, c, daily("a", true, 2)).part("ann")
		reserve := func(key string) Part {
			return Part{Key: shadow.keyed.For(key),
				Request: Request{Cost: Cost{"requests": 1}, Hold: HoldReservation}}
		}
		wantAll(t, []Part{reserve("ann"), enforced}, Allowed, Allowed)
		res := wantAll(t, []Part{reserve("bob"), enforced}, Shadowed, Allowed)
		if res[0].Would != TooManyKeys {
			t.Errorf("got %v in shadow mode, want %v", res[0].Would, TooManyKeys)
		}
		wantLeft(t, enforced, 0)
	})
}

func TestAShedPartInShadowModeRejectsNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		var parts []Part
		for _, name := range []string{"a", "b"} {
			b := daily(name, false, 100)
			b.Mode = budget.ModeShadow
			p := openLimited(t, f, c, b).part("")
			p.Request.N = 100
			parts = append(parts, p)
		}
		slowResponses(f)
		if _, err := AdmitAll(shedContext{within(t, time.Millisecond)}, parts...); err != nil {
			t.Error(err)
		}
	})
}

// The client remembers a key's block under the one limit that has denied a request.
func TestAKnownBlockCoversTheOtherRateLimitsInShadowMode(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		b := daily("z", true, 9)
		b.Mode, b.Limits = budget.ModeShadow, append(b.Limits, perMinute("tokens", 100))
		eve := openLimited(t, f, c, b).keyed.For("eve")
		settings := []budget.KeySettings{{Key: "eve", Blocked: true}}
		_, err := c.Admin().SetKeys(t.Context(), b.Name, settings, admin.SetKeysOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []Request{
			{Cost: Cost{"tokens": 5}}, {Cost: Cost{"requests": 1}, Wait: NoWait},
		} {
			if res, err := eve.Admit(t.Context(), r); err != nil || !errors.Is(res.Err(), ErrBlocked) {
				t.Errorf("%+v: got %v, %v; want the block", r, res.Err(), err)
			}
			pass(time.Minute)
		}
	})
}

// A durable reservation is denied by the concurrency limit, which the later requests do not use.
func TestAKnownBlockOfSlotsHoldsWhileTheKeyGetsNoSession(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		b := budget.Budget{Name: "z", Keyed: true, Limits: []budget.Limit{
			{Metric: "calls", Kind: budget.KindSlots, Amount: 5, Per: time.Minute},
			perMinute("requests", 100)}}
		b.Mode = budget.ModeShadow
		keys := openLimited(t, f, c, b).keyed
		settings := []budget.KeySettings{{Key: "eve", Blocked: true}}
		_, err := c.Admin().SetKeys(t.Context(), b.Name, settings, admin.SetKeysOptions{})
		if err != nil {
			t.Fatal(err)
		}
		request := Request{Cost: Cost{"requests": 1}, Wait: NoWait}
		_, err = c.Reservations().TryReserve(t.Context(), NewReservationID(), b.Name, request.Cost,
			WithKey("eve"))
		wantErr(t, err, ErrBlocked)
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			if r, ok := req.(*leasedv1.OpenSessionRequest); ok && r.GetKey() == "eve" {
				return nil, fake.Lost()
			}
			return decide()
		})
		for i := range 5 {
			if _, err := c.Admin().GetBudget(t.Context(), b.Name, ""); err != nil {
				t.Fatal(err) // the cluster must respond to other calls
			}
			res, err := keys.For("eve").Admit(t.Context(), request)
			if i > 0 && (err != nil || !errors.Is(res.Err(), ErrBlocked)) {
				t.Errorf("request %d: got %v, %v; want the block", i, res.Err(), err)
			}
			pass(100 * time.Millisecond)
		}
	})
}

func TestAKnownBlockHoldsInShadowModeWithoutAResponse(t *testing.T) {
	reservation := Request{Cost: Cost{"requests": 1}, Hold: HoldReservation}
	for name, tt := range map[string]struct {
		request Request
		joint   bool
	}{
		"direct":           {request: Request{N: 1}},
		"without waiting":  {request: Request{N: 1, Wait: NoWait}},
		"queued":           {request: reservation},
		"joint":            {request: Request{N: 1}, joint: true},
		"joint and queued": {request: reservation, joint: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				a, b := daily("z", true, 9), daily("b", true, 9)
				a.Mode, b.Mode = budget.ModeShadow, budget.ModeShadow
				keys, other := openLimited(t, f, c, a).keyed, openLimited(t, f, c, b)
				block := func(blocked bool) {
					settings := []budget.KeySettings{{Key: "eve", Blocked: blocked}}
					_, err := c.Admin().SetKeys(t.Context(), a.Name, settings, admin.SetKeysOptions{})
					if err != nil {
						t.Fatal(err)
					}
				}
				wantAdmit := func(ctx context.Context, key string, want error) {
					t.Helper()
					var err error
					if tt.joint {
						_, err = AdmitAll(ctx, Part{Key: other.keyed.For(key), Request: tt.request},
							Part{Key: keys.For(key), Request: tt.request})
					} else {
						res, failure := keys.For(key).Admit(ctx, tt.request)
						err = cmp.Or(failure, res.Err())
					}
					if !errors.Is(err, want) {
						t.Errorf("%s: got %v, want %v", key, err, want)
					}
				}
				block(true)
				decides(t, keys.For("eve"), 1, Denied)
				pass(time.Minute)
				slowResponses(f)
				for key, want := range map[string]error{"eve": ErrBlocked, "bob": nil} {
					wantAdmit(shedContext{within(t, time.Millisecond)}, key, want)
					wantAdmit(within(t, time.Millisecond), key, want)
				}
				block(false)
				pass(time.Minute)
				wantAdmit(t.Context(), "eve", nil)
			})
		})
	}
}

func TestAPartIsCountedOnce(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		rate := daily("rate", false, 1)
		rate.Limits[0].Per = time.Minute
		global, other := openLimited(t, f, c, rate), openLimited(t, f, c, daily("key", true, 1))
		wantLeft(t, other.part("eve"), 1)
		pass(2 * time.Second) // the denial is no longer cached, so the other part is reserved
		wantAll(t, []Part{global.part(""), other.part("eve")}, Allowed, Denied)
		wantAll(t, []Part{global.part(""), other.part("ann")}, Allowed, Allowed)
		waiting := []Part{global.part(""), other.part("bob")}
		wantAll(t, waiting, Denied, Allowed)
		waiting[0].Request.Wait = WaitForCredits
		wantAll(t, waiting, Allowed, Allowed)
		if got := global.single.Status().Counters; got.Admitted != 2 || got.Denied != 1 {
			t.Errorf("got %+v, want 2 admitted and 1 denied", got)
		}
	})
}

// The first part failed open at the deadline, and the second one then failed on the context.
func TestAShortWaitForSeveralPartsFollowsTheOutagePolicy(t *testing.T) {
	for _, opts := range [][]LimiterOption{{FailOpen()}, nil} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			parts := []Part{openLimited(t, f, c, daily("a", true, 9), FailOpen()).part("ann"),
				openLimited(t, f, c, daily("b", true, 9), opts...).part("ann")}
			parts[0].Request.Wait, parts[1].Request.Wait = WaitForCredits, WaitForCredits
			f.Blackhole(true)
			start := time.Now()
			_, err := AdmitAll(within(t, 2*time.Second), parts...)
			if took := time.Since(start); took != 2*time.Second || (err == nil) != (opts != nil) {
				t.Errorf("got %v after %s", err, took)
			}
			if opts == nil {
				wantErr(t, err, ErrUnavailable, context.DeadlineExceeded)
			}
		})
	}
}

// Each part waited for its own timeout and opened a session, although the request was rejected.
func TestOverloadOfOnePartShedsTheRequest(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		l := openLimited(t, f, c, daily("b", true, 9))
		var parts []Part
		for _, key := range []string{"ann", "bob", "eve", "joe"} {
			parts = append(parts, Part{Key: l.keyed.For(key),
				Request: Request{Cost: Cost{"requests": 1}, Hold: HoldReservation}})
		}
		failCalls(f, fake.Refuse(codes.Unavailable, wire.ReasonOverloaded, "busy"))
		start := time.Now()
		_, err := AdmitAll(t.Context(), parts...)
		if wantErr(t, err, ErrOverloaded); time.Since(start) >= 2*DefaultPatience {
			t.Errorf("the request was shed after %s", time.Since(start))
		}
		f.Intercept(nil)
	})
}
