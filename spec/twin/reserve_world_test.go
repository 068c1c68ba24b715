package twin

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

// reserve spends n credits of a lease for a reservation.
func (h *holder) reserve(l *held, reservation uint64, n int64) {
	l.left -= n
	h.w.record(h.file, trace.Event{Kind: trace.KindAdmit, Session: h.id, Lease: l.id,
		Window: l.window, N: n, Count: 1, First: h.w.now, Last: h.w.now, Reservation: reservation})
	h.w.sleep(ms)
}

// refund settles a reservation of which n credits were not used.
func (h *holder) refund(l *held, reservation uint64, n int64) {
	l.left += n
	h.w.record(h.file, trace.Event{Kind: trace.KindRefund, Session: h.id, Lease: l.id,
		Window: l.window, N: n, Reservation: reservation})
	h.w.sleep(ms)
}

func (h *holder) owe(p *policy, n int64) {
	h.w.record(h.file, trace.Event{Kind: trace.KindOwe, Session: h.id, Metric: p.metric, Per: p.per,
		N: n})
	h.w.sleep(ms)
}

func (h *holder) repay(l *held, n int64) {
	l.left -= n
	h.w.record(h.file, trace.Event{Kind: trace.KindRepay, Session: h.id, Lease: l.id,
		Window: l.window, N: n})
	h.w.sleep(ms)
}

// calls is a run of calls whose costs are known afterwards: of a window limit, which lease 1 is all
// of, and of a sliding one.
func calls() *world {
	w := newWorld(1)
	w.elect(0)
	p := w.put("llm", "tokens", 100, second, 0)
	s := w.putPolicy(&policy{budget: "slow", metric: "tokens", shape: KindSliding, per: second,
		amount: 100, slots: 4, span: (second + second/200 + 3) / 4}, 0)
	app := w.process("app")
	h, other := w.open(app, "llm", ""), w.open(w.process("web"), "slow", "")
	first := h.acquire(100, p)[0]
	h.reserve(first, 1, 60)
	h.reserve(first, 2, 40)
	h.refund(first, 1, 50)
	h.reserve(first, 3, 50) // what the first had not used
	h.refund(first, 2, 0)
	h.owe(p, 20) // the second used as much beyond
	h.owe(p, 30)
	slow := other.acquire(100, s)[0]
	other.reserve(slow, 1, 100)
	other.refund(slow, 1, 90)
	other.admit(slow, 90)
	other.expire(slow)
	h.expire(first)
	w.until(1100 * ms)
	next := h.acquire(50, p)[0]
	h.repay(next, 30)
	h.reserve(next, 4, 15)
	h.refund(next, 4, 5)
	h.expire(next)
	h.end()
	other.end()
	w.until(4 * second)
	w.resign()
	return w
}

// TestCallsAreValid: what a reservation did not use is admitted again, within the bound.
func TestCallsAreValid(t *testing.T) {
	r := checkValid(t, calls(), 100+100+40, Options{})
	if f := r.FullestInterval; f == nil || f.Admitted != 100 {
		t.Errorf("the fullest interval is %+v, want one with 100", f)
	}
}

// A client's file ended after a reservation, and lacked its refund. The checker counted the credits
// twice when another client had spent them again.
func TestOpenReservationsOfAnUnfinishedFile(t *testing.T) {
	for _, p := range []*policy{perWindow(10, second), perSlots(10), perBucket(10)} {
		w := upgraded()
		w.putPolicy(p, 0)
		h := w.open(w.process("app"), "team", "")
		l := h.acquire(10, p)[0]
		h.admit(l, 2)
		h.reserve(l, 1, 8)
		h.file.complete = false
		w.entry(func() { h.takeBack(l, 5) })
		w.spendAll(p, 5)
		if r := checkValid(t, w, 2+5, Options{}); r.Unrecorded != 3 {
			t.Errorf("%q: got %d unrecorded credits, want the 3 that were not returned", p.shape,
				r.Unrecorded)
		}
	}
}

func TestReportOfOnlyOpenReservations(t *testing.T) {
	w := upgraded()
	p := w.putPolicy(perWindow(10, second), 0)
	w.process("idle").complete = false
	h := w.open(w.process("app"), "team", "")
	h.reserve(h.acquire(10, p)[0], 1, 8)
	h.file.complete = false
	r, err := checkFiles(t, w.files, Options{})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := r.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"all were refunded or may have been", "(app", "10 credits still"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("got\n%swant %q", &text, want)
		}
	}
}

func TestOpenReservationsOfPartsInAnUnfinishedFile(t *testing.T) {
	w := directWorld()
	s := w.sliding(30, 0)
	east := w.region("east", s, slidingPeriod)
	east.hold(20)
	east.spend(20, 1)
	east.file.complete = false
	w.entry(func() { // the unrecorded release of parts that were never used
		w.emit(trace.Event{Kind: trace.KindParts, Session: east.id, Limit: s.serial})
		w.emit(trace.Event{Kind: trace.KindPartsCooldown, Session: east.id, Limit: s.serial, N: 20})
	})
	w.sleep(ms)
	w.open(w.process("west"), "team", "").spendLease(30, s)
	if r := checkValid(t, w, 30, Options{}); r.Unrecorded != 0 {
		t.Errorf("got %d credits that are still leased, want none", r.Unrecorded)
	}
}

var plantedInCalls = []plantedViolation{
	{"a reservation is refunded twice", Books, func(r *recording) {
		r.twice(r.find(trace.KindRefund, 1, of(1)))
	}},
	{"a refund goes to another window", Books, func(r *recording) {
		r.edit(r.find(trace.KindRefund, 1, of(3)), func(e *trace.Event) { e.Reservation = 3 })
	}},
	{"a refund names another window", Books, event(trace.KindRefund, 1,
		func(e *trace.Event) { e.Window++ })},
	{"more is refunded than was reserved", Books, event(trace.KindRefund, 1,
		func(e *trace.Event) { e.N = 61 })},
	{"less than nothing is refunded", Books, event(trace.KindRefund, 1,
		func(e *trace.Event) { e.N = -1 })},
	{"a lease that is over is refunded", Books, func(r *recording) {
		r.late(r.find(trace.KindRefund, 1, of(1)))
	}},
	{"a refund of another session", OneHolder, event(trace.KindRefund, 1,
		func(e *trace.Event) { e.Session++ })},
	{"a refund of a lease that was not taken", LeaseCover, func(r *recording) {
		r.drop(r.find(trace.KindAccept, 1, of(3)))
		r.drop(r.find(trace.KindRepay, 1, of(3)))
		r.drop(r.find(trace.KindAdmit, 1, of(3)))
	}},
	{"credits are spent again that were not refunded", Books, func(r *recording) {
		r.drop(r.find(trace.KindRefund, 1, of(1)))
	}},
	{"a reservation takes credits of a lease twice", Books, func(r *recording) {
		r.edit(r.find(trace.KindAdmit, 3, of(1)), func(e *trace.Event) { e.Reservation = 2 })
	}},
	{"a debt is forgotten", DebtFirst, func(r *recording) {
		r.drop(r.find(trace.KindRepay, 1, of(3)))
	}},
	{"a debt becomes less by itself", DebtFirst, func(r *recording) {
		r.edit(r.find(trace.KindOwe, 2, nil), func(e *trace.Event) { e.N = 10 })
	}},
	{"more is repaid than was owed", DebtFirst, event(trace.KindRepay, 3,
		func(e *trace.Event) { e.N = 40 })},
	{"a session owes in another process", OneHolder, func(r *recording) {
		id, owe := r.find(trace.KindAccept, 1, of(2)), r.event(r.find(trace.KindOwe, 1, nil))
		owe.At = r.event(id).At
		r.insert(id, owe)
	}},
}

// TestDebtsOnRemovedLimits: a holder repays debts until it learns that their limits were removed,
// and then forgives them. The checker rejected a repayment, and a later limit of the same name.
func TestDebtsOnRemovedLimits(t *testing.T) {
	w := timedWorld()
	old := []*policy{w.put("team", "calls", 9, second, 0), w.put("team", "calls", 9, 2*second, 0)}
	h := w.open(w.process("app"), "team", "")
	for _, p := range old {
		w.record(h.file, trace.Event{Kind: trace.KindOwe, Session: h.id, Metric: "calls", Per: p.per,
			N: 2})
	}
	h.seq++
	attempt, other := h.send(), perWindow(9, second)
	other.metric = "bytes"
	var leases []*held
	w.entry(func() {
		leases = h.charge(1, old...)
		w.replace(old, other)
	})
	h.accept(attempt, leases...)
	for _, l := range leases {
		w.record(h.file, trace.Event{Kind: trace.KindRepay, Session: h.id, Lease: l.id, N: 1})
	}
	h.acquire(1, other)
	h.admit(h.acquire(1, w.put("team", "calls", 9, second, 0))[0], 1)
	checkValid(t, w, 3, Options{})
}

// TestRepaymentOnARemovedLimit: a holder repays no more than it owed, also after the removal.
func TestRepaymentOnARemovedLimit(t *testing.T) {
	checkEdge(t, "Owe.Repaid", func(w *world, excess int64) {
		old, kept := w.put("team", "calls", 9, second, 0), w.put("team", "bytes", 9, second, 0)
		h := w.open(w.process("app"), "team", "")
		h.owe(old, 2)
		l := h.acquire(3, old)[0]
		w.remove(old)
		h.acquire(1, kept)
		h.repay(l, 1)
		h.repay(l, 1+excess)
	})
}

// TestLateEndOfAReservedLease: only a fixed window that can be regional is refunded late.
func TestLateEndOfAReservedLease(t *testing.T) {
	for _, c := range []struct {
		per, life int64
		want      string
	}{
		{3600 * second, 300 * second, string(Valid)},
		{3600 * second, 301 * second, Books},
		{3599 * second, 300 * second, Books},
	} {
		w := directWorld()
		p := w.put("team", "calls", 9, c.per, 0)
		h := w.open(w.process("app"), "team", "")
		h.reserve(h.acquire(1, p)[0], 1, 1)
		w.until(310 * second)
		h.acquire(1, p)
		h.acquire(1, p)
		r := recordingOf(t, w.files)
		change(trace.KindAccept, 1, func(e *trace.Event) { e.Life = c.life })(r)
		if got, v := r.outcome(); got != c.want {
			t.Errorf("%+v: got %s (%v)", c, got, v)
		}
	}
}

// TestDebtMovesWithItsLimit: a limit is replaced and then restored. The checker still expected the
// debt that the holder had moved to the replacement and repaid there.
func TestDebtMovesWithItsLimit(t *testing.T) {
	t.Run("alone", func(t *testing.T) { checkMovedDebt(t, false) })
	t.Run("slots take its period", func(t *testing.T) { checkMovedDebt(t, true) })
}

func checkMovedDebt(t *testing.T, slots bool) {
	t.Helper()
	w := timedWorld()
	app := w.process("app")
	first := w.put("team", "requests", 100, second, 0)
	h := w.open(app, "team", "")
	owe := func(per, n int64) {
		w.record(app, trace.Event{Kind: trace.KindOwe, Session: h.id, Metric: "requests", Per: per, N: n})
	}
	owe(second, 3)
	w.remove(first)
	longer := w.put("team", "requests", 100, 2*second, 0)
	if slots {
		w.putPolicy(&policy{budget: "team", metric: "requests", shape: KindSlots, per: second,
			amount: 100, span: second}, 0)
	}
	owe(2*second, 3)
	l := h.acquire(3, longer)[0]
	w.record(app, trace.Event{Kind: trace.KindRepay, Session: h.id, Lease: l.id, N: 3})
	owe(second, 1)
	checkValid(t, w, 3, Options{})
}

// TestDebtOnTwoKindsOfOnePeriod: the checker once took the debts of a window and a bucket with the
// same metric and period for one debt, and rejected the second repayment.
func TestDebtOnTwoKindsOfOnePeriod(t *testing.T) {
	w := newWorld(1)
	w.elect(0)
	b := w.bucket(500, 0)
	h := w.open(w.process("app"), "team", "")
	p := w.put("team", "tokens", 100, second, 0)
	for range 2 {
		w.record(h.file,
			trace.Event{Kind: trace.KindOwe, Session: h.id, Metric: "tokens", Per: second, N: 1})
	}
	for _, l := range h.acquire(1, b, p) {
		w.record(h.file,
			trace.Event{Kind: trace.KindRepay, Session: h.id, Lease: l.id, Window: l.window, N: 1})
	}
	checkValid(t, w, 2, Options{})
}

// TestDebtOnRemovedKindsOfOnePeriod: a disconnected holder still owes both limits separately. The
// checker once took that for one debt, because only the limits in force made a name ambiguous.
func TestDebtOnRemovedKindsOfOnePeriod(t *testing.T) {
	for removed := range 2 {
		w := directWorld()
		limits := []*policy{w.sliding(30, 0), w.put("team", "calls", 100, second, 0)}
		r := w.region("east", limits[0], slidingPeriod)
		r.hold(10)
		l := r.acquire(1, limits[1])[0]
		for _, p := range limits[:removed+1] {
			w.remove(p)
		}
		// This lease makes the checker read the removal before the debts.
		other := w.put("other", "calls", 100, second, 0)
		w.open(r.file, "other", "").acquire(1, other)
		r.owe(limits[0], 2)
		r.owe(limits[1], 1)
		r.record(trace.Event{Kind: trace.KindPartsAdmit, N: 2, First: w.now, Last: w.now, OK: true})
		r.repay(l, 1)
		checkValid(t, w, 3, Options{})
	}
}

// TestDebtAfterAnAmbiguousNameEnds: the checker once skipped a name's debts for the rest of the
// session, even after the holder had learned that only one limit has the name.
func TestDebtAfterAnAmbiguousNameEnds(t *testing.T) {
	checkEdge(t, "Admit.Owing", func(w *world, learned int64) {
		removed, p := w.bucket(500, 0), w.put("team", "tokens", 100, second, 0)
		h := w.open(w.process("app"), "team", "")
		l := h.acquire(1, p)[0]
		w.remove(removed)
		// This lease makes the checker read the removal before the debts.
		w.open(h.file, "team", "").acquire(1, p)
		if learned > 0 {
			l = h.acquire(1, p)[0]
		}
		h.owe(p, 2)
		h.owe(p, 3)
		w.sleep(ms)
		h.admit(l, 1)
	})
}

// TestDebtAfterALateGrant: a debt ends with its limit, even if a limit of that name exists again
// when the holder accepts an earlier grant. It stays if the limit was never removed.
func TestDebtAfterALateGrant(t *testing.T) {
	checkEdge(t, "Admit.Owing", func(w *world, stays int64) {
		owed, other := w.put("team", "calls", 9, second, 0), w.put("team", "bytes", 9, second, 0)
		h := w.open(w.process("app"), "team", "")
		h.owe(owed, 2)
		if stays == 0 {
			w.remove(owed)
		}
		h.seq++
		attempt := h.send()
		var late []*held
		w.entry(func() {
			late = h.charge(1, other)
			if stays == 0 {
				again := perWindow(9, second)
				again.metric = owed.metric
				w.replace(nil, again)
				owed = again
			}
		})
		h.accept(attempt, late...)
		w.until(2 * second)
		h.admit(h.acquire(1, owed)[0], 1)
	})
}

// A holder forgives a debt when its limit is removed, even if it accepts no lease afterwards.
func TestSmallerDebtOnARecreatedLimit(t *testing.T) {
	for _, readAhead := range []bool{false, true} {
		checkEdge(t, "Owe.Forgotten", func(w *world, stays int64) {
			owed, other := w.put("team", "calls", 9, second, 0), w.put("team", "bytes", 9, second, 0)
			h := w.open(w.process("app"), "team", "")
			if readAhead && stays == 0 { // The checker reads the debt before its limit's creation.
				owed = w.put("team", "tokens", 9, second, 0)
			}
			h.owe(owed, 2)
			if stays == 0 {
				w.remove(owed)
				owed = w.put("team", owed.metric, 9, second, 0)
			}
			h.owe(owed, 1)
			h.admit(h.acquire(1, other)[0], 1) // no later entry can explain the debt
		})
	}
}

// A debt that was read before its limit's creation may fall only once.
func TestDebtOnANewerLimitFallsOnce(t *testing.T) {
	checkEdge(t, "Owe.Forgotten", func(w *world, excess int64) {
		older := w.put("team", "bytes", 9, second, 0)
		h := w.open(w.process("app"), "team", "")
		newer := w.put("team", "calls", 9, second, 0)
		for _, n := range []int64{3, 2, 2 - excess} {
			h.owe(newer, n)
		}
		h.admit(h.acquire(1, older)[0], 1)
	})
}

// If a session owes two limits, a growing debt on the older one does not excuse the other.
func TestDebtOnANewerLimitBesideAnother(t *testing.T) {
	checkEdge(t, "Admit.Owing", func(w *world, owed int64) {
		older := w.put("team", "bytes", 9, second, 0)
		h := w.open(w.process("app"), "team", "")
		h.owe(older, 1)
		newer := w.put("team", "calls", 9, second, 0)
		h.owe(newer, owed)
		l := h.acquire(1, newer)[0]
		h.owe(older, 2)
		w.sleep(ms)
		h.admit(l, 1)
	})
}

// TestDebtOnANewerLimit: a late grant does not excuse a debt on a limit that was created after it.
func TestDebtOnANewerLimit(t *testing.T) {
	checkEdge(t, "Admit.Owing", func(w *world, owed int64) {
		older, app := w.put("team", "bytes", 9, second, 0), w.process("app")
		h := w.open(app, "team", "")
		h.seq++
		attempt := h.send()
		var late []*held
		w.entry(func() { late = h.charge(1, older) })
		newer := w.put("team", "calls", 9, second, 0)
		w.open(app, "team", "").acquire(1, newer) // makes the checker read the edit before the debt
		h.owe(newer, owed)
		h.accept(attempt, late...)
		w.until(2 * second)
		h.admit(h.acquire(1, newer)[0], 1)
	})
}

// TestDebtIsCappedByALoweredLimit: the checker once judged a capped debt before it had read the
// entry that lowered the limit, and expected more debt than a token bucket's burst.
func TestDebtIsCappedByALoweredLimit(t *testing.T) {
	for script, valid := range map[string]bool{
		"lower cap":                  true,
		"lower cap request":          true,
		"lower undercut wait":        false,
		"cap wait":                   false,
		"cap request lower":          false,
		"cap lower":                  false,
		"cap wait kill":              false,
		"slots request owe cap wait": false,
		"cap end lower":              false,
	} {
		t.Run(script, func(t *testing.T) {
			w := newWorld(1)
			w.elect(0)
			b := w.bucket(500, 0)
			h := w.open(w.process("app"), "team", "")
			l := h.acquire(1, b)[0]
			h.admit(l, 1)
			h.expire(l)
			h.owe(b, 400)
			steps := map[string]func(){
				"lower":    func() { w.setBucket(b, 201, 100) },
				"cap":      func() { h.owe(b, 100) },
				"undercut": func() { h.owe(b, 99) },
				"request":  func() { h.acquire(1, b) },
				"end":      h.end,
				"owe":      func() { h.owe(b, 400) },
				"wait":     func() { w.until(second) },
				"kill":     func() { w.kill(0) },
				"slots": func() {
					slots := slotsOf(5)
					slots.metric = b.metric
					w.putPolicy(slots, 0)
				},
			}
			for step := range strings.FieldsSeq(script) {
				steps[step]()
			}
			if valid {
				checkValid(t, w, 1, Options{})
			} else if r, got := recordingOf(t, w.files).check(); got != DebtFirst {
				t.Errorf("got %s (%v), want %s", got, r.Violation, DebtFirst)
			}
		})
	}
}

// TestDebtCapOfAPacedBucket: a debt may fall below a bucket's capacity only if the bucket may be
// paced and was edited, and never to 0.
func TestDebtCapOfAPacedBucket(t *testing.T) {
	const pacedCapacity = 32 // 160 ms of the bucket's rate
	lower := func(w *world, capacity, debt int64) {
		w.raises = pacesBuckets
		p, other := w.bucket(500, 0), w.put("team", "bytes", 9, second, 0)
		h := w.open(w.process("app"), "team", "")
		h.owe(p, 3)
		w.setBucket(p, p.amount, capacity)
		h.owe(p, debt)
		h.admit(h.acquire(1, other)[0], 1) // no later entry can explain the debt
	}
	checkEdge(t, "Owe.Forgotten", func(w *world, excess int64) { lower(w, pacedCapacity+excess, 1) })
	checkEdge(t, "Owe.Forgotten", func(w *world, excess int64) { lower(w, pacedCapacity, 1-excess) })
	checkEdge(t, "Owe.Forgotten", func(w *world, excess int64) {
		w.raises = pacesBuckets
		p, other := w.bucket(pacedCapacity, 0), w.put("team", "bytes", 9, second, 0)
		h := w.open(w.process("app"), "team", "")
		h.owe(p, 3)
		h.owe(p, 3-excess)
		h.admit(h.acquire(1, other)[0], 1)
	})
}
