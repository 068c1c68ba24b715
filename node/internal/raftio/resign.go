package raftio

import (
	"time"

	"github.com/hashicorp/raft"
)

// While the main loop is blocked on the disk, Raft's own state is out of date. The methods in this
// file report what the main loop will learn once it continues. None of them changes Raft's state.

// Resign gives up the leadership of a term without the main loop. The server sends nothing more as
// the leader of that term, so the followers elect another one, as after a partition. Once the main
// loop continues, it sees the later term or the expired leader lease, and steps down.
func (r *Raft) Resign(term uint64) { r.transport.resigned.Store(term) }

// State returns the server's role. A leader that has resigned is a follower.
func (r *Raft) State() raft.RaftState {
	state := r.Raft.State()
	if state == raft.Leader && r.transport.hasResigned(r.CurrentTerm()) {
		return raft.Follower
	}
	return state
}

// LeaderWithID returns the current leader, or empty strings if none is known.
func (r *Raft) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	t, term := r.transport, r.CurrentTerm()
	if h := t.inbox.heard.Load(); h != nil && h.term > term && time.Since(h.at) < t.inbox.timeout {
		return t.DecodePeer(h.address), h.id
	}
	address, id := r.Raft.LeaderWithID()
	if id == r.id && t.hasResigned(term) {
		return "", ""
	}
	return address, id
}

// LastContact returns when this server last heard from a leader. A heartbeat counts on arrival, so
// a follower does not mistake its own slow disk for a lost leader.
func (r *Raft) LastContact() time.Time {
	last := r.Raft.LastContact()
	if h := r.transport.inbox.heard.Load(); h != nil && h.at.After(last) {
		return h.at
	}
	return last
}
