package raftio

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// LogEnd describes the last entry that a server has, in its log or in its snapshot.
type LogEnd struct {
	Index, Term uint64
	// AppendedAt is the leader's wall time for the entry, or zero if it is not known.
	AppendedAt time.Time
	Servers    []raft.Server // the configuration as of the entry
	// Stored is the last index in the stores. It exceeds Index if the log ends with stale entries.
	Stored uint64
	// Warnings say why the directory is inconsistent and what it lacks; empty if it is intact.
	Warnings []string
}

// add moves the end to the next entry of the log, and reports whether it did. Terms never decrease
// along a log, so an entry of an earlier term is stale: a deposed leader appended it, and the
// server has installed a snapshot since.
func (e *LogEnd) add(entry *raft.Log) bool {
	if entry.Term < e.Term {
		return false
	}
	e.Index, e.Term, e.AppendedAt = entry.Index, entry.Term, entry.AppendedAt
	if entry.Type == raft.LogConfiguration {
		e.Servers = raft.DecodeConfiguration(entry.Data).Servers
	}
	return true
}

// LastIndex returns the last index in the log or the newest snapshot.
func (s *Stores) LastIndex() (uint64, error) {
	last, err := s.Logs.LastIndex()
	if err != nil {
		return 0, err
	}
	list, err := s.Snapshots.List()
	if len(list) > 0 { // the newest is the first
		last = max(last, list[0].Index)
	}
	return last, err
}

// WriteSnapshot atomically stores the state of a stopped server, with a new configuration, as a
// snapshot that ends after the server's log. Raft then ignores that log.
//
// raft.RecoverCluster reuses the last index instead. If a snapshot has that index already, the wall
// clock decides which of the two is the newer one.
func (s *Stores) WriteSnapshot(fsm raft.FSM, end LogEnd) error {
	image, err := fsm.Snapshot()
	if err != nil {
		return err
	}
	defer image.Release()
	_, encoder := raft.NewInmemTransport("") // the store encodes addresses with a transport
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, end.Index, end.Term,
		raft.Configuration{Servers: end.Servers}, end.Index, encoder)
	if err == nil {
		err = image.Persist(sink)
	}
	return errors.Join(err, encoder.Close())
}

// DeleteLog deletes all entries of the log. A snapshot must cover them.
func (s *Stores) DeleteLog() error {
	first, err := s.Logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.Logs.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	return s.Logs.DeleteRange(first, last)
}
