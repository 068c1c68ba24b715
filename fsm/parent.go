package fsm

import "slices"

// A parent session stands for all keys of a budget in one process, and holds no credits. Its client
// sends batches of direct decisions under it (decide.go). Clients of earlier releases open child
// sessions under it instead (child.go).

// family is the state that only a parent session has.
type family struct {
	// Floor is the lowest serial that may still open a child. It only grows.
	Floor uint64 `cbor:"1,keyasint"`
	// Closed has the serials from Floor on whose children have ended, in order: at most
	// maxClosedSerials.
	Closed []uint64 `cbor:"2,keyasint,omitempty"`
	// Template is the key template that the process was told. The parent ends if it changes.
	Template string `cbor:"3,keyasint,omitempty"`
}

func (f *family) clone() *family {
	if f == nil {
		return nil
	}
	return &family{f.Floor, slices.Clone(f.Closed), f.Template}
}

// openParent starts a parent session.
func (s *State) openParent(c *OpenSession) Result {
	p := s.budgets[c.Budget]
	switch {
	case p == nil:
		return Result{Code: CodeUnknownBudget}
	case !p.Keyed:
		return Result{Code: CodeKeyNotAllowed, Detail: "parent: is set, and the budget has no keys"}
	}
	if refused := s.refuseSession(c.Client); refused.Code != 0 {
		return refused
	}
	s.last.Session++
	ss := &session{ID: s.last.Session, Budget: c.Budget, Priority: c.Priority, Client: c.Client,
		Owner: c.Owner, Source: c.Source, Touched: s.t, Family: &family{Template: p.Template}}
	s.addSession(ss)
	at := scope{hierarchy: p.hierarchy}
	s.emitSession(ss, &at, 0)
	res := s.limitsResult(CodeDone, &at)
	res.Session, res.Template = ss.ID, p.Template
	return res
}

// refreshParent answers an opening request without a key: it tells the process whether the limits
// for all keys have changed since a revision.
func (s *State) refreshParent(all *scope, revision uint64) Result {
	switch {
	case all.hierarchy == nil:
		return Result{Code: CodeUnknownBudget}
	case !all.isCurrentForNewKey(revision):
		return s.changedResult(all)
	}
	return Result{Code: CodeDone, Revision: all.revision}
}
