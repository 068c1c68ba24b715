package data

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// TestLogsHaveChecksums checks that each fixture of 0.4.0 has the log store that its name says,
// and a checksum on every entry.
func TestLogsHaveChecksums(t *testing.T) {
	for _, name := range []string{"boltdb", "boltdb-snapshot", "wal", "wal-snapshot", "serve"} {
		logs := openLog(t, unpackVersion8(t, name))
		if _, isBolt := logs.(*raftboltdb.BoltStore); isBolt != strings.HasPrefix(name, "boltdb") {
			t.Errorf("%s has its log in a %T", name, logs)
		}
		for _, entry := range readLog(t, logs) {
			if !bytes.HasPrefix(entry.Extensions, []byte("crc")) {
				t.Fatalf("%s: entry %d has no checksum", name, entry.Index)
			}
		}
	}
}

// TestChangedBoltEntry checks that a node verifies the checksums that 0.4.0 wrote into BoltDB.
func TestChangedBoltEntry(t *testing.T) {
	dir := unpackVersion8(t, "boltdb")
	file := filepath.Join(dir, "raft.db")
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := bytes.ReplaceAll(data, []byte("owned-late"), []byte("owned-lame"))
	if err := os.WriteFile(file, changed, 0o600); err != nil {
		t.Fatal(err)
	}
	err = salvage(dir, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("got %v, want an error about a checksum", err)
	}
}

// readLog returns the entries of a log, which must not be empty.
func readLog(t *testing.T, logs raft.LogStore) []raft.Log {
	t.Helper()
	first, err := logs.FirstIndex()
	if err != nil {
		t.Fatal(err)
	}
	last, err := logs.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	entries := make([]raft.Log, last-first+1)
	for i := range entries {
		if err := logs.GetLog(first+uint64(i), &entries[i]); err != nil {
			t.Fatal(err)
		}
	}
	return entries
}
