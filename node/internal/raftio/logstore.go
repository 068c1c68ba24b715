package raftio

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	raftwal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// Where a log is kept.
const (
	// Bolt is one file of pages.
	Bolt = "boltdb"
	// WAL is a directory of files that are only appended to.
	WAL = "wal"
)

const (
	// boltFile holds the votes, and the log unless it is in walDir.
	boltFile = "raft.db"
	// walDir is the directory of a write-ahead log. If it exists, the log is in it.
	walDir = "wal"
	// lockTimeout is how long to wait for a process that is just ending to release the lock.
	lockTimeout = time.Second
)

// ErrInUse is returned when another process has a data directory open.
var ErrInUse = errors.New("in use by another process")

// OpenBolt opens the votes in a data directory, and perhaps the log. The lock on the file is the
// lock of the whole directory: only one process can have it open. OpenBolt and OpenLog verify
// nothing: see OpenStores.
func OpenBolt(dir string) (*raftboltdb.BoltStore, error) {
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: filepath.Join(dir, boltFile),
		// Bolt can find its free pages by a scan. Not writing their list halves a small commit.
		BoltOptions: &bbolt.Options{
			Timeout:        lockTimeout,
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
		MsgpackUseNewTimeFormat: true,
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, ErrInUse
	case err != nil:
		return nil, damaged(filepath.Join(dir, boltFile), err)
	}
	return bolt, nil
}

// OpenLog returns the log of a data directory and what closes it. kind is Bolt or WAL. The votes
// stay in bolt either way. If the directory has its log in the other store, OpenLog fails: a server
// that starts without its log votes as if it had acknowledged nothing.
func OpenLog(
	dir, kind string, bolt *raftboltdb.BoltStore, snapshots raft.SnapshotStore, log hclog.Logger,
) (raft.LogStore, io.Closer, error) {
	path := filepath.Join(dir, walDir)
	_, err := os.Stat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	hasWAL := err == nil
	if kind != WAL {
		if hasWAL {
			return nil, nil, otherStore(WAL, kind)
		}
		return bolt, io.NopCloser(nil), nil
	}
	last, err := bolt.LastIndex()
	switch {
	case err != nil:
		return nil, nil, err
	case last > 0:
		return nil, nil, otherStore(Bolt, kind)
	}
	if !hasWAL {
		if list, err := snapshots.List(); err != nil || len(list) > 0 {
			return nil, nil, errors.Join(err, otherStore(Bolt, kind))
		}
		if err := os.Mkdir(path, 0o700); err != nil {
			return nil, nil, err
		}
		if err := SyncDir(dir); err != nil {
			return nil, nil, err
		}
	}
	return openWAL(path, snapshots, log)
}

func openWAL(
	path string, snapshots raft.SnapshotStore, log hclog.Logger,
) (raft.LogStore, io.Closer, error) {
	meta := &metadb.BoltMetaDB{}
	if err := repairWAL(path, meta, log); err != nil {
		return nil, nil, errors.Join(damaged(path, err), meta.Close())
	}
	wal, err := raftwal.Open(path, raftwal.WithLogger(log), raftwal.WithMetaStore(meta))
	if err != nil {
		return nil, nil, errors.Join(damaged(path, err), meta.Close())
	}
	if err := dropCovered(wal, snapshots); err != nil {
		return nil, nil, errors.Join(err, wal.Close())
	}
	return wal, wal, nil
}

func otherStore(has, wanted string) error {
	return fmt.Errorf("its log is in %s, not in %s, so start it with --log-store=%s", has, wanted, has)
}

// dropCovered empties a log that ends before the last snapshot. Raft does that after it received a
// snapshot, but may have crashed before. A write-ahead log has no gaps, so that otherwise nothing
// could be appended.
func dropCovered(wal *raftwal.WAL, snapshots raft.SnapshotStore) error {
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return err
	}
	first, err := wal.FirstIndex()
	if err != nil {
		return err
	}
	last, err := wal.LastIndex()
	if err != nil || last == 0 || last >= list[0].Index { // the newest snapshot is the first
		return err
	}
	return wal.DeleteRange(first, last)
}

// isMonotonic reports whether a log must have no gaps. Raft asks the outermost wrapper of a log, so
// each wrapper passes the question on.
func isMonotonic(l raft.LogStore) bool {
	m, ok := l.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// SyncDir makes durable which files a directory has.
func SyncDir(path string) error {
	if runtime.GOOS == "windows" { // which denies the sync of a directory
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
