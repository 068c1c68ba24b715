package linear

import "slices"

// opening identifies a request of a key that has no session.
type opening struct{ parent, serial uint64 }

// unnamed is the first of the ids that stand for child sessions which no response has named.
const unnamed = 1 << 62

// withoutParents turns each opening request into the first request of its child session, and
// removes the operations on parent sessions, which charge nothing.
func withoutParents(h History) History {
	budgets := map[uint64]string{} // by parent session
	children := map[opening]uint64{}
	for i, op := range h {
		in, id := op.Input, opening{op.Input.Parent, op.Input.Serial}
		switch out := op.Output; {
		case in.Kind == OpenSession && out != nil && out.Parent:
			budgets[out.Session] = in.Budget
		case in.Parent == 0:
		case out != nil && out.Session != 0:
			children[id] = out.Session
		case out == nil && children[id] == 0 && len(in.Asks) > 0: // it may have opened one
			children[id] = unnamed + uint64(i)
		}
	}
	all := make(History, 0, len(h))
	for _, op := range h {
		in := &op.Input
		if child := children[opening{in.Parent, in.Serial}]; child != 0 {
			in.Session, in.Budget, in.Opens = child, budgets[in.Parent], true
			in.Parent, in.Serial = 0, 0
			if op.Output != nil && len(op.Output.Grants) == 0 {
				op.Output, op.Return = nil, 0 // another attempt may still be granted
			}
		}
		if in.Parent == 0 && budgets[in.Session] == "" && (op.Output == nil || !op.Output.Parent) {
			all = append(all, op)
		}
	}
	return all
}

// openChild adds the session that an opening request names. Any request of its process may close
// that session, also one of another key.
func (s *state) openChild(c *command) {
	if c.Opens && s.session(c.Session) == nil {
		s.sessions = append(slices.Clip(s.sessions),
			session{id: c.Session, keyed: c.Key != "", touched: s.t, closed: true})
	}
}
