package twin

import (
	"container/heap"
	"slices"
)

// A long window may have millions of leases and direct charges. Once its holder is finished with a
// lease, the model needs it for two things only: the log may still take credits back while the
// session lists it as returnable, and a limit that replaces its limit counts its charge. So a long
// trace is folded now and then: finished leases leave all tables but session.returnable, and their
// charges are summed by account and expiry. Every guard on a grant stays exact.

const (
	// minFold is the least number of new leases and ended sessions between two folds. A shorter trace
	// is never folded.
	minFold = 2048
	// foldRatio is how many kept leases a fold may scan for each new one. Frequent folds free the
	// events of finished leases sooner.
	foldRatio = 8
	// maxEndedSessions are remembered after a fold, beside those that have leases.
	maxEndedSessions = 4096
	// maxFoldedSpends bounds the admissions that a folded timed lease keeps for later reports.
	maxFoldedSpends = 4
)

// folding schedules the folds.
type folding struct {
	// added counts the new leases and ended sessions since the last fold, and kept what that left.
	added, kept int
	every       int  // minFold, except in tests
	begun       bool // there has been a fold
}

// foldedCharges are the charges of a session's folded leases on one account. The session can still
// shorten them, by a settlement.
type foldedCharges struct {
	limit *limit
	key   string
	expiries
}

// foldIfDue folds the model between two entries, at a constant cost for each new lease.
func (c *checker) foldIfDue() *Violation {
	f := &c.folding
	if f.added < max(f.every, f.kept/foldRatio) {
		return nil
	}
	f.added, f.kept, f.begun = 0, 0, true
	files := c.clientFiles()
	for _, w := range slices.Concat(c.closing, c.openWindows()) {
		w.leases = slices.DeleteFunc(w.leases, func(g *lease) bool {
			if !g.forgotten && g.isFinished(files) && c.isPast(g) {
				c.fold(g)
			}
			return g.forgotten
		})
		f.kept += len(w.leases)
	}
	c.closing = slices.DeleteFunc(c.closing, func(w *window) bool {
		if len(w.leases) == 0 {
			w.release()
		}
		return len(w.leases) == 0
	})
	c.expiring = slices.DeleteFunc(c.expiring, func(x timedLease) bool { return x.lease.forgotten })
	heap.Init(&c.expiring)
	return c.trimEnded()
}

// clientFiles says what the clients' files may still tell about a session that none has mentioned.
type clientFiles struct{ anyOpen, anyOpenWithGap bool }

func (c *checker) clientFiles() (files clientFiles) {
	for _, p := range c.processes {
		files.anyOpen = files.anyOpen || !p.eof
		files.anyOpenWithGap = files.anyOpenWithGap || !p.eof && p.gap
	}
	return files
}

// openWindows returns the windows that have had a grant and are not closed.
func (m *model) openWindows() []*window {
	open := slices.Clone(m.dying)
	for _, l := range m.inForce {
		if l.current != nil {
			open = append(open, l.current)
		}
	}
	return open
}

// isFinished reports whether no valid event of a client can use a lease any more.
func (g *lease) isFinished(files clientFiles) bool {
	s, p := g.session, g.session.process
	switch {
	case g.revived, g.slots != nil && g.slots.out > 0:
		return false
	case g.direct != nil && g.direct.released:
		return true
	case g.direct != nil && !s.over: // the log may refund or confirm it
		return false
	case g.state != leaseOffered:
		return g.doneWith()
	case p == nil && files.anyOpenWithGap, p != nil && p.gap && !p.eof: // it may have been accepted
		return false
	}
	// A holder accepts nothing after it has sent its next request, or closed its session.
	return g.direct == nil && g.seq < s.decided ||
		s.over && (p == nil && (s.closed || !files.anyOpen) || p != nil && p.eof)
}

// isPast reports whether all admissions on a lease precede the current entry. A client's file may
// have been read far ahead of the log.
func (m *model) isPast(g *lease) bool {
	if p := g.session.process; p != nil {
		if at, comparable := on(m.entry.now().after, p.clock); comparable && g.read >= at {
			return false
		}
	}
	now := m.now()
	return !slices.ContainsFunc(g.ahead, func(s spend) bool { return s.last >= now })
}

// fold forgets a finished lease before its window or its term is over.
func (m *model) fold(g *lease) {
	if g.timed != nil {
		g.timed.mergeSpent(maxFoldedSpends)
		for i := range g.timedTerm.last {
			l := &g.timedTerm.last[i]
			if _, comparable := on(m.entry.now().after, l.clock); !comparable {
				m.countIncomparable(l.since, m.entry.now())
			}
		}
	}
	if g.slots == nil && g.ends > m.T {
		x := g.foldedCharges()
		x.drop(m.T)
		for _, c := range g.charges() {
			if c.at > m.T {
				x.add(c.at, c.n)
			}
		}
	}
	a := g.account
	g.folded = true
	m.forget(g)
	g.account = a // for returns
}

// foldedCharges returns the sum that has the charges of a folded lease.
func (g *lease) foldedCharges() *expiries {
	s := g.session
	if g.direct != nil {
		return g.limit.foldedOf(g.key)
	}
	for _, f := range s.folded {
		if f.limit == g.limit && f.key == g.key {
			return &f.expiries
		}
	}
	s.folded = slices.DeleteFunc(s.folded, func(f *foldedCharges) bool {
		l := f.limit
		return l.gone && (l.retired == nil || l.retired.until < l.m.T)
	})
	s.folded = append(s.folded, &foldedCharges{limit: g.limit, key: g.key})
	return &s.folded[len(s.folded)-1].expiries
}

// foldedOf returns the folded charges of key that no session can shorten.
func (l *limit) foldedOf(key string) *expiries {
	x := l.folded[key]
	if x == nil {
		if l.folded == nil {
			l.folded = make(map[string]*expiries)
		}
		x = &expiries{}
		l.folded[key] = x
	}
	return x
}

// forgetFolded drops the folded charges that have expired, when the limit enters a window.
func (l *limit) forgetFolded() {
	for key, x := range l.folded {
		if x.drop(l.m.T); len(x.list) == 0 {
			delete(l.folded, key)
		}
	}
}

// settleFolded ends a session's folded charges of a limit just after the current entry.
func (m *model) settleFolded(s *session, serial uint64) {
	for _, f := range s.folded {
		if f.limit.serial != serial {
			continue
		}
		for _, c := range slices.Clone(f.list) {
			if c.at <= m.T+1 {
				continue
			}
			f.add(c.at, -c.n)
			f.add(m.T+1, c.n)
			if r := m.retired[serial]; r != nil {
				r.charge(f.key, c.at, -c.n)
				r.charge(f.key, m.T+1, c.n)
			}
		}
	}
}

// retireFolded charges the folded leases of a limit that retires.
func (m *model) retireFolded(r *retired) {
	charge := func(key string, x *expiries) {
		for _, c := range x.list {
			if c.at > m.T {
				r.charge(key, c.at, c.n)
				r.until = max(r.until, c.at)
			}
		}
	}
	for key, x := range r.folded {
		charge(key, x)
	}
	for _, s := range m.sessions {
		for _, f := range s.folded {
			if f.limit == r.limit {
				charge(f.key, &f.expiries)
			}
		}
	}
	r.folded = nil
}

// keepFolded hands the folded charges of a session that is being forgotten to their limits.
func (m *model) keepFolded(s *session) {
	for _, f := range s.folded {
		if f.drop(m.T); !f.limit.gone {
			for _, c := range f.list {
				f.limit.foldedOf(f.key).add(c.at, c.n)
			}
		}
	}
	s.folded = nil
}

// trimEnded forgets the oldest ended sessions before their horizon, if there are too many.
func (m *model) trimEnded() (v *Violation) {
	excess := len(m.ended) - maxEndedSessions
	m.ended = slices.DeleteFunc(m.ended, func(s *session) bool {
		if excess--; excess < 0 || v != nil || s.live > 0 || m.holdsParts(s) {
			return false
		}
		v = m.forgetSession(s)
		return true
	})
	m.folding.kept += len(m.ended)
	return v
}
