package linear

import (
	"cmp"
	"context"
	"slices"
)

// command is an Op as the model takes it: porcupine's input. Its output is porcupine's: an
// *Output, nil if the call was not answered.
type command struct {
	Input
	number int // of its operation in the history
	// before is the last number of a session, or of a lease, that was handed out before those that
	// the call was told: so the calls that hand them out have their effects in one order.
	before uint64
	// after is a request that was decided before this one; the zero request: none is.
	after request
	// earlier is how many operations were told earlier revisions, and earlier instants; -1: this one
	// was told none.
	earlier [2]int
	// until is the latest that cluster time can have been when the call had its effect, by the
	// answers to calls that began later.
	until int64
	// horizon is after the end of every window that an answer dates.
	horizon int64
	// claimed are the revisions that began by answered changes, and latest is the last that can have
	// been in force when the call had its effect.
	claimed []uint64
	latest  uint64
	// queued says that the leader may have withheld credits for waiters.
	queued bool
	// deadlines and gaplessSpans are those of the account's history.
	deadlines    []deadline
	gaplessSpans []span
	hasDeadline  bool
	// settled are the lost calls that can have no effect any more, of a Settle.
	settled []int
	// end, if it is set, notes the states after all operations before it; more: and wants others.
	end  *[]*state
	more bool
}

// step returns the states that s can have become by c, if its client was told out.
func step(ctx context.Context, s *state, c *command, out *Output) []*state {
	if out == nil {
		n := s.clone()
		n.openChild(c)
		n.lose(c)
		return []*state{n.seal()}
	}
	ss := s.session(c.after.session)
	if c.earlier[0] > s.told[0] || c.earlier[1] > s.told[1] || ss != nil && ss.seq < c.after.seq {
		return nil
	}
	var all []*state
	for _, before := range s.changed(ctx, c, out) {
		for _, n := range before.do(c, out) {
			if n.progress = n.progress.after(c); n.progress.overdue(c.deadlines, n.t) {
				continue
			}
			for i, earlier := range c.earlier {
				if earlier >= 0 {
					n.told[i]++
				}
			}
			all = append(all, n.seal())
		}
	}
	return all
}

// do returns the states that s becomes by c, if its client was told out; if out is nil, which is
// for changes of the budget alone, all those in which c had an effect. None of them is sealed.
func (s *state) do(c *command, out *Output) []*state {
	now := *s
	now.until, now.gaplessSpans = c.until, c.gaplessSpans
	s = &now
	s.openChild(c)
	switch c.Kind {
	case OpenSession:
		return s.open(c, out)
	case Acquire:
		return s.acquire(c, out)
	case GiveBack:
		return s.giveBack(c, out)
	case PutBudget:
		return s.put(c, out)
	case GetBudget:
		return s.get(c, out)
	case DeleteBudget:
		return s.drop(c, out)
	case TakeOver:
		n := s.clone()
		n.heir, n.restored = true, c.At
		return one(n, true)
	case settle:
		n := s.clone()
		for _, lost := range s.lost {
			if slices.Contains(c.settled, lost.number) {
				n.settles(lost)
			}
		}
		n.changes = slices.DeleteFunc(n.changes, func(lost *command) bool {
			return slices.Contains(c.settled, lost.number)
		})
		return one(n, true)
	}
	return nil
}

// one returns s in a list, or none.
func one(s *state, ok bool) []*state {
	if !ok {
		return nil
	}
	return []*state{s}
}

// open starts a session.
func (s *state) open(c *command, out *Output) []*state {
	switch {
	case out.Answer == NoBudget:
		return one(s.clone(), !s.exists)
	case out.Answer != Done || !s.exists || s.keyed != (c.Key != "") ||
		s.lastSession != c.before || !slices.Equal(out.Limits, s.limits()):
		return nil
	}
	n := s.clone()
	ok := n.learn(out.Revision)
	n.lastSession = out.Session
	n.sessions = append(n.sessions, session{id: out.Session, keyed: c.Key != "", touched: n.t})
	return one(n, ok)
}

func (s *state) limits() []Limit {
	var all []Limit
	for _, l := range s.lives {
		all = append(all, l.Limit)
	}
	return all
}

// get reads. Its instant is a reading of the clock, not before the last command's, and moves
// nothing: a window that was read is not yet rolled into.
func (s *state) get(c *command, out *Output) []*state {
	switch {
	case out.Answer == NoBudget:
		return one(s.clone(), !s.exists)
	case out.Answer != Done || !s.exists || s.keyed != out.Keyed ||
		len(out.Usage) != len(s.lives) || !slices.Equal(out.Limits, s.limits()):
		return nil
	}
	n := s.clone()
	ok, later := n.learn(out.Revision), false
	for i, u := range out.Usage {
		l := &n.lives[i]
		now := l.end(u.Window) - u.EndsIn
		first := n.lives[0].end(out.Usage[0].Window) - out.Usage[0].EndsIn
		switch {
		case now < n.t || now != first || l.window(now) != u.Window:
			ok = false
		case u.Window == l.window(n.t):
			ok = ok && (u.Used <= l.hi || !n.gapless(i)) && n.charged(i, u.Used)
		default:
			_, more := s.unsure(i)
			ok = ok && (u.Used <= more+l.lateIn(u.Window) || s.bears(i, now))
			later = true
		}
	}
	if later { // what was charged to that window is told again
		n.lost = slices.Clone(s.lost)
	}
	return one(n, ok)
}

// put creates a budget or replaces its limits.
func (s *state) put(c *command, out *Output) []*state {
	same := s.exists && s.keyed == c.Keyed && slices.Equal(s.limits(), c.Limits)
	if out != nil {
		if out.Answer != Done || out.Created == s.exists || out.Changed == same {
			return nil
		}
	}
	if same {
		n := s.clone()
		return one(n, out != nil && n.learn(out.Revision))
	}
	n := s.clone()
	n.replace(c)
	return one(n, out == nil || n.learn(out.Revision))
}

func (l life) same(m Limit) bool {
	return l.Metric == m.Metric && l.Kind == m.Kind && l.Per == m.Per
}

// replace puts the limits of c in force.
func (s *state) replace(c *command) {
	s.revise()
	old := s.lives
	s.lives = make([]life, len(c.Limits))
	for _, l := range old {
		i := slices.IndexFunc(c.Limits, l.same)
		if i >= 0 && s.keyed == c.Keyed {
			s.lives[i] = l
		} else {
			s.remove(&l, c)
		}
	}
	for i, want := range c.Limits {
		if s.lives[i].serial > 0 {
			s.lives[i].Amount = want.Amount
			continue
		}
		l := life{Limit: want}
		for _, other := range s.lives {
			l.serial = max(l.serial, other.serial)
		}
		l.serial++
		before := s.leased(want.Metric)
		if l.mayBar = before.last; c.until < before.first && !s.corrects {
			l.barred = before.first
		}
		if s.heir { // leases of the lost cluster are over a period later
			l.barred = max(l.barred, s.restored+want.Per)
			l.mayBar = max(l.mayBar, l.barred)
		}
		s.lives[i] = l
	}
	s.exists, s.keyed = true, c.Keyed
}

// revise ends the budget's revision. The next one is not known yet.
func (s *state) revise() {
	for _, lost := range s.lost {
		s.charges(lost)
	}
	s.revision = 0
}

// leased returns until when leases of removed limits of a metric may be spent.
func (s *state) leased(metric string) tombstone {
	for _, r := range s.removed {
		if r.metric == metric {
			return r
		}
	}
	return tombstone{metric: metric}
}

// remove leaves a tombstone for a limit that c ends, and forgets its leases.
func (s *state) remove(l *life, c *command) {
	r := s.leased(l.Metric)
	r.first = max(r.first, l.end(l.window(s.t)))
	r.last = max(r.last, r.first, l.end(l.window(min(c.until, c.horizon))))
	if s.corrects && l.mayBar > 0 { // it passes on what it inherited, for as long as it counts that
		r.last = max(r.last, l.end(l.window(l.mayBar-1)))
	}
	s.removed = slices.DeleteFunc(s.removed, func(r tombstone) bool { return r.metric == l.Metric })
	s.removed = append(s.removed, r)
	slices.SortFunc(s.removed, func(a, b tombstone) int { return cmp.Compare(a.metric, b.metric) })
	for i := range s.sessions {
		ss := &s.sessions[i]
		ss.held = slices.Clone(ss.held)
		for j := range ss.held {
			if h := &ss.held[j]; h.life == l.serial {
				h.life, h.until = 0, l.end(h.window)
			}
		}
		if !s.corrects {
			ss.held = slices.DeleteFunc(ss.held, func(h held) bool { return h.life == 0 })
		}
	}
}

// drop removes the budget. Its sessions stay.
func (s *state) drop(c *command, out *Output) []*state {
	switch {
	case out != nil && out.Answer == NoBudget:
		return one(s.clone(), !s.exists)
	case out != nil && out.Answer != Done, !s.exists:
		return nil
	}
	n := s.clone()
	n.revise()
	for i := range n.lives {
		n.remove(&n.lives[i], c)
	}
	n.lives, n.exists = nil, false
	return one(n, true)
}
