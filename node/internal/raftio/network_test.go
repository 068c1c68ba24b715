package raftio

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestPipelineThatNobodyReads: a pipeline whose answers nobody reads fails in the end, and does not
// block its sender.
func TestPipelineThatNobodyReads(t *testing.T) {
	follower, _ := newTestTransport(t, "theirs")
	leader, _ := newTestTransport(t, "ours")
	leader.timeout = 10 * time.Millisecond
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			select {
			case rpc := <-follower.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			case <-done:
				return
			}
		}
	}()
	pipeline, err := leader.AppendEntriesPipeline("n1", follower.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for err == nil {
			_, err = pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: 1},
				new(raft.AppendEntriesResponse))
		}
	}()
	select {
	case <-ended:
	case <-time.After(socketTimeout):
		t.Fatal("the sender waits for room in a pipeline that nobody reads")
	}
}
