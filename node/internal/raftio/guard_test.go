package raftio

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// termLog records the terms that are stored, and holds up the write of one of them.
type termLog struct {
	*raft.InmemStore
	held             uint64
	writing, release chan struct{}

	mu    sync.Mutex
	terms []uint64
}

func (l *termLog) SetUint64(key []byte, term uint64) error {
	if string(key) == "CurrentTerm" {
		if term == l.held {
			close(l.writing)
			<-l.release
		}
		l.mu.Lock()
		l.terms = append(l.terms, term)
		l.mu.Unlock()
	}
	return l.InmemStore.SetUint64(key, term)
}

// TestTermNeverDecreases: over TCP, a heartbeat of term 1 that arrived while a vote request of term
// 2 was being stored took the fast path, and set the term back to 1 after the vote.
func TestTermNeverDecreases(t *testing.T) {
	network, _ := newTestTransport(t, "voter")
	peer, _ := newTestTransport(t, "peer")
	disk := &termLog{InmemStore: raft.NewInmemStore(), held: 2,
		writing: make(chan struct{}), release: make(chan struct{})}
	store := NewDurable(disk, disk)
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "voter", hclog.NewNullLogger()
	r, err := NewRaft(config, make(stuckFSM), store, store, raft.NewInmemSnapshotStore(), network)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Shutdown().Error() }()
	header := raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("peer"), Addr: []byte(peer.LocalAddr()),
	}
	vote := func() {
		_ = peer.RequestVote("voter", network.LocalAddr(),
			&raft.RequestVoteRequest{RPCHeader: header, Term: 2}, &raft.RequestVoteResponse{})
	}
	var requests sync.WaitGroup
	requests.Go(vote)
	<-disk.writing
	acknowledged := make(chan struct{})
	requests.Go(func() {
		defer close(acknowledged)
		_ = peer.AppendEntries("voter", network.LocalAddr(),
			&raft.AppendEntriesRequest{RPCHeader: header, Term: 1}, &raft.AppendEntriesResponse{})
	})
	select {
	case <-acknowledged:
	case <-time.After(time.Second): // on the fast path it waits for the disk
	}
	close(disk.release)
	requests.Wait()
	if err := r.VerifyLeader().Error(); err == nil { // waits for the main loop
		t.Fatal("the voter leads")
	}
	disk.mu.Lock()
	terms := slices.Clone(disk.terms)
	disk.mu.Unlock()
	if !slices.IsSorted(terms) || r.CurrentTerm() != 2 {
		t.Errorf("stored the terms %v, and is in term %d; want 2", terms, r.CurrentTerm())
	}
}
