//go:build integration && nightly && linux && !race

package main

import (
	"testing"
	"time"
)

// TestAllWrongFiles is TestWrongFiles for every file, and also bounds the CPU time. It takes the
// lower of two measurements, because other processes slow the same work down.
func TestAllWrongFiles(t *testing.T) {
	for _, f := range wrongFiles() {
		t.Run(f.command+" "+f.name, func(t *testing.T) {
			path := f.write(t)
			if took := min(f.reject(t, path), f.reject(t, path)); took > 2*time.Second {
				t.Errorf("took %s of CPU time", took)
			}
		})
	}
}
