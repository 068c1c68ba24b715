package raftio

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// editWAL closes the log, and lets edit change its metadata and the file of its tail segment.
func (l *diskLog) editWAL(edit func(state *types.PersistentState, tailFile string)) {
	l.t.Helper()
	l.close()
	dir, meta := filepath.Join(l.dir, walDir), &metadb.BoltMetaDB{}
	state, err := meta.Load(dir)
	l.must(err)
	edit(&state, filepath.Join(dir, segment.FileName(state.Segments[len(state.Segments)-1])))
	l.must(meta.CommitState(state))
	l.must(meta.Close())
}

// truncateWithoutIndex truncates the tail after entry last as raft-wal 0.4.0 did.
func (l *diskLog) truncateWithoutIndex(last uint64) {
	l.t.Helper()
	l.editWAL(func(state *types.PersistentState, _ string) {
		tail := &state.Segments[len(state.Segments)-1]
		next := *tail
		next.ID, next.BaseIndex, next.MinIndex = state.NextSegmentID, last+1, last+1
		tail.SealTime, tail.MaxIndex = time.Now(), last
		state.Segments = append(state.Segments, next)
		state.NextSegmentID++
	})
	l.forget(last+1, l.highest)
}

// crashWhileSealing seals the tail's file but not its metadata. If torn, only the beginning of the
// index reaches the disk.
func (l *diskLog) crashWhileSealing(torn bool) {
	l.t.Helper()
	l.editWAL(func(state *types.PersistentState, file string) {
		files := segment.NewFiler(filepath.Dir(file), walfs.New())
		tail, err := files.RecoverTail(state.Segments[len(state.Segments)-1])
		l.must(err)
		indexStart, err := tail.ForceSeal()
		l.must(err)
		l.must(tail.Close())
		if torn {
			l.must(os.Truncate(file, int64(indexStart)+4))
		}
	})
}

// TestWALRepair: a segment that was sealed in its metadata only could not be read, and one that was
// sealed in its file only rejected every append. Either kept the node down for good.
func TestWALRepair(t *testing.T) {
	for name, damage := range map[string]func(*diskLog){
		"truncated by raft-wal 0.4.0": func(l *diskLog) { l.truncateWithoutIndex(15) },
		"crash after sealing":         func(l *diskLog) { l.crashWhileSealing(false) },
		"crash with a torn index":     func(l *diskLog) { l.crashWhileSealing(true) },
		"crash in the first batch of a segment": func(l *diskLog) {
			l.truncate(16, 20)
			l.append(16, 20, 2)
			l.crashWhileSealing(true)
			l.editWAL(func(_ *types.PersistentState, file string) {
				data, err := os.ReadFile(file)
				l.must(err)
				data[strings.Index(string(data), string(payload(18, 2)))]++
				l.must(os.WriteFile(file, data, 0o600))
			})
			l.forget(16, 20)
		},
		"crash during the repair": func(l *diskLog) {
			l.truncateWithoutIndex(15)
			l.editWAL(func(state *types.PersistentState, file string) {
				name := segment.FileName(types.SegmentInfo{BaseIndex: 5, ID: state.NextSegmentID})
				l.must(os.WriteFile(filepath.Join(filepath.Dir(file), name), []byte("torn"), 0o600))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newDiskLog(t, WAL)
			l.append(1, 20, 1)
			l.truncate(1, 4)
			damage(l)
			l.reopen()
			last, err := l.LastIndex()
			l.must(err)
			l.append(last+1, last+5, 3)
			l.reopen()
			l.truncate(10, last+5)
			l.append(10, 12, 4)
			l.reopen()
		})
	}
}

// TestWALThatLostEntries: the repair does not hide that entries are missing, and changes nothing.
func TestWALThatLostEntries(t *testing.T) {
	l := newDiskLog(t, WAL)
	l.append(1, 20, 1)
	l.truncateWithoutIndex(25)
	files := filepath.Join(l.dir, walDir, "*")
	before, _ := filepath.Glob(files)
	err := l.open()
	if err == nil || !strings.Contains(err.Error(), "entry 21") ||
		!strings.Contains(err.Error(), ClusterRemedy) {
		t.Errorf("got %v, want an error that names entry 21 and how to recover", err)
	}
	if after, _ := filepath.Glob(files); !slices.Equal(after, before) {
		t.Errorf("got files %q, want %q", after, before)
	}
}
