//go:build nightly

package fsm_test

import (
	"flag"
	"fmt"
	"runtime"
	"testing"

	"github.com/leased-io/leased/test/testseed"
)

var seedCount = flag.Uint64("fsm.seeds", 10_000, "how many seeds TestManyRandomLogs runs")

// TestManyRandomLogs is TestRandomLogs with -fsm.seeds seeds, on all processors.
func TestManyRandomLogs(t *testing.T) {
	collectLessOften(t)
	shards := uint64(runtime.GOMAXPROCS(0))
	for shard := range shards {
		t.Run(fmt.Sprint("shard", shard), func(t *testing.T) {
			t.Parallel()
			covered, first := newCoverage(), testseed.Get(t)
			for i := shard; i < *seedCount; i += shards {
				runSeed(t, first+i, covered)
			}
		})
	}
}

// TestManyRandomSpendLogs is TestRandomSpend with a quarter of -fsm.seeds seeds.
func TestManyRandomSpendLogs(t *testing.T) {
	collectLessOften(t)
	first := testseed.Get(t)
	for i := range *seedCount / 4 {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) { runSpendSeed(t, first+i) })
	}
}
