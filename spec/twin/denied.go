package twin

import "slices"

// The leader may deny a request without writing it to the log. Another copy of that request can
// still reach the log and be granted, after its holder has gone on to the next one. Nobody accepts
// those leases, so their credits are lost but no bound is affected. A holder records each denial,
// which distinguishes this case from a holder that abandons a request without any response.

// unloggedDenials is the cluster version from which the leader denies requests outside the log.
const unloggedDenials = 7

// maxDeniedRanges bounds session.denied. Beyond it, the two oldest ranges are merged.
const maxDeniedRanges = 1024

// seqRange is the requests from..to of a session.
type seqRange struct{ from, to uint64 }

// denied is a holder that closes its request because an attempt was denied (R9).
func (m *model) denied(p *process, at *Located) *Violation {
	e := &at.Event
	s, v := m.speaker("Denied", p, at)
	if v != nil {
		return v
	}
	m.counts.step(closesDenied)
	switch {
	case s == nil: // it ended long ago
		return nil
	case e.Seq < s.sent || s.answered.seq == e.Seq || s.silent == e.Seq:
		return refuse("Denied", "Closes", "request %d of session %d is closed by a denial, and was "+
			"closed before", e.Seq, s.id)
	case !s.made(e) && !s.mayLackSend(e):
		return refuse("Denied", "Sent",
			"attempt %d of request %d of session %d is denied, and was not sent", e.Attempt, e.Seq, s.id)
	}
	s.silent = e.Seq
	s.noteDenied(e.Seq)
	if s.made(e) {
		s.lastDenied = deniedRequest{s.attempts[e.Attempt%maxAttempts].at, e.At}
	}
	return nil
}

// noteDenied remembers a denied request until the log has decided it or a later one.
func (s *session) noteDenied(seq uint64) {
	for len(s.denied) > 0 && s.denied[0].to < s.decided {
		s.denied = s.denied[1:]
	}
	if n := len(s.denied); n > 0 && s.denied[n-1].to+1 == seq {
		s.denied[n-1].to = seq
		return
	}
	if s.denied = append(s.denied, seqRange{seq, seq}); len(s.denied) > maxDeniedRanges {
		s.denied[1].from = s.denied[0].from
		s.denied = s.denied[1:]
	}
}

// mayHaveLeft reports whether a holder may have gone on from a granted request without accepting a
// lease. Older holders do not record denials, so any of their requests may have been denied.
func (m *model) mayHaveLeft(s *session, seq uint64) bool {
	if s.homeless || s.partial && seq < s.opening {
		return true
	}
	hasSeq := func(r seqRange) bool { return r.from <= seq && seq <= r.to }
	return m.version >= unloggedDenials &&
		(!s.recordsDenials || slices.ContainsFunc(s.denied, hasSeq))
}
