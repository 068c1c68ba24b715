package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leased-io/leased/lease"
)

// This file has the child sessions of cluster version 7. No client since release 0.5.0 opens one,
// but logs contain them. So its behaviour is frozen: new features go into decide.go. The leader
// proposes every opening request unchanged, and neither queues it nor recalls leases for it.
//
// A key without a session sends an opening request: an Acquire with lease.Request.Open. One command
// decides it and, if the key is granted credits or waits for them, opens a child session. From then
// on the child is an ordinary session.
//
// The parent session deduplicates opening requests by their serial numbers (R8): a serial that has
// opened a child is in State.childSessions while the child exists, then in family.Closed, and
// finally below family.Floor. So no serial opens two children. A request that opened no child was
// charged nothing, and a copy of it is decided anew.

// acquireForKey decides an opening request.
func (s *State) acquireForKey(r *lease.Request) Result {
	o := r.Open
	parent, all := s.session(o.Parent)
	if parent == nil || parent.Family == nil {
		return Result{Code: CodeUnknownSession}
	}
	parent = s.touch(parent)
	parent.Family.raiseFloor(o.Floor)
	s.closeChildren(parent, o.Close) // before the capacity checks, so that a full table drains
	if !hasKey(o) {
		return s.refreshParent(&all, r.Revision)
	}
	if id := s.childSessions[parent.ID][o.Serial]; id != 0 {
		return s.retryOpening(id, r)
	}
	if parent.Family.isStale(o.Serial) {
		return Result{Code: CodeStale}
	}
	ss := parent.newChild(o)
	at, refused := s.resolve(ss)
	if refused.Code == 0 {
		refused = s.refuseOpening(ss, &at, r)
	}
	if refused.Code != 0 {
		return refused
	}
	res := s.decide(ss, &at, r)
	if res.Code == CodeFull {
		return res
	}
	res.Revision, res.Limits = at.revision, at.overriddenLimits()
	if ss.ID == 0 {
		s.uncountHolder(ss)
	} else {
		ss.Seq, ss.Decided = r.Seq, s.newDecision(&res)
	}
	res.Session = ss.ID
	s.addBalances(&res, &at)
	return res
}

// hasKey reports whether an opening request is of a key, and not of the parent itself.
func hasKey(o *lease.Open) bool { return o.Key != "" || len(o.Labels) > 0 }

// newChild returns a child session without an id. Until startChild, it is in no table.
func (ss *session) newChild(o *lease.Open) *session {
	child := &session{Budget: ss.Budget, Priority: ss.Priority, Client: ss.Client, Owner: ss.Owner,
		Touched: ss.Touched, Parent: ss.ID, Serial: o.Serial}
	child.setKey(o.Key, o.Labels)
	return child
}

// refuseOpening returns the result of an opening request that cannot be decided. Its code is 0 if
// the request can be.
func (s *State) refuseOpening(ss *session, at *scope, r *lease.Request) Result {
	if !at.isCurrentForNewKey(r.Revision) {
		return s.changedResult(at)
	}
	if p := at.invalidReason(r.Asks); p != "" {
		return Result{Code: CodeInvalid, Detail: p}
	}
	return s.refuseSession(ss.Client)
}

// startChild gives a child session its id, and adds it to the state.
func (s *State) startChild(ss *session, at *scope) {
	s.last.Session++
	ss.ID = s.last.Session
	s.addSession(ss)
	s.emitSession(ss, at, 0)
}

// retryOpening answers a copy of the request that opened a child (R8).
func (s *State) retryOpening(id lease.SessionID, r *lease.Request) Result {
	ss, at := s.session(id)
	if ss == nil || ss.Seq != r.Seq {
		return Result{Code: CodeStale}
	}
	var named session
	named.setKey(r.Open.Key, r.Open.Labels)
	if named.Key != ss.Key || !slices.Equal(named.Labels, ss.Labels) {
		return Result{Code: CodeInvalid, Detail: fmt.Sprintf(
			"open.serial: is %d, which another key has used; must be new for each request", ss.Serial)}
	}
	res := s.replay(ss, &at)
	res.Session = id
	return res
}

// closeChildren closes those of the sessions that are children of parent, and ignores the others.
func (s *State) closeChildren(parent *session, ids []lease.SessionID) {
	for _, id := range ids {
		if ss := s.sessions[id]; ss == nil || ss.Parent != parent.ID {
			continue
		}
		if ss := s.returningSession(id); ss != nil {
			s.closeSession(s.touch(ss))
		}
	}
}

// maxClosedSerials bounds family.Closed, at 8 KB. Beyond it the floor rises, so a request that this
// many later ones have overtaken is stale, and its sender repeats it under a new serial.
const maxClosedSerials = 1024

// raiseFloor forgets the serials below floor.
func (f *family) raiseFloor(floor uint64) {
	if floor > f.Floor {
		below, _ := slices.BinarySearch(f.Closed, floor)
		f.Floor, f.Closed = floor, slices.Delete(f.Closed, 0, below)
	}
}

// isStale reports whether a serial that has no child must not open one.
func (f *family) isStale(serial uint64) bool {
	_, closed := slices.BinarySearch(f.Closed, serial)
	return closed || serial < f.Floor
}

// markClosed records that the child of a serial, which is at least Floor, has ended.
func (f *family) markClosed(serial uint64) {
	i, _ := slices.BinarySearch(f.Closed, serial)
	f.Closed = slices.Insert(f.Closed, i, serial)
	if len(f.Closed) > maxClosedSerials {
		f.raiseFloor(f.Closed[0] + 1)
	}
}

// endChildren ends the children of a parent that is closed, as if they had expired: their leases
// stay charged in full. It ends at most maxExpired, and the rest expire.
func (s *State) endChildren(parent *session) {
	children := s.childSessions[parent.ID]
	serials := slices.Sorted(maps.Keys(children))
	for _, serial := range serials[:min(len(serials), s.bounds.expired)] {
		child := s.sessions[children[serial]]
		s.uncountHolder(child)
		s.endSession(child, false)
	}
}

// indexChild adds a child session to State.childSessions.
func (s *State) indexChild(ss *session) {
	children := s.childSessions[ss.Parent]
	if children == nil {
		children = map[uint64]lease.SessionID{}
		s.childSessions[ss.Parent] = children
	}
	children[ss.Serial] = ss.ID
}

// unindexChild reverses indexChild, and makes the child's serial stale.
func (s *State) unindexChild(ss *session) {
	children := s.childSessions[ss.Parent]
	if delete(children, ss.Serial); len(children) == 0 {
		delete(s.childSessions, ss.Parent)
	}
	if parent := s.sessions[ss.Parent]; parent != nil && ss.Serial >= parent.Family.Floor {
		s.writable(parent).Family.markClosed(ss.Serial)
	}
}

// childSessionsOK: parents hold nothing and remember a bounded number of serials, each serial has
// at most one child, and a child belongs to the client of its parent.
func childSessionsOK(s *State) error {
	unindexed := 0
	for _, children := range s.childSessions {
		unindexed -= len(children)
	}
	for id, ss := range s.sessions {
		switch {
		case ss.Family == nil && ss.Parent == 0 && ss.Serial == 0:
		case !s.version.has(featureChildSessions):
			return fmt.Errorf("session %d is a parent or a child at version %d", id, s.version)
		case ss.Family != nil:
			if !ss.isValidParent() {
				return fmt.Errorf("parent session %d is %+v with %+v", id, *ss, *ss.Family)
			}
		case !s.isValidChild(ss):
			return fmt.Errorf("session %d is no valid child %d of session %d", id, ss.Serial, ss.Parent)
		default:
			unindexed++
		}
	}
	if unindexed != 0 {
		return fmt.Errorf("the index of child sessions is off by %d", unindexed)
	}
	return nil
}

func (ss *session) isValidParent() bool {
	f := ss.Family
	for i, serial := range f.Closed {
		if serial < f.Floor || i > 0 && serial <= f.Closed[i-1] {
			return false
		}
	}
	return len(f.Closed) <= maxClosedSerials && ss.Parent == 0 && ss.Serial == 0 && ss.Seq == 0 &&
		ss.Key == "" && len(ss.Labels)+len(ss.Asked)+len(ss.Leases) == 0
}

func (s *State) isValidChild(ss *session) bool {
	if ss.Parent == 0 || ss.Parent >= ss.ID || s.childSessions[ss.Parent][ss.Serial] != ss.ID {
		return false
	}
	parent := s.sessions[ss.Parent]
	return parent == nil || parent.Family != nil && parent.Budget == ss.Budget &&
		parent.Client == ss.Client && parent.Owner == ss.Owner &&
		!slices.Contains(parent.Family.Closed, ss.Serial)
}
