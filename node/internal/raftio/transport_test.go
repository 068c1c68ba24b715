package raftio

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"
)

// TestEntriesSurviveEncoding: in-memory transports share entries between servers; TCP encodes them.
func TestEntriesSurviveEncoding(t *testing.T) {
	follower, _ := newTestTransport(t, "theirs")
	leader, _ := newTestTransport(t, "ours")
	sent := &raft.AppendEntriesRequest{Term: 3, PrevLogTerm: probeMarker, Entries: []*raft.Log{
		{Index: 1 << 40, Term: 3, Type: raft.LogNoop},
		// Larger than the transport's buffers, and not valid UTF-8.
		{Index: 1<<40 + 1, Term: 3, Data: bytes.Repeat([]byte{0, 0xff, 0xc1}, 1<<17)},
	}}
	done := make(chan error, 1)
	go func() {
		done <- leader.AppendEntries("n1", follower.LocalAddr(), sent, &raft.AppendEntriesResponse{})
	}()
	rpc := <-follower.Consumer()
	rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	got := rpc.Command.(*raft.AppendEntriesRequest)
	if !isDiskProbe(got) || len(got.Entries) != len(sent.Entries) {
		t.Fatalf("got PrevLogTerm %d and %d entries", got.PrevLogTerm, len(got.Entries))
	}
	for i, want := range sent.Entries {
		if e := got.Entries[i]; e.Index != want.Index || e.Term != want.Term || e.Type != want.Type ||
			!bytes.Equal(e.Data, want.Data) {
			t.Errorf("entry %d changed", i)
		}
	}
}

// TestBrokenPipelineAcknowledgesNothing: a TCP pipeline delivers failed requests as responses, and
// Raft does not look at their error. Such a response must not read as a success.
func TestBrokenPipelineAcknowledgesNothing(t *testing.T) {
	follower, _ := newTestTransport(t, "theirs")
	leader, _ := newTestTransport(t, "ours")
	pipeline, err := leader.AppendEntriesPipeline("n1", follower.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer pipeline.Close()
	request := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 1, Term: 1}}}
	if _, err := pipeline.AppendEntries(request, &raft.AppendEntriesResponse{}); err != nil {
		t.Fatal(err)
	}
	<-follower.Consumer()
	if err := follower.Close(); err != nil {
		t.Fatal(err)
	}
	if f := <-pipeline.Consumer(); f.Error() == nil || f.Response().Success {
		t.Errorf("got %+v, %v", f.Response(), f.Error())
	}
}
