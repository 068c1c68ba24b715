package twin

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/leased-io/leased/internal/testing/tier"
	"github.com/leased-io/leased/trace"
)

// TestTheCheckerKnowsTheProvedSystem: random small runs of the system that is proved are accepted,
// and refused once a single step of them is changed into one that the proof forbids.
func TestTheCheckerKnowsTheProvedSystem(t *testing.T) {
	tier.Long(t)
	taken, refused := map[string]int{}, map[string]int{}
	for seed := range uint64(700) {
		r := runSystem(t, seed, "", 0)
		report, err := checkFiles(t, r.w.files, Options{})
		if err != nil || report.Verdict == Invalid {
			t.Fatalf("seed %d: a run of the proved system is refused: %v, %v", seed, report, err)
		}
		for name, n := range r.taken {
			taken[name] += n
		}
		if report.Verdict == Valid {
			r.compare(report.Proved)
		}
		aim := changeable[seed%uint64(len(changeable))]
		if r = runSystem(t, seed, aim, r.rng.IntN(3)); r.changed == "" {
			continue
		}
		report, err = checkFiles(t, r.w.files, Options{})
		if err != nil || report.Verdict != Invalid {
			t.Errorf("seed %d: a run is accepted in which %s: %v", seed, r.changed, err)
		}
		refused[aim]++
	}
	for _, name := range changeable {
		if refused[name] < 5 {
			t.Errorf("only %d changed steps %s were refused", refused[name], name)
		}
	}
	for _, name := range provedSteps(t) {
		if taken[name] == 0 {
			t.Errorf("no run has the step %s of the proof", name)
		}
	}
	t.Logf("steps of the runs that were accepted: %v; whose change was refused: %v", taken, refused)
}

// compare holds what the report says of the proof against the steps that were taken.
func (r *systemRun) compare(p *Proved) {
	r.t.Helper()
	if len(p.Theorems) != 1 || p.Theorems[0].Number != 1 {
		r.t.Fatalf("got %+v, want theorem 1", p)
	}
	for _, name := range []string{"Elect", "Read", "Do", "Send", "Charge", "Again", "PutBack",
		"Accept", "Admit", "Return"} {
		got := 0
		for _, s := range p.Theorems[0].Steps {
			if s.Name == name {
				got = int(s.Count)
			}
		}
		if name == "Send" {
			got++ // that of the command that made the limit and the sessions is not recorded
		}
		if got != r.taken[name] {
			r.t.Errorf("the report has %d steps %s; there were %d", got, name, r.taken[name])
		}
	}
}

// changeable are the steps that a trace tells the choices of.
var changeable = []string{"Elect", "Read", "Do", "Skip", "Charge", "Again", "PutBack", "Nothing",
	"Send", "Accept", "Admit", "Return", "Crash"}

// systemRun is a run of the proved system, of all its steps those that leased takes, and its
// trace.
type systemRun struct {
	t   testing.TB
	rng *rand.Rand
	s   *system
	w   *world
	// After left other steps with the name aim, the first that can become a forbidden one is
	// changed. changed then says how, and the run is over.
	aim     string
	left    int
	changed string

	taken     map[string]int
	led       [systemSize]int64 // the term in which each server leads, as its file says
	processes []*file
	holders   []*systemHolder
	sent      []message // to the state machine
	attempts  map[try]uint64
	leases    map[key]*systemLease
}

// systemHolder is a session.
type systemHolder struct {
	id       uint64
	file     *file
	k        key // its request
	tries    int // attempts of it
	attempts uint64
	decided  key // the last request that the state machine decided
	denied   bool
	over     *message // an answer that came after the window's end
}

// systemLease is what leased remembers of a request that it charged.
type systemLease struct {
	id        uint64
	w, n, end int64
}

func runSystem(t testing.TB, seed uint64, aim string, left int) *systemRun {
	r := &systemRun{t: t, rng: rand.New(rand.NewPCG(seed, 0)), aim: aim, left: left,
		s: newSystem(), w: newWorld(systemSize),
		taken: map[string]int{}, attempts: map[try]uint64{}, leases: map[key]*systemLease{}}
	if aim == "" {
		r.w.dateFiles()
	}
	for i := range 2 {
		r.processes = append(r.processes, r.w.process(fmt.Sprint("p", i)))
	}
	r.elect(0)
	r.take(move{name: "Send", a: 1}) // a command that makes the limit and the sessions
	for r.changed == "" && len(r.holders) == 0 {
		r.serve(0)
	}
	for i := 0; i < 150 && r.changed == ""; i++ {
		r.random()
	}
	r.w.now += second
	for x, term := range r.led { // all servers stop
		if term > 0 {
			r.w.record(r.w.nodes[x], trace.Event{Kind: trace.KindLeader, Term: uint64(term)})
		}
	}
	return r
}

// take takes a step, or a forbidden one in its place, and records it.
func (r *systemRun) take(m move) move {
	possible, effect := r.s.next(m)
	if m.name == r.aim && r.changed == "" && len(r.holders) > 0 {
		if c, ok := r.change(m); ok && r.left > 0 {
			r.left--
		} else if ok {
			if allowed, anyway := r.s.next(c); !allowed {
				r.changed = fmt.Sprintf("%+v takes the place of %+v", c, m)
				m, possible, effect = c, true, anyway
			}
		}
	}
	if !possible {
		if r.changed == "" {
			r.t.Fatalf("the proof forbids %+v", m)
		}
		return m // the run is over
	}
	r.taken[m.name]++
	before := r.s.cli[m.k]
	effect()
	r.record(m, before)
	return m
}

// random takes one step, or several that belong together.
func (r *systemRun) random() {
	s, x := r.s, r.rng.IntN(systemSize)
	switch r.rng.IntN(12) {
	case 0, 1:
		r.sleep(r.rng.Int64N(systemWindow / 4000))
	case 2:
		for y, asleep := range s.hand { // so that what it stamped comes too late (R3)
			if asleep != nil && !s.lead[y] {
				x = y
			}
		}
		if r.rng.IntN(2) == 0 {
			r.elect(x)
		}
	case 3:
		// A node that dies may lose the last lines of its trace, which would explain many changes.
		if r.aim == "" && r.rng.IntN(2) == 0 {
			r.take(move{name: []string{"Restart", "Reboot", "Store", "Store"}[r.rng.IntN(4)], x: x})
		}
	case 4, 5, 6, 7:
		if s.lead[x] {
			r.serve(x)
		}
	default:
		r.hold(r.holders[r.rng.IntN(len(r.holders))])
	}
}

// sleep lets time pass. In a run that will be changed all clocks are as fast as they may be: if
// one was slower, the same trace might come from a run with a faster one.
func (r *systemRun) sleep(d int64) {
	m := move{name: "Time", d: d}
	for i := range m.fast {
		if m.fast[i] = lMax * d; r.aim == "" {
			m.fast[i] = r.rng.Int64N(lMax*d + 1)
		}
	}
	r.take(m)
}

// elect makes x a leader if it has all that was committed. It does not reach all others.
func (r *systemRun) elect(x int) {
	m := move{name: "Elect", x: x, t: slices.Max(r.s.cur[:]) + 1, q: []int{x, (x + 1) % systemSize}}
	if r.rng.IntN(2) == 0 {
		m.q = append(m.q, (x+2)%systemSize)
	}
	if possible, _ := r.s.next(m); possible {
		r.take(m)
	}
}

// serve has leader x go on: it reads its clock for a message, or appends, copies or commits.
func (r *systemRun) serve(x int) {
	s := r.s
	if s.hand[x] != nil {
		r.take(move{name: "Append", x: x})
	} else if s.ready[x] {
		cmd := &r.sent[len(r.sent)-1-r.rng.IntN(min(len(r.sent), 1+r.rng.IntN(8)))]
		r.take(move{name: "Read", x: x, t: s.clock[x], cmd: cmd})
		if r.rng.IntN(4) > 0 && s.lead[x] {
			r.take(move{name: "Append", x: x})
		}
	}
	for y := range systemSize {
		m := move{name: "Copy", x: x, y: y}
		if possible, _ := s.next(m); possible && r.rng.IntN(3) > 0 {
			r.take(m)
		}
	}
	m := move{name: "Commit", x: x, n: int64(len(s.log[x]))}
	for q := range systemSize {
		if slices.ContainsFunc(s.acks, func(a ack) bool {
			return a.from == q && a.under == s.cur[x] && prefix(s.log[x], a.had)
		}) {
			m.q = append(m.q, q)
		}
	}
	if possible, _ := s.next(m); possible {
		r.take(m)
		r.apply()
	}
	// A trace does not show a small change of an epoch's first stamp, if that includes an age.
	m = move{name: "Ready", x: x, y: x}
	if r.aim == "" {
		m.y = r.rng.IntN(systemSize)
		m.t = s.logAge[m.y]
	}
	if possible, _ := s.next(m); possible {
		r.take(m)
	}
}

// apply has the state machine go through what was committed.
func (r *systemRun) apply() {
	s := r.s
	for s.applied < len(s.done) {
		b, window := s.done[s.applied], s.window()
		m := move{name: "Do", t: max(s.t, b.stamp)}
		if possible, _ := s.next(m); !possible {
			m = move{name: "Skip"}
		}
		r.w.entryEvents = nil
		e := trace.Event{Epoch: uint64(b.epoch), Stamp: b.stamp}
		switch m = r.take(m); {
		case b.cmd == nil:
			e = trace.Event{OK: true}
			r.w.emit(trace.Event{Kind: trace.KindEpoch, Epoch: uint64(b.epoch), T: s.t})
		case m.name == "Do":
			e.OK = true
			if s.window() > window && len(r.holders) > 0 {
				r.w.emit(trace.Event{Kind: trace.KindRoll, Limit: 1, Window: s.window()})
			}
			r.decide()
		}
		r.w.index++
		e.Kind, e.Index, e.Term, e.T = trace.KindEntry, r.w.index, uint64(b.term), s.t
		e.Hash = fmt.Sprint(r.w.index)
		var group []recorded
		for _, e := range append([]trace.Event{e}, r.w.entryEvents...) {
			r.w.id++
			group = append(group, recorded{r.w.id, e})
		}
		r.w.log = append(r.w.log, group)
		for _, f := range r.w.nodes {
			r.w.write(f, group, 0)
		}
	}
}

// decide is what leased does with a command, of all that the proof allows, and what it says of it.
func (r *systemRun) decide() {
	s, cmd := r.s, r.s.taking
	k := max(cmd.k, keyOf(cmd.a))
	h, g := r.holderOf(k), r.leases[k]
	_, charged := s.tab[k]
	m := move{name: "Nothing", k: k, w: s.window(), ttl: s.until() - s.t}
	e := trace.Event{Session: uint64(k / 1000), Seq: uint64(k % 1000), Limit: 1}
	switch {
	case len(r.holders) == 0:
		r.setUp()
	case h == nil: // the command that made the sessions, again
	case cmd.op == "Back":
		m.name, m.w, m.n = "PutBack", cmd.w, cmd.n
		if possible, _ := s.next(m); !possible {
			m.name = "Nothing"
		}
		e.Kind, e.Seq = trace.KindReturn, 0
	case k < h.decided || k == h.decided && g == nil: // nothing is said of it again
	case charged:
		m.name, m.n = "Again", g.n
	case g != nil: // its window is over, and the answer says so
		m.w, m.n, m.ttl, e.Kind = g.w, g.n, g.end-s.t, trace.KindReplay
		if k == h.k {
			h.over = &message{a: cmd.a, ttl: m.ttl}
		}
	default:
		h.decided = k
		if m.name, m.n = "Charge", 1+r.rng.Int64N(3); m.n > s.avail {
			m.name, m.n, m.w, h.denied, e.Kind = "Nothing", s.avail, 0, true, trace.KindDeny
		}
	}
	switch m = r.take(m); m.name {
	case "Charge":
		r.w.lastLease++
		g = &systemLease{r.w.lastLease, m.w, m.n, s.t + m.ttl}
		r.leases[k], e.Kind = g, trace.KindGrant
	case "Again":
		e.Kind = trace.KindReplay
	case "PutBack":
		e.OK = true
	}
	if e.Kind == "" {
		return
	}
	e.Window, e.Amount, e.TTL = m.w, m.n, m.ttl
	if g != nil {
		e.Lease = g.id
	}
	switch e.Kind {
	case trace.KindReturn:
		e.TTL = 0
	case trace.KindReplay:
		e.Limit = 0
	}
	r.w.emit(e)
}

// setUp has the command that is applied bring the limit into force, and open the sessions.
func (r *systemRun) setUp() {
	r.w.emit(trace.Event{Kind: trace.KindLimit, Limit: 1, Budget: "b", Metric: "requests",
		Per: systemWindow, Amount: systemLimit, OK: true})
	for i := range 3 {
		id := uint64(i + 1)
		r.holders = append(r.holders, &systemHolder{id: id, file: r.processes[i%2], k: key(1000*id + 1)})
		r.w.emit(trace.Event{Kind: trace.KindSession, Session: id, Budget: "b"})
	}
}

func (r *systemRun) holderOf(k key) *systemHolder {
	if k < 1000 {
		return nil
	}
	return r.holders[k/1000-1]
}

// hold has a holder take a step with its request.
func (r *systemRun) hold(h *systemHolder) {
	s, c := r.s, r.s.cli[h.k]
	switch {
	case c.st == "gone":
		h.k, h.tries, h.denied, h.over = h.k+1, 0, false, nil
	case c.st == "" && (h.denied || h.over != nil):
		r.take(move{name: "Crash", k: h.k})
	case c.st == "":
		answers := slices.SortedFunc(maps.Keys(s.net), func(a, b message) int {
			return cmp.Or(cmp.Compare(a.a, b.a), cmp.Compare(a.ttl, b.ttl))
		})
		answers = slices.DeleteFunc(answers, func(m message) bool {
			return m.op != "Answer" || keyOf(m.a) != h.k
		})
		if len(answers) > 0 && r.rng.IntN(3) > 0 {
			m := answers[r.rng.IntN(len(answers))]
			r.take(move{name: "Accept", k: h.k, a: m.a, w: m.w, n: m.n, ttl: m.ttl})
		} else if h.tries == 0 || h.tries < 8 && r.rng.IntN(4) == 0 {
			h.tries++
			r.take(move{name: "Send", a: try(int(h.k)*100 + h.tries)})
		}
	default:
		for _, m := range []move{{name: "Admit", k: h.k},
			{name: "Return", k: h.k, n: 1 + r.rng.Int64N(max(1, c.cred))}} {
			if possible, _ := s.next(m); possible && r.rng.IntN(3) > 0 {
				r.take(m)
				return
			}
		}
		r.take(move{name: "Crash", k: h.k})
	}
}
