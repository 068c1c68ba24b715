package raftio

import (
	"testing"

	"github.com/hashicorp/raft"
)

// TestNothingIsKeptOfWhoHasLeft: a leader kept an idle connection, and its buffer, to each server
// that was ever removed, as long as it ran.
func TestNothingIsKeptOfWhoHasLeft(t *testing.T) {
	removed, _ := newTestTransport(t, "removed")
	member, _ := newTestTransport(t, "member")
	leader, _ := newTestTransport(t, "leader")
	for _, other := range []*timedTransport{removed, member} {
		done := make(chan struct{})
		defer close(done)
		go func() {
			for {
				select {
				case rpc := <-other.Consumer():
					rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
				case <-done:
					return
				}
			}
		}()
	}
	ask := func(of *timedTransport) {
		t.Helper()
		var got raft.RequestVoteResponse
		err := leader.RequestVote("", of.LocalAddr(), &raft.RequestVoteRequest{}, &got)
		if err != nil || !got.Granted {
			t.Fatalf("vote requested: got %t, %v", got.Granted, err)
		}
	}
	ask(removed)
	ask(member)
	err := leader.AppendEntries("", removed.LocalAddr(), &raft.AppendEntriesRequest{Term: 1},
		&raft.AppendEntriesResponse{}) // a heartbeat, on a connection of its own
	if err != nil {
		t.Fatal(err)
	}
	conns := leader.conns.(*Conns)
	members := []raft.Server{{ID: "n1", Address: member.LocalAddr()}}
	left := conns.left(members)
	if len(left) != 1 || left[removed.LocalAddr()] != 2 {
		t.Fatalf("connections to who has left: %v, want two", left)
	}
	conns.leave(leader, removed.LocalAddr())
	if left := conns.left(members); len(left) > 0 || len(conns.open) != 1 {
		t.Errorf("%v to who has left are open, and %d in all, want the member's", left,
			len(conns.open))
	}
	ask(removed) // raft has forgotten the broken connection: this one is new
	ask(member)
}
