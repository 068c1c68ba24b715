//go:build linux

package process

import (
	"bytes"
	"os"
	"path/filepath"
	"time"
)

// damageSnapshot spoils a byte of a crashed server's newest snapshot. The server must say so and
// end; then another one takes its place.
func (s *stage) damageSnapshot(time.Duration) (string, *active) {
	m := pick(s, s.nodes, func(m *member) bool { return newestSnapshot(m) != "" })
	if !s.changeable() || !s.mayHurt(m) {
		return "", nil
	}
	m.proc.kill()
	m.forget()
	err := spoil(newestSnapshot(m))
	if err == nil {
		err = m.start(s.o, s.logs())
	}
	if err != nil {
		s.fail(judgeHarness, "damage a snapshot of %s: %v", m.id, err)
		return "", nil
	}
	m.proc.excused.Store(true)
	s.wantEnd(m, "a damaged snapshot", "is damaged")
	return s.replaceLost(m)
}

// newestSnapshot returns the file with the newest state of a server; empty if there is none.
func newestSnapshot(m *member) string {
	files, _ := filepath.Glob(filepath.Join(m.script.DataDir, "snapshots", "*[0-9]", "state.bin"))
	newest, at := "", time.Time{}
	for _, path := range files {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(at) {
			newest, at = path, info.ModTime()
		}
	}
	return newest
}

// spoil changes the byte in the middle of a file.
func spoil(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	data[len(data)/2] ^= 0xff
	return os.WriteFile(path, data, 0o600)
}

// wantEnd requires that a server with some damage ends by itself, in time, with certain words and
// without a stack trace.
func (s *stage) wantEnd(m *member, damage, words string) {
	err := s.await(s.ctx, s.o.elect(), m.id+" to end", func() (bool, string) {
		return m.proc.ended(), "it goes on"
	})
	said := s.said(m)
	switch {
	case err != nil:
		s.fail(judgeProcesses, "with %s: %v", damage, err)
	case bytes.Contains(said, []byte("panic:")) || bytes.Contains(said, []byte("fatal error:")):
		s.fail(judgeProcesses, "with %s: %s crashed", damage, m.proc.name)
	case m.proc.err == nil || !bytes.Contains(said, []byte(words)):
		s.fail(judgeProcesses, "with %s: %s ended with %v, and did not say %q",
			damage, m.proc.name, m.proc.err, words)
	}
}
