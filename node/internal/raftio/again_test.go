package raftio

import (
	"net"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/internal/nodeproc"
)

// TestVotesAfterARestart: a request for a vote was lost, and with it the election, when the
// connection that raft had kept was from before the voter's restart.
func TestVotesAfterARestart(t *testing.T) {
	candidate, _ := newTestTransport(t, "ours")
	port, err := nodeproc.Reserve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer port.Release() //nolint:errcheck // the test is over
	at := port.Address
	for life := range 3 {
		lis, err := net.Listen("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		voter := serveTestTransport(lis, Address{"theirs", at})
		done := make(chan struct{})
		go grant(voter.Consumer(), done)
		for range idleConns {
			var vote raft.RequestVoteResponse
			err := candidate.RequestVote("n1", raft.ServerAddress(at), new(raft.RequestVoteRequest), &vote)
			if err != nil || !vote.Granted {
				t.Errorf("life %d: got %t, %v", life, vote.Granted, err)
			}
			var would raft.RequestPreVoteResponse
			err = candidate.RequestPreVote("n1", raft.ServerAddress(at), new(raft.RequestPreVoteRequest),
				&would)
			if err != nil || !would.Granted {
				t.Errorf("life %d: pre-vote: got %t, %v", life, would.Granted, err)
			}
		}
		close(done)
		if err := voter.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// grant votes for everybody.
func grant(requests <-chan raft.RPC, done <-chan struct{}) {
	for {
		select {
		case rpc := <-requests:
			if _, pre := rpc.Command.(*raft.RequestPreVoteRequest); pre {
				rpc.Respond(&raft.RequestPreVoteResponse{Granted: true}, nil)
			} else {
				rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
			}
		case <-done:
			return
		}
	}
}
