// Package sharing tests what tenants of a shared budget see through the Go client.
package sharing

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/clienttest"
)

const (
	amount = 200
	ticks  = 50 // in a period
)

var limits = map[string]budget.Limit{
	"window":  {Amount: amount, Per: time.Minute},
	"aligned": {Amount: amount, Per: time.Hour, Align: budget.AlignHour},
	"sliding": {Amount: amount, Per: time.Minute, Kind: budget.KindSliding},
	"bucket":  {Amount: amount, Per: time.Minute, Kind: budget.KindBucket},
}

// fleet has one process for each tenant of a shared budget.
type fleet struct {
	*testing.T
	limit   budget.Limit
	path    string
	cluster *clienttest.Coordinator
	start   time.Time
}

// eachCase runs a test for each kind of limit: through leases, through central decisions under the
// tenant's session, and through those of keys under a parent session.
func eachCase(t *testing.T, test func(*fleet)) { eachCaseOf(t, limits, test) }

func eachCaseOf(t *testing.T, limits map[string]budget.Limit, test func(*fleet)) {
	for name, l := range limits {
		for _, path := range []string{"leases", "strict", "keyed"} {
			t.Run(name+"/"+path, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l.Metric = "requests"
					pool := budget.Budget{Name: "pool", Limits: []budget.Limit{l},
						Sharing: &budget.Sharing{By: "key"}}
					if path == "strict" {
						pool.Mode = budget.ModeStrict
					}
					keys := budget.Budget{Name: "keys", Keyed: true, Parent: "pool",
						Limits: []budget.Limit{{Metric: "requests", Amount: 100 * amount, Per: time.Hour}}}
					f := &fleet{t, l, path, clienttest.NewCoordinator(pool, keys), time.Now()}
					defer f.cluster.Close()
					test(f)
				})
			})
		}
	}
}

type tenant struct {
	*fleet
	limiter interface {
		Decide(context.Context, int64) (client.Decision, error)
	}
}

func (f *fleet) tenant(name string) tenant {
	if f.path == "keyed" {
		keyed, err := f.cluster.Client().Keyed(f.Context(), "keys")
		if err != nil {
			f.Fatal(err)
		}
		return tenant{f, keyed.For(name)}
	}
	l, err := f.cluster.Client().Limiter(f.Context(), "pool", client.WithKey(name))
	if err != nil {
		f.Fatal(err)
	}
	return tenant{f, l}
}

// sleepUntil waits until just after the start of a tick.
func (f *fleet) sleepUntil(tick int) {
	pass(time.Until(f.start.Add(f.limit.Per/ticks*time.Duration(tick) + f.limit.Per/1000)))
}

func (c tenant) decide(cost int64) client.Decision {
	d, err := c.limiter.Decide(c.Context(), cost)
	if err != nil {
		c.Fatal(err)
	}
	return d
}

// take sends up to n requests, and returns how many were admitted before the first denial.
func (c tenant) take(n int) (admitted int) {
	for admitted < n && c.decide(1).Allowed() {
		admitted++
	}
	return admitted
}

// A greedy tenant takes all that it can in every tick, before the other tenant asks. It once left
// nothing for a tenant whose demand the cluster did not expect.
func TestGreedyTenantStarvesNobody(t *testing.T) {
	for name, requests := range map[string]map[int]int{ // by tick
		"new":              {2*ticks + 20: 8},
		"new at the start": {1: 8},
		"new at the end":   {3*ticks - 1: 1},
		"idle":             {5: 8, 4*ticks + 30: 8},
		"growing":          {10: 2, ticks + 10: 2, 2*ticks + 10: 2, 3*ticks + 10: 10},
		"late":             {ticks - 8: 8, 2*ticks - 1: 8, 3*ticks - 1: 8, 4*ticks - 1: 8},
	} {
		t.Run(name, func(t *testing.T) {
			eachCase(t, func(f *fleet) {
				greedy, other := f.tenant("greedy"), f.tenant("other")
				for tick, left := 0, len(requests); left > 0; tick++ {
					f.sleepUntil(tick)
					greedy.take(2 * amount)
					if want := requests[tick]; want > 0 {
						left--
						if got := other.take(want); got < want {
							f.Errorf("tick %d: %d of %d requests were admitted", tick, got, want)
						}
					}
				}
			})
		})
	}
}

// A request that exceeds the headroom is admitted at its retry time, whatever a greedy tenant does
// until then.
func TestLargeRequestBesideAGreedyTenant(t *testing.T) {
	eachCase(t, func(f *fleet) {
		greedy, other := f.tenant("greedy"), f.tenant("other")
		var retryAt time.Time
		for tick := 0; retryAt.IsZero() || time.Now().Before(retryAt); tick++ {
			f.sleepUntil(tick)
			if greedy.take(2 * amount); tick == ticks+10 {
				d := other.decide(amount / 4)
				if d.Allowed() || d.RetryAfter <= 0 || d.RetryAfter > f.limit.Per*11/10 {
					f.Fatalf("got %v, want a denial for at most a period", d.Err())
				}
				retryAt = time.Now().Add(d.RetryAfter)
			}
		}
		if d := other.decide(amount / 4); !d.Allowed() {
			f.Error(d.Err())
		}
	})
}

// These are the figures in docs/guides/budgets.md.
func TestLoneTenantGetsNearlyEverything(t *testing.T) {
	eachCase(t, func(f *fleet) {
		const periods = 3
		alone := f.tenant("alone")
		f.sleepUntil(0)
		got := alone.take(2 * amount)
		if got != amount*90/100 {
			f.Errorf("%d requests were admitted at once, want 90 %% of %d", got, amount)
		}
		for tick := 1; tick < periods*ticks; tick++ {
			f.sleepUntil(tick)
			got += alone.take(2 * amount)
		}
		perMille := map[budget.Kind]int{budget.KindWindow: periods * 995,
			budget.KindSliding: periods * 900, budget.KindBucket: 900 + periods*980}
		want := perMille[f.limit.Kind] * amount / 1000
		if got < want {
			f.Errorf("%d requests were admitted in %d periods, want %d", got, periods, want)
		}
	})
}

func TestOneRequestMayTakeTheWholeLimit(t *testing.T) {
	eachCase(t, func(f *fleet) {
		if d := f.tenant("alone").decide(amount); !d.Allowed() {
			f.Error(d.Err())
		}
	})
}

// The holdback that a denied tenant leaves must not keep the leader from recalling unspent leases.
// The bucket is slow, because the leader recalls nothing for a wait of under a second.
func TestTenantGetsTheLeasesOfItsIdleProcess(t *testing.T) {
	slow := maps.Clone(limits)
	slow["bucket"] = budget.Limit{Amount: amount, Per: time.Hour, Kind: budget.KindBucket}
	eachCaseOf(t, slow, func(f *fleet) {
		idle, busy := f.tenant("a"), f.tenant("a")
		f.sleepUntil(0)
		if got := idle.take(amount/4) + busy.take(amount); got != amount*90/100 {
			f.Errorf("%d requests were admitted, want 90 %% of %d", got, amount)
		}
	})
}

// A shared budget once reported no retry time, which HTTP callers saw as Retry-After: 1.
func TestRetryAfterIsTheRealWait(t *testing.T) {
	eachCase(t, func(f *fleet) {
		tenants := []tenant{f.tenant("a"), f.tenant("b")}
		for round := range 12 {
			c, cost := tenants[round%2], int64(1+round%3*20)
			d := c.decide(cost)
			for d.Allowed() {
				d = c.decide(cost)
			}
			if d.RetryAfter <= 0 {
				f.Fatalf("round %d: got %v, want a retry time", round, d.Err())
			}
			retryAt := time.Now().Add(d.RetryAfter)
			if early := d.RetryAfter - f.limit.Per/ticks; early > 0 {
				pass(early)
				if c.decide(cost).Allowed() {
					f.Fatalf("round %d: admitted after %v, despite: %v", round, early, d.Err())
				}
			}
			pass(time.Until(retryAt))
			if again := c.decide(cost); !again.Allowed() {
				f.Fatalf("round %d: %v\nthen %v", round, d.Err(), again.Err())
			}
		}
	})
}

// With align, the share of a tenant that had stopped was once withheld until the last minute.
func TestUnusedShareIsReleased(t *testing.T) {
	eachCase(t, func(f *fleet) {
		busy, stopped, got := f.tenant("busy"), f.tenant("stopped"), 0
		for tick := range 2*ticks - ticks/10 {
			if f.sleepUntil(tick); tick == 1 {
				stopped.take(amount / 2)
			} else if tick >= ticks {
				got += busy.take(amount)
			}
		}
		if got < amount*3/4 {
			f.Errorf("%d requests were admitted, want at least three quarters of %d", got, amount)
		}
	})
}

// pass lets virtual time pass.
func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
}
