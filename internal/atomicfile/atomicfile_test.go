package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func wantOneEntry(t *testing.T, dir string) {
	t.Helper()
	if entries, err := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("got %v, %v; want no temporary file", entries, err)
	}
}

func TestWriteFileReplacesContentAndMode(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("key", []byte("old and long"), 0o644))
	must(t, WriteFile("key", []byte("new"), 0o600))
	wantContent(t, "key", "new")
	wantOneEntry(t, ".")
	info, err := os.Stat("key")
	must(t, err)
	if runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("got mode %v, want 0600", info.Mode())
	}
}

func TestOnlyCommitChangesTheTarget(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(t, WriteFile(path, []byte("old"), 0o600))
	start := func(text string) *File {
		f, err := Create(path, 0o600)
		must(t, err)
		_, err = f.WriteString(text)
		must(t, err)
		return f
	}
	discarded, committed := start("partial"), start("new")
	discarded.Discard()
	wantContent(t, path, "old")
	must(t, committed.Commit())
	committed.Discard()
	wantContent(t, path, "new")
	wantOneEntry(t, filepath.Dir(path))
}

func TestFailureLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "directory"), 0o700))
	if WriteFile(filepath.Join(dir, "directory"), nil, 0o600) == nil {
		t.Error("a directory was replaced")
	}
	path := filepath.Join(dir, "missing", "file")
	err := WriteFile(path, nil, 0o600)
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), path+": ") {
		t.Errorf("got %v, want an error that names %s", err, path)
	}
	wantOneEntry(t, dir)
}
