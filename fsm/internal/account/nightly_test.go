//go:build nightly

package account

import (
	"flag"
	"testing"
)

var seedCount = flag.Uint64("account.seeds", 50_000, "how many seeds TestManyRandom runs")

// TestManyRandom is TestRandom with -account.seeds seeds.
func TestManyRandom(t *testing.T) { runSeeds(t, *seedCount) }
