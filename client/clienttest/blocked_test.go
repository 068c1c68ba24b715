package clienttest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

// blocked checks that a limiter refuses because of a block, and says so.
func blocked(t *testing.T, d client.Decision, after time.Duration, text string) {
	t.Helper()
	err := d.Err()
	if d.Verdict != client.Denied || !errors.Is(err, client.ErrBlocked) ||
		!errors.Is(err, client.ErrDenied) || !strings.HasSuffix(err.Error(), text) ||
		d.RetryAfter > after || d.RetryAfter < after-time.Second {
		t.Errorf("got %v, retry after %v: %v; want %q and %v", d.Verdict, d.RetryAfter, err, text, after)
	}
}

func set(t *testing.T, c *client.Client, name string, s admin.LimitSetting) {
	t.Helper()
	s.Metric = "requests"
	if _, err := c.Admin().SetLimit(t.Context(), name, s); err != nil {
		t.Fatal(err)
	}
	pass(10 * time.Millisecond) // in which all limiters hear of it
}

// TestABlockIsHeardAndEnds: limiters stop at once, although they hold credits, and give these back.
// Who waits in any process is served as soon as the block is cleared, or its time is over.
func TestABlockIsHeardAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCoordinator(requests("api", 100))
		defer c.Close()
		mine, other := c.Client(), c.Client()
		l, far := open(t, mine, "api"), open(t, other, "api")
		want(t, l.Allow(), client.Allowed)
		want(t, far.Allow(), client.Allowed)

		set(t, mine, "api", admin.LimitSetting{For: time.Hour})
		l.Allow() // asks for how long
		pass(10 * time.Millisecond)
		blocked(t, l.Allow(), time.Hour, "denied: requests is blocked for another 1h")
		is, err := mine.Admin().GetBudget(t.Context(), "api", "")
		if err != nil || is.Limits[0].Used != 2 || is.Limits[0].Left != 0 ||
			!is.Limits[0].Limit.Blocked || is.Overrides[0].Amount != 0 {
			t.Errorf("got %+v %v, want what was spent to be used, and nothing left", is, err)
		}
		for _, end := range []func(){
			func() { set(t, mine, "api", admin.LimitSetting{Clear: true}) },
			func() { c.Advance(time.Hour) },
		} {
			served := make(chan error, 1)
			go func() { served <- far.Wait(context.Background(), 1) }()
			pass(time.Second)
			end()
			before := time.Now()
			if err := <-served; err != nil || time.Since(before) > time.Second {
				t.Errorf("got %v after %v", err, time.Since(before))
			}
			set(t, mine, "api", admin.LimitSetting{For: time.Hour})
		}
	})
}

// TestZeroMeansZero: in a budget, for one key, above, in each mode, and while nobody answers.
func TestZeroMeansZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		org := requests("org", 0)
		team := requests("team", 10)
		team.Parent = "org"
		strict := requests("strict", 0)
		strict.Mode = budget.ModeStrict
		shadow := requests("shadow", 0)
		shadow.Mode = budget.ModeShadow
		degraded := requests("degraded", 0)
		degraded.Degraded = budget.DegradedOpen
		c := NewCoordinator(org, team, strict, shadow, degraded,
			budget.Budget{Name: "users", Keyed: true, Limits: requests("users", 10).Limits})
		defer c.Close()
		own := c.Client()
		costs := map[string]int64{"team": 10} // which is not too large for the team
		for name, text := range map[string]string{
			"org":      `budget "org": denied: requests is blocked until it is cleared`,
			"team":     `denied: requests of budget "org" is blocked until it is cleared`,
			"strict":   `denied: requests is blocked until it is cleared`,
			"degraded": `denied: requests is blocked until it is cleared`,
		} {
			d, err := open(t, own, name).Decide(t.Context(), max(1, costs[name]))
			if err != nil {
				t.Fatal(err)
			}
			blocked(t, d, 0, text)
		}
		d, _ := open(t, own, "shadow").Decide(t.Context(), 1)
		if d.Verdict != client.Shadowed || d.Would != client.Denied || !d.Blocked {
			t.Errorf("got %+v in shadow mode", d)
		}
		set(t, own, "users", admin.LimitSetting{Key: "acme"})
		users, err := own.Keyed(t.Context(), "users")
		if err != nil {
			t.Fatal(err)
		}
		if d, _ := users.For("acme").Decide(t.Context(), 1); !errors.Is(d.Err(), client.ErrBlocked) {
			t.Errorf("got %+v for a key that is blocked", d)
		}
		if d, _ := users.For("apex").Decide(t.Context(), 1); !d.Allowed() {
			t.Errorf("got %+v for another key", d)
		}
		open := open(t, own, "degraded")
		c.Stop()
		c.Advance(10 * time.Minute)
		blocked(t, open.Allow(), 0, "is blocked until it is cleared")
	})
}

// TestABlockTakesNoSlot: who has a slot keeps it, and nobody gets one, not even the one that is
// released in the same process.
func TestABlockTakesNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCoordinator(budget.Budget{Name: "jobs", Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindSlots, Amount: 2, Per: 30 * time.Second},
		}})
		defer c.Close()
		own := c.Client()
		l := open(t, own, "jobs")
		first, err := l.AcquireSlot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		second, err := l.AcquireSlot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		set(t, own, "jobs", admin.LimitSetting{})
		c.Advance(time.Hour)
		if first.Err() != nil || second.Err() != nil {
			t.Errorf("slots in use: %v, %v", first.Err(), second.Err())
		}
		first.Release()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := l.AcquireSlot(ctx); !errors.Is(err, client.ErrBlocked) {
			t.Errorf("got %v", err)
		}
		second.Release()
	})
}
