package toolcmd

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// TestTraceCheckInvalidHTMLPath checks that an unwritable --html path fails before the check runs.
func TestTraceCheckInvalidHTMLPath(t *testing.T) {
	dir := recorded(t, "leased parent").write(t)
	for _, path := range []string{t.TempDir(), filepath.Join(t.TempDir(), "missing", "run.html"),
		os.DevNull} {
		leased(t, "", "trace", "check", dir, "--html", path).WantError(t, cli.ExitUsage,
			`--html: .*`+regexp.QuoteMeta(path)+`.*`)
	}
}

// TestHTMLReportCommitFailure checks that a failed rename names the path and leaves no temporary
// file.
func TestHTMLReportCommitFailure(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run.html")
	h, err := cli.CreateHTMLFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(path, 0o755); err != nil { // the path is taken in the meantime
		t.Fatal(err)
	}
	err = h.Commit(func(io.Writer) error { return nil })
	h.Discard()
	if err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(filepath.Dir(path)); err != nil || len(entries) != 1 {
		t.Errorf("left behind: %v, %v", entries, err)
	}
}
