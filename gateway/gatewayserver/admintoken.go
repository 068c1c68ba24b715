package gatewayserver

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/leased-io/leased/internal/atomicfile"
	"github.com/leased-io/leased/node"
)

// adminTokenFile is the token's name in the data directory, for --token-file.
const adminTokenFile = "admin-token"

// AdminToken restricts a standalone gateway's node to the gateway's user. Each start has a new
// token, so one that a command sends to the next owner of the port is worthless.
type AdminToken struct {
	// Path returns the file where commands look for the token of the node at an address.
	Path func(address string) (string, error)

	value string
	files []string // that it has been written to
}

// Protect makes a node require a new token, and returns it for the gateway's own client.
func (t *AdminToken) Protect(n *node.Config, log *slog.Logger) string {
	t.value = rand.Text()
	n.Isolation = &node.Isolation{} // a Raft port would accept log entries from any process
	inDataDir := filepath.Join(n.DataDir, adminTokenFile)
	n.AdminToken = func(address string) (string, error) {
		if err := t.write(inDataDir); err != nil {
			return "", fmt.Errorf("write the admin token: %w", err)
		}
		path, err := t.Path(address)
		if err == nil {
			err = t.write(path)
		}
		if err != nil {
			log.Warn("commands need --token-file: the state directory is not writable",
				"token_file", inDataDir, "error", err)
		}
		return t.value, nil
	}
	return t.value
}

// write replaces a file atomically with one that has mode 0600.
func (t *AdminToken) write(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := atomicfile.WriteFile(path, []byte(t.value), 0o600); err != nil {
		return err
	}
	t.files = append(t.files, path)
	return nil
}

// RemoveFiles deletes the token's files, unless another gateway has replaced them.
func (t *AdminToken) RemoveFiles() {
	for _, path := range t.files {
		if content, _ := os.ReadFile(path); string(content) == t.value {
			_ = os.Remove(path) // the token is no longer valid
		}
	}
}
