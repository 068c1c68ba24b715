package twin

import (
	"testing"

	"github.com/leased-io/leased/trace"
)

// creditRun is a run in which the key acme has a limit of 100.
type creditRun struct {
	*world
	p *policy
	h *holder
}

func newCreditRun(kind string) *creditRun {
	w := newWorld(1)
	w.elect(0)
	w.raises = hasPlans
	w.entry(func() {})
	w.raises = 0
	r := &creditRun{world: w}
	switch kind {
	case KindSliding:
		r.p = w.sliding(100, 0)
	case KindBucket:
		r.p = w.bucket(100, 0)
	default:
		r.p = w.put("team", "calls", 100, second, 0)
	}
	r.h = w.open(w.process("app"), "team", "acme")
	return r
}

// spend leases and admits n credits.
func (r *creditRun) spend(n int64) {
	l := r.h.acquire(n, r.p)[0]
	r.h.admit(l, n)
	r.h.expire(l)
}

// tell records an event about acme's account.
func (r *creditRun) tell(e trace.Event) {
	e.Budget, e.Key, e.Limit = "team", "acme", r.p.serial
	r.entry(func() { r.emit(e) })
}

// credit cancels n credits of the current window's charges.
func (r *creditRun) credit(n int64) {
	e := trace.Event{Kind: trace.KindCredit, Amount: n}
	if r.p.shape != "" {
		e.Until = r.p.end() + r.p.slots*r.p.span
	}
	r.tell(e)
}

// assign puts acme on a plan with an amount.
func (r *creditRun) assign(n int64) {
	e := trace.Event{Kind: trace.KindPlan, Plan: "pro", Amount: n}
	if r.p.shape == KindBucket {
		e.Burst = n
	}
	r.tell(e)
	r.tell(trace.Event{Kind: trace.KindKey, Plan: "pro"})
}

// refusal returns the step and guard that reject the run, or "" if it is valid.
func (r *creditRun) refusal(t *testing.T) string {
	t.Helper()
	report, err := checkFiles(t, r.files, Options{})
	switch {
	case err != nil:
		t.Fatal(err)
	case report.Violation != nil:
		return report.Violation.Action + "." + report.Violation.Guard
	case report.Verdict != Valid || !report.RealTimeChecked:
		t.Fatalf("got %s: %v", report.Verdict, report.Reasons)
	}
	return ""
}

// TestBoundsOfCreditsAndPlans: each run may admit exactly its bound, and not a credit more.
func TestBoundsOfCreditsAndPlans(t *testing.T) {
	guards := map[string]string{
		KindWindow: "Grant.Avail", KindSliding: "Grant.Charged", KindBucket: "Grant.Refill"}
	for name, tt := range map[string]struct {
		prepare func(*creditRun)
		left    int64
	}{
		"credit":       {func(r *creditRun) { r.spend(100); r.credit(60) }, 60},
		"two credits":  {func(r *creditRun) { r.spend(100); r.credit(50); r.credit(50) }, 100},
		"larger plan":  {func(r *creditRun) { r.assign(300) }, 300},
		"smaller plan": {func(r *creditRun) { r.assign(30) }, 30},
		"edited plan":  {func(r *creditRun) { r.assign(300); r.assign(200) }, 200},
	} {
		for kind, guard := range guards {
			for more, want := range []string{"", guard} {
				r := newCreditRun(kind)
				tt.prepare(r)
				r.spend(tt.left + int64(more))
				if got := r.refusal(t); got != want {
					t.Errorf("%s, %s, %d more: got %q, want %q", name, kind, more, got, want)
				}
			}
		}
	}
}

// TestCreditWithASlowProposal: the credit may precede admissions that are judged already. The
// checker once ignored it in the intervals that began with those, and reported AnyInterval.
func TestCreditWithASlowProposal(t *testing.T) {
	for more, want := range []string{"", "Grant.Refill"} {
		r := newCreditRun(KindBucket)
		began := r.now
		r.spend(100)
		r.until(r.t + 400*ms)
		stamp := r.clock()
		r.record(r.nodes[r.leader],
			trace.Event{Kind: trace.KindPropose, First: began, Epoch: r.epoch, Stamp: stamp})
		r.sleep(ms)
		r.land(r.epoch, stamp, func() {
			r.emit(trace.Event{Kind: trace.KindCredit, Budget: "team", Key: "acme", Limit: r.p.serial,
				Amount: 100})
		})
		r.spend(100 + 100*int64(more))
		if got := r.refusal(t); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestBoundOfACreditWithASlowProposal: such a credit raises the running interval's bound by
// exactly its amount.
func TestBoundOfACreditWithASlowProposal(t *testing.T) {
	checkBound(t, AnyInterval, "of a token bucket's burst", func(w *world, excess int64) {
		w.raises = hasPlans
		w.entry(func() {})
		w.raises = 0
		p := perBucket(100)
		p.amount = 1 // it refills less than a credit meanwhile
		w.putPolicy(p, 0)
		began := w.now
		w.spendAll(p, 100)
		w.until(w.t + 400*ms)
		stamp := w.clock()
		w.record(w.nodes[w.leader],
			trace.Event{Kind: trace.KindPropose, First: began, Epoch: w.epoch, Stamp: stamp})
		w.sleep(ms)
		w.land(w.epoch, stamp, func() {
			w.emit(trace.Event{Kind: trace.KindCredit, Budget: "team", Limit: p.serial, Amount: 50})
		})
		w.overspender(p, 20, excess)()
		w.spendAll(p, 30)
	})
}

// TestCarriedCreditIsCountedOnce: an edit repeats a credit on the new limit, and the report once
// added both.
func TestCarriedCreditIsCountedOnce(t *testing.T) {
	r := newCreditRun(KindWindow)
	r.spend(100)
	r.credit(60)
	old := r.p
	r.p = &policy{budget: "team", metric: "calls", amount: 100, per: 2 * second, span: 2 * second}
	r.entry(func() {
		r.replace([]*policy{old}, r.p)
		r.emit(trace.Event{Kind: trace.KindCredit, Limit: r.p.serial, Key: "acme", Amount: 60})
	})
	r.credit(5)
	if got := mustCheck(t, r.files); got.Verdict != Valid || got.Credited != 65 {
		t.Errorf("got %s (%v) with %d credited, want 65", got.Verdict, got.Violation, got.Credited)
	}
}

func TestWrongCreditsAndSettings(t *testing.T) {
	tell := func(e trace.Event) func(*creditRun) { return func(r *creditRun) { r.tell(e) } }
	for want, fault := range map[string]func(*creditRun){
		"Credit.Credited": func(r *creditRun) { r.spend(10); r.credit(11) },
		"Credit.Amount":   tell(trace.Event{Kind: trace.KindCredit, N: 1}),
		"Credit.Corrected": tell(trace.Event{Kind: trace.KindCredit, Amount: 1, Until: never,
			Lease: 1}),
		"Credit.Limit":    func(r *creditRun) { r.remove(r.p); r.credit(1) },
		"SetPlan.Sane":    tell(trace.Event{Kind: trace.KindPlan, Amount: 1}),
		"SetKey.Lapse":    tell(trace.Event{Kind: trace.KindKey, Lapse: never}),
		"Carry.Same":      tell(trace.Event{Kind: trace.KindCarry, From: 9}),
		"Resume.Restored": tell(trace.Event{Kind: trace.KindResume}),
		"Grant.Blocked": func(r *creditRun) {
			r.tell(trace.Event{Kind: trace.KindKey, Blocked: true})
			r.spend(1)
		},
		"Grant.Credited": func(r *creditRun) { // a returned lease keeps its credit
			l := r.h.acquire(100, r.p)[0]
			r.credit(100)
			r.h.giveBack(l, 100)
			r.spend(200)
		},
	} {
		r := newCreditRun(KindSliding)
		fault(r)
		if got := r.refusal(t); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
