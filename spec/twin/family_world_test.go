package twin

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

// relate tells how a budget's keys are made, and what is above it.
func (w *world) relate(name, template, parent string) {
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindBudget, Budget: name, Template: template, Parent: parent})
	})
}

// openFor is open with labels, which make the key.
func (w *world) openFor(f *file, budget, labels, key string) *holder {
	w.lastSession++
	h := &holder{w: w, file: f, id: w.lastSession, budget: budget, key: key,
		sent: map[uint64]int64{}}
	w.entry(func() {
		w.emit(trace.Event{Kind: trace.KindSession, Session: h.id, Budget: budget, Key: key,
			Labels: labels})
	})
	return h
}

// under is the same holder with the key of a budget above.
func (h *holder) under(key string) *holder {
	above := *h
	above.key = key
	return &above
}

// part is a level that a request draws on: a limit, and the key there.
type part struct {
	*policy
	key string
}

// through is a whole request for n credits of each level.
func (h *holder) through(n int64, parts ...part) []*held {
	h.seq++
	attempt := h.send()
	var leases []*held
	h.w.entry(func() {
		for _, p := range parts {
			leases = append(leases, h.under(p.key).charge(n, p.policy)...)
		}
	})
	h.accept(attempt, leases...)
	return leases
}

// spend admits n credits of each lease.
func (h *holder) spend(n int64, leases ...*held) {
	for _, l := range leases {
		h.admit(l, n)
	}
}

// The leases of kin, by what they are of.
const (
	redOrg  = 2 // 30 each, all admitted; of the organisation 10 are left
	blueOrg = 5 // 60 each, of which 20 are given back
)

// kin is a run with three levels: teams share what their organisation may, and an organisation what
// all may.
func kin() *world {
	w := newWorld(3)
	w.elect(0)
	all := w.put("all", "requests", 500, second, 0)
	org := w.put("org", "requests", 100, second, 0)
	team := w.put("team", "requests", 60, second, 0)
	w.relate("all", "", "")
	w.relate("org", "o/{org}", "all")
	w.relate("team", "{org}/{team}", "org")
	app, web := w.process("app"), w.process("web")
	red := w.openFor(app, "team", "org=a,team=red", "a/red")
	blue := w.openFor(web, "team", "org=a,team=blue", "a/blue")
	alone := w.openFor(web, "org", "org=b", "o/b")

	up, top := part{org, "o/a"}, part{all, ""}
	lr := red.through(30, part{team, "a/red"}, up, top)
	red.spend(30, lr...)
	lb := blue.through(60, part{team, "a/blue"}, up, top)
	blue.spend(40, lb...)
	red.seq++
	red.send()
	w.entry(func() { red.under("o/a").deny(org) })
	for i, p := range []part{{team, "a/blue"}, up, top} {
		blue.under(p.key).giveBack(lb[i], 20)
	}
	again := red.through(20, part{team, "a/red"}, up, top)
	red.spend(20, again...)
	la := alone.through(100, part{org, "o/b"}, top)
	alone.spend(100, la...)
	w.sleep(2 * second)
	w.entry(nil)
	red.expire(append(lr, again...)...)
	blue.expire(lb...)
	alone.expire(la...)
	red.end()
	blue.end()
	alone.end()
	w.resign()
	return w
}

// plantedInKin are violations, each one change of kin.
var plantedInKin = []plantedViolation{
	{"a grant was charged to another parent's account", OneHolder, func(r *recording) {
		r.edit(r.find(trace.KindGrant, 1, of(redOrg)), func(e *trace.Event) { e.Key = "o/b" })
	}},
	{"a grant was charged to the parent by the child's key", OneHolder, func(r *recording) {
		r.edit(r.find(trace.KindGrant, 1, of(redOrg)), func(e *trace.Event) { e.Key = "a/red" })
	}},
	{"a denial is of another parent's account", OneHolder, func(r *recording) {
		r.edit(r.find(trace.KindDeny, 1, nil), func(e *trace.Event) { e.Key = "o/b" })
	}},
	{"a grant was charged to a budget that is not above", OneHolder, func(r *recording) {
		id := r.find(trace.KindBudget, 1, func(e trace.Event) bool { return e.Budget == "team" })
		r.edit(id, func(e *trace.Event) { e.Parent = "all" })
	}},
	{"a session has another key than its labels make", OneHolder, func(r *recording) {
		r.edit(r.find(trace.KindSession, 1, nil), func(e *trace.Event) { e.Labels = "org=a,team=green" })
	}},
	{"a template that makes no keys", OneHolder, func(r *recording) {
		r.edit(r.find(trace.KindBudget, 2, nil), func(e *trace.Event) { e.Template = "o/{org" })
	}},
	{"a budget without a label that its parent needs", OneHolder, func(r *recording) {
		r.edit(r.find(trace.KindBudget, 3, nil), func(e *trace.Event) { e.Template = "{team}" })
	}},
	{"a parent was never told of", OneHolder, func(r *recording) {
		r.drop(r.find(trace.KindBudget, 2, nil))
	}},
	{"a child was granted what its parent had no more", NoOverGrant, func(r *recording) {
		r.drop(r.find(trace.KindReturn, 1, of(blueOrg)))
	}},
	{"a child was granted more than its parent had left", NoOverGrant, func(r *recording) {
		for _, kind := range []trace.Kind{trace.KindGrant, trace.KindAccept} {
			r.edit(r.find(kind, 1, of(blueOrg)), func(e *trace.Event) { e.Amount += 11 })
		}
	}},
	{"an admission drew less on the parent", EveryLevel, func(r *recording) {
		r.edit(r.find(trace.KindAdmit, 1, of(redOrg)), func(e *trace.Event) { e.N -= 5 })
		r.edit(r.find(trace.KindExpire, 1, of(redOrg)), func(e *trace.Event) { e.N += 5 })
	}},
	{"admissions drew nothing on the parent", EveryLevel, func(r *recording) {
		n := r.event(r.find(trace.KindAdmit, 1, of(blueOrg))).N
		r.drop(r.find(trace.KindAdmit, 1, of(blueOrg)))
		r.edit(r.find(trace.KindExpire, 1, of(blueOrg)), func(e *trace.Event) { e.N += n })
	}},
	{"half of a request was charged, and the other half denied", RequestOnce, func(r *recording) {
		id := r.find(trace.KindGrant, 1, of(blueOrg))
		deny := r.event(id)
		r.edit(id, func(e *trace.Event) {
			*e = trace.Event{Kind: trace.KindDeny, Session: deny.Session, Seq: deny.Seq, Limit: deny.Limit,
				Key: deny.Key, Amount: 70, TTL: deny.TTL}
		})
	}},
}

// TestKinIsValid: the recording that the plants change is a good one.
func TestKinIsValid(t *testing.T) {
	r, err := checkFiles(t, kin().files, Options{})
	if err != nil || r.Verdict != Valid {
		t.Fatalf("got %v, %v %v", err, r.Verdict, r.Violation)
	}
	if !has(r.Kinds, trace.KindBudget) || r.Fullest == nil || r.Fullest.Admitted != 100 {
		t.Errorf("got %+v", r.Fullest)
	}
}

// TestKeysOfFamilies: the checker makes keys as it is written, whatever the product does.
func TestKeysOfFamilies(t *testing.T) {
	m := newModel(Options{}, &Report{})
	for _, e := range []trace.Event{
		{Budget: "all"}, {Budget: "org", Template: "{org}", Parent: "all"},
		{Budget: "team", Template: "{org}/{team}", Parent: "org"},
	} {
		if v := m.putBudget(&e); v != nil {
			t.Fatal(v)
		}
	}
	o := ownerOf(&trace.Event{Budget: "team", Labels: "org=a/%2C%25,team=x"})
	for in, want := range map[string]string{"all": "", "org": "a/,%", "team": "a%2F%2C%25/x"} {
		if key, ok := m.families.key(o, in); !ok || key != want {
			t.Errorf("in %s the key is %q, %t, want %q", in, key, ok, want)
		}
	}
	if _, ok := m.families.key(o, "other"); ok {
		t.Error("a budget that is not above has a key")
	}
	if line := strings.Join(m.families.line("team"), " "); line != "team org all" {
		t.Errorf("the line is %s", line)
	}
}

// TestTemplateAroundThePlainKey: the checker once applied the template to a key that it had already
// made, and rejected the session.
func TestTemplateAroundThePlainKey(t *testing.T) {
	w := newWorld(1)
	w.elect(0)
	w.relate("team", "user:{key}!", "")
	p := w.put("team", "requests", 10, second, 0)
	h := w.open(w.process("app"), "team", "user:ann!")
	h.admit(h.acquire(1, p)[0], 1)
	checkValid(t, w, 1, Options{})
}

// A client's file began after debts that the levels capped differently. The checker expected equal
// repayments on both levels.
func TestRepaymentsOfDebtsBeforeTheFile(t *testing.T) {
	w := newWorld(1)
	w.elect(0)
	org, team := w.put("org", "requests", 2, second, 0), w.put("team", "requests", 20, second, 0)
	w.relate("org", "", "")
	w.relate("team", "", "org")
	h := w.openFor(w.process("app"), "team", "", "")
	h.file.header.Segment, h.file.header.At = 2, w.now
	own, above := h.acquire(5, team)[0], h.acquire(2, org)[0]
	h.repay(own, 5)
	h.repay(above, 2)
	h.expire(own, above)
	h.end()
	checkValid(t, w, 5+2, Options{})
}

// Two limits with one name excuse a repayment without a debt, but not unequal levels.
func TestEveryLevelIsCheckedIfNoDebtCanBeMissing(t *testing.T) {
	for name, late := range map[string]bool{"complete file": false, "late file, new session": true} {
		t.Run(name, func(t *testing.T) {
			w := directWorld()
			w.put("org", "calls", 20, second, 0)
			team := w.putPolicy(perWindow(20, second), 0)
			w.putPolicy(perBucket(20), 0)
			w.relate("org", "", "")
			w.relate("team", "", "org")
			app := w.process("app")
			if late {
				app.header.Segment, app.header.At = 2, w.now
				w.sleep(5 * ms)
			}
			h := w.openFor(app, "team", "", "")
			own := h.acquire(5, team)[0]
			h.repay(own, 1)
			h.admit(own, 4)
			h.expire(own)
			h.end()
			r, err := checkFiles(t, w.files, Options{})
			if err != nil || r.Violation == nil || r.Violation.Invariant != EveryLevel {
				t.Errorf("got %v (%v), want a violation of EveryLevel", r.Violation, err)
			}
		})
	}
}

// teamUnderOrg returns a session that holds 5 credits of its budget, and 5 of the parent.
func teamUnderOrg() (h *holder, own, above *held) {
	w := newWorld(1)
	w.elect(0)
	org, team := w.put("org", "requests", 20, second, 0), w.put("team", "requests", 20, second, 0)
	w.relate("org", "", "")
	w.relate("team", "", "org")
	h = w.openFor(w.process("app"), "team", "", "")
	leases := h.through(5, part{team, ""}, part{org, ""})
	return h, leases[0], leases[1]
}

// The checker skipped a closed session if its client's file waited for a later log entry.
func TestEveryLevelIsCheckedWhileTheClientRuns(t *testing.T) {
	record := func(onParent int64) *world {
		h, own, above := teamUnderOrg()
		h.admit(own, 5)
		h.admit(above, onParent)
		h.expire(own, above)
		h.end()
		for range 5 {
			h.w.sleep(60 * second)
			h.w.entry(nil)
		}
		later := h.w.openFor(h.file, "team", "", "")
		later.seq++
		later.send()
		h.file.complete = false
		return h.w
	}
	checkValid(t, record(5), 5+5, Options{})
	r, err := checkFiles(t, record(4).files, Options{})
	if err != nil || r.Violation == nil || r.Violation.Invariant != EveryLevel {
		t.Errorf("got %v (%v), want a violation of EveryLevel", r.Violation, err)
	}
}

// An event that the log lacks can stand between the two levels of an admission.
func TestEveryLevelIsSkippedIfAnAdmissionIsUnread(t *testing.T) {
	h, own, above := teamUnderOrg()
	h.admit(own, 5)
	unlogged := &holder{w: h.w, file: h.file, id: h.id + 1, seq: 1, sent: map[uint64]int64{}}
	unlogged.send()
	h.admit(above, 5)
	h.expire(own, above)
	h.end()
	h.w.files[0].complete = false
	r, err := checkFiles(t, h.w.files, Options{})
	if err != nil || r.Violation != nil {
		t.Errorf("got %v (%v), want no violation", r.Violation, err)
	}
}
