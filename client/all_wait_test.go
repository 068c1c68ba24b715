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
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/transport/leasedv1"
)

// jobTime is how long a worker holds a slot.
const jobTime = time.Second

// contended returns a budget that serves n requests a second.
func contended(name string, keyed bool, kind budget.Kind, n budget.Credits) budget.Budget {
	limit := budget.Limit{Metric: "requests", Kind: kind, Amount: n, Per: time.Second}
	switch kind {
	case budget.KindSlots:
		limit.Per = 10 * time.Second
	case budget.KindBucket:
		limit.Burst = n
	}
	return budget.Budget{Name: name, Keyed: keyed, Limits: []budget.Limit{limit}}
}

// waiting returns a part that waits for one credit or slot.
func (l limited) waiting(key string) Part {
	p := l.part(key)
	if p.Request.Wait = WaitForCredits; p.handle().terms.Load().layout.HasSlots() {
		p.Request.Hold = HoldSlot
	}
	return p
}

// workers repeat requests until the end of a run. Each has a fixed seed.
type workers struct {
	t     *testing.T
	end   time.Time
	group sync.WaitGroup
	count uint64

	mu       sync.Mutex
	admitted map[string][]time.Time   // by the name of the group
	longest  map[string]time.Duration // likewise, of all waits
}

func newWorkers(t *testing.T, run time.Duration) *workers {
	return &workers{t: t, end: time.Now().Add(run), admitted: map[string][]time.Time{},
		longest: map[string]time.Duration{}}
}

// start adds n workers to a group. Every other one names the parts in reverse order.
func (w *workers) start(group string, n int, parts ...Part) {
	for range n {
		w.count++
		random, parts := rand.New(rand.NewPCG(w.count, 1)), slices.Clone(parts)
		if w.count%2 == 0 {
			slices.Reverse(parts)
		}
		ctx := within(w.t, time.Until(w.end))
		w.group.Go(func() {
			for pass(time.Duration(random.Int64N(1e9))); ctx.Err() == nil; {
				w.request(ctx, group, parts)
				pass(time.Duration(1e7 + random.Int64N(4e7)))
			}
		})
	}
}

func (w *workers) request(ctx context.Context, group string, parts []Part) {
	start := time.Now()
	results, err := AdmitAll(ctx, parts...)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.longest[group] = max(w.longest[group], time.Since(start)); err == nil {
		w.admitted[group] = append(w.admitted[group], time.Now())
	} else if ctx.Err() == nil {
		w.t.Error(err)
	}
	for _, res := range results {
		time.AfterFunc(jobTime, res.Slot.Release)
		time.AfterFunc(jobTime, func() { _ = res.Reservation.Settle(nil) })
	}
}

// want waits for the end of the run, and checks the admissions and the longest wait of some groups.
func (w *workers) want(admitted int, longest time.Duration, groups ...string) {
	w.t.Helper()
	w.group.Wait()
	n := 0
	for _, group := range groups {
		if n += len(w.admitted[group]); w.longest[group] > longest {
			w.t.Errorf("%s: a request waited for %s, want at most %s", group, w.longest[group], longest)
		}
	}
	if n < admitted {
		w.t.Errorf("%v: %d requests were admitted, want at least %d", groups, n, admitted)
	}
}

// twoLimits has a total of 10 requests a second, and 4 for each of three hosts.
type twoLimits struct {
	total, host budget.Kind
	processes   int
}

func eachTwoLimits(t *testing.T, test func(w *workers, total, host Part)) {
	for _, tt := range []twoLimits{
		{budget.KindSliding, budget.KindSliding, 1}, {budget.KindBucket, budget.KindWindow, 1},
		{budget.KindSlots, budget.KindSlots, 1}, {budget.KindSliding, budget.KindBucket, 2},
	} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, w := fake.New(t, 1), newWorkers(t, 20*time.Second)
				for range tt.processes {
					c := newClient(t, f)
					total := openLimited(t, f, c, contended("total", false, tt.total, 10))
					hosts := openLimited(t, f, c, contended("host", true, tt.host, 4))
					for _, host := range []string{"a", "b", "c"} {
						w.start("both", 4/tt.processes, total.waiting(""), hosts.waiting(host))
						test(w, total.waiting(""), hosts.waiting(host))
					}
				}
				// The workers of the total take at most 2.4 s for one round.
				w.want(198, 5*time.Second, "both", "total")
			})
		})
	}
}

func TestTwoContendedLimitsAreFullyUsed(t *testing.T) {
	tier.Long(t)
	eachTwoLimits(t, func(*workers, Part, Part) {})
}

// A request waited in one queue, and went to the end of it whenever another part denied it.
func TestARequestKeepsItsPlaceBesideWaitersOfEachLimit(t *testing.T) {
	tier.Long(t)
	eachTwoLimits(t, func(w *workers, total, host Part) {
		w.start("total", 2, total)
		w.start("host", 2, host)
	})
}

// outOfPhase opens two limits of one request in 10 s, which never have a credit at the same
// instant. Each has two workers of its own.
func outOfPhase(t *testing.T, f *fake.Cluster, c *Client, w *workers, mode budget.Mode) []Part {
	var parts []Part
	for _, name := range []string{"a", "b"} {
		b := contended(name, false, budget.KindSliding, 1)
		b.Limits[0].Per, b.Mode = 10*time.Second, mode
		parts = append(parts, openLimited(t, f, c, b).waiting(""))
		w.start(name, 2, parts[len(parts)-1])
		pass(5 * time.Second)
	}
	return parts
}

// A placeholder is older than the admission, so it must not be what the request is charged.
func TestLimitsOutOfPhaseAdmitARequestWithinBoth(t *testing.T) {
	for _, mode := range []budget.Mode{budget.ModeLeased, budget.ModeStrict} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			w := newWorkers(t, 2*time.Minute)
			w.start("both", 1, outOfPhase(t, f, c, w, mode)...)
			w.want(1, 65*time.Second, "both") // one round of the queue, and three periods
			for _, name := range []string{"a", "b"} {
				at := slices.SortedFunc(slices.Values(append(w.admitted[name], w.admitted["both"]...)),
					time.Time.Compare)
				for i := 1; i < len(at); i++ {
					if gap := at[i].Sub(at[i-1]); gap < 9900*time.Millisecond {
						t.Errorf("%s admitted two requests within %s", name, gap)
					}
				}
			}
		})
	}
}

func TestAnExhaustedKeyDoesNotStallTheTotal(t *testing.T) {
	for _, kind := range []budget.Kind{budget.KindSliding, budget.KindSlots} {
		for _, keyed := range []bool{false, true} {
			bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
				b := contended("host", true, budget.KindSliding, 12)
				b.Limits[0].Per = 15 * time.Second
				total := openLimited(t, f, c, contended("total", keyed, kind, 5)).waiting("org")
				w := newWorkers(t, 20*time.Second)
				w.start("exhausted", 40, total, openLimited(t, f, c, b).waiting("a"))
				w.start("others", 8, total)
				w.want(99, 20*time.Second, "exhausted", "others")
				w.want(70, 6*time.Second, "others")
			})
		}
	}
}

// withWaitingRequest runs a test while a request waits for a slot, and for the last daily credit of
// a budget "day".
func withWaitingRequest(
	t *testing.T, test func(f *fake.Cluster, day, jobs *Limiter, cancel func(), done <-chan error),
) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		day := openLimited(t, f, c, daily("day", false, 1))
		jobs := openLimited(t, f, c, contended("jobs", false, budget.KindSlots, 1))
		wantAll(t, []Part{jobs.waiting("")}, Allowed)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() {
			_, err := AdmitAll(ctx, jobs.waiting(""), day.waiting(""))
			done <- err
		}()
		pass(time.Second)
		test(f, day.single, jobs.single, cancel, done)
	})
}

func TestAWaitThatEndsChargesNothing(t *testing.T) {
	for name, end := range map[string]func(f *fake.Cluster, day, jobs *Limiter, cancel func()){
		"cancel": func(_ *fake.Cluster, _, _ *Limiter, cancel func()) { cancel() },
		"delete": func(f *fake.Cluster, _, _ *Limiter, _ func()) { f.Delete("jobs") },
		"close": func(_ *fake.Cluster, day, _ *Limiter, _ func()) {
			_ = day.client.Close(context.Background())
		},
		"close its limiter": func(_ *fake.Cluster, day, _ *Limiter, cancel func()) {
			_ = day.Close(context.Background())
			cancel()
		},
	} {
		withWaitingRequest(t, func(f *fake.Cluster, day, jobs *Limiter, stop func(), done <-chan error) {
			if end(f, day, jobs, stop); <-done == nil {
				t.Errorf("%s: the request was admitted", name)
			}
			if pass(time.Minute); f.Used("day", "", 0) != 0 {
				t.Errorf("%s: the other part was charged", name)
			}
		})
	}
}

// The time that the request had waited for its slot counted against the decision of the shadow
// part, so the other part was rejected as overloaded.
func TestAWaitingRequestFollowsShadowMode(t *testing.T) {
	withWaitingRequest(t, func(f *fake.Cluster, _, _ *Limiter, _ func(), done <-chan error) {
		var items atomic.Int64
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			r, _ := req.(*leasedv1.DecideRequest)
			if len(r.GetItems()) > 0 && items.Add(1) <= 2 { // edits make it wait for further decisions
				f.SetRules("jobs", budget.Rules{Mode: budget.ModeShadow, Degraded: budget.DegradedShare,
					Share: items.Load()})
			}
			return decide()
		})
		f.SetRules("jobs", budget.Rules{Mode: budget.ModeShadow})
		if err := <-done; err != nil || f.Used("day", "", 0) != 1 {
			t.Errorf("got %v and %d credits used, want an admission", err, f.Used("day", "", 0))
		}
	})
}

// A process gives released slots to the others that wait, so the request must not release its own.
func TestARequestGetsTwoSlotsThatOtherProcessesWaitFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, w := fake.New(t, 1), newWorkers(t, 30*time.Second)
		for range 2 {
			c := newClient(t, f)
			a := openLimited(t, f, c, contended("a", false, budget.KindSlots, 1)).waiting("")
			b := openLimited(t, f, c, contended("b", false, budget.KindSlots, 1)).waiting("")
			w.start("a", 1, a)
			w.start("b", 1, b)
			w.start("both", 2, a, b)
		}
		w.want(8, 20*time.Second, "both")
	})
}
