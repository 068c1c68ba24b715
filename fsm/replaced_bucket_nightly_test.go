//go:build nightly

package fsm

import "testing"

func TestManyRandomLabelRenames(t *testing.T) { runLabelRenames(t, 1000) }

func TestManyRandomBucketEdits(t *testing.T) { runBucketEdits(t, 2000) }
