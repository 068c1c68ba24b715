package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// resetWorld has a key "k" with a limit of 1,000, whose holder has confirmed 100 spent credits, and
// has then leased 200 more.
type resetWorld struct {
	*usageWorld
	holder *lease.Request
	lease  lease.Grant
	resets int
}

func newResetWorld(t *testing.T, limits ...budget.Limit) *resetWorld {
	w := &resetWorld{usageWorld: newUsageWorld(t, keyed(put("b", limits...)))}
	ss := w.do(sessionOn("b", "k"))
	w.holder = &lease.Request{Session: ss.Session, Revision: ss.Revision}
	w.acquire(100)
	w.lease = w.acquire(200)
	return w
}

// acquire leases n credits of the first limit, and reports that the earlier ones are spent.
func (w *resetWorld) acquire(n budget.Credits) lease.Grant {
	ask := lease.Ask{Want: n, Due: n, HeldBelow: 1, TTL: time.Minute}
	return w.next(w.holder, lease.Request{Asks: []lease.Ask{ask}})[0]
}

func (w *resetWorld) reset() {
	w.resets++
	w.holder.Revision = w.do(
		Command{Credit: &Credit{ID: fmt.Sprint(w.resets), Budget: "b", Key: "k", Reset: true}}).Revision
}

// answer returns n credits of a lease, and reports that the holder may still spend held credits.
func (w *resetWorld) answer(g lease.Grant, n, held budget.Credits) {
	var r lease.Request
	for _, rec := range w.a.sessions[w.holder.Session].Asked {
		r.Corrections = append(r.Corrections, lease.Correction{Life: rec.Limit, Held: held})
	}
	if n > 0 {
		r.Returns = []lease.Return{{Lease: g.Lease, Window: g.Window, Amount: n}}
	}
	w.next(w.holder, r)
}

func (w *resetWorld) wantCharged(want budget.Credits) {
	w.t.Helper()
	l := w.a.budgets["b"].states[0]
	if got := l.Spec().Amount - l.Available("k", w.a.t); got != want {
		w.t.Errorf("%d credits are charged, want %d", got, want)
	}
}

// TestResetCarriesUnspentLeases: a reset freed the leases that holders could still spend, so a key
// got more than one amount.
func TestResetCarriesUnspentLeases(t *testing.T) {
	cases := map[string]func(w *resetWorld){
		"the holder returns the rest": func(w *resetWorld) {
			w.answer(w.lease, 150, 0)
			w.wantCharged(0)
		},
		"the holder keeps the rest, and spends some": func(w *resetWorld) {
			w.answer(w.lease, 0, 150)
			w.wantCharged(150)
			w.answer(w.lease, 120, 0)
			w.wantCharged(30)
		},
		"the holder answers late": func(w *resetWorld) {
			w.pass(resetReportTimeout)
			w.answer(w.lease, 150, 0)
			w.wantCharged(50)
		},
		"the holder closes": func(w *resetWorld) {
			w.do(Command{Return: &Return{Session: w.holder.Session, Close: true}})
			w.wantCharged(0)
		},
		"a second reset": func(w *resetWorld) {
			w.reset()
			w.wantCharged(200)
			w.answer(w.lease, 150, 0)
			w.wantCharged(0)
		},
		"a later lease is returned": func(w *resetWorld) {
			w.pass(resetReportTimeout)
			w.answer(w.acquire(40), 40, 200)
			w.wantCharged(200)
		},
	}
	for name, after := range cases {
		for _, kind := range creditedKinds {
			t.Run(name+"/"+string(kind), func(t *testing.T) {
				w := newResetWorld(t, budget.Limit{Metric: "m", Kind: kind, Amount: 1000, Per: 24 * time.Hour})
				w.reset()
				w.wantCharged(200)
				after(w)
			})
		}
	}
}

// TestResetCarriesLeasesOfEveryLimit has a limit that the usage history does not count, and one
// that an edit has replaced.
func TestResetCarriesLeasesOfEveryLimit(t *testing.T) {
	limit := func(per time.Duration) budget.Limit {
		return budget.Limit{Metric: "m", Amount: 1000, Per: per}
	}
	for _, per := range []time.Duration{time.Hour, 2 * time.Hour} {
		w := newResetWorld(t, limit(time.Hour), limit(24*time.Hour))
		w.do(keyed(put("b", limit(per), limit(24*time.Hour))))
		w.reset()
		w.wantCharged(200)
		w.answer(w.lease, 150, 0)
		w.wantCharged(0)
	}
}

// TestResetFindsNewHolders outgrows the index of leaseholders between two resets.
func TestResetFindsNewHolders(t *testing.T) {
	run := newLedgerRun(t, usageStart, nil)
	run.must(putKeyedB(budget.Limit{Per: time.Hour}))
	for i := range 3 * minIndexRoom {
		key := fmt.Sprint(i)
		ss := run.s.applyAt(run.s.t, sessionOn("b", key))[0]
		run.must(Command{Acquire: &lease.Request{Session: ss.Session, Seq: 1, Revision: ss.Revision,
			Asks: []lease.Ask{{Want: 1, HeldBelow: 1}}}})
		run.must(Command{Credit: &Credit{ID: "a", Budget: "b", Key: key, Reset: true}})
		if got := run.s.budgets["b"].states[0].OpenCredits(key); got != 1 {
			t.Fatalf("key %s: %d credits stay charged, want 1", key, got)
		}
	}
}
