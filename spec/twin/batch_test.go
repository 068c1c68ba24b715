package twin

import (
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

// directFault is a change of a run, and the guard that must reject it.
type directFault struct {
	name, guard string
	plant       func(*recording)
}

func dropping(kind trace.Kind, nth int) func(*recording) {
	return func(r *recording) { r.drop(r.find(kind, nth, nil)) }
}

func doubling(kind trace.Kind, nth int) func(*recording) {
	return func(r *recording) { r.twice(r.find(kind, nth, nil)) }
}

// adding inserts an event after the nth of a kind, at the same instant.
func adding(kind trace.Kind, nth int, e trace.Event) func(*recording) {
	return func(r *recording) {
		id := r.find(kind, nth, nil)
		e.At = r.event(id).At
		r.insert(id, e)
	}
}

// copying inserts an edited copy of the nth event of a kind after it.
func copying(kind trace.Kind, nth int, edit func(*trace.Event)) func(*recording) {
	return func(r *recording) {
		id := r.find(kind, nth, nil)
		e := r.event(id)
		edit(&e)
		r.insert(id, e)
	}
}

// inLog plants a fault in a run without client files, so that only the log's own guards apply.
func inLog(plant func(*recording)) func(*recording) {
	return func(r *recording) {
		plant(r)
		r.files = r.files[:1]
	}
}

var faultsInDirectLog = []directFault{
	{"a batch has no session", "Batch.Session",
		change(trace.KindBatch, 1, func(e *trace.Event) { e.Session = 9 })},
	{"an older cluster applies a batch", "Batch.Version", func(r *recording) {
		r.edit(r.find(trace.KindEntry, 1, func(e trace.Event) bool { return e.Version > 0 }),
			func(e *trace.Event) { e.Version-- })
	}},
	{"the log raises the floor by itself", "Batch.Floor",
		change(trace.KindBatch, 4, func(e *trace.Event) { e.Floor++ })},
	{"a batch was never sent", "Batch.Sent",
		change(trace.KindBatch, 4, func(e *trace.Event) { e.Serial = 7 })},
	{"a retry is decided again", "Decide.Once",
		change(trace.KindBatchReplay, 1, func(e *trace.Event) { e.Kind = trace.KindDecision })},
	{"a confirmed batch is decided", "Decide.Floor",
		inLog(change(trace.KindBatch, 1, func(e *trace.Event) { e.Floor++ }))},
	{"a confirmed batch is replayed", "ReplayBatch.Floor",
		inLog(change(trace.KindBatch, 2, func(e *trace.Event) { e.Floor++ }))},
	{"a decision has no batch", "Decide.Batch", dropping(trace.KindBatch, 1)},
	{"a replay has no batch", "ReplayBatch.Batch", dropping(trace.KindBatch, 2)},
	{"a retry gets the whole duration", "ReplayBatch.Elapsed",
		change(trace.KindBatchReplay, 1, func(e *trace.Event) { e.Elapsed = 0 })},
	{"an item is decided twice", "Decide.Order",
		change(trace.KindDecision, 2, func(e *trace.Event) { e.Item = 0 })},
	{"a part names an unknown session", "Decide.Session",
		change(trace.KindDecision, 5, func(e *trace.Event) { e.PartSession = 9 })},
	{"a part under a parent session has no key", "Decide.Key",
		change(trace.KindDecision, 1, func(e *trace.Event) { e.Labels = "" })},
	{"the parent budget is not charged", "Decide.Levels", dropping(trace.KindCharge, 3)},
	{"the last limit of an entry is not charged", "Decide.Levels", dropping(trace.KindCharge, 13)},
	{"a denial has no reason", "Decide.Reason", dropping(trace.KindReject, 1)},
	{"a denied decision is charged", "Charge.Granted",
		change(trace.KindDecision, 2, func(e *trace.Event) { e.OK = false })},
	{"a limit is charged twice", "Charge.Once", doubling(trace.KindCharge, 1)},
	{"a batch reuses a lease id", "Charge.Number",
		change(trace.KindCharge, 1, func(e *trace.Event) { e.Lease-- })},
	{"a shared limit is charged", "Charge.Lease", func(r *recording) { share(r, 1) }},
	{"another key is charged", "Grant.Account",
		change(trace.KindCharge, 1, func(e *trace.Event) { e.Key = "o/bob" })},
	{"direct charges and a lease exceed the limit", "Grant.Avail",
		change(trace.KindCharge, 6, func(e *trace.Event) { e.Amount++ })},
	{"a charge outlasts its window", "Grant.Ttl",
		change(trace.KindCharge, 1, func(e *trace.Event) { e.TTL++ })},
	{"a decision exceeds its own amount", "Charge.Own",
		change(trace.KindCharge, 10, func(e *trace.Event) { e.Amount++ })},
	{"a granted decision is rejected", "Reject.Denied", doubling(trace.KindReject, 1)},
	{"a decision is denied what is left", "Reject.Need",
		change(trace.KindReject, 2, func(e *trace.Event) { e.Own, e.Amount = 0, 4 })},
	{"a denial understates what is left", "Deny.Left",
		change(trace.KindReject, 2, func(e *trace.Event) { e.Own++ })},
	{"a denial has a wrong retry time", "Deny.Ttl",
		change(trace.KindReject, 1, func(e *trace.Event) { e.TTL++ })},
	{"a charge is refunded twice", "Unused.Charged", doubling(trace.KindUnused, 1)},
	{"more is refunded than was charged", "Unused.Charged",
		change(trace.KindUnused, 1, func(e *trace.Event) { e.Amount++ })},
	{"an admitted grant is refunded", "Unused.GivenUp",
		change(trace.KindUnused, 1, func(e *trace.Event) { e.Item, e.Key, e.Amount = 0, "o/ann", 10 })},
	{"a grant is refunded that was not given up", "Unused.GivenUp",
		dropping(trace.KindBatchGiveUp, 1)},
	{"a charge is refunded after its window", "Unused.MayReturn",
		change(trace.KindUnused, 4, func(e *trace.Event) { e.OK = true })},
	{"a refund is refused within its window", "Unused.MayReturn",
		change(trace.KindUnused, 1, func(e *trace.Event) { e.OK = false })},
}

func admission(nth int, edit func(*trace.Event)) func(*recording) {
	return change(trace.KindBatchAdmit, nth, edit)
}

var faultsInDirectClient = []directFault{
	{"a batch has no session", "ClientBatch.Session",
		change(trace.KindBatchSend, 1, func(e *trace.Event) { e.Session = 0 })},
	{"two processes use a session", "ClientBatch.Mine", func(r *recording) {
		r.files = append(r.files, &file{name: "web.jsonl", header: r.files[1].header, complete: true,
			events: []recorded{{event: r.event(r.find(trace.KindBatchSend, 1, nil))}}})
	}},
	{"an attempt's number is used again", "ClientBatch.Attempt", doubling(trace.KindBatchSend, 1)},
	{"an admitted grant is given up", "ClientBatch.Admitted",
		change(trace.KindBatchGiveUp, 1, func(e *trace.Event) { e.Item = 0 })},
	{"a denied request is admitted", "AdmitDirect.Granted",
		admission(1, func(e *trace.Event) { e.Item = 2 })},
	{"a request is admitted twice", "AdmitDirect.Once", doubling(trace.KindBatchAdmit, 1)},
	{"a grant is given up and then admitted", "AdmitDirect.GivenUp",
		copying(trace.KindBatchGiveUp, 1, func(e *trace.Event) { e.Kind = trace.KindBatchAdmit })},
	{"a request is admitted after its confirmation", "AdmitDirect.Confirmed",
		adding(trace.KindBatchSend, 2, trace.Event{Kind: trace.KindBatchSend, Session: 1, Floor: 2})},
	{"a request is admitted for another key", "AdmitDirect.Key",
		admission(1, func(e *trace.Event) { e.Labels = "org=o,user=bob" })},
	{"a request costs more than was charged", "AdmitDirect.Costs",
		admission(1, func(e *trace.Event) { e.Costs = "requests=10,tokens=1,requests=10" })},
	{"a cost is charged to another metric", "AdmitDirect.Costs",
		admission(1, func(e *trace.Event) { e.Costs = "tokens=10,requests=0,requests=10" })},
	{"a part of a request is not charged", "AdmitDirect.Parts",
		admission(2, func(e *trace.Event) { e.Count++ })},
	{"two responses to a batch are used", "AdmitDirect.Closes",
		admission(3, func(e *trace.Event) { e.Attempt++ })},
	{"the time since the decision is not subtracted", "AdmitDirect.Ttl",
		admission(1, func(e *trace.Event) { e.TTL += e.Elapsed })},
	{"the drift is not subtracted", "AdmitDirect.Life",
		admission(1, func(e *trace.Event) { e.Life++ })},
	{"a request is admitted at the end of its life", "AdmitDirect.Life",
		admission(1, func(e *trace.Event) { e.Life = 3 * ms })},
	{"the answered attempt was not sent", "AdmitDirect.Sent", dropping(trace.KindBatchSend, 2)},
	{"the first response is timed from the second send", "AdmitDirect.Told",
		admission(1, func(e *trace.Event) { e.Elapsed = 0 })},
	{"a request is admitted without any response", ".",
		admission(2, func(e *trace.Event) { e.Serial = 7 })},
}

var faultsInDirectTimed = []directFault{
	{"a sliding window is exceeded", "Grant.Charged",
		change(trace.KindCharge, 3, func(e *trace.Event) { e.Amount++ })},
	{"a bucket is exceeded", "Grant.Refill",
		change(trace.KindCharge, 4, func(e *trace.Event) { e.Amount++ })},
	{"a charge is longer than a period", "Grant.Timed",
		change(trace.KindCharge, 1, func(e *trace.Event) { e.TTL = 2 * second })},
	{"a sliding charge ends early without a confirmation", "Grant.Charged",
		dropping(trace.KindConfirm, 2)},
	{"a bucket refills while it holds a charge", "Grant.Refill", func(r *recording) {
		r.drop(r.find(trace.KindConfirm, 3, nil))
		r.drop(r.find(trace.KindConfirm, 1, nil))
	}},
	{"a bucket refunds an expired charge", "Unused.MayReturn",
		change(trace.KindCharge, 4, func(e *trace.Event) { e.TTL = 250 * ms })},
	{"a charge is shortened before its confirmation", "Confirm.Floor",
		change(trace.KindBatch, 2, func(e *trace.Event) { e.Floor-- })},
	{"the charges of an idle session are shortened", "Confirm.Floor",
		change(trace.KindSessionEnd, 1, func(e *trace.Event) { e.OK = false })},
	{"a retry time is later than any charge lasts", "Deny.Slides",
		change(trace.KindReject, 1, func(e *trace.Event) { e.TTL += 2 * second })},
	{"a charge ends in the past", "Confirm.Until",
		change(trace.KindConfirm, 1, func(e *trace.Event) { e.Until-- })},
	{"a charge is shortened twice", "Confirm.Charged", doubling(trace.KindConfirm, 1)},
	{"a request is admitted after its session was closed", "Confirm.Spent",
		admission(3, func(e *trace.Event) { e.At += 10 * ms })},
}

func TestDirectFaultsAreRejected(t *testing.T) {
	for _, run := range []struct {
		tell   func() *world
		faults []directFault
	}{
		{directWindows, faultsInDirectLog}, {directWindows, faultsInDirectClient},
		{directTimed, faultsInDirectTimed},
	} {
		for _, fault := range run.faults {
			r := recordingOf(t, run.tell().files)
			fault.plant(r)
			report, _ := r.check()
			if v := report.Violation; v == nil || v.Action+"."+v.Guard != fault.guard {
				t.Errorf("%s: got %+v, want a violation of %s", fault.name, v, fault.guard)
			}
		}
	}
}

func TestDirectDecisionsAreCounted(t *testing.T) {
	r := checkValid(t, directWindows(), 3+20+102+4, Options{})
	got := [...]int64{r.Grants, r.DirectGrants, r.DirectAdmissions, r.DirectDenials, r.Returned}
	if want := [...]int64{1, 4, 2, 2, 104}; got != want || !r.RealTimeChecked {
		t.Errorf("leases, direct grants, admissions, denials, refunded credits: got %v, want %v; "+
			"real time checked: %t", got, want, r.RealTimeChecked)
	}
}

// TestAdmissionOnTheLastEntryOfARunningNode: the node's file ends at each event of an entry that
// grants two requests, the second in two parts. An admission counts as soon as the file has all of
// its charges. The checker once waited for another entry, which an idle cluster never writes.
func TestAdmissionOnTheLastEntryOfARunningNode(t *testing.T) {
	play := func() *world {
		w := directWorld()
		requests := w.put("team", "requests", 10, second, 0)
		tokens := w.put("team", "tokens", 100, second, 0)
		part := func(key string) directPart {
			return forKey(key, cost{policy: requests, n: 1}, cost{policy: tokens, n: 5})
		}
		var one, two *directItem
		b := w.batcher(w.process("app"), "team").next()
		b.commit(func() { one, two = b.grant(part("a")), b.grant(part("b"), part("c")) })
		one.admit()
		two.admit()
		w.nodes[0].complete = false
		return w
	}
	charges := 0
	for i, e := range play().nodes[0].events {
		if e.event.Kind == trace.KindCharge {
			charges++
		}
		w := play()
		w.nodes[0].events = w.nodes[0].events[:i+1]
		r, want := mustCheck(t, w.files), [...]int64{0, 0, 1, 1, 1, 1, 2}[charges]
		if r.Verdict == Invalid || r.Requests != want || want == 2 && r.Verdict != Valid {
			t.Errorf("after event %d (%s): got %s (%v) with %d admissions, want %d", i, e.event.Kind,
				r.Verdict, r.Violation, r.Requests, want)
		}
	}
	if charges != 6 {
		t.Errorf("got %d charges, want 6", charges)
	}

	r := recordingOf(t, play().files)
	admission(3, func(e *trace.Event) { e.Costs = "requests=1,tokens=6" })(r)
	if report, _ := r.check(); report.Violation == nil || report.Violation.Guard != "Costs" {
		t.Errorf("an admission above its charge: got %s (%v)", report.Verdict, report.Violation)
	}
}

// TestTruncatedDirectLogIsNotInvalid: the node's file of a correct run may end at any event.
func TestTruncatedDirectLogIsNotInvalid(t *testing.T) {
	for name, run := range map[string]func() *world{"windows": directWindows, "timed": directTimed} {
		for n := range run().nodes[0].events {
			w := run()
			node := w.nodes[0]
			node.events, node.complete = node.events[:n], false
			if r := mustCheck(t, w.files); r.Verdict == Invalid {
				t.Errorf("%s, with the first %d events: %v", name, n, r.Violation)
			}
		}
	}
}

// TestDirectDecisionsInRealTime: if the cluster clock runs too fast and no proposal shows it, the
// admissions still do, also where only a lease and a direct decision together exceed the limit.
func TestDirectDecisionsInRealTime(t *testing.T) {
	for want, skipped := range map[string]int64{NoCarryOver: 0, AnyInterval: 1200 * ms} {
		w := directWorld()
		s, app := w.sliding(30, 0), w.process("app")
		h, c := w.open(app, "team", "x"), w.batcher(app, "team")
		l := h.acquireTimed(20, s, 10*ms)
		h.admit(l, 20)
		h.expire(l)
		w.clockT += skipped
		var d *directItem
		b, n := c.next(), 10+min(1, skipped)
		b.commit(func() { d = b.grant(forKey("x", cost{policy: s, n: n, ttl: 100 * ms})) })
		if skipped == 0 {
			w.clockT += 100 * ms
			w.entry(nil)
		}
		d.admit()
		r := recordingOf(t, w.files)
		for _, e := range w.nodes[0].events {
			if k := e.event.Kind; k == trace.KindPropose || k == trace.KindLeader {
				r.drop(e.id)
			}
		}
		if report, got := r.check(); got != want {
			t.Errorf("got %s (%v), want %s", got, report.Violation, want)
		}
	}
}

// TestDirectGrantIsAdmittedLongAfterItsWindow: the client's clock has stood still.
func TestDirectGrantIsAdmittedLongAfterItsWindow(t *testing.T) {
	w := directWorld()
	p, app := w.put("team", "requests", 10, second, 0), w.process("app")
	var d *directItem
	b := w.batcher(app, "team").next()
	b.commit(func() { d = b.grant(forKey("x", cost{policy: p, n: 1})) })
	stopped := w.now
	w.until(second)
	w.until(100 * second)
	w.batcher(app, "team").empty() // the checker reads no further before that session is opened
	w.now = stopped
	d.admit()
	report, _ := recordingOf(t, w.files).check()
	if v := report.Violation; v == nil || v.Guard != "Late" {
		t.Errorf("got %v, want the guard Late", v)
	}
}

// manyDirect admits so many requests for each of ten keys, within one window of p.
func manyDirect(c *batcher, p *policy, each int, ttl int64) {
	for range each {
		var items []*directItem
		b := c.next()
		b.commit(func() {
			for key := range 10 {
				items = append(items, b.grant(forKey(fmt.Sprint(key), cost{policy: p, n: 1, ttl: ttl})))
			}
		})
		for _, d := range items {
			d.admit()
		}
	}
}

// TestDirectMemoryIsBoundedByAccounts: a long window keeps neither batches nor single charges.
func TestDirectMemoryIsBoundedByAccounts(t *testing.T) {
	const each = 300
	for _, p := range []*policy{
		{budget: "team", metric: "requests", per: 3600 * second, span: 3600 * second, amount: each},
		{budget: "team", metric: "calls", shape: KindSliding, per: 200 * second, span: 201 * second,
			slots: 1, amount: each},
	} {
		w := directWorld()
		w.putPolicy(p, 0)
		manyDirect(w.batcher(w.process("app"), "team"), p, each, p.slots*10*ms)
		var c *checker
		leases, batches := 0, 0
		c = newChecker(Options{Horizon: time.Second, Observe: func(*Located, *trace.Event) {
			if s := c.sessions[1]; s != nil {
				leases, batches = max(leases, len(c.leases)), max(batches, len(s.batches.open))
			}
		}})
		c.folding.every = 100
		w.feed(t, c)
		if r := c.conclude(); r.Verdict != Valid || r.Credits != 10*each || r.Windows != 10 {
			t.Errorf("%s: got %s, %d credits in %d windows", p.metric, r.Verdict, r.Credits, r.Windows)
		}
		if leases > 2*c.folding.every || batches > 3 {
			t.Errorf("%s: the checker kept %d charges and %d batches", p.metric, leases, batches)
		}
	}
}

// TestReplacedLimitCountsDirectCharges: it counts those that have not expired, also if the checker
// has merged them.
func TestReplacedLimitCountsDirectCharges(t *testing.T) {
	for _, test := range []struct {
		ttl  int64
		each int
		want string
	}{
		{0, 5, string(Valid)}, {0, 6, NoOverGrant},
		{2 * second, 6, NoOverGrant}, {100 * ms, 65, string(Valid)},
	} {
		w := directWorld()
		old := w.put("team", "requests", 100, 60*second, 0)
		c := w.batcher(w.process("app"), "team")
		manyDirect(c, old, 60, test.ttl)
		w.until(second)
		w.remove(old)
		manyDirect(c, w.put("team", "requests", 65, 30*second, 0), test.each, 0)
		if report, got := recordingOf(t, w.files).check(); got != test.want {
			t.Errorf("%+v: got %s (%v)", test, got, report.Violation)
		}
	}
}

// TestDirectDecisionsOfACrashedClient: what it may have admitted unrecorded is reported.
func TestDirectDecisionsOfACrashedClient(t *testing.T) {
	w := directWorld()
	p, app := w.put("team", "requests", 100, second, 0), w.process("app")
	c := w.batcher(app, "team")
	manyDirect(c, p, 1, 0)
	b := c.next()
	b.commit(func() { b.grant(forKey("x", cost{policy: p, n: 7})) })
	app.complete = false
	if r := checkValid(t, w, 10, Options{}); r.Unrecorded != 7 {
		t.Errorf("got %d unrecorded credits, want 7", r.Unrecorded)
	}
}
