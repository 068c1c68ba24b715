// Package raftfsm adapts the state machine to the interfaces of hashicorp/raft, so that package fsm
// does not depend on that library.
package raftfsm

import (
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

// Adapter is a replica of the state machine as Raft sees it. Raft calls its methods one at a time.
type Adapter struct{ FSM *fsm.FSM }

var (
	_ raft.FSM         = Adapter{}
	_ raft.FSMSnapshot = (*snapshot)(nil)
)

// Apply applies a log entry, and returns an fsm.Applied.
func (a Adapter) Apply(log *raft.Log) any { return a.FSM.Apply(log.Index, log.Term, log.Data) }

// Snapshot freezes the state. Raft persists the result while it applies later entries.
func (a Adapter) Snapshot() (raft.FSMSnapshot, error) {
	image, err := a.FSM.Snapshot()
	if err != nil {
		return nil, err
	}
	return &snapshot{image: image}, nil
}

// Restore replaces the state by that of a snapshot, which Raft closes.
func (a Adapter) Restore(source io.ReadCloser) error { return a.FSM.Restore(source) }

// snapshot is a frozen state that Raft has asked for.
type snapshot struct{ image *fsm.Image }

// Persist writes the snapshot to sink and closes it, or cancels it if that fails.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.image.Write(sink); err != nil {
		_ = sink.Cancel() // the first error says more
		return fmt.Errorf("fsm: write snapshot: %w", err)
	}
	return sink.Close()
}

// Release frees the memory that the state no longer shares with the snapshot.
func (s *snapshot) Release() { s.image = nil }
