package twin

import (
	"testing"

	"github.com/leased-io/leased/trace"
)

// openParent opens a parent session.
func (w *world) openParent(budget string) uint64 {
	w.lastSession++
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindSession, Session: w.lastSession, Budget: budget,
			IsParent: true})
	})
	return w.lastSession
}

// openChild is an opening request of a key that is granted 5 credits. Its holder has sent requests
// and attempts before, and another attempt after the one that is answered. It records none of them.
func (w *world) openChild(f *file, p *policy, key string, parent, serial uint64) (*holder, *held) {
	w.lastSession++
	h := &holder{w: w, file: f, id: w.lastSession, budget: p.budget, key: key, seq: 3, attempt: 6,
		sent: map[uint64]int64{5: w.now}}
	w.sleep(ms)
	var l []*held
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindSession, Session: h.id, Budget: p.budget, Key: key,
			ParentSession: parent, Serial: serial, Floor: serial - 1, Seq: h.seq})
		l = h.charge(5, p)
	})
	w.record(f, trace.Event{Kind: trace.KindSend, At: h.sent[5], Session: h.id, Seq: h.seq,
		Attempt: 5, OK: true})
	h.accept(5, l...)
	return h, l[0]
}

// sendNext sends the next request of a holder that records its denials.
func (h *holder) sendNext() uint64 {
	h.seq++
	attempt := h.send()
	h.file.events[len(h.file.events)-1].event.OK = true
	return attempt
}

// children is a run of keys that open child sessions. One request is denied outside the log, and a
// copy of it is granted after its holder has gone on.
func children() *world {
	w := timedWorld()
	p, app := w.put("tenants", "requests", 15, second, 0), w.process("app")
	parent := w.openParent("tenants")
	x, first := w.openChild(app, p, "x", parent, 3)
	x.admit(first, 5)
	x.expire(first)
	x.end()
	y, kept := w.openChild(app, p, "x", parent, 5)
	y.admit(kept, 5)
	denied := y.sendNext()
	w.record(app, trace.Event{Kind: trace.KindDenied, Session: y.id, Seq: y.seq, Attempt: denied})
	copied := *y
	y.sendNext()
	w.entry(func() { copied.charge(5, p) })
	w.entry(func() { y.deny(p) })
	y.expire(kept)
	y.end()
	w.resign()
	return w
}

var plantedInChildren = []plantedViolation{
	{"an opening request is charged again after its child was closed", RequestOnce,
		change(trace.KindSession, 3, func(e *trace.Event) { e.Serial = 3 })},
	{"an opening request below the floor is charged", RequestOnce,
		change(trace.KindSession, 3, func(e *trace.Event) { e.Serial = 1 })},
	{"the floor goes back", RequestOnce,
		change(trace.KindSession, 3, func(e *trace.Event) { e.Floor = 1 })},
	{"a child has an unknown parent", OneHolder,
		change(trace.KindSession, 2, func(e *trace.Event) { e.ParentSession = 9 })},
	{"a child's parent is an ordinary session", OneHolder,
		change(trace.KindSession, 1, func(e *trace.Event) { e.IsParent = false })},
	{"a child has no serial", Behaviour,
		change(trace.KindSession, 2, func(e *trace.Event) { e.Serial = 0 })},
	{"a parent is granted a lease", OneHolder,
		change(trace.KindGrant, 1, func(e *trace.Event) { e.Session, e.Key = 1, "" })},
	{"a child's first send is of a later request", Behaviour,
		change(trace.KindSend, 1, func(e *trace.Event) { e.Seq++ })},
	{"a child's lease is used for too long after the send", LeaseCover,
		change(trace.KindSend, 1, func(e *trace.Event) { e.At -= second })},
	{"a request is abandoned without a denial, and granted", Behaviour, func(r *recording) {
		r.drop(r.find(trace.KindDenied, 1, nil))
	}},
	{"a request is denied twice", FirstAnswer, func(r *recording) {
		r.twice(r.find(trace.KindDenied, 1, nil))
	}},
	{"an attempt is denied that was not sent", Behaviour,
		change(trace.KindDenied, 1, func(e *trace.Event) { e.Attempt++ })},
	{"another process records a denial", OneHolder, func(r *recording) {
		e := r.event(r.find(trace.KindDenied, 1, nil))
		e.Lease = 3 // so that the checker reads it after the events of the session's own process
		r.files = append(r.files, &file{name: "web.jsonl", header: r.files[1].header, complete: true,
			events: []recorded{{event: e}}})
	}},
	{"a request is denied outside the log under older rules", Behaviour, func(r *recording) {
		r.edit(r.find(trace.KindEntry, 1, func(e trace.Event) bool { return e.Version > 0 }),
			func(e *trace.Event) { e.Version-- })
	}},
}

// TestOlderHoldersRecordNoDenials: a request of theirs may have been denied outside the log.
func TestOlderHoldersRecordNoDenials(t *testing.T) {
	r := recordingOf(t, children().files)
	r.drop(r.find(trace.KindDenied, 1, nil))
	for i := range r.files[1].events {
		r.files[1].events[i].event.OK = false
	}
	if report, got := r.check(); got != string(Valid) {
		t.Errorf("got %s, %v", got, report.Violation)
	}
}
