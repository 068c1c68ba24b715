//go:build linux

package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/node"
)

func TestStopAfterDiskFault(t *testing.T) {
	for name, c := range map[string]struct {
		diskFault bool
		status    string
		log       string
		ok        bool
	}{
		"storage error after a fault":   {true, "1", node.ErrStorage.Error(), true},
		"storage error without a fault": {false, "1", node.ErrStorage.Error(), false},
		"other error after a fault":     {true, "1", "raft: timeout", false},
		"panic after a storage error":   {true, "2", node.ErrStorage.Error(), false},
	} {
		s := &stage{o: Options{Out: t.TempDir()}}
		if err := os.MkdirAll(s.logs(), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(s.logs(), "n1.log"), []byte(c.log), 0o600); err != nil {
			t.Fatal(err)
		}
		exited := &proc{name: "n1", done: make(chan struct{}),
			err: exec.CommandContext(t.Context(), "sh", "-c", "exit "+c.status).Run()}
		close(exited.done)
		err := s.terminate(&member{proc: exited, ailing: c.diskFault})
		if (err == nil) != c.ok || err != nil && !strings.Contains(err.Error(), c.log) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
