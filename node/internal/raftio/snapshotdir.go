package raftio

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/internal/syncwriter"
)

const (
	// keptSnapshots is how many snapshots stay on disk. One is enough: the log is cut behind the
	// newest snapshot, so an older one is no way back.
	keptSnapshots = 1

	// snapshotsDir has a directory for each snapshot, named TERM-INDEX-TIME. While a snapshot is
	// written, its name ends with unfinished.
	snapshotsDir = "snapshots"
	unfinished   = ".tmp"
	// snapshotMeta is the file of a snapshot that describes it.
	snapshotMeta = "meta.json"
	// snapshotState is the file with the state machine's data.
	snapshotState = "state.bin"
)

var errSnapshotMeta = errors.New(snapshotMeta + " does not describe this snapshot")

// OpenSnapshots opens the snapshots in a data directory, which must be locked. It removes what is
// left of snapshots that a crash has cut off. It fails if the newest one cannot be read:
// hashicorp/raft would pass over it.
func OpenSnapshots(dir string, log hclog.Logger) (raft.SnapshotStore, error) {
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, log)
	if err != nil {
		return nil, err
	}
	dir = filepath.Join(dir, snapshotsDir)
	list, err := store.List()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		broken := checkMeta(path)
		switch {
		case !e.IsDir() || !strings.HasSuffix(path, unfinished) && broken == nil:
			continue
		case !strings.HasSuffix(path, unfinished) && (len(list) == 0 || isAfter(e.Name(), list[0])):
			return nil, damaged(path, broken)
		}
		if err := os.RemoveAll(path); err != nil {
			return nil, err
		}
		log.Info("removed an incomplete snapshot", "path", path)
	}
	wrap := func(sink raft.SnapshotSink, _ lastEntry) raft.SnapshotSink {
		s := &tidySink{SnapshotSink: sink, path: filepath.Join(dir, sink.ID()+unfinished)}
		s.state = syncwriter.New(sink, s.syncState)
		return s
	}
	return &wrappedSnapshots{store, wrap}, nil
}

// checkNewestSnapshot verifies the newest snapshot in dir, and returns it; nil: there is none.
func checkNewestSnapshot(dir string, store raft.SnapshotStore) (*raft.SnapshotMeta, error) {
	list, err := store.List()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() && !strings.HasSuffix(path, unfinished) &&
			(len(list) == 0 || isAfter(e.Name(), list[0])) {
			return nil, damaged(path, cmp.Or(checkMeta(path), errSnapshotMeta))
		}
	}
	if len(list) == 0 {
		return nil, nil
	}
	return list[0], checkSnapshot(dir, store, list[0])
}

// checkSnapshot verifies one of the snapshots in dir.
func checkSnapshot(dir string, store raft.SnapshotStore, meta *raft.SnapshotMeta) error {
	path := filepath.Join(dir, meta.ID)
	_, state, err := store.Open(meta.ID) // which verifies the state's checksum
	if err != nil {
		return damaged(path, err)
	}
	defer state.Close()
	info, err := os.Stat(filepath.Join(path, snapshotState))
	if err == nil && (info.Size() != meta.Size ||
		!strings.HasPrefix(meta.ID, fmt.Sprintf("%d-%d-", meta.Term, meta.Index))) {
		err = errSnapshotMeta
	}
	return damaged(path, err)
}

// checkMeta returns what is wrong with the description of a snapshot.
func checkMeta(path string) error {
	data, err := os.ReadFile(filepath.Join(path, snapshotMeta))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, &raft.SnapshotMeta{}); err != nil {
		return fmt.Errorf("%s: %w", snapshotMeta, err)
	}
	return nil
}

// isAfter reports whether the snapshot of a name is later than another one, as far as the name
// tells. An earlier one that cannot be read was about to be removed.
func isAfter(name string, other *raft.SnapshotMeta) bool {
	var term, index uint64
	if _, err := fmt.Sscanf(name, "%d-%d-", &term, &index); err != nil {
		return false
	}
	return term > other.Term || term == other.Term && index > other.Index
}

// tidySink leaves nothing behind if its snapshot is not completed. The library's own sink does if
// the disk is full, and so takes the place that the next one would need.
type tidySink struct {
	raft.SnapshotSink
	path  string    // until it is complete
	state io.Writer // the sink, with periodic syncs
}

// Write appends to the snapshot.
func (s *tidySink) Write(b []byte) (int, error) { return s.state.Write(b) }

// syncState syncs the state file by its name, because the library does not expose the file.
func (s *tidySink) syncState() error {
	file, err := os.OpenFile(filepath.Join(s.path, snapshotState), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// Close completes the snapshot.
func (s *tidySink) Close() error {
	err := s.SnapshotSink.Close()
	if err != nil {
		err = errors.Join(err, os.RemoveAll(s.path))
	}
	return err
}

// Cancel gives the snapshot up.
func (s *tidySink) Cancel() error {
	return errors.Join(s.SnapshotSink.Cancel(), os.RemoveAll(s.path))
}
