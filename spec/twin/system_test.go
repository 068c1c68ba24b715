package twin

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file is spec/rocq/System.v in Go: the steps that the proof allows. Next has a case for
// each, with the names, the guard and the effect that ClusterClock.v (the servers) and Steps.v
// (the holders and the state machine) give it. Logs have the newest entry last.

// What the proof leaves open (Clocks, Fleet, Quorums). Real time counts in microseconds, and
// clocks in nanoseconds, of which a microsecond has between cMin and lMax.
const (
	lMax, cMin   = 1005, 995
	systemLimit  = 5
	systemWindow = 40 * ms
	systemSize   = 3
)

type (
	key int // a request
	try int // one send of it
)

// keyOf returns whose attempt a is.
func keyOf(a try) key { return key(a / 100) }

// message is a Msg: a Reserve, an Answer or a Back.
type message struct {
	op        string
	a         try
	k         key
	w, n, ttl int64
}

// logged is an Entry of a server's log. Without a command it is a barrier, which opens an epoch.
type logged struct {
	term, epoch, stamp int64
	cmd                *message
}

type ack struct {
	from  int
	under int64
	had   []*logged
}

type hand struct {
	epoch, stamp int64
	cmd          *message
}

// storedAge is a clock reading of this boot, as the time since then, and the log that it is of.
type storedAge struct {
	age int64
	log []*logged
}

type charged struct {
	n   int64
	ret bool
}

type client struct {
	st              string // "": open
	att             try
	life, win, cred int64
	back            int64
}

// system is the state of System.v.
type system struct {
	now         int64
	cur, clock  [systemSize]int64
	log         [systemSize][]*logged
	lead, ready [systemSize]bool
	hand        [systemSize]*hand
	logAge      [systemSize]int64 // since the last stamped entry
	stored      [systemSize]*storedAge
	acks        []ack
	done        []*logged

	applied  int // of done: System.v applies all in the step that commits them
	taking   *message
	t, avail int64
	tab      map[key]charged
	net      map[message]bool
	cli      map[key]client
	age      map[try]int64
}

func newSystem() *system {
	return &system{avail: systemLimit, tab: map[key]charged{}, net: map[message]bool{},
		cli: map[key]client{}, age: map[try]int64{}}
}

// move is a step with all that it chooses.
type move struct {
	name      string
	x, y      int   // servers
	q         []int // a quorum
	a         try
	k         key
	cmd       *message
	d         int64 // real time
	fast      [systemSize]int64
	w, n, ttl int64
	t         int64 // a term, a stamp, or when an entry takes effect
}

func lastTerm(l []*logged) int64 {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1].term
}

// era is the epoch that was opened last.
func era(l []*logged) int64 {
	for _, e := range slices.Backward(l) {
		if e.cmd == nil {
			return e.epoch
		}
	}
	return 0
}

// timeOf is cluster time according to a log: the last stamp that counts.
func timeOf(l []*logged) int64 {
	for i, e := range slices.Backward(l) {
		if e.cmd != nil && e.epoch == era(l[:i]) {
			return e.stamp
		}
	}
	return 0
}

func upToDate(l, m []*logged) bool {
	return lastTerm(m) < lastTerm(l) || lastTerm(l) == lastTerm(m) && len(m) <= len(l)
}

func prefix(r, l []*logged) bool { return len(r) <= len(l) && slices.Equal(r, l[:len(r)]) }

func (s *system) window() int64 { return s.t / systemWindow }
func (s *system) until() int64  { return (s.window() + 1) * systemWindow }

// next reports whether a step is possible, and returns what it does.
func (s *system) next(m move) (possible bool, effect func()) {
	x, y := m.x, m.y
	c := s.cli[m.k]
	e, known := s.tab[m.k]
	holds := func(c client) func() { return func() { s.cli[m.k] = c } }
	appends := func(e *logged) {
		s.log[x] = append(slices.Clone(s.log[x]), e)
		s.acks = append(s.acks, ack{x, s.cur[x], s.log[x]})
	}
	switch m.name {
	case "Time":
		possible = m.d >= 0
		for _, f := range m.fast {
			possible = possible && 0 <= f && f <= lMax*m.d
		}
		return possible, func() {
			s.now += m.d
			for i, f := range m.fast {
				s.clock[i] += f
				s.logAge[i] += f
				if s.stored[i] != nil {
					s.stored[i].age += f
				}
			}
			for a := range s.age {
				s.age[a] += 1000 * m.d // at least cMin * m.d
			}
		}

	// ClusterClock.v
	case "Elect":
		possible = len(m.q) > systemSize/2 && slices.Contains(m.q, x) && m.t > 0
		for _, q := range m.q {
			possible = possible && s.cur[q] < m.t && upToDate(s.log[x], s.log[q])
		}
		return possible, func() {
			for _, q := range m.q {
				s.cur[q], s.lead[q], s.ready[q] = m.t, false, false
			}
			s.lead[x] = true
			appends(&logged{term: m.t, epoch: m.t})
		}
	case "Ready": // by the age of y, of which it takes t
		caughtUp := slices.ContainsFunc(s.log[y], func(e *logged) bool { return e.term == s.cur[x] })
		return s.lead[x] && !s.ready[x] && lastTerm(s.done) == s.cur[x] && caughtUp &&
			0 <= m.t && m.t <= s.logAge[y], func() { s.ready[x], s.clock[x] = true, timeOf(s.log[x])+m.t }
	case "Read":
		return s.lead[x] && s.ready[x] && s.hand[x] == nil && m.t == s.clock[x] && s.net[*m.cmd],
			func() { s.hand[x] = &hand{s.cur[x], m.t, m.cmd} }
	case "Append":
		return s.lead[x] && s.hand[x] != nil, func() {
			h := s.hand[x]
			appends(&logged{s.cur[x], h.epoch, h.stamp, h.cmd})
			s.hand[x], s.logAge[x] = nil, 0
		}
	case "Copy":
		return s.lead[x] && x != y && s.cur[y] <= s.cur[x], func() {
			if slices.ContainsFunc(s.log[x], func(e *logged) bool {
				return e.cmd != nil && !slices.Contains(s.log[y], e)
			}) {
				s.logAge[y] = 0
			}
			s.log[y], s.cur[y], s.lead[y], s.ready[y] = s.log[x], s.cur[x], false, false
			s.acks = append(s.acks, ack{y, s.cur[x], s.log[x]})
		}
	case "Commit":
		n := min(int(m.n), len(s.log[x]))
		r := s.log[x][:n]
		possible = s.lead[x] && lastTerm(r) == s.cur[x] && len(s.done) < n && len(m.q) > systemSize/2
		for _, q := range m.q {
			possible = possible && slices.ContainsFunc(s.acks, func(a ack) bool {
				return a.from == q && a.under == s.cur[x] && prefix(r, a.had)
			})
		}
		return possible, func() { s.done = r }

	case "Restart", "Reboot":
		return true, func() {
			s.lead[x], s.ready[x], s.hand[x], s.logAge[x] = false, false, nil, 0
			if m.name == "Reboot" {
				s.stored[x] = nil
			} else if r := s.stored[x]; r != nil && slices.Equal(r.log, s.log[x]) {
				s.logAge[x] = r.age
			}
		}
	case "Store":
		return true, func() { s.stored[x] = &storedAge{s.logAge[x], s.log[x]} }

	// Apply: the state machine goes through what was committed.
	case "Skip":
		b := s.done[s.applied]
		return b.cmd == nil || era(s.done[:s.applied]) != b.epoch, func() { s.applied++ }
	case "Do":
		b := s.done[s.applied]
		possible = b.cmd != nil && era(s.done[:s.applied]) == b.epoch && m.t == max(s.t, b.stamp)
		return possible, func() {
			if s.window() < m.t/systemWindow {
				s.avail, s.tab = systemLimit, map[key]charged{}
			}
			s.applied, s.taking, s.t = s.applied+1, b.cmd, m.t
		}

	// Take
	case "Charge":
		return s.taking.op == "Reserve" && m.k == keyOf(s.taking.a) && !known &&
				1 <= m.n && m.n <= s.avail && m.w == s.window() && m.ttl == s.until()-s.t, func() {
				s.avail -= m.n
				s.tab[m.k] = charged{n: m.n}
				s.net[message{op: "Answer", a: s.taking.a, w: m.w, n: m.n, ttl: m.ttl}] = true
			}
	case "Again":
		return s.taking.op == "Reserve" && m.k == keyOf(s.taking.a) && known && m.n == e.n &&
				m.w == s.window() && m.ttl == s.until()-s.t, func() {
				s.net[message{op: "Answer", a: s.taking.a, w: m.w, n: m.n, ttl: m.ttl}] = true
			}
	case "PutBack":
		return *s.taking == message{op: "Back", k: m.k, w: m.w, n: m.n} && known && !e.ret &&
				m.w == s.window(), func() {
				s.avail += m.n
				s.tab[m.k] = charged{e.n, true}
			}
	case "Nothing":
		return true, func() {}

	// Holder
	case "Send":
		reserve := message{op: "Reserve", a: m.a}
		return s.cli[keyOf(m.a)].st == "" && !s.net[reserve], func() {
			s.age[m.a], s.net[reserve] = 0, true
		}
	case "Accept":
		return s.net[message{op: "Answer", a: m.a, w: m.w, n: m.n, ttl: m.ttl}] &&
				m.k == keyOf(m.a) && c.st == "",
			holds(client{st: "held", att: m.a, life: m.ttl * cMin / lMax, win: m.w, cred: m.n})
	case "Admit":
		possible = c.st == "held" && 0 < c.cred && 0 < c.life-s.age[c.att]
		c.cred--
		return possible, holds(c)
	case "Return":
		possible = c.st == "held" && 1 <= m.n && m.n <= c.cred && c.back == 0
		c.cred, c.back = c.cred-m.n, m.n
		return possible, func() {
			s.cli[m.k] = c
			s.net[message{op: "Back", k: m.k, w: c.win, n: m.n}] = true
		}
	case "Crash":
		c.st = "gone"
		return true, holds(c)
	}
	panic("System.v has no step " + m.name)
}

// provedSteps returns the steps of System.v, in the order of the proof's files.
func provedSteps(t testing.TB) (names []string) {
	t.Helper()
	for _, part := range [][2]string{{"ClusterClock", "Next"}, {"System", "Apply"}, {"Steps", "Take"},
		{"Steps", "Holder"}} {
		text, err := os.ReadFile("../rocq/" + part[0] + ".v")
		if err != nil {
			t.Fatal(err)
		}
		_, after, _ := strings.Cut(string(text), "\nInductive "+part[1]+" ")
		cases, _, _ := strings.Cut(after, "\n\n")
		for _, m := range regexp.MustCompile(`(?m)^\| (\w+)`).FindAllStringSubmatch(cases, -1) {
			if m[1] != "Tick" && m[1] != "Nothing_new" { // System.v has Time, and so has next; no entries
				names = append(names, m[1])
			}
		}
	}
	return names
}
