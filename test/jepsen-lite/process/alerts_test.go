//go:build linux && integration && nightly

package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/leased-io/leased/test/mutants"
)

// TestAlerts has a Prometheus scrape real clusters, and makes each alert that users have fire by
// something that goes wrong. While all is well nothing may fire.
func TestAlerts(t *testing.T) {
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Seed: *seed, Nodes: 3, Fleets: 1, Duration: time.Minute, Round: time.Minute,
		Pause: time.Second, Workload: "alerts", Elect: *patience,
		Alerts: filepath.Join(root, "deploy/prometheus"),
		Other:  otherRelease(t, root, "grants-more-than-charged")}
	o.InvalidDir = invalidDataDir(t, root)
	wantValid(t, play(t, o, out(t)))
}

// invalidDataDir unpacks the data directory that a release left with a violated invariant.
func invalidDataDir(t *testing.T, root string) string {
	t.Helper()
	const fixture = "test/compat/data/testdata/88e7013e/violations.tar.zst"
	packed, err := os.Open(filepath.Join(root, fixture))
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()
	archive, err := zstd.NewReader(packed)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	untar := exec.Command("tar", "-xf", "-")
	untar.Dir, untar.Stdin = t.TempDir(), archive
	if out, err := untar.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(untar.Dir, "n1")
}

// otherRelease builds the product with another version and a planted bug.
func otherRelease(t *testing.T, root, bug string) string {
	t.Helper()
	dir := t.TempDir()
	overlay, err := mutants.Overlay(t.Context(), root, bug, dir)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(dir, "leased")
	build := exec.Command("go", "build", "-overlay", overlay, "-ldflags", "-X main.version=other",
		"-o", binary, "./cmd/leased")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, strings.TrimSpace(string(out)))
	}
	return binary
}
