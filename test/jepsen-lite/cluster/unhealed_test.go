//go:build !race

package cluster

import (
	"strings"
	"testing"
)

// TestUnhealed: where nothing is mended, the run fails for those who are not served.
func TestUnhealed(t *testing.T) {
	o := short()
	o.Unhealed = true
	_, result := Run(t, o, t.TempDir())
	err := result.Err
	if err == nil || !strings.Contains(err.Error(), "was not served within") {
		t.Errorf("got %v, want limiters that were not served", err)
	}
	o.Unhealed = false
	if _, result := Run(t, o, t.TempDir()); !result.OK() {
		t.Errorf("healed: %s", result)
	}
}
