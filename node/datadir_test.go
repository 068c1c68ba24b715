package node

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leased-io/leased/node/internal/raftio"
)

func TestDiskName(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk-id")
	name, err := keepDiskName(path)
	if err != nil || len(name) != raftio.DiskLen {
		t.Fatalf("got %q, %v", name, err)
	}
	if again, err := keepDiskName(path); err != nil || again != name {
		t.Errorf("again: got %q, %v, want %q", again, err, name)
	}
	if err := os.WriteFile(path, []byte("a@b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := keepDiskName(path); err == nil || !strings.Contains(err.Error(), "is not a disk id") {
		t.Errorf("damaged: got %v", err)
	}
}

// TestAdviceKeepsTheDirectory: whatever was wrong with a member's directory, its operator was told
// to choose another one, with which it was refused.
func TestAdviceKeepsTheDirectory(t *testing.T) {
	dir := t.TempDir()
	if advice := adviceFor(dir, os.ErrInvalid); !strings.Contains(advice, flagDataDir) {
		t.Errorf("of a new directory: got %q", advice)
	}
	if err := os.WriteFile(filepath.Join(dir, idFile), []byte("n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for err, want := range map[error]string{os.ErrInvalid: "", syscall.EACCES: "chown",
		syscall.EROFS: "read-only", syscall.ENOSPC: "free some space"} {
		advice := adviceFor(dir, &os.PathError{Op: "open", Path: dir, Err: err})
		if !strings.Contains(advice, want) || strings.Contains(advice, flagDataDir) {
			t.Errorf("%v: got %q", err, advice)
		}
	}
}
