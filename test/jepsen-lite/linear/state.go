package linear

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"
)

const (
	// touchedEvery is how exactly it is known when a session was last heard of: a minute. Otherwise
	// each order of calls would lead to a state of its own.
	touchedEvery = 60_000_000_000
	// sessionIdle is how long a session lives without commands, in cluster time.
	sessionIdle = 600_000_000_000
	// maxHeld bounds the leases that a session may still return: the oldest makes room.
	maxHeld = 64
)

// state is the coordinator as far as one account goes. A state that a step has returned is never
// changed again.
type state struct {
	// t is the earliest that cluster time can be. Every limit is in the window that t is in.
	t int64
	// until is the latest that it can have been when the command had its effect that is being done.
	until int64
	// gaplessSpans are those of the account's history.
	gaplessSpans []span

	lastSession, lastLease uint64
	// revision is the budget's. It is 0 after a change that was not answered: then it is some
	// number above lastRevision.
	revision, lastRevision uint64
	told                   [2]int // operations that were told a revision, and an instant
	progress               progress

	// heir: the cluster was restored from a backup, at the cluster time restored, which may be 0.
	heir     bool
	restored int64

	// corrects: a limit that comes in place of another one grants what the leases of that may leave.
	// How much that is the model does not know, while mayBar says that they may count.
	corrects bool

	exists, keyed bool
	lives         []life // of the limits, in canonical order
	removed       []tombstone
	sessions      []session
	// lost are the requests that were not answered and may still have an effect, or have had one.
	lost []*command
	id   string // all of the above, in bytes
	hash uint64 // of id

	// changes are those of the budget that were not answered and may still have an effect.
	changes []*command
	// least is the lowest revision that the last lost change can have begun. 0: none had an effect
	// since a revision was told.
	least uint64
}

// life is one life of a limit: one that is removed and created again begins another.
type life struct {
	Limit
	serial int // no other limit of the budget has it, nor any lease of one that was removed
	// It grants nothing in windows that begin before barred, and perhaps nothing in those that begin
	// before mayBar: leases of a removed limit may be spent until then.
	barred, mayBar int64
	// From lo to hi credits are charged to the current window, without what calls that are lost may
	// have charged or given back.
	lo, hi int64
	// late are credits that may be charged to a later window instead, if it begins until lateUntil:
	// by calls that were lost and are over, nobody knows in which window.
	late, lateUntil int64
}

// tombstone remembers until when leases of removed limits of a metric may be spent: at least until
// first and at most until last, since nobody is told when a limit was removed.
type tombstone struct {
	metric      string
	first, last int64
}

type session struct {
	id      uint64
	keyed   bool
	seq     uint64
	touched int64  // the earliest that it can have been heard of last, or a little before
	closed  bool   // perhaps: a call that was not answered closes it
	held    []held // is replaced, and never changed
}

// held is a lease that its session may return.
type held struct {
	lease          uint64
	life           int
	window, amount int64
	// returned is how much calls that were not answered have given back, if they had an effect.
	returned int64
	// kept: a part of the lease may have been given back, and another kept for later.
	kept bool
	// until is when the lease ends, if its limit was removed: until then a return may be taken.
	until int64
}

func (l *life) window(t int64) int64     { return t / l.Per }
func (l *life) end(w int64) int64        { return (w + 1) * l.Per }
func (l *life) isBarred(t int64) bool    { return l.window(t)*l.Per < l.barred }
func (l *life) mayBeBarred(t int64) bool { return l.window(t)*l.Per < l.mayBar }

// lateIn returns how much calls that are over may have charged to a window after the current one.
func (l *life) lateIn(window int64) int64 {
	if window > l.window(l.lateUntil) {
		return 0
	}
	return l.late
}

// opens is the last window, at t, before the limit's account is fresh the next time.
func (l *life) opens(t int64) (window int64) {
	if l.isBarred(t) {
		return (l.barred - 1) / l.Per
	}
	return l.window(t)
}

// grants notes that limit i has something left now, and reports whether it can.
func (s *state) grants(i int) bool {
	l := &s.lives[i]
	if !s.corrects {
		l.mayBar = min(l.mayBar, l.window(s.t)*l.Per)
	}
	return !l.isBarred(s.t)
}

// bears reports whether limit i may count leases of limits before it at t.
func (s *state) bears(i int, t int64) bool { return s.corrects && s.lives[i].mayBeBarred(t) }

func (s *state) session(id uint64) *session {
	for i := range s.sessions {
		if s.sessions[i].id == id {
			return &s.sessions[i]
		}
	}
	return nil
}

// forget removes a session. What calls of it that were not answered have come to stays.
func (s *state) forget(id uint64) {
	for _, c := range slices.Clone(s.lost) {
		if c.Session == id {
			s.settles(c)
		}
	}
	for _, h := range s.session(id).held {
		s.drops(h)
	}
	s.sessions = slices.DeleteFunc(s.sessions, func(ss session) bool { return ss.id == id })
}

func (s *state) life(serial int) *life {
	for i := range s.lives {
		if s.lives[i].serial == serial {
			return &s.lives[i]
		}
	}
	return nil
}

// fits reports whether the session has a key exactly if the budget has keys.
func (s *state) fits(ss *session) bool { return !s.exists || s.keyed == ss.keyed }

// learn reports whether the budget's revision can be the one that was told, which it then is.
func (s *state) learn(told uint64) bool {
	if s.revision == 0 && told > s.lastRevision && told >= s.least {
		s.revision, s.lastRevision, s.least = told, told, 0
	}
	return s.revision == told
}

// clone returns a copy that may be changed.
func (s *state) clone() *state {
	c := *s
	c.lives = slices.Clone(s.lives)
	c.removed = slices.Clone(s.removed)
	c.sessions = slices.Clone(s.sessions)
	c.lost, c.changes = slices.Clone(s.lost), slices.Clone(s.changes)
	return &c
}

// at returns a copy in which cluster time is t, or nil if it was later already.
func (s *state) at(t int64) *state {
	if t < s.t {
		return nil
	}
	c := s.clone()
	for i := range c.lives {
		if l := &c.lives[i]; l.window(t) != l.window(s.t) {
			l.lo, l.hi = 0, l.lateIn(l.window(t))
		}
	}
	c.t = t
	c.removed = slices.DeleteFunc(c.removed, func(r tombstone) bool { return r.last <= t })
	return c
}

// seal ends the changing of a state.
func (s *state) seal() *state {
	s.lost = slices.DeleteFunc(s.lost, s.over)
	e := encoder{b: make([]byte, 0, 256+64*len(s.sessions))}
	e.add(s.t, int64(s.lastSession), int64(s.lastLease), int64(s.revision), int64(s.lastRevision),
		s.restored, int64(len(s.lives)), int64(len(s.removed)), int64(len(s.sessions)))
	e.flag(s.exists, s.keyed, s.heir)
	for i := range s.lives {
		l := &s.lives[i]
		if !l.mayBeBarred(s.t) {
			l.barred, l.mayBar = 0, 0
		}
		if l.lateIn(l.window(s.t)+1) == 0 {
			l.late, l.lateUntil = 0, 0
		}
		e.text(l.Metric, l.Kind)
		e.add(l.Amount, l.Per, int64(l.serial), l.barred, l.mayBar, l.lo, l.hi,
			l.late, l.lateUntil)
	}
	for _, r := range s.removed {
		e.text(r.metric)
		e.add(r.first, r.last)
	}
	for i := range s.sessions {
		ss := &s.sessions[i]
		ss.touched -= ss.touched % touchedEvery
		e.add(int64(ss.id), int64(ss.seq), ss.touched)
		e.flag(ss.keyed, ss.closed)
		if slices.ContainsFunc(ss.held, func(h held) bool { return !s.returnable(h) }) {
			ss.held = slices.DeleteFunc(slices.Clone(ss.held), func(h held) bool {
				return !s.returnable(h)
			})
		}
		e.add(int64(len(ss.held)))
		for _, h := range ss.held {
			e.add(int64(h.lease), int64(h.life), h.window, h.amount, h.returned, h.until)
			e.flag(h.kept)
		}
	}
	for _, c := range s.lost {
		e.add(int64(c.number))
	}
	s.id = string(e.b)
	h := fnv.New64a()
	h.Write(e.b)
	s.hash = h.Sum64()
	return s
}

type encoder struct{ b []byte }

func (e *encoder) add(ns ...int64) {
	for _, n := range ns {
		e.b = binary.AppendVarint(e.b, n)
	}
}

func (e *encoder) flag(fs ...bool) {
	for _, f := range fs {
		if f {
			e.b = append(e.b, 1)
		} else {
			e.b = append(e.b, 0)
		}
	}
}

func (e *encoder) text(ss ...string) {
	for _, s := range ss {
		e.add(int64(len(s)))
		e.b = append(e.b, s...)
	}
}

// compare puts states into an order in which those that differ by their changes are neighbours, the
// most changes and the lowest revisions first.
func (s *state) compare(o *state) int {
	return cmp.Or(cmp.Compare(s.hash, o.hash), cmp.Compare(s.id, o.id),
		cmp.Compare(len(o.changes), len(s.changes)), cmp.Compare(s.least, o.least),
		slices.CompareFunc(s.changes, o.changes, byNumber))
}

// covers reports whether all that can become of o can become of s, since they are the same but for
// changes that may never have an effect.
func (s *state) covers(o *state) bool {
	return s.hash == o.hash && s.id == o.id && s.least <= o.least &&
		!slices.ContainsFunc(o.changes, func(c *command) bool { return !slices.Contains(s.changes, c) })
}
