//go:build integration

package upgrade

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/leased-io/leased/test/testcluster"
)

const (
	root        = "../../.."
	loadPackage = "./test/compat/upgrade/load"
)

// binaries are the programs of one release.
type binaries struct{ leased, load string }

// build builds the module in a directory.
func build(t *testing.T, module string) binaries {
	t.Helper()
	return binaries{testcluster.Build(t, module, "./cmd/leased"),
		testcluster.Build(t, module, loadPackage)}
}

// releaseRow matches a row of the changelog's table of releases, which starts with the latest.
var releaseRow = regexp.MustCompile("(?m)^\\| [0-9.]+ \\| `([0-9a-f]+)` ")

// buildLastRelease builds the last release from the repository's history, with today's load.
func buildLastRelease(t *testing.T) binaries {
	t.Helper()
	changelog, err := os.ReadFile(filepath.Join(root, "CHANGELOG.md"))
	row := releaseRow.FindSubmatch(changelog)
	if row == nil {
		t.Fatalf("the changelog has no table of releases: %v", err)
	}
	commit, dir := string(row[1]), t.TempDir()
	archive := filepath.Join(dir, "release.tar")
	for _, args := range [][]string{
		{"git", "-C", root, "archive", "-o", archive, commit, ":!*_test.go", ":!*/testdata/*"},
		{"tar", "-C", dir, "-xf", archive},
	} {
		out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%sif the commit is missing, run: git fetch --unshallow", args, err, out)
		}
	}
	load := filepath.Join(dir, loadPackage)
	if err := errors.Join(os.RemoveAll(load), os.CopyFS(load, os.DirFS("load"))); err != nil {
		t.Fatal(err)
	}
	return build(t, dir)
}
