package twin

import (
	"maps"

	"github.com/leased-io/leased/trace"
)

// A process has one parent session for all keys of a budget. A key without a session sends its
// request under the parent, with a serial number, and the entry that decides the request opens a
// child session for it. Each serial opens at most one child, so the request is charged once (R8;
// Serials.v). The holder learns the child's id from the response, and records the send only then.

// serials is the deduplication state of a parent session.
type serials struct {
	floor    uint64            // no request below it may open a child
	children map[uint64]uint64 // by serial
	pruneAt  int               // the size of children at which those below the floor are deleted
}

// minPrune is the least number of serials that are worth a scan.
const minPrune = 64

// openChild checks that an opening request has opened no child before, and remembers its serial.
func (m *model) openChild(s *session, e *trace.Event) *Violation {
	p := m.sessions[e.ParentSession]
	switch {
	case p == nil || p.over || p.serials == nil || p.owner.budget != e.Budget:
		return refuse("OpenChild", "Parent", "session %d is opened under session %d, which is not an "+
			"open parent session of budget %s", s.id, e.ParentSession, e.Budget)
	case e.IsParent || e.Until != 0 || e.Limit != 0 || e.Serial == 0 || e.Seq == 0:
		return refuse("OpenChild", "Request", "child session %d must be opened by a request with a "+
			"serial and a sequence number, and for nothing else", s.id)
	}
	known := p.serials
	switch first := known.children[e.Serial]; {
	case first != 0:
		return refuse("OpenChild", "Once", "request %d under session %d opens session %d, and has "+
			"already opened session %d", e.Serial, p.id, s.id, first)
	case e.Serial < known.floor || e.Floor < known.floor:
		return refuse("OpenChild", "Floor", "request %d under session %d is decided, with floor %d; "+
			"the floor was already %d", e.Serial, p.id, e.Floor, known.floor)
	}
	known.add(e.Serial, e.Floor, s.id)
	s.opening, s.decided = e.Seq, e.Seq-1
	m.counts.step(opensChild)
	return nil
}

func (k *serials) add(serial, floor, child uint64) {
	k.floor, k.children[serial] = floor, child
	if len(k.children) >= k.pruneAt {
		maps.DeleteFunc(k.children, func(serial, _ uint64) bool { return serial < floor })
		k.pruneAt = max(minPrune, 2*len(k.children))
	}
}

// mayAdopt is the guard of a child session's first send, which must be of the opening request.
func (s *session) mayAdopt(e *trace.Event) *Violation {
	if e.Seq != s.opening {
		return refuse("Send", "Opening", "the first send of child session %d is of request %d; request "+
			"%d opened it", s.id, e.Seq, s.opening)
	}
	return nil
}

// isOpening reports whether seq is the request that opened a child session. Its sends are recorded
// after it was decided, and attempts that got no response are not recorded at all.
func (s *session) isOpening(seq uint64) bool { return s.opening > 0 && seq == s.opening }
