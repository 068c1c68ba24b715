package clienttest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

const day = 24 * time.Hour

// monthly returns the budget "api" with a limit per 30 days.
func monthly(kind budget.Kind, amount budget.Credits) budget.Budget {
	return budget.Budget{Name: "api", Limits: []budget.Limit{
		{Metric: "requests", Kind: kind, Amount: amount, Per: 30 * day}}}
}

var rateKinds = []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket}

// decider is a Limiter or a Key.
type decider interface {
	Decide(context.Context, int64) (client.Decision, error)
}

func decide(t *testing.T, l decider, n int64) client.Decision {
	t.Helper()
	d, err := l.Decide(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// advance checks that Advance takes few commands.
func advance(t *testing.T, c *Coordinator, d time.Duration, most int64) {
	t.Helper()
	before := c.Commands()
	if c.Advance(d); c.Commands()-before > most {
		t.Errorf("%s took %d commands, want at most %d", d, c.Commands()-before, most)
	}
}

// Put returned before the limiters had heard of the change.
func TestTheNextCallSeesAChange(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		for _, kind := range rateKinds {
			c := NewCoordinator()
			defer c.Close()
			put := func(amount budget.Credits) {
				b := monthly(kind, amount)
				b.Limits[0].Per = time.Minute
				c.Put(b)
				b.Name, b.Keyed = "users", true
				c.Put(b)
			}
			put(2)
			first, second := c.Client(), c.Client()
			l := open(t, first, "api")
			users, err := second.Keyed(t.Context(), "users")
			if err != nil {
				t.Fatal(err)
			}
			wantAll := func(v client.Verdict) {
				t.Helper()
				if v != client.Denied { // the first Allow after a block asks how long it lasts
					want(t, l.Allow(), v)
				}
				want(t, decide(t, l, 1), v)
				want(t, decide(t, users.For("ann"), 1), v)
			}
			c.Exhaust("api")
			c.Exhaust("users", "ann")
			wantAll(client.Denied)
			put(1_000_000_000)
			c.Advance(time.Millisecond) // a token bucket has to refill
			wantAll(client.Allowed)
			put(0)
			want(t, l.Allow(), client.Denied)
			wantAll(client.Denied)
			if err := errors.Join(first.Admin().DeleteBudget(t.Context(), "api"),
				second.Admin().DeleteBudget(t.Context(), "users")); err != nil {
				t.Fatal(err)
			}
			wantAll(client.UnknownBudget)
			advance(t, c, 7*day, 20)
			put(10)
			wantAll(client.Allowed)
		}
	})
}

func TestAllowSeesARaisedLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCoordinator(monthly(budget.KindWindow, 10))
		defer c.Close()
		l := open(t, c.Client(), "api")
		for decide(t, l, 1).Allowed() {
		}
		c.Put(monthly(budget.KindWindow, 11))
		want(t, l.Allow(), client.Allowed)
		want(t, decide(t, l, 1), client.Denied)
	})
}

func TestStartDeliversTheChangesOfAnOutage(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		c := NewCoordinator(monthly(budget.KindWindow, 10))
		defer c.Close()
		l := open(t, c.Client(), "api")
		c.Stop()
		c.Put(monthly(budget.KindWindow, 0))
		want(t, l.Allow(), client.Allowed)
		c.Start()
		want(t, l.Allow(), client.Denied)
	})
}

func TestExhaustSpendsTheLeasesOfChildren(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		child := requests("child", 1000)
		child.Parent = "api"
		c := NewCoordinator(requests("api", 1000), child)
		defer c.Close()
		l := open(t, c.Client(), "child")
		c.Exhaust("api")
		want(t, l.Allow(), client.Denied)
	})
}

// Advance stepped through every keepalive: 2,520 commands for a week.
func TestAdvanceSkipsIdleTimeAndLosesNoCredits(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		for _, kind := range rateKinds {
			b, second := monthly(kind, 100_000), requests("second", 1000)
			second.Limits[0].Kind, second.Limits[0].Per = kind, time.Second
			users := b
			users.Name, users.Keyed = "users", true
			c := NewCoordinator(b, second, users)
			defer c.Close()
			l, short := open(t, c.Client(), "api"), open(t, c.Client(), "second")
			keys, err := c.Client().Keyed(t.Context(), "users")
			if err != nil {
				t.Fatal(err)
			}
			for range 50 {
				want(t, decide(t, l, 1), client.Allowed)
				want(t, decide(t, keys.For("ann"), 1), client.Allowed)
			}
			advance(t, c, 7*day, 40)
			want(t, l.Allow(), client.Allowed)
			want(t, short.Allow(), client.Allowed)
			want(t, decide(t, l, 100_000-51), client.Allowed)
			want(t, decide(t, keys.For("ann"), 100_000-50), client.Allowed)
			want(t, decide(t, l, 100), client.Denied)
			want(t, decide(t, keys.For("ann"), 100), client.Denied)
			advance(t, c, 365*day, 40)
			want(t, decide(t, l, 100_000), client.Allowed)
			want(t, decide(t, keys.For("ann"), 100_000), client.Allowed)
		}
	})
}

func TestAdvanceSkipsToEachWaitersTurn(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		for _, kind := range rateKinds {
			c := NewCoordinator(monthly(kind, 1))
			defer c.Close()
			first, second := open(t, c.Client(), "api"), open(t, c.Client(), "api")
			c.Exhaust("api")
			served := make(chan error, 3)
			for _, l := range []*client.Limiter{second, first} {
				go func() { served <- l.Wait(t.Context(), 1) }()
				for l.Status().Waiting == 0 {
					pass(time.Millisecond)
				}
				c.Advance(time.Second)
			}
			waiting := func() int { return first.Status().Waiting*10 + second.Status().Waiting }
			for _, step := range []struct {
				days time.Duration
				want int
			}{{29, 11}, {16, 10}, {365, 0}} {
				if advance(t, c, step.days*day, 100); waiting() != step.want {
					t.Fatalf("%s: got the waiters %02d after %d days, want %02d", kind, waiting(),
						step.days, step.want)
				}
			}
			for range 2 {
				if err := <-served; err != nil {
					t.Error(err)
				}
			}
		}
	})
}

func TestAdvanceSkipsReleasedSlotsDebtsAndOutages(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		c := NewCoordinator(monthly(budget.KindWindow, 10), budget.Budget{Name: "jobs",
			Limits: []budget.Limit{{Metric: "jobs", Kind: budget.KindSlots, Amount: 1, Per: time.Minute}}})
		defer c.Close()
		l, jobs := open(t, c.Client(), "api"), open(t, c.Client(), "jobs")
		want(t, decide(t, l, 10), client.Allowed)
		if err := l.Record(client.Cost{"requests": 4}); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			slot, d, err := jobs.DecideSlot(t.Context())
			if err != nil || !d.Allowed() {
				t.Fatal(d.Err(), err)
			}
			slot.Release()
			advance(t, c, 20*day, 50)
		}
		want(t, decide(t, l, 6), client.Allowed)
		want(t, decide(t, l, 1), client.Denied)
		c.Stop()
		c.Advance(365 * day)
		want(t, l.Allow(), client.Unavailable)
		c.Start()
		want(t, decide(t, l, 10), client.Allowed)
	})
}

// Between two calls of Wait, a worker's limiter is idle, and Advance must not skip the rest.
func TestAdvanceKeepsServingAWorker(t *testing.T) {
	for _, work := range []time.Duration{0, 5 * time.Millisecond, 90 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := NewCoordinator(requests("api", 1))
			defer c.Close()
			l := open(t, c.Client(), "api")
			go func() {
				for l.Wait(t.Context(), 1) == nil {
					pass(work)
				}
			}()
			c.Advance(time.Hour + 10*time.Second)
			c.Advance(5 * time.Minute)
			if n := l.Status().Counters.Admitted; n != 66 {
				t.Errorf("%s of work: got %d admissions, want one in each of 66 windows", work, n)
			}
			c.Close()
			pass(work)
		})
	}
}

func TestExhaustDeniesAllowInEveryClient(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		for _, kind := range rateKinds {
			c := NewCoordinator(monthly(kind, 100_000))
			defer c.Close()
			limiters := []*client.Limiter{open(t, c.Client(), "api"), open(t, c.Client(), "api"),
				open(t, c.Client(), "api")}
			want(t, limiters[0].Allow(), client.Allowed)
			c.Exhaust("api")
			for _, l := range limiters {
				want(t, l.Allow(), client.Denied)
			}
		}
	})
}

func TestExhaustKeepsAChildsOwnCredits(t *testing.T) {
	everywhere(t, func(t *testing.T) {
		child := monthly(budget.KindWindow, 1000)
		child.Name, child.Parent = "child", "api"
		c := NewCoordinator(requests("api", 100_000), child)
		defer c.Close()
		l := open(t, c.Client(), "child")
		c.Exhaust("api")
		want(t, l.Allow(), client.Denied)
		c.Advance(time.Minute)
		want(t, decide(t, l, 1000), client.Allowed)
	})
}
