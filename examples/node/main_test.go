//go:build integration

package main

import (
	"strings"
	"testing"
)

// TestUsageSurvivesARestart runs the program twice, as docs/integrations/go-node.md describes.
func TestUsageSurvivesARestart(t *testing.T) {
	dir := t.TempDir()
	for i, want := range []string{"allowed\nallowed\n", "allowed\ndenied\n"} {
		var out strings.Builder
		if err := run(t.Context(), dir, &out); err != nil || out.String() != want {
			t.Fatalf("run %d: got %q and %v, want %q", i+1, out.String(), err, want)
		}
	}
}
