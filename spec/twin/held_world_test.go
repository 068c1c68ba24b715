package twin

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/trace"
)

// booking is a reservation that the log holds.
type booking struct {
	*holder
	*held
}

// reserves reserves n credits of a limit in the log, for so long.
func (w *world) reserves(p *policy, n, lifetime int64) booking {
	w.lastSession++
	r := booking{holder: &holder{w: w, id: w.lastSession, budget: p.budget, seq: 1}}
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindSession, Session: r.holder.id, Budget: p.budget,
			Until: w.t + lifetime})
		r.held = r.charge(n, p)[0]
	})
	return r
}

// used settles the reservation: that much was used of it. What that is beyond it is owed.
func (r booking) used(n int64) {
	w, p := r.w, r.limit
	w.entry(func() {
		if n < r.amount && r.window == p.window {
			r.takeBack(r.held, r.amount-n)
		}
		w.emit(trace.Event{Kind: trace.KindSettle, Session: r.holder.id, Limit: p.serial, N: n, OK: true})
		if n > r.amount {
			if p.debtor == nil {
				w.lastSession++
				p.debtor = &holder{w: w, id: w.lastSession, budget: p.budget}
				w.emit(trace.Event{Kind: trace.KindSession, Session: w.lastSession, Budget: p.budget,
					Limit: p.serial})
			}
			p.debt += n - r.amount
			p.repay()
		}
		r.over(true)
	})
}

func (h *holder) over(closed bool) {
	h.w.emit(trace.Event{Kind: trace.KindSessionEnd, Session: h.id, OK: closed})
}

// repay charges what is owed of a limit, as far as credits are left.
func (p *policy) repay() {
	p.debt = min(p.debt, p.amount)
	if n := min(p.debt, p.amount-p.used[""]); n > 0 {
		p.debt -= n
		p.debtor.seq++
		p.debtor.charge(n, p)
	}
	if p.debt == 0 {
		p.debtor.over(true)
		p.debtor = nil
	}
}

// The leases of jobs, by what becomes of them.
const (
	partlyUsed   = 1  // 60, of which 50 come back
	usedBeyond   = 2  // 30, of which 50 were used
	neverSettled = 3  // 5
	paidAtOnce   = 4  // 20 more of the second
	settledLate  = 6  // 50, of which 10 were used, when their window was over
	paidLater    = 8  // 60 more than were reserved
	afterDebts   = 9  // 40, of a limiter
	allOwed      = 11 // 100, of 150 that are owed
)

// jobs is a run of reservations that the log holds, beside a limiter, on a limit of 100.
func jobs() *world {
	w := newWorld(1)
	w.stateEvery = 1 << 30
	w.elect(0)
	w.raises = tellsUse
	w.entry(nil)
	p := w.put("llm", "tokens", 100, second, 0)
	w.put("other", "tokens", 100, 3600*second, 0)
	app := w.open(w.process("app"), "llm", "")
	spend := func(n int64) {
		l := app.acquire(n, p)[0]
		app.admit(l, n)
		app.expire(l)
	}
	first, other := w.reserves(p, 60, 20*second), w.reserves(p, 30, 20*second)
	dead := w.reserves(p, 5, 4*second)
	first.used(10)
	other.used(50)
	spend(35)

	w.until(1100 * ms)
	late := w.reserves(p, 50, 20*second)
	w.reserves(p, 50, 20*second).used(110)
	w.until(2100 * ms)
	w.entry(p.repay)
	late.used(10)
	spend(40)

	w.until(3100 * ms)
	w.reserves(p, 100, 20*second).used(250)
	w.sleep(4100*ms - w.clock())
	w.entry(func() { dead.over(false) })
	w.entry(p.repay)

	w.until(5100 * ms)
	w.reserves(p, 100, 20*second).used(180)
	w.setAmount(p, 30)
	w.until(6100 * ms)
	w.entry(p.repay)
	w.until(7100 * ms)
	w.reserves(p, 30, 20*second).used(31)
	w.entry(func() {
		p.debtor.over(true)
		p.amount = 0
		w.emitLimit(p)
		w.limits = slices.DeleteFunc(w.limits, func(q *policy) bool { return p == q })
	})
	app.end()
	w.resign()
	return w
}

// TestJobsAreValid: reservations that are settled early, late, never, or as more than they were.
func TestJobsAreValid(t *testing.T) {
	checkValid(t, jobs(), 75, Options{})
}

var plantedInJobs = []plantedViolation{
	{"a reservation is settled twice", OneHolder, func(r *recording) {
		r.again(r.find(trace.KindSettle, 1, nil))
	}},
	{"what a reservation left unused comes back twice", ReturnOnce, func(r *recording) {
		r.twice(r.find(trace.KindReturn, 1, of(partlyUsed)))
	}},
	{"less comes back than was unused", SettledOnce, event(trace.KindReturn, 1,
		func(e *trace.Event) { e.Amount-- })},
	{"a reservation used what it was not charged", SettledOnce, func(r *recording) {
		r.edit(r.find(trace.KindSettle, 1, nil), func(e *trace.Event) { e.Limit = 2 })
	}},
	{"nothing comes back", SettledOnce, func(r *recording) {
		r.drop(r.find(trace.KindReturn, 1, of(partlyUsed)))
	}},
	{"what was unused comes back to a later window", ReturnOnce, func(r *recording) {
		late := r.event(r.find(trace.KindGrant, 1, of(settledLate)))
		settle := r.find(trace.KindSettle, 1, ofSession(late.Session, 0))
		r.splice(settle, func(e trace.Event) []trace.Event {
			return []trace.Event{{Kind: trace.KindReturn, At: e.At, Session: e.Session, Limit: e.Limit,
				Lease: settledLate, Window: late.Window + 1, Amount: 40, OK: true}, e}
		})
	}},
	{"a reservation is settled after its lifetime", SettledOnce, func(r *recording) {
		r.edit(r.find(trace.KindSessionEnd, 1, refused), func(e *trace.Event) { e.OK = true })
	}},
	{"a reservation is over before its lifetime", SettledOnce, func(r *recording) {
		dead := r.event(r.find(trace.KindGrant, 1, of(neverSettled)))
		r.edit(r.find(trace.KindSession, 1, ofSession(dead.Session, 0)),
			func(e *trace.Event) { e.Until += second })
	}},
	{"what nobody settled comes back", SettledOnce, func(r *recording) {
		dead := r.event(r.find(trace.KindGrant, 1, of(neverSettled)))
		r.splice(r.find(trace.KindGrant, 1, of(neverSettled)), func(e trace.Event) []trace.Event {
			return []trace.Event{e, {Kind: trace.KindReturn, At: e.At, Session: dead.Session,
				Limit: e.Limit, Lease: neverSettled, Window: e.Window, Amount: 5, OK: true}}
		})
	}},
	{"a reservation is charged again", SettledOnce, func(r *recording) {
		r.edit(r.find(trace.KindGrant, 1, of(afterDebts)), func(e *trace.Event) {
			e.Session = r.event(r.find(trace.KindGrant, 1, of(neverSettled))).Session
			e.Seq = 2
		})
	}},
	{"what was used beyond a reservation is forgotten", DebtFirst, func(r *recording) {
		paid := r.event(r.find(trace.KindGrant, 1, of(paidAtOnce)))
		r.drop(r.find(trace.KindSession, 1, ofSession(paid.Session, 0)))
		r.drop(r.find(trace.KindGrant, 1, of(paidAtOnce)))
		r.drop(r.find(trace.KindSessionEnd, 1, ofSession(paid.Session, 0)))
	}},
	{"a debt is forgiven", DebtFirst, func(r *recording) {
		r.drop(r.find(trace.KindGrant, 1, of(paidLater)))
	}},
	{"others are granted credits before a debt is repaid", DebtFirst, func(r *recording) {
		r.edit(r.find(trace.KindGrant, 1, of(paidLater)), func(e *trace.Event) {
			e.Session, e.Seq = 1, 9
		})
	}},
	{"more is charged than is owed", DebtFirst, func(r *recording) {
		r.edit(r.find(trace.KindGrant, 1, of(paidLater)), func(e *trace.Event) { e.Amount++ })
	}},
	{"somebody owes who used nothing", DebtFirst, func(r *recording) {
		r.edit(r.find(trace.KindSettle, 2, nil), func(e *trace.Event) { e.N = 30 })
	}},
}

// TestDebtsExpire: a debt may expire from version 7 on, once a whole window could have repaid it.
func TestDebtsExpire(t *testing.T) {
	for _, c := range []struct {
		version int
		at      int64
		valid   bool
	}{{expiresDebts, 2100 * ms, true}, {expiresDebts, 900 * ms, false}, {tellsUse, 2100 * ms, false}} {
		w := newWorld(1)
		w.stateEvery = 1 << 30
		w.elect(0)
		w.raises = c.version
		w.entry(nil)
		p := w.put("llm", "tokens", 100, second, 0)
		w.reserves(p, 100, 20*second).used(150)
		w.until(c.at)
		w.entry(func() { p.debtor.over(false) })
		w.resign()
		r, err := checkFiles(t, w.files, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if v := r.Violation; (v == nil) != c.valid || v != nil && v.Invariant != DebtFirst {
			t.Errorf("%+v: got violation %v", c, v)
		}
	}
}
