package raftio

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"
)

// SnapshotStopped takes a snapshot and compacts the log, after Shutdown has finished. applied is
// the index of the state machine's last entry. It does nothing if a snapshot has that entry, and
// stops at the next write after ctx has ended.
func (r *Raft) SnapshotStopped(ctx context.Context, applied uint64) error {
	list, err := r.snapshots.List()
	if err != nil {
		return err
	}
	var meta raft.SnapshotMeta
	if len(list) > 0 { // the newest is the first
		meta = *list[0]
	}
	if meta.Index >= applied {
		return nil
	}
	for meta.Index < applied {
		var entry raft.Log
		if err := errors.Join(ctx.Err(), r.logs.GetLog(meta.Index+1, &entry)); err != nil {
			return err
		}
		meta.Index, meta.Term = entry.Index, entry.Term
		if entry.Type == raft.LogConfiguration {
			meta.Configuration, meta.ConfigurationIndex = raft.DecodeConfiguration(entry.Data), entry.Index
		}
	}
	if err := r.persist(ctx, meta); err != nil {
		return err
	}
	return r.compact(ctx, applied)
}

// persist stores the state machine as the snapshot that meta describes.
func (r *Raft) persist(ctx context.Context, meta raft.SnapshotMeta) error {
	image, err := r.fsm.Snapshot()
	if err != nil {
		return err
	}
	defer image.Release()
	sink, err := r.snapshots.Create(raft.SnapshotVersionMax, meta.Index, meta.Term,
		meta.Configuration, meta.ConfigurationIndex, r.transport)
	if err != nil {
		return err
	}
	return image.Persist(interruptibleSink{sink, ctx.Err})
}

// compact deletes the entries up to a snapshot's index, except for the trailing ones. A node that
// restarts often would otherwise never reach the threshold at which Raft does that.
func (r *Raft) compact(ctx context.Context, snapshot uint64) error {
	first, firstErr := r.logs.FirstIndex()
	last, lastErr := r.logs.LastIndex()
	if err := errors.Join(ctx.Err(), firstErr, lastErr); err != nil {
		return err
	}
	trailing := r.ReloadableConfig().TrailingLogs
	if last < first+trailing || snapshot < first {
		return nil
	}
	return r.logs.DeleteRange(first, min(snapshot, last-trailing))
}

// interruptibleSink discards its snapshot once interrupted returns an error.
type interruptibleSink struct {
	raft.SnapshotSink
	interrupted func() error
}

// Write appends to the snapshot.
func (s interruptibleSink) Write(b []byte) (int, error) {
	if err := s.interrupted(); err != nil {
		return 0, err
	}
	return s.SnapshotSink.Write(b)
}

// Close completes the snapshot.
func (s interruptibleSink) Close() error {
	if err := s.interrupted(); err != nil {
		return errors.Join(err, s.Cancel())
	}
	return s.SnapshotSink.Close()
}
