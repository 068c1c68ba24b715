//go:build linux && integration && nightly

package process

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/test/jepsen-lite/mutants"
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
		Pause: time.Second, Workload: "alerts", Elect: *patience, Command: "make alerts-live",
		Alerts: filepath.Join(root, "deploy/prometheus"),
		Other:  otherRelease(t, root, "grants-more-than-charged")}
	c, r := play(t, o, out(t))
	t.Logf("\n%s", summary(t, c))
	if bad := failing(r); len(bad) > 0 || len(r.Verdicts) == 0 {
		t.Errorf("failed: %q\n%s", bad, o.Command)
	}
}

// otherRelease builds the product with another version and a planted bug.
func otherRelease(t *testing.T, root, bug string) string {
	t.Helper()
	m, ok := mutants.Find(bug)
	if !ok {
		t.Fatalf("there is no mutant %s", bug)
	}
	dir := t.TempDir()
	overlay, err := m.Overlay(root, dir)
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
