//go:build integration

package install

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/mod/modfile"
)

// lastRelease is the go.mod of the last release.
const lastRelease = "../data/testdata/7f04b8db/release.mod"

// TestUpgradeModule upgrades modules that have the requirements of the last release. Go keeps the
// higher of two versions, so a dependency that leased had lowered stayed high in such a module,
// which then no longer compiled. The test downloads the release's dependencies if they are missing.
func TestUpgradeModule(t *testing.T) {
	// The upgrade is offline, because "go get" looks for retractions in the latest go.mod of each
	// dependency, and would so download another version of raft than the pinned one.
	proxy := "GOPROXY=file://" + serve(t) + "," + moduleCache(t) + ",off"
	env := withoutLeased(t, proxy)
	for _, pkg := range []string{"client", "node"} {
		t.Run(pkg, func(t *testing.T) {
			dir := oldModule(t, pkg)
			command(t, nil, dir, "go", "mod", "download")
			command(t, env, dir, "go", "get", path+"/"+pkg+"@latest")
			command(t, env, dir, "go", "build")
		})
	}
}

// oldModule writes a module that imports one package of leased, and requires what the last
// release did.
func oldModule(t *testing.T, pkg string) (dir string) {
	t.Helper()
	data, err := os.ReadFile(lastRelease)
	if err != nil {
		t.Fatal(err)
	}
	file, err := modfile.Parse(lastRelease, data, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := file.AddModuleStmt("example.com/program"); err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	for name, content := range map[string][]byte{
		"go.mod":     modfile.Format(file.Syntax),
		"program.go": []byte(`package program; import _ "` + path + "/" + pkg + `"`),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
