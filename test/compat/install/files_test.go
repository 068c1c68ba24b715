//go:build integration

package install

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/zip"
)

// sourceFiles returns the files that a commit of the checkout would have. Installed Python and npm
// packages are left out: they are large, and have names that a module cannot contain.
func sourceFiles(t *testing.T) (files []zip.File) {
	t.Helper()
	list := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	list.Dir = checkout
	out, err := list.Output()
	if err != nil {
		t.Fatalf("git ls-files: %v", err)
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(out), "\x00"), "\x00") {
		if _, err := sourceFile(name).Lstat(); err == nil { // git also lists a file that was deleted
			files = append(files, sourceFile(name))
		}
	}
	return files
}

// sourceFile is a path relative to the checkout.
type sourceFile string

func (f sourceFile) Path() string                 { return string(f) }
func (f sourceFile) Lstat() (os.FileInfo, error)  { return os.Lstat(f.local()) }
func (f sourceFile) Open() (io.ReadCloser, error) { return os.Open(f.local()) }
func (f sourceFile) local() string                { return filepath.Join(checkout, string(f)) }
