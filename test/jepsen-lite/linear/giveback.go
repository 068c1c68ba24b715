package linear

import "slices"

// giveBack takes a session's returns, and closes it if told so.
func (s *state) giveBack(c *command, out *Output) []*state {
	ss := s.session(c.Session)
	switch {
	case out.Answer != Done || len(out.Taken) != len(c.Returns):
		return nil
	case !out.SessionKnown:
		return s.unknown(c)
	case ss == nil || !s.fits(ss):
		return nil
	}
	var all []*state
	for _, n := range s.ends(c) {
		if !n.take(n.session(c.Session), c.Returns, out.Taken) {
			continue
		}
		n.session(c.Session).touched = n.t
		if c.Close {
			n.forget(c.Session)
		}
		all = append(all, one(n, true)...)
	}
	return all
}

// unknown are the states in which c's session is not there: it was closed, was idle for long, or
// its key is not one of the budget.
func (s *state) unknown(c *command) []*state {
	ss := s.session(c.Session)
	if ss == nil {
		return one(s.clone(), true)
	}
	n := s.clone()
	if t := max(s.t, ss.touched+sessionIdle); s.fits(ss) && !ss.closed {
		if t > c.until {
			return nil
		}
		n = s.at(t)
	}
	n.forget(c.Session)
	return one(n, true)
}

// ends are the states that s can have become by its next command, as far as c's returns tell
// them apart: at once, and when the window of one of its leases is over.
func (s *state) ends(c *command) []*state {
	all := []*state{s.clone()}
	var ends []int64
	for _, h := range s.session(c.Session).held {
		named := slices.ContainsFunc(c.Returns, func(r Return) bool { return r.Lease == h.lease })
		if l := s.life(h.life); named && l != nil && l.end(h.window) > s.t {
			ends = append(ends, l.end(h.window))
		}
	}
	slices.Sort(ends)
	for _, end := range slices.Compact(ends) {
		if end <= c.until {
			all = append(all, s.at(end))
		}
	}
	return all
}

// take takes back what each return gives, all of it or nothing, and each credit once: while cluster
// time is in its window. It reports whether this can come to what was told; nil: nobody was.
func (s *state) take(ss *session, returns []Return, told []int64) bool {
	for i, r := range returns {
		taken, before := int64(0), int64(0)
		at := slices.IndexFunc(ss.held, func(h held) bool { return h.lease == r.Lease })
		if at >= 0 && ss.held[at].until > 0 {
			if told != nil && told[i] != 0 && !s.takeOfRemoved(ss, at, r, told[i]) {
				return false
			}
			continue
		}
		if at >= 0 && s.returnable(ss.held[at]) {
			h := ss.held[at]
			before = h.returned
			if r.Window == h.window && r.Amount >= 1 && r.Amount <= h.amount-s.keeps(r) {
				taken = r.Amount
			}
		}
		if told != nil && told[i] != taken {
			if told[i] != 0 || before == 0 {
				return false
			}
			taken = 0 // a lost call has given it back
		}
		if taken == 0 && (told == nil || before == 0) {
			continue
		}
		h := ss.held[at]
		l := s.life(h.life)
		if h.kept {
			l.lo = max(0, l.lo-min(taken+before, h.amount))
		} else {
			l.lo = max(0, l.lo-max(taken, before))
		}
		if taken > 0 && before == 0 {
			l.hi = max(0, l.hi-taken)
		}
		ss.held = slices.Clone(ss.held)
		if h.amount, h.returned = s.keeps(r), 0; h.amount > 0 {
			ss.held[at] = h
		} else {
			ss.held = slices.Delete(ss.held, at, at+1)
		}
	}
	return true
}

// takeOfRemoved takes a return that was acknowledged with told credits, of the lease ss.held[at]
// whose limit was removed. It reports whether the lease had as many left.
func (s *state) takeOfRemoved(ss *session, at int, r Return, told int64) bool {
	h := ss.held[at]
	if told != r.Amount || told > h.amount-s.keeps(r) {
		return false
	}
	ss.held = slices.Clone(ss.held)
	ss.held[at].amount = s.keeps(r)
	return true
}

// keeps returns how much of a lease a return leaves for later ones.
func (s *state) keeps(r Return) int64 {
	if !s.corrects { // the rules are older
		return 0
	}
	return max(0, r.Keep)
}

func (s *state) returnable(h held) bool {
	if h.until > 0 {
		return s.t < h.until
	}
	l := s.life(h.life)
	return l != nil && l.window(s.t) == h.window
}
