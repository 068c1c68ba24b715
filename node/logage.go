package node

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// clockFile is the file in a data directory that holds the clockCheckpoint. It is never synced,
	// because a checkpoint is of no use after the host has lost power.
	clockFile = "clock"
	// clockKey is the checkpoint's key in Stores.Stable, for a node without a data directory.
	clockKey = "LeasedClock"
)

// clockCheckpoint states that every stamp in the log that ends with the entry Index of Term was
// read before the monotonic clock showed At. The statement stays true whatever happens to the log,
// so a checkpoint that is outdated or was copied cannot prove too much.
type clockCheckpoint struct {
	Index, Term uint64
	ClockID     [sha256.Size]byte // the hash of Config.ClockID
	At          time.Duration
	// Partial is set if At is only the start of a process, as after a reboot.
	Partial bool
}

// encode returns the checkpoint and its checksum.
func (r clockCheckpoint) encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, r) // all fields have a fixed size
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// decodeCheckpoint reports false unless b is the result of encode.
func decodeCheckpoint(b []byte) (r clockCheckpoint, ok bool) {
	_, err := binary.Decode(b, binary.BigEndian, &r)
	return r, err == nil && bytes.Equal(b, r.encode())
}

// covers reports whether the checkpoint applies to a log with a given last entry.
func (r clockCheckpoint) covers(index, term uint64) bool {
	return r.Term == term && r.Index >= index
}

// logAge proves, on the monotonic clock, how old the stamps in this node's log are at least. A new
// leader adds that age to the log's cluster time (R2).
type logAge struct {
	mono func() time.Duration
	// save stores a checkpoint. A failed write only loses time at the next start.
	save func([]byte)

	writing chan struct{} // held while a checkpoint is replaced and saved. Size 1

	mu   sync.Mutex
	last clockCheckpoint
}

// newLogAge continues from a stored checkpoint if that is from the same clock, and covers the log's
// last entry. Otherwise the age starts at zero.
func newLogAge(cfg Config, stored []byte, index, term uint64, save func([]byte)) *logAge {
	now := clockCheckpoint{Index: index, Term: term, ClockID: sha256.Sum256([]byte(cfg.ClockID)),
		At: cfg.Clock(), Partial: true}
	a := &logAge{mono: cfg.Clock, save: save, writing: make(chan struct{}, 1), last: now}
	r, ok := decodeCheckpoint(stored)
	sameClock := ok && cfg.ClockID != "" && r.ClockID == now.ClockID && r.At <= now.At
	if sameClock && r.covers(index, term) {
		a.last = r
	}
	save(a.last.encode())
	return a
}

// receive must be called before the log is extended to an entry. stamped says whether the extension
// may contain a stamp.
func (a *logAge) receive(index, term uint64, stamped bool) {
	a.writing <- struct{}{}
	defer func() { <-a.writing }()
	a.mu.Lock()
	a.last.Index, a.last.Term = index, term
	if stamped {
		a.last.At, a.last.Partial = a.mono(), false
	}
	last := a.last
	a.mu.Unlock()
	a.save(last.encode())
}

// age returns the age of the stamps that precede an epoch, and whether it is only the time since a
// process started. The age is 0 unless this node has all of those stamps, which it does once
// it has an entry of the epoch's term.
func (a *logAge) age(epoch uint64) (age time.Duration, partial bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last.Term != epoch {
		return 0, a.last.Partial
	}
	return a.mono() - a.last.At, a.last.Partial
}

// trackLogAge returns the age of the node's log, and wraps the stores to maintain it.
func (d *dataDir) trackLogAge(cfg Config) (*logAge, error) {
	index, term, err := lastEntryOf(d.Stores)
	if err != nil {
		return nil, fmt.Errorf("read the last log entry: %w", err)
	}
	stored, save, err := d.openCheckpoint(cfg)
	if err != nil {
		return nil, err
	}
	age := newLogAge(cfg, stored, index, term, save)
	d.Logs, d.Snapshots = agedLog{d.Logs, age}, agedSnapshots{d.Snapshots, d.Logs, age}
	return age, nil
}

// openCheckpoint returns the stored checkpoint, if there is one, and a function that replaces it.
func (d *dataDir) openCheckpoint(cfg Config) (stored []byte, save func([]byte), err error) {
	switch {
	case cfg.ClockID == "":
		return nil, func([]byte) {}, nil
	case cfg.Stores != nil:
		stable, key := cfg.Stores.Stable, []byte(clockKey)
		stored, _ = stable.Get(key) // stores differ in how they report a missing key
		return stored, func(b []byte) { _ = stable.Set(key, b) }, nil
	}
	f, err := os.OpenFile(filepath.Join(d.path, clockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, nil, fmt.Errorf("data directory %s: %s%w", d.path, adviceFor(d.path, err), err)
	}
	closeStores := d.close
	d.close = func() error { return errors.Join(closeStores(), f.Close()) }
	stored = clockCheckpoint{}.encode()
	n, _ := f.ReadAt(stored, 0) // a short read fails the checksum
	return stored[:n], func(b []byte) { _, _ = f.WriteAt(b, 0) }, nil
}

// extendCheckpoint keeps a directory's checkpoint valid after entries without new stamps have
// extended the log from one index to another, in the same term. A failure only loses time.
func extendCheckpoint(dir string, from, to, term uint64) {
	path := filepath.Join(dir, clockFile)
	stored, _ := os.ReadFile(path)
	if r, ok := decodeCheckpoint(stored); ok && r.covers(from, term) {
		r.Index = to
		_ = os.WriteFile(path, r.encode(), 0o600)
	}
}

// lastEntryOf returns the index and term of the latest entry in the log or the newest snapshot.
func lastEntryOf(s Stores) (index, term uint64, err error) {
	var entry raft.Log
	if index, err = s.Logs.LastIndex(); err == nil && index > 0 {
		err = s.Logs.GetLog(index, &entry)
	}
	snapshots, listErr := s.Snapshots.List()
	if len(snapshots) > 0 && snapshots[0].Index >= index {
		return snapshots[0].Index, snapshots[0].Term, listErr
	}
	return index, entry.Term, cmp.Or(err, listErr)
}

// agedLog reports each append to a logAge.
type agedLog struct {
	raft.LogStore
	age *logAge
}

var _ raft.MonotonicLogStore = agedLog{}

// StoreLog appends an entry.
func (l agedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries.
func (l agedLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) > 0 {
		last := entries[len(entries)-1]
		l.age.receive(last.Index, last.Term, slices.ContainsFunc(entries, isStamped))
	}
	return l.LogStore.StoreLogs(entries)
}

// IsMonotonic reports whether the log must have no gaps.
func (l agedLog) IsMonotonic() bool {
	log, ok := l.LogStore.(raft.MonotonicLogStore)
	return ok && log.IsMonotonic()
}

func isStamped(entry *raft.Log) bool {
	return entry.Type == raft.LogCommand && !bytes.Equal(entry.Data, epochEntry)
}

// agedSnapshots reports to a logAge each snapshot that has entries which the log lacks.
type agedSnapshots struct {
	raft.SnapshotStore
	log raft.LogStore
	age *logAge
}

// Create begins a snapshot.
func (s agedSnapshots) Create(version raft.SnapshotVersion, index, term uint64,
	servers raft.Configuration, serversIndex uint64, network raft.Transport,
) (raft.SnapshotSink, error) {
	var entry raft.Log
	if s.log.GetLog(index, &entry) != nil || entry.Term != term {
		s.age.receive(index, term, true)
	}
	return s.SnapshotStore.Create(version, index, term, servers, serversIndex, network)
}
