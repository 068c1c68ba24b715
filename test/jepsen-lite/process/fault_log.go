//go:build linux

package process

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/leased-io/leased/node"
)

// The kinds of fault that damage a node's log, one for each store.
const (
	damageBolt = "damage-boltdb"
	damageWAL  = "damage-wal"
)

// logDamage replaces a file of a data directory by a damaged copy.
type logDamage struct {
	name, path string
	// change returns the copy's contents. Nil: the file is deleted.
	change func(data []byte) []byte
}

// damagesOf returns the ways to damage a file whose first header bytes describe the rest.
func damagesOf(path string, header int, hasEntries bool) []logDamage {
	damages := []logDamage{
		{"deleted", path, nil},
		{"emptied", path, func([]byte) []byte { return nil }},
		{"truncated", path, func(data []byte) []byte { return data[:header] }},
		{"zeroed", path, func(data []byte) []byte { clear(data[header:]); return data }},
	}
	if hasEntries {
		damages = append(damages, logDamage{"bit flipped", path, flipEntries})
	}
	return damages
}

// flipEntries flips a bit in the checksum of every entry, which follows a tag. Other bytes of a
// store may be unused.
func flipEntries(data []byte) []byte {
	tag := []byte("crc")
	for _, after := range bytes.SplitAfter(data, tag)[1:] {
		if len(after) > 0 {
			after[0] ^= 1
		}
	}
	return data
}

// logDamages returns all damages for a stopped node that has applied the log up to an entry.
func logDamages(m *member, applied uint64) []logDamage {
	const segmentHeader = 32
	dir, boltHeader := m.script.DataDir, 2*os.Getpagesize()
	damages := damagesOf(filepath.Join(dir, "raft.db"), boltHeader, true) // its terms have checksums
	if m.script.LogStore != node.LogStoreWAL {
		return damages
	}
	wal := filepath.Join(dir, "wal")
	damages = append(damages, logDamage{"deleted", wal, nil})
	damages = append(damages, damagesOf(filepath.Join(wal, "wal-meta.db"), boltHeader, false)...)
	// The loss of entries that a snapshot covers is harmless, so the node may start without them.
	var term, covered uint64
	_, _ = fmt.Sscanf(filepath.Base(filepath.Dir(newestSnapshot(m))), "%d-%d", &term, &covered)
	segments, _ := filepath.Glob(filepath.Join(wal, "*.wal")) // sorted by their first entries
	for i := len(segments) - 1; i >= 0 && applied > covered; i-- {
		if filepath.Base(segments[i]) < fmt.Sprintf("%020d", applied+1) {
			return append(damages, damagesOf(segments[i], segmentHeader, true)...)
		}
	}
	return damages
}

// apply does the damage, and returns what undoes it.
func (d logDamage) apply() (undo func() error, err error) {
	intact := d.path + ".intact"
	undo = func() error { return os.Rename(intact, d.path) }
	if err := os.Rename(d.path, intact); err != nil || d.change == nil {
		return undo, err
	}
	data, err := os.ReadFile(intact)
	if err != nil {
		return undo, err
	}
	data = d.change(data)
	file, err := os.Create(d.path)
	if err != nil {
		return undo, err
	}
	// A segment is mostly zeros, and a second full copy might not fit a small disk.
	_, err = io.Copy(file, bytes.NewReader(bytes.TrimRight(data, "\x00")))
	return undo, errors.Join(err, file.Truncate(int64(len(data))), file.Close())
}

// damageLog returns the fault that crashes a node with a log store, and damages its files in each
// way in turn. Each time the node must refuse to start, and name the file. In the end either its
// files are put back and it must run again, or another node takes its place.
func damageLog(store string) func(*stage, time.Duration) (string, *active) {
	return func(s *stage, _ time.Duration) (string, *active) {
		m := pick(s, s.nodes, func(m *member) bool {
			return m.script.LogStore == store && m.binary == "" && isUsable(m) && !m.ailing
		})
		if !s.changeable() || !s.mayHurt(m) {
			return "", nil
		}
		status, _ := m.look()
		m.proc.kill()
		m.forget()
		m.impaired++
		damages := logDamages(m, status.AppliedIndex)
		var err error
		for i := 0; i < len(damages) && err == nil; i++ {
			err = s.wantRefusal(m, damages[i])
		}
		m.impaired--
		if err != nil {
			s.fail(judgeHarness, "damage the log of %s: %v", m.id, err)
		}
		if err != nil || s.rng.IntN(2) == 0 {
			return s.replaceLost(m)
		}
		if err := m.start(s.o, s.logs()); err != nil {
			s.fail(judgeHarness, "start %s: %v", m.id, err)
		}
		return m.id, &active{over: true, outcome: fmt.Sprintf("%d starts were refused", len(damages))}
	}
}

// wantRefusal starts a node with one damage, requires that it ends, and undoes the damage.
func (s *stage) wantRefusal(m *member, d logDamage) error {
	undo, err := d.apply()
	if err == nil {
		err = m.start(s.o, s.logs())
	}
	if err != nil {
		return err
	}
	m.proc.excused.Store(true)
	s.wantEnd(m, filepath.Base(d.path)+" "+d.name, d.path+" is ")
	m.proc.kill() // if it has started after all
	return undo()
}
