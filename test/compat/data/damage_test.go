package data

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/node"
)

// salvage writes the state of a data directory as an offline backup does. It returns the warnings
// about damage as an error.
func salvage(dir string, to io.Writer) error {
	warnings, err := node.SalvageState(dir, to)
	if err == nil && len(warnings) > 0 {
		return errors.New(strings.Join(warnings, "; "))
	}
	return err
}

// TestDamage: a file of the log that was deleted or cut is named also in the directories of earlier
// releases. Those before 0.4.0 have no checksums and no watermark.
func TestDamage(t *testing.T) {
	eachCluster(t, inMemory, func(t *testing.T, dir string, _ expected) {
		dir = filepath.Join(dir, nodesIn(t, dir)[0])
		if err := salvage(dir, io.Discard); err != nil {
			t.Fatalf("intact: %v", err)
		}
		files, _ := filepath.Glob(filepath.Join(dir, "wal", "*")) // the pattern is valid
		for _, file := range append(files, filepath.Join(dir, "raft.db")) {
			wantNamed := func(damage string, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
				err = salvage(dir, io.Discard)
				if err == nil || !strings.Contains(err.Error(), file) {
					t.Errorf("%s %s: got %v, want an error that names it", file, damage, err)
				}
			}
			intact := filepath.Join(t.TempDir(), "intact")
			wantNamed("deleted", os.Rename(file, intact))
			source, err := os.Open(intact)
			if err != nil {
				t.Fatal(err)
			}
			start := make([]byte, 9<<10)
			_, err = io.ReadFull(source, start)
			if err := errors.Join(err, source.Close()); err != nil {
				t.Fatal(err)
			}
			wantNamed("emptied", os.WriteFile(file, nil, 0o600))
			wantNamed("cut", os.WriteFile(file, start, 0o600))
			if err := os.Rename(intact, file); err != nil {
				t.Fatal(err)
			}
		}
	})
}
