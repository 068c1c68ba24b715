package main

import (
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	raftwal "github.com/hashicorp/raft-wal"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
)

// replay reads a data directory as a node does that starts on it: the last snapshot, then the log
// behind it.
func replay(dir, store string) (index uint64, digest, hash string, err error) {
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: filepath.Join(dir, "raft.db"), MsgpackUseNewTimeFormat: true,
	})
	if err != nil {
		return 0, "", "", err
	}
	defer bolt.Close()
	logs := raft.LogStore(bolt)
	if store == node.LogStoreWAL {
		wal, err := raftwal.Open(filepath.Join(dir, "wal"))
		if err != nil {
			return 0, "", "", err
		}
		defer wal.Close()
		logs = wal
	}
	machine := fsm.NewFSM(nil)
	next, err := restore(dir, machine)
	if err != nil {
		return 0, "", "", err
	}
	last, err := logs.LastIndex()
	if err != nil {
		return 0, "", "", err
	}
	for ; next <= last; next++ {
		var entry raft.Log
		if err := logs.GetLog(next, &entry); err != nil {
			return 0, "", "", fmt.Errorf("entry %d: %w", next, err)
		}
		if entry.Type == raft.LogCommand {
			machine.Apply(entry.Index, entry.Term, entry.Data)
		}
	}
	machine.View(func(s *fsm.State) { index, digest, hash = s.Index(), s.Digest(), s.Hash() })
	return index, digest, hash, nil
}

// restore reads the last snapshot, if there is one, and returns the index of the entry after it.
func restore(dir string, machine *fsm.FSM) (uint64, error) {
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	if err != nil {
		return 0, err
	}
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return 1, err
	}
	meta, data, err := snapshots.Open(list[0].ID)
	if err != nil {
		return 0, err
	}
	defer data.Close()
	return meta.Index + 1, machine.Restore(data)
}
