package linear

import "slices"

// decide does what out says, and reports whether the coordinator could have decided so. The
// returns of the request were taken.
func (s *state) decide(c *command, ss *session, out *Output) bool {
	if out.Answer == Changed {
		if !s.learn(out.Revision) || c.Revision == s.revision ||
			!slices.Equal(out.Limits, s.limits()) {
			return false
		}
		s.closes(c, ss)
		return true
	}
	if !s.learn(c.Revision) || out.Revision != c.Revision || !s.sane(c, out) {
		return false
	}
	ok := false
	switch out.Answer {
	case TooLarge:
		ask := c.ask(out.Limit)
		ok = ask != nil && ask.Need > s.lives[out.Limit].Amount
	case Denied:
		ok = s.denied(c, out.Denial)
	case Granted:
		ok = s.granted(c, ss, out)
	}
	if ok {
		s.closes(c, ss)
	}
	return ok
}

// sane reports whether every limit that is named is there.
func (s *state) sane(c *command, out *Output) bool {
	n := len(s.lives)
	ok := out.Limit < n && (out.Answer != Denied || out.Denial != nil)
	for _, a := range c.Asks {
		ok = ok && a.Limit < n
	}
	for _, g := range out.Grants {
		ok = ok && g.Limit < n
	}
	return ok && (out.Denial == nil || c.ask(out.Denial.Limit) != nil)
}

func (c *command) ask(limit int) *Ask {
	for i := range c.Asks {
		if c.Asks[i].Limit == limit {
			return &c.Asks[i]
		}
	}
	return nil
}

// charged reports whether n credits can be charged to limit i now, and notes that it is so many.
func (s *state) charged(i int, n int64) bool {
	l := &s.lives[i]
	less, more := s.unsure(i)
	if s.bears(i, s.t) {
		return n >= l.lo-less
	}
	if n < l.lo-less || n > l.hi+more {
		return false
	}
	if n > l.hi { // by lost requests; if there is only one, it had its effect
		asked := func(c *command) bool { return c.wants(i) > 0 && s.decides(c) }
		at := slices.IndexFunc(s.lost, asked)
		if !slices.ContainsFunc(s.lost[at+1:], asked) {
			s.settles(s.lost[at])
		}
	}
	l.lo, l.hi = n, n
	return true
}

// left reports whether n credits can be left of limit i now. A limit that was lowered below what
// is charged leaves nothing.
func (s *state) left(i int, n int64) bool {
	l := &s.lives[i]
	if n > 0 {
		return s.grants(i) && s.charged(i, l.Amount-n)
	}
	if l.mayBeBarred(s.t) {
		return n == 0
	}
	_, more := s.unsure(i)
	l.lo = max(l.lo, l.Amount-more)
	return n == 0 && l.lo <= l.hi
}

// denied reports whether less than needed can be left of the limit that d names; or nothing of
// any, if nothing is needed.
func (s *state) denied(c *command, d *Denial) bool {
	if need := c.ask(d.Limit).Need; need > 0 {
		return d.Left < need && s.left(d.Limit, d.Left)
	}
	for _, a := range c.Asks {
		if a.Need > 0 || !s.left(a.Limit, 0) {
			return false
		}
	}
	return d.Left == 0
}

// granted charges what was granted, and reports whether there can have been so much.
func (s *state) granted(c *command, ss *session, out *Output) bool {
	if len(out.Grants) > 0 && s.lastLease != c.before {
		return false
	}
	told := 0
	spared := false
	for _, a := range c.Asks {
		l := &s.lives[a.Limit]
		if told == len(out.Grants) || out.Grants[told].Limit != a.Limit {
			spared = true
			if a.Need > 0 || !c.queued && !s.left(a.Limit, 0) {
				return false
			}
			continue
		}
		g := out.Grants[told]
		told++
		less, _ := s.unsure(a.Limit)
		l.hi = min(l.hi, l.Amount-g.Amount+less)
		if g.Window != l.window(s.t) || !s.grants(a.Limit) || l.hi < l.lo ||
			g.Amount < max(1, a.Need) || g.Amount > a.Want || g.Lease <= s.lastLease {
			return false
		}
		l.lo, l.hi = l.lo+g.Amount, l.hi+g.Amount
		s.lastLease = g.Lease
		s.hold(ss, held{lease: g.Lease, life: l.serial, window: g.Window,
			amount: g.Amount})
	}
	if told < len(out.Grants) || told == 0 && len(c.Asks) > 0 {
		return false
	}
	return spared == (out.Denial != nil) && (!spared || out.Denial.Left == 0)
}

// hold adds a lease to those that its session may return.
func (s *state) hold(ss *session, h held) {
	kept := slices.DeleteFunc(slices.Clone(ss.held), func(h held) bool { return !s.returnable(h) })
	if len(kept) >= maxHeld {
		s.drops(kept[0])
		kept = slices.Delete(kept, 0, 1)
	}
	ss.held = append(kept, h)
}
