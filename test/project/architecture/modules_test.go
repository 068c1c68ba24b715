package architecture

import (
	"io/fs"
	"os"
	"path"
	"testing"

	"golang.org/x/mod/modfile"
)

// pinned has the versions that every module must use. They build together, and "Known defects in
// dependencies" in node/internal/README.md describes them.
var pinned = map[string]string{
	"github.com/hashicorp/go-metrics":     "v0.6.0",
	"github.com/hashicorp/memberlist":     "v0.6.0",
	"github.com/hashicorp/raft":           "v1.7.3",
	"github.com/hashicorp/raft-boltdb/v2": "v2.3.0",
}

func TestModulesUsePinnedVersions(t *testing.T) {
	tree, required := os.DirFS("../../.."), map[string]bool{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && isIgnored(name):
			return fs.SkipDir
		case entry.IsDir() || path.Ext(name) != ".mod":
			return nil
		}
		data, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		file, err := modfile.ParseLax(name, data, nil)
		if err != nil {
			return err
		}
		for _, r := range file.Require {
			required[r.Mod.Path] = true
			if want, ok := pinned[r.Mod.Path]; ok && r.Mod.Version != want {
				t.Errorf("%s requires %s, want %s", name, r.Mod, want)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for dependency := range pinned {
		if !required[dependency] {
			t.Errorf("no module requires %s", dependency)
		}
	}
}
