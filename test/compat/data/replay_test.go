package data

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	raftwal "github.com/hashicorp/raft-wal"

	"github.com/leased-io/leased/fsm"
)

// TestReplay reads each node's last snapshot and the log behind it, and compares digest and state
// with those of the release that wrote them: replicas of both releases agree.
func TestReplay(t *testing.T) {
	eachCluster(t, append(inMemory, served, agents), func(t *testing.T, dir string, want expected) {
		for _, id := range nodesIn(t, dir) {
			replay(t, filepath.Join(dir, id)).View(func(s *fsm.State) {
				if s.Index() != want.Index || s.Digest() != want.Digest || s.Hash() != want.Hash {
					t.Errorf("%s: index %d, digest %s, state %s, want %d, %s, %s", id,
						s.Index(), s.Digest(), s.Hash(), want.Index, want.Digest, want.Hash)
				}
			})
		}
	})
}

func replay(t *testing.T, dir string) *fsm.FSM {
	t.Helper()
	machine, logs := fsm.NewFSM(nil), openLog(t, dir)
	last, err := logs.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	for next := restore(t, dir, machine) + 1; next <= last; next++ {
		var entry raft.Log
		if err := logs.GetLog(next, &entry); err != nil {
			t.Fatalf("entry %d: %v", next, err)
		}
		if entry.Type == raft.LogCommand {
			machine.Apply(entry.Index, entry.Term, entry.Data)
		}
	}
	return machine
}

func openLog(t *testing.T, dir string) raft.LogStore {
	t.Helper()
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: filepath.Join(dir, "raft.db"), MsgpackUseNewTimeFormat: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = bolt.Close() })
	if _, err := os.Stat(filepath.Join(dir, "wal")); errors.Is(err, fs.ErrNotExist) {
		return bolt
	}
	wal, err := raftwal.Open(filepath.Join(dir, "wal"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = wal.Close() })
	return wal
}

// restore reads the last snapshot, if there is one, and returns its index.
func restore(t *testing.T, dir string, machine *fsm.FSM) uint64 {
	t.Helper()
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	list, err := snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	if len(list) == 0 {
		return 0
	}
	meta, data, err := snapshots.Open(list[0].ID)
	if err == nil {
		err = machine.Restore(data)
	}
	if err != nil {
		t.Fatal(err)
	}
	return meta.Index
}
