package explore

import "fmt"

// leapModel is CalendarLeap for one configuration. All that is not defined here is
// WindowLease's, by the steps of its model.
type leapModel struct {
	p      leapParams
	r      leapRules
	window *windowModel
}

// toEnd is how long the window lasts, from the elapsed time t of a command on, if nothing
// slows calendar time down and no leap ends it.
func (m *leapModel) toEnd(t int, x calendar) int {
	cal := t + x.off
	return m.window.end(cal) - cal
}

// The actions of CalendarLeap, after those of WindowLease.
const (
	kClock = wRecycle + 1 + iota
	kSettle
)

func nameLeap(a Action) string {
	switch a.kind() {
	case kClock:
		return "Propose(clock)"
	case kSettle:
		return fmt.Sprintf("Propose(settle)(a%d)", a.whom()+1)
	}
	return nameWindow(a)
}

type leapEmit = func(Action, leapState)

// next emits every successor of s.
func (m *leapModel) next(s leapState, emit leapEmit) {
	still := func(a Action, w windowState) { emit(a, s.with(w)) }
	w := m.window
	w.tick(&s.windowState, still)
	m.commit(&s, emit)
	w.failover(&s.windowState, still)
	w.recover(&s.windowState, func(a Action, to windowState) {
		for _, off := range m.r.ResumeOff(m, s.Off) {
			emit(a, leapState{to, off, s.Leap, s.Out})
		}
	})
	w.propose(&s.windowState, opClock, int(nobody), act(kClock, 0), still)
	for a := range m.p.KeyOf {
		w.send(&s.windowState, a, still)
		w.accept(&s.windowState, a, still)
		w.admit(&s.windowState, a, still)
		w.giveUp(&s.windowState, a, still)
		w.crash(&s.windowState, a, still)
		if s.Cli[a].St != idle {
			w.propose(&s.windowState, opReserve, a, act(wReserve, a), still)
		}
		if s.Cli[a].Back > 0 {
			w.propose(&s.windowState, opReturn, a, act(wGiveBack, a), still)
		}
		if m.p.Counted && m.r.MaySettle(m, &s, m.p.KeyOf[a]) {
			w.propose(&s.windowState, opSettle, a, act(kSettle, a), still)
		}
	}
	for k := range m.p.keys() {
		w.recycle(&s.windowState, k, still)
	}
}

// calendars calls emit with each calendar that a command of effect t may leave. The leap takes
// effect if it is due; then a clock command may slow calendar time down, or announce a leap.
func (m *leapModel) calendars(s *leapState, op uint8, t int, emit func(calendar)) {
	x, rewound := s.calendar(), false
	if x.leap != noLeap && (t >= int(x.leap.At) || m.p.Counted && m.r.NoneOut(s, t)) {
		x.off += int(x.leap.By)
		if x.leap.By < 0 {
			x.off, rewound = m.r.Rewound(m, s, min(t, int(x.leap.At))), true
		}
		x.leap = noLeap
	}
	emit(x)
	if op != opClock {
		return
	}
	for _, slow := range m.p.Slow {
		if !rewound && m.r.MaySlow(s, slow, t) {
			emit(calendar{x.off - slow, x.leap})
		}
	}
	if m.p.Counted {
		m.announce(x, max(t+1, s.lastOut()), emit)
	} else if m.r.MayAnnounce(x.leap) {
		for _, at := range m.r.LeapAts(m, t, x.leap) {
			m.announce(x, at, emit)
		}
	}
}

// announce calls emit with each leap and rewind that may be announced for an instant.
func (m *leapModel) announce(x calendar, at int, emit func(calendar)) {
	step := func(by int) {
		if l := (leap{At: int16(at), By: int16(by)}); l != x.leap { // or it is emitted
			emit(calendar{x.off, l})
		}
	}
	for _, by := range m.p.LeapBy {
		step(by)
	}
	for _, by := range m.p.RewindBy {
		step(-by)
	}
}

// commit: the oldest command takes effect, on the calendar and then on the budget.
func (m *leapModel) commit(s *leapState, emit leapEmit) {
	if s.LogLen == 0 {
		return
	}
	c := s.Log[0]
	t := m.window.r.Effect(int(s.T), int(c.Stamp))
	m.calendars(s, c.Op, t, func(x calendar) {
		to := *s
		copy(to.Log[:], s.Log[1:])
		to.Log[maxLog-1] = command{}
		to.LogLen--
		to.T = int16(t)
		to.C = max(s.C, to.T)
		to.Off, to.Leap = int16(x.off), x.leap
		for k, end := range to.Out {
			if end <= to.T {
				to.Out[k] = 0
			}
		}
		if m.window.win(to.cal()) > m.window.win(s.cal()) { // the window rolls
			for k := range m.p.keys() {
				to.Tab[k], to.Use[k] = noGrant, noUse
			}
			to.Avail, to.Adm = int8(m.p.Limit), 0
		}
		if c.Op == opClock {
			emit(act(wCommit, 0), to)
			return
		}
		m.request(to, c, t, emit)
	})
}

// request is what a command does to the budget, once time is where the command puts it.
func (m *leapModel) request(to leapState, c command, t int, emit leapEmit) {
	a, x := int(c.A), to.calendar()
	k := m.p.KeyOf[a]
	e := to.Tab[k]
	rules := &m.window.r
	answered := func(name Action, w windowState) { emit(name, to.with(w)) }
	count := func(ttl int) {
		if m.p.Counted {
			to.Out[k] = max(to.Out[k], int16(t+ttl))
		}
	}
	switch {
	case c.Op == opReserve && rules.IsDup(e):
		ttl := m.r.DupTTL(m, t, x)
		if m.r.CountsRetry {
			count(ttl)
		}
		m.window.answer(to.windowState, a, answer{e.Win, e.G, int8(ttl)}, answered)
	case c.Op == opReserve && to.Avail > 0 && m.r.GrantTTL(m, t, x) > 0:
		ttl, win := m.r.GrantTTL(m, t, x), int8(m.window.win(to.cal()))
		count(ttl)
		avail := to.Avail
		for g := int8(1); g <= avail; g++ { // any sharing policy
			to.Avail = avail - g
			to.Tab[k] = grant{Win: win, G: g}
			m.window.answer(to.windowState, a, answer{win, g, int8(ttl)}, answered)
		}
	case c.Op == opReturn && rules.MayReturn(e, to.Cli[a].Win):
		to.Avail += to.Cli[a].Back
		to.Tab[k].Ret = true
		if m.r.Releases(e, to.Cli[a].Back) {
			to.Out[k] = 0
		}
		emit(act(wCommit, 0), to)
	case c.Op == opSettle:
		to.Out[k] = 0
		emit(act(wCommit, 0), to)
	default: // denied, or a Return that comes too late
		emit(act(wCommit, 0), to)
	}
}
