package doctor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/node"
)

// TestDamagedDataDirIsFound: the check passed a data directory that had lost its log, although the
// node refuses to start from it.
func TestDamagedDataDirIsFound(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"":                   {},
		"raft.db is missing": {"node-id": "n1\n"},
		"raft.db is damaged": {"node-id": "n1\n", "raft.db": ""},
	} {
		cfg := node.Config{DataDir: t.TempDir()}
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(cfg.DataDir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got := slices.DeleteFunc(checkDataDir(cfg), func(c Check) bool { return c.Name != "data" })
		if want == "" && len(got) == 0 {
			continue
		}
		if want == "" || len(got) != 1 || !strings.Contains(got[0].Text, want) ||
			!strings.Contains(got[0].Fix, "leased cluster recover") {
			t.Errorf("files %q: got %+v, want %q with a remedy", files, got, want)
		}
	}
}
