package raftio

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// errAbandoned ends the stream of a snapshot that was cancelled.
var errAbandoned = errors.New("snapshot abandoned")

// SnapshotVerifier decides whether a new snapshot may replace the previous one.
type SnapshotVerifier interface {
	// Verify reads a snapshot while it is written. It may return before the end of the stream. The
	// store calls the returned function once the snapshot is complete, and never for one that is
	// cancelled; an error from it discards the snapshot.
	Verify(index uint64, snapshot io.Reader) (verdict func() error)
}

// VerifySnapshots returns a store that completes a snapshot only if the verifier accepts it. That
// covers snapshots taken here and those received from a leader. Completing a snapshot deletes the
// previous one and lets Raft truncate the log, so one that cannot be loaded would lose the state.
func VerifySnapshots(store raft.SnapshotStore, verifier SnapshotVerifier) raft.SnapshotStore {
	return &wrappedSnapshots{store, func(sink raft.SnapshotSink, last lastEntry) raft.SnapshotSink {
		r, w := io.Pipe()
		s := &verifiedSink{SnapshotSink: sink, stream: w, done: make(chan struct{})}
		go func() { // joined by Close or Cancel
			defer close(s.done)
			s.verdict = verifier.Verify(last.index, r)
			_ = r.Close() // later writes return at once
		}()
		return s
	}}
}

// verifiedSink copies a snapshot to its verifier.
type verifiedSink struct {
	raft.SnapshotSink
	stream  *io.PipeWriter
	done    chan struct{}
	verdict func() error // set before done is closed
	// Raft closes or cancels a sink again after the state machine has done so.
	finished bool
	err      error
}

// Write appends to the snapshot.
func (s *verifiedSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	_, _ = s.stream.Write(b[:n]) // fails only if the verifier has decided already
	return n, err
}

// Close completes the snapshot, or discards it if it fails verification.
func (s *verifiedSink) Close() error {
	if s.finished {
		return s.err
	}
	s.finish(nil)
	if err := s.verdict(); err != nil {
		s.err = errors.Join(fmt.Errorf("snapshot failed verification: %w", err), s.SnapshotSink.Cancel())
	} else {
		s.err = s.SnapshotSink.Close()
	}
	return s.err
}

// Cancel discards the snapshot.
func (s *verifiedSink) Cancel() error {
	if !s.finished {
		s.finish(errAbandoned)
	}
	return s.SnapshotSink.Cancel()
}

func (s *verifiedSink) finish(cause error) {
	s.finished = true
	_ = s.stream.CloseWithError(cause) // always nil
	<-s.done
}
