//go:build unix

package localagent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDefaultStateDir(t *testing.T) {
	for _, c := range []struct{ override, xdg, home, want string }{
		{"/o", "/x", "/h", "/o"}, {"", "/x", "/h", "/x/leased"},
		{"", "relative", "/h", "/h/.local/state/leased"}, {"relative", "/x", "/h", ""}, {},
	} {
		env := map[string]string{StateDirEnv: c.override, "XDG_STATE_HOME": c.xdg, "HOME": c.home}
		got, err := DefaultStateDir(func(name string) string { return env[name] })
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%v: got %q, %v, want %q", env, got, err, c.want)
		}
	}
}

func TestDirMustBePrivate(t *testing.T) {
	d := tempDir(t)
	must(t, os.Chmod(d.path, 0o777))
	if _, err := OpenDir(d.state); err == nil {
		t.Error("a world-writable directory was accepted")
	}
	must(t, os.Remove(d.path))
	must(t, os.Symlink(tempDir(t).path, d.path))
	if _, err := OpenDir(d.state); err == nil {
		t.Error("a symbolic link was accepted")
	}
}

func TestSocketPathsAreShortAndPlain(t *testing.T) {
	for _, name := range []string{strings.Repeat("long", 40), "a b", "a%b,c"} {
		d, err := OpenDir(filepath.Join(t.TempDir(), name))
		must(t, err)
		if path := d.socket(controlSocket); len(path) > maxSocketPath || needsEscaping(path) {
			t.Errorf("%q: got socket %q", name, path)
		}
	}
}

func TestLogIsRotated(t *testing.T) {
	d := tempDir(t)
	must(t, os.WriteFile(d.file(logFile), make([]byte, maxLogBytes+1), 0o600))
	must(t, d.rotateLog())
	if old, _ := os.ReadFile(d.file(logFile + ".1")); d.logSize() != 0 || len(old) != maxLogBytes {
		t.Errorf("got sizes %d and %d, want 0 and %d", d.logSize(), len(old), maxLogBytes)
	}
}
