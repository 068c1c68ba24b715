//go:build nightly

package checkscale

import "testing"

// TestHeapDoesNotGrowWithLeases has a lease for each decision. Such traces use all of the checker's
// buffers, and need more decisions to fill them.
func TestHeapDoesNotGrowWithLeases(t *testing.T) {
	checkHeaps(t, 800_000, "window-24h/blocking", "bucket-1h/blocking", "slots-1s/blocking")
}
