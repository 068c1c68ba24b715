package twin

import "github.com/leased-io/leased/trace"

// A client's files that begin later than the nodes' lack the first events of some sessions and
// leases, which are then partial. A request that is missing was sent before the first file began,
// and that still limits how long its lease may be used.

// meet is called for the first event of a session in its process's files.
func (s *session) meet(p *process, e *trace.Event) {
	s.process = p
	if p.late && (e.Kind != trace.KindSend || e.Seq != 1 || e.Attempt != 1) {
		s.partial, s.line = true, nil
	}
}

// mayLackSend reports whether the attempt that e answers may be missing from the file.
func (s *session) mayLackSend(e *trace.Event) bool {
	return s.process.gap || s.partial && s.process.late && (s.sent == 0 || e.Seq == s.opening)
}

// mayPrecedeFile reports whether request seq, which has no recorded send, may have been sent before
// the file begins. It cannot if the file has a send or an acceptance of an earlier request. A child
// session's opening request is no such evidence, because it comes from the log.
func (s *session) mayPrecedeFile(seq uint64) bool {
	latest := max(s.sent, s.answered.seq)
	return s.partial && (latest == 0 || seq <= latest)
}

// mayLackAccept reports whether a lease of the session may have been accepted before its process's
// first file began.
func (s *session) mayLackAccept(id uint64) bool {
	return s.partial && s.process != nil && s.process.late && (s.firstLease == 0 || id < s.firstLease)
}

// mayLackDebt reports whether the event that states a session's debt may be missing. A file that
// has the session's first request may still lack it, because a holder can owe before it sends.
func (m *model) mayLackDebt(s *session, of debtor) bool {
	_, recorded := s.debts[of]
	p := s.process
	return p.gap || s.partial || p.late && !recorded && !m.openedAfterFileStart(s)
}

// openTime has lower bounds on when a session was opened. It is zero for a checkpoint's sessions.
type openTime struct {
	t int64 // cluster time
	// proposed is the leader's reading before it appended the entry, if hasProposal. wall is that
	// reading on the leader's wall clock, or 0.
	proposed    reading
	wall        int64
	hasProposal bool
}

// openTime returns the openTime of a session that the current entry opens.
func (m *model) openTime() openTime {
	n := &m.entry
	if n.proposal.Line == 0 {
		return openTime{t: m.T}
	}
	at := n.proposal.Event.At
	return openTime{m.T, reading{n.proposer.clock, at}, n.proposer.wallAt(at), true}
}

// openedAfterFileStart reports whether a session was provably opened after its process's first file
// began: by a response that the file has, by a shared clock, or by the wall clocks.
func (m *model) openedAfterFileStart(s *session) bool {
	p, opened := s.process, s.openTime
	if first := p.clientClock.firstResponse; first > 0 && opened.t > first {
		return true
	}
	if opened.hasProposal && opened.proposed.clock == p.clock {
		return opened.proposed.at-m.slack() > p.began
	}
	began := p.wallAt(p.began)
	return began != 0 && opened.wall != 0 && opened.wall-maxSkew > began
}

// precedesFile reports whether all that a holder did with a lease may precede its first file.
func (g *lease) precedesFile() bool {
	s := g.session
	if g.direct == nil {
		return g.state == leaseOffered && s.mayLackAccept(g.id)
	}
	first := s.batches.firstFloor
	return s.process.late && (first == 0 || g.direct.id.serial < first)
}

// mayLackBatches reports whether a session's earlier batches may be missing. A file that has the
// session's first request for a lease may still lack those.
func (s *session) mayLackBatches() bool { return s.partial || s.process.late }

// outlives reports whether a reading is too late for a lifetime that began before p's first file.
func (m *model) outlives(p *process, reading, life int64) bool {
	return reading-p.began-m.slack() >= life
}

// admitForgotten takes an admission on a lease that the model has forgotten, and that p accepted
// before its first file. The lease was no larger and no longer than any that the log has granted.
func (m *model) admitForgotten(p *process, u *priorUse, e *trace.Event) *Violation {
	switch {
	case p.gap:
	case u.used > m.maxGrant.amount:
		return refuse("Admit", "Credits", "%d credits of lease %d are admitted or given up; no lease "+
			"had more than %d", u.used, e.Lease, m.maxGrant.amount)
	case m.outlives(p, e.Last, m.maxGrant.life):
		return refuse("Admit", "Life", "lease %d was spent %d ns after its file began, without a "+
			"send; no lease lasted more than %d", e.Lease, e.Last-p.began, m.maxGrant.life)
	}
	m.notePrior(p, e.Last, e.N)
	return nil
}
