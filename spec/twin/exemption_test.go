package twin

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

// exemptRun is a cluster with an hourly limit on budget "api", and a client that has used a lease.
type exemptRun struct {
	*world
	limit  *policy
	client *holder
}

func newExemptRun() *exemptRun {
	w := newWorld(3)
	w.elect(0)
	r := &exemptRun{world: w, limit: w.put("api", "requests", 10, 3600*second, 0)}
	r.client = w.open(w.process("app"), "api", "")
	r.grant(r.client)
	for _, f := range w.files {
		f.header.Wall = 1
	}
	return r
}

func (r *exemptRun) grant(h *holder) {
	leases := h.acquire(1, r.limit)
	h.admit(leases[0], 1)
	h.expire(leases...)
	r.sleep(ms)
}

// deny is a request that the leader denies outside the log.
func (r *exemptRun) deny() {
	h := r.client
	h.seq++
	attempt := h.send()
	r.record(h.file, trace.Event{Kind: trace.KindDenied, Session: h.id, Seq: h.seq, Attempt: attempt})
	r.sleep(ms)
}

func (r *exemptRun) setMode(budget string, shadow bool) {
	r.entry(func() {
		r.emit(trace.Event{Kind: trace.KindMode, Index: r.index + 1, Budget: budget, OK: shadow})
	})
}

// claim records five admissions without a lease, on budget "api" unless e names another.
func (r *exemptRun) claim(e trace.Event) {
	if e.Budget == "" {
		e.Budget = "api"
	}
	e.Metric, e.N, e.Count, e.First, e.Last = "requests", 5, 5, r.now, r.now
	r.record(r.client.file, e)
	r.sleep(ms)
}

func (r *exemptRun) shadow(session uint64) {
	r.claim(trace.Event{Kind: trace.KindShadow, Session: session})
}

func (r *exemptRun) endShadowMode() {
	r.setMode("api", true)
	r.setMode("api", false)
}

// addShadowChild raises the cluster version to 9, and gives "api" the shadow child "team".
func (r *exemptRun) addShadowChild() {
	r.raises = 9
	r.relate("api", "", "")
	r.put("team", "requests", 10, 3600*second, 0)
	r.relate("team", "", "api")
	r.setMode("team", true)
}

func (r *exemptRun) failOpen(e trace.Event) {
	e.Kind = trace.KindFailOpen
	r.claim(e)
}

// onAnotherHost moves the client's file to a clock of its own.
func (r *exemptRun) onAnotherHost() {
	f := r.client.file
	f.header.Clock = "another"
	for i := range f.events {
		for _, at := range []*int64{&f.events[i].event.At, &f.events[i].event.First,
			&f.events[i].event.Last} {
			if *at != 0 {
				*at += 5000 * second
			}
		}
	}
}

type exemptCase struct {
	name    string
	play    func(*exemptRun)
	verdict Verdict
	want    string // in the summary
}

const (
	inShadowMode = "Outside the bound: 5 admissions on api in shadow mode"
	notInShadow  = "the nodes' files do not show it in shadow mode"
	failedOpen   = "Outside the bound: 5 admissions on api failed open"
)

var shadowCases = []exemptCase{
	{"never in shadow mode", func(r *exemptRun) { r.shadow(1) }, Unknown, notInShadow},
	{"never, without a session", func(r *exemptRun) { r.shadow(0) }, Unknown, notInShadow},
	{"in shadow mode", func(r *exemptRun) { r.setMode("api", true); r.shadow(1) },
		Valid, inShadowMode},
	{"another budget is", func(r *exemptRun) { r.setMode("web", true); r.shadow(0) },
		Unknown, notInShadow},
	{"before the mode", func(r *exemptRun) {
		r.shadow(1)
		r.grant(r.client)
		r.setMode("api", true)
	}, Unknown, notInShadow},
	{"learns late", func(r *exemptRun) {
		r.endShadowMode()
		r.sleep(600 * second)
		r.shadow(1)
		r.grant(r.client)
	}, Valid, inShadowMode},
	{"after a grant", func(r *exemptRun) { r.endShadowMode(); r.grant(r.client); r.shadow(1) },
		Unknown, notInShadow},
	{"in shadow mode again", func(r *exemptRun) {
		r.endShadowMode()
		r.grant(r.client)
		r.endShadowMode()
		r.shadow(1)
	}, Valid, inShadowMode},
	{"a key just after a grant", func(r *exemptRun) {
		r.endShadowMode()
		r.grant(r.client)
		r.shadow(0)
	}, Valid, inShadowMode},
	{"a key long after a grant", func(r *exemptRun) {
		r.endShadowMode()
		r.grant(r.client)
		r.sleep(modeDelay)
		r.shadow(0)
	}, Unknown, notInShadow},
	{"after a denial", func(r *exemptRun) {
		r.endShadowMode()
		r.sleep(2 * denialDelay)
		r.deny()
		r.shadow(1)
	}, Unknown, notInShadow},
	{"after a denial in shadow mode", func(r *exemptRun) {
		r.setMode("api", true)
		r.sleep(600 * second)
		r.deny()
		r.setMode("api", false)
		r.sleep(600 * second)
		r.shadow(1)
	}, Valid, inShadowMode},
	{"a child is in shadow mode", func(r *exemptRun) {
		r.relate("api", "", "")
		r.setMode("team", true)
		r.relate("team", "", "api")
		r.shadow(0)
	}, Valid, inShadowMode},
	{"a child is, in version 9", func(r *exemptRun) { r.addShadowChild(); r.shadow(0) },
		Unknown, notInShadow},
	{"a child is, in version 9, for its session", func(r *exemptRun) {
		r.addShadowChild()
		r.shadow(r.open(r.client.file, "team", "").id)
	}, Unknown, notInShadow},
	{"a child is, for a client of an earlier release", func(r *exemptRun) {
		r.addShadowChild()
		r.client.file.header.Wall = 0
		r.shadow(0)
	}, Valid, inShadowMode},
	{"a child has been since before version 9", func(r *exemptRun) {
		r.setMode("team", true)
		r.addShadowChild()
		r.shadow(0)
	}, Valid, inShadowMode},
	{"a child has left its shadow parent", func(r *exemptRun) {
		r.addShadowChild()
		r.setMode("api", true)
		team := r.open(r.client.file, "team", "")
		r.relate("team", "", "")
		r.shadow(team.id)
	}, Valid, inShadowMode},
	{"a child is, but not the session's budget", func(r *exemptRun) {
		r.relate("api", "", "")
		r.relate("team", "", "api")
		r.setMode("team", true)
		r.shadow(1)
	}, Unknown, notInShadow},
	{"a node of an earlier release", func(r *exemptRun) {
		r.nodes[1].header.Wall = 0
		r.shadow(1)
	}, Unknown, notInShadow},
	{"only nodes of an earlier release", func(r *exemptRun) {
		for _, n := range r.nodes {
			n.header.Wall = 0
		}
		r.shadow(1)
	}, Valid, "Not checked: whether the budgets of the shadow admissions"},
	{"only some replicas record the mode", func(r *exemptRun) {
		r.setMode("api", true)
		r.nodes[0].events = slices.DeleteFunc(r.nodes[0].events, func(e recorded) bool {
			return e.event.Kind == trace.KindMode
		})
		r.shadow(1)
	}, Valid, inShadowMode},
}

var outageCases = []exemptCase{
	{"no outage", func(r *exemptRun) { r.failOpen(trace.Event{Session: 1}) },
		Unknown, "states no outage"},
	{"an outage on the client's side", func(r *exemptRun) {
		r.sleep(second)
		r.failOpen(trace.Event{Session: 1, Elapsed: second})
	}, Valid, failedOpen},
	{"a client with a fast clock", func(r *exemptRun) {
		r.sleep(100 * second)
		r.failOpen(trace.Event{Session: 1, Elapsed: 100*second + 400*ms})
	}, Valid, failedOpen},
	{"a clock beyond the drift bound", func(r *exemptRun) {
		r.sleep(100 * second)
		r.failOpen(trace.Event{Session: 1, Elapsed: 100*second + 600*ms})
	}, Unknown, "was granting this client's requests"},
	{"a grant during the outage", func(r *exemptRun) {
		r.failOpen(trace.Event{Session: 1, Elapsed: second})
	}, Unknown, "was granting this client's requests"},
	{"a key of a budget with a grant", func(r *exemptRun) {
		r.failOpen(trace.Event{Elapsed: second})
	}, Unknown, "was granting this client's requests"},
	{"another limiter is starting", func(r *exemptRun) { r.failOpen(trace.Event{OK: true}) },
		Valid, failedOpen},
	{"starting after a grant", func(r *exemptRun) {
		r.failOpen(trace.Event{Session: 1, OK: true, Elapsed: second})
	}, Unknown, "was granting this client's requests"},
	{"a client of an earlier release", func(r *exemptRun) {
		r.client.file.header.Wall = 0
		r.failOpen(trace.Event{Session: 1})
	}, Valid, "Not checked: the outages behind"},
	{"a session of an unknown cluster", func(r *exemptRun) {
		r.claim(trace.Event{Kind: trace.KindAdmit, Session: 1 << 50, Lease: 1 << 50})
	}, Unknown, "uses session 1125899906842624, which no node's file shows"},
}

// TestExemptionsNeedEvidence checks each case on one clock, and with the client on another host.
func TestExemptionsNeedEvidence(t *testing.T) {
	for _, tc := range slices.Concat(shadowCases, outageCases) {
		t.Run(tc.name, func(t *testing.T) {
			r := newExemptRun()
			tc.play(r)
			for range 2 {
				report, err := checkFiles(t, r.files, Options{})
				if err != nil {
					t.Fatal(err)
				}
				lines := report.Summary()
				if text := strings.Join(lines, "\n"); report.Verdict != tc.verdict ||
					!strings.Contains(text, tc.want) || !strings.Contains(lines[0], ", but ") {
					t.Errorf("clock %s: got\n%s\nwant %s, qualified, with %q",
						r.client.file.header.Clock, text, tc.verdict, tc.want)
				}
				r.onAnotherHost()
			}
		})
	}
}

// The missing entries may have started and ended shadow mode, so the report blames no client.
func TestShadowModeWithinMissingEntries(t *testing.T) {
	r := newExemptRun()
	before := *r.nodes[0]
	r.sleep(2 * modeDelay)
	r.setMode("api", true)
	r.shadow(0)
	r.setMode("api", false)
	after := r.file(trace.RoleNode, before.header.Recorder)
	after.header.Segment, after.header.Wall = 2, 1+r.now-before.header.At
	r.record(after, trace.Event{Kind: trace.KindCheckpoint, Version: 1, Index: r.index, Term: r.term,
		Epoch: r.epoch, T: r.t, Limit: r.lastLimit, Session: r.lastSession, Lease: r.lastLease})
	r.record(after, trace.Event{Kind: trace.KindCheckpointEnd})

	report := mustCheck(t, []*file{&before, after, r.client.file})
	if report.Shadow != 5 || len(report.Reasons) != 1 ||
		!strings.Contains(report.Reasons[0], "lack the log between") {
		t.Errorf("got %q, want 5 shadow admissions, and only the entries missing", report.Summary())
	}
}

// TestSuccessorCoversItsSessionsOnly: a restore is no evidence for a session that the restored
// cluster never opened.
func TestSuccessorCoversItsSessionsOnly(t *testing.T) {
	restored := newWorld(1)
	restored.record(restored.nodes[0], trace.Event{Kind: trace.KindTakeOver, Session: numberJump})
	restored.record(restored.nodes[0], trace.Event{Kind: trace.KindSession, Session: numberJump + 1})
	opts := Options{Successor: write(t, t.TempDir(), restored.files)}
	for session, want := range map[uint64]Verdict{numberJump + 1: Valid, numberJump + 2: Unknown} {
		r := newExemptRun()
		r.claim(trace.Event{Kind: trace.KindAdmit, Session: session, Lease: numberJump + 1})
		if report, err := checkFiles(t, r.files, opts); err != nil || report.Verdict != want {
			t.Errorf("session %d: got %+v, %v, want %s", session, report, err, want)
		}
	}
}

// TestSuccessorWithTheSameSessionIDs: a successor's files do not exempt sessions that the checked
// cluster may have opened itself.
func TestSuccessorWithTheSameSessionIDs(t *testing.T) {
	const floor = numberJump + 1000
	c := newChecker(Options{})
	c.exemptions.successor = laterSessions{floors: []uint64{floor}, last: floor + 1}
	c.successor.session, c.lastSession, c.lastLimit = numberJump, numberJump, 1
	if c.elsewhere(floor) || !c.elsewhere(floor+1) || c.elsewhere(floor+2) {
		t.Fatal("the successor's files must cover its one session")
	}
	c.skipOtherCluster(new(process), &Located{Event: trace.Event{Session: floor + 1}})
	c.lastSession = floor + 1
	c.concludeExemptions()
	if got := strings.Join(c.report.Reasons, "\n"); !strings.Contains(got, "both issued") {
		t.Errorf("got the reasons %q, want the overlap", got)
	}
}
