package fsm

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// shadowWorld has budget b with one limit. The clocks of its reporters show cluster time.
type shadowWorld struct {
	*usageWorld
	limit budget.Limit
	id    shadow.LimitID
	seq   uint64
}

func newShadowWorld(t *testing.T, kind budget.Kind, per time.Duration) *shadowWorld {
	b := budget.Budget{Name: "b", Keyed: true, Rules: budget.Rules{Mode: budget.ModeShadow},
		Limits: []budget.Limit{{Metric: "calls", Kind: kind, Amount: 100, Per: per}}}
	w := &shadowWorld{usageWorld: newUsageWorld(t, Command{PutBudget: &PutBudget{Budget: b}})}
	w.limit = w.a.budgets["b"].Limits[0]
	w.id = shadow.IDOf("b", &w.limit)
	return w
}

// report returns a report of requests that each cost n.
func (w *shadowWorld) report(
	from uint64, key string, n budget.Credits, at ...shadow.Millis,
) Command {
	d := shadow.Draw{Limit: w.id, Unmetered: n * budget.Credits(len(at))}
	for _, t := range at {
		d.Samples = append(d.Samples, shadow.Sample{First: t, Last: t, Cost: n})
	}
	w.seq++
	return Command{Shadow: &shadow.Report{Reporter: from, Seq: w.seq, Sent: w.millis(),
		Entries: []shadow.Entry{{Account: shadow.Account{Budget: "b", Key: key}, At: at[0],
			Requests: int64(len(at)), Draws: []shadow.Draw{d}}}}}
}

func (w *shadowWorld) millis() shadow.Millis {
	return shadow.Millis(time.Duration(w.now).Milliseconds())
}

func (w *shadowWorld) peaks() UsageQuery {
	return UsageQuery{Budget: "b", Shadow: true, Metric: w.id.Series().Amount, By: ByHour}
}

// TestShadowPeaksAfterAWrongClock: requests under a clock that was ahead kept all later ones of
// their account out of the peaks.
func TestShadowPeaksAfterAWrongClock(t *testing.T) {
	w := newShadowWorld(t, budget.KindSliding, time.Hour)
	w.setWall(usageStart.AddDate(1, 0, 1))
	for range 2 {
		w.pass(time.Minute)
		w.do(w.report(1, "ann", 5, w.millis()))
	}
	w.setWall(usageStart)
	w.do(w.report(1, "ann", 3, w.millis()))
	w.want(w.peaks(), "14T22 ann 3", "15T22 ann 10")
}

func TestRetriedShadowReportCountsOnce(t *testing.T) {
	w := newShadowWorld(t, budget.KindWindow, 24*time.Hour)
	first := w.report(1, "ann", 5, 0)
	for _, c := range []Command{first, first, w.report(1, "ann", 2, 0), first} {
		w.do(c)
	}
	w.pass(shadow.RetryPeriod)
	w.do(first)
	w.want(UsageQuery{}, "14T00 ann 7")
	w.want(w.peaks(), "14T22 ann 7")
	w.pass(25 * time.Hour)
	if h, _ := w.a.demand.Snapshot(); h.Accounts+h.Reporters != 0 {
		t.Errorf("got %+v, want all to have expired", h)
	}
}

// Reporters take turns, so each report has requests from up to 12 s before the previous one's.
func TestShadowPeakMergesReportsInOrder(t *testing.T) {
	tier.Long(t)
	for _, kind := range []budget.Kind{budget.KindWindow, budget.KindSliding, budget.KindBucket} {
		for seed := range testseed.Range(t, 3) {
			w, rng := newShadowWorld(t, kind, 2*time.Second), rand.New(rand.NewPCG(seed, 1))
			var all []shadow.Millis
			w.pass(12 * time.Second)
			for i := range uint64(30) {
				at := make([]shadow.Millis, 1+rng.IntN(200))
				for j := range at {
					at[j] = w.millis() - shadow.Millis(rng.IntN(12_000))
				}
				w.do(w.report(i%3, "ann", 10, at...))
				w.pass(4 * time.Second)
				all = append(all, at...)
			}
			slices.Sort(all)
			var exact impact.Demand
			for _, ms := range all {
				at := budget.Instant(ms.Duration())
				exact.Add(&w.limit, at, w.limit.End(w.limit.WindowAt(at)), 10)
			}
			most := exact.Peak
			if kind != budget.KindWindow {
				most += most / 20
			}
			if rows, _ := w.a.Usage(w.peaks()); rows[0].Used < exact.Peak || rows[0].Used > most {
				t.Errorf("%s: got %+v, want %d..%d", kind, rows, exact.Peak, most)
			}
		}
	}
}

func TestShadowPeaksOfLateReports(t *testing.T) {
	w := newShadowWorld(t, budget.KindWindow, time.Second)
	w.do(w.report(1, "ann", 9, 0))
	w.pass(1500 * time.Millisecond)
	delayed := w.report(1, "ann", 8, 1500)
	w.pass(3 * time.Second)
	w.do(delayed) // its transit must not move it into the window of the next report
	w.do(w.report(2, "ann", 7, 4500))
	w.pass(40 * time.Second)
	w.do(w.report(2, "ann", 1, w.millis()))
	w.do(w.report(3, "ann", 50, 2500)) // too late to be put in order
	w.want(UsageQuery{Shadow: true, Metric: shadow.Untracked}, "14T00 ann 1")
	for range 100 { // the account stays busy into the next hour
		w.pass(20 * time.Second)
		w.do(w.report(2, "ann", 3, w.millis()))
	}
	w.want(w.peaks(), "14T22 ann 9", "14T23 ann 3")
}

func TestEvictedShadowPeaksAreNotAddedUp(t *testing.T) {
	w := newShadowWorld(t, budget.KindWindow, time.Hour)
	w.do(w.report(1, "ann", 9, 0))
	w.do(w.report(1, "bob", 4, 0))
	w.a.usage.SetMaxBytes(w.a.usage.Bytes() - 1)
	w.a.usage.Evict()
	w.want(w.peaks(), "14T22 other 9")
	w.want(UsageQuery{}, "14T00 other 13")
}

func TestEmptyShadowReportRegistersNoReporter(t *testing.T) {
	w := newShadowWorld(t, budget.KindWindow, time.Hour)
	w.do(Command{Shadow: &shadow.Report{Reporter: 1, Seq: 1}})
	if h, _ := w.a.demand.Snapshot(); h.Reporters != 0 {
		t.Errorf("got %d reporters, want 0", h.Reporters)
	}
}

// The cluster admits a reservation over a shadow limit, unless its caller does that itself.
func TestDeniedReservationInShadowMode(t *testing.T) {
	w := newShadowWorld(t, budget.KindWindow, time.Hour)
	reserve := func(c Command, n budget.Credits, honors bool) Command {
		c.Reserve.Cost, c.Reserve.HonorsShadowMode = []Cost{{Name: "calls", N: n}}, honors
		return withKey("ann", c)
	}
	w.do(reserve(reserveOf(1, "b", 0), 100, true))
	for c, n := range map[*Command]budget.Credits{
		new(reserveOf(2, "b", 0)): 1, new(reserveOf(3, "b", 0)): 101,
	} {
		if got := w.at(t, w.now, reserve(*c, n, true))[0].Refusal; got.Limit == 0 || !got.Shadow {
			t.Errorf("cost %d: got %+v, want a denial with Shadow", n, got)
		}
		if got := w.at(t, w.now, reserve(*c, n, false))[0].Reservation; got == nil || !got.Shadowed {
			t.Errorf("cost %d: got %+v, want a shadowed reservation", n, got)
		}
	}
}

func TestEnforcedChildOfAShadowBudget(t *testing.T) {
	w := newShadowWorld(t, budget.KindWindow, time.Hour)
	for _, mode := range []budget.Mode{budget.ModeShadow, budget.ModeLeased} {
		w.do(Command{PutBudget: &PutBudget{Budget: budget.Budget{Name: "child", Parent: "b",
			Keyed: true, Rules: budget.Rules{Mode: mode}, Limits: []budget.Limit{w.limit}}}})
		child, parent := w.a.InShadowMode("child"), w.a.InShadowMode("b")
		if !parent || child != (mode == budget.ModeShadow) {
			t.Errorf("mode %q: got child %t, parent %t", mode, child, parent)
		}
	}
}
