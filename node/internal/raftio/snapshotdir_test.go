package raftio

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// wholeFSM restores anything.
type wholeFSM struct{ stuckFSM }

func (wholeFSM) Restore(r io.ReadCloser) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// takeSnapshot writes a snapshot of one byte, and returns its directory.
func takeSnapshot(t *testing.T, dir string, store raft.SnapshotStore, index, term uint64) string {
	t.Helper()
	_, network := raft.NewInmemTransport("")
	sink, err := store.Create(1, index, term, raft.Configuration{}, 1, network)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write([]byte{7}); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, snapshotsDir, sink.ID())
}

// startOn starts raft on a data directory whose log has entries from first to 30, but those that
// are lost, and returns how that fails.
func startOn(t *testing.T, dir string, first uint64, lost ...uint64) error {
	t.Helper()
	snapshots, err := OpenSnapshots(dir, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	log := raft.NewInmemStore()
	for i := first; i <= 30; i++ {
		if err := log.StoreLog(&raft.Log{Index: i, Term: 2, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range lost {
		if err := log.DeleteRange(i, i); err != nil {
			t.Fatal(err)
		}
	}
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "a", hclog.NewNullLogger()
	_, network := raft.NewInmemTransport("")
	r, err := NewRaft(config, wholeFSM{}, log, log, snapshots, network)
	if err != nil {
		return err
	}
	return r.Shutdown().Error()
}

func wantDamage(t *testing.T, what string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) ||
		!strings.Contains(err.Error(), ClusterRemedy) {
		t.Errorf("%s: got %v, want %q and the remedy", what, err, want)
	}
}

// TestADamagedSnapshotIsNamed: the log is cut behind the newest snapshot. Raft once went on from
// the one before, and then panicked over the gap, or had forgotten what lay between.
func TestADamagedSnapshotIsNamed(t *testing.T) {
	dir := t.TempDir()
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger()) // as once
	if err != nil {
		t.Fatal(err)
	}
	takeSnapshot(t, dir, store, 10, 2)
	newest := takeSnapshot(t, dir, store, 20, 2)
	if err := startOn(t, dir, 15); err != nil {
		t.Fatal(err)
	}
	wantDamage(t, "a log that begins too late", startOn(t, dir, 22), "entry 22")
	wantDamage(t, "an entry that cannot be read", startOn(t, dir, 15, 25), "the log is damaged")
	for _, file := range []string{"state.bin", snapshotMeta} {
		path := filepath.Join(newest, file)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, whole[:len(whole)/2], 0o600); err != nil {
			t.Fatal(err)
		}
		wantDamage(t, "half of "+file, startOn(t, dir, 15), filepath.Base(newest)+" is damaged")
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := startOn(t, dir, 15); err != nil {
		t.Errorf("the file is back: %v", err)
	}
	if err := os.RemoveAll(filepath.Join(dir, snapshotsDir)); err != nil {
		t.Fatal(err)
	}
	wantDamage(t, "no snapshots", startOn(t, dir, 15), "entry 15")
}

// TestWhatACrashLeavesIsRemoved: snapshots that were cut off, or half removed, once took their
// place on the disk for ever.
func TestWhatACrashLeavesIsRemoved(t *testing.T) {
	dir := t.TempDir()
	store, err := OpenSnapshots(dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	takeSnapshot(t, dir, store, 10, 2)
	for _, name := range []string{"2-5-1", "3-30-2" + unfinished} {
		if err := os.MkdirAll(filepath.Join(dir, snapshotsDir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	newest := takeSnapshot(t, dir, store, 20, 2)
	if _, err := OpenSnapshots(dir, hclog.NewNullLogger()); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(filepath.Join(dir, snapshotsDir))
	if err != nil || len(left) != 1 || left[0].Name() != filepath.Base(newest) {
		t.Errorf("left are %v, %v; want %s", left, err, newest)
	}
}

// TestLargeSnapshotIsSyncedByName: the periodic sync depends on the library's name for the file.
func TestLargeSnapshotIsSyncedByName(t *testing.T) {
	store, err := OpenSnapshots(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	sink, err := store.Create(raft.SnapshotVersionMax, 10, 2, raft.Configuration{}, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	const size = 9 << 20 // more than two syncs
	_, err = sink.Write(make([]byte, size))
	if err := errors.Join(err, sink.Close()); err != nil {
		t.Fatal(err)
	}
	if all, err := store.List(); err != nil || len(all) != 1 || all[0].Size != size {
		t.Errorf("got %v, %v; want one snapshot of %d bytes", all, err, size)
	}
}

// fullSink is on a full disk.
type fullSink struct{ raft.SnapshotSink }

func (fullSink) Close() error  { return errDisk }
func (fullSink) Cancel() error { return errDisk }

// TestASnapshotThatFailsLeavesNothing: on a full disk, each attempt once left its part behind.
func TestASnapshotThatFailsLeavesNothing(t *testing.T) {
	for _, end := range []func(*tidySink) error{(*tidySink).Close, (*tidySink).Cancel} {
		path := filepath.Join(t.TempDir(), "2-5-1"+unfinished)
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := end(&tidySink{SnapshotSink: fullSink{}, path: path}); !errors.Is(err, errDisk) {
			t.Errorf("got %v", err)
		}
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
