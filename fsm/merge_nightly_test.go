//go:build nightly && !race

package fsm

import "testing"

// TestManyRandomDocuments is TestRandomDocuments with more seeds.
func TestManyRandomDocuments(t *testing.T) { runDocumentSeeds(t, 3000) }
