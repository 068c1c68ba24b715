// Package testseed gives randomized tests their seed. The seed is fixed, so that a test fails
// because of a change, not by chance. To try new cases, set LEASED_TEST_SEED, as make nightly does.
package testseed

import (
	"flag"
	"fmt"
	"iter"
	"os"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

// Env is the environment variable that overrides the default seed.
const Env = "LEASED_TEST_SEED"

const defaultSeed = 1

// Get returns the seed, which is never 0, and logs it if the test fails.
func Get(tb testing.TB) uint64 {
	tb.Helper()
	seed, err := parse(os.Getenv(Env))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("to reproduce, set %s=%d", Env, seed)
		}
	})
	return seed
}

// Range returns n consecutive seeds, starting with that of Get.
func Range(tb testing.TB, n uint64) iter.Seq[uint64] {
	tb.Helper()
	first := Get(tb)
	return func(yield func(uint64) bool) {
		for i := range n {
			if !yield(first + i) {
				return
			}
		}
	}
}

// parse rejects 0, for which rapid would pick a random seed.
func parse(value string) (uint64, error) {
	if value == "" {
		return defaultSeed, nil
	}
	seed, err := strconv.ParseUint(value, 10, 64)
	if err != nil || seed == 0 {
		return 0, fmt.Errorf("%s=%q: want a positive integer", Env, value)
	}
	return seed, nil
}

// seedRapid guards rapid's seed, which is a global flag that parallel tests read.
var seedRapid sync.Once

// Check is rapid.Check with the seed of Get. The flag -rapid.seed, which rapid prints with a
// failure, takes precedence.
func Check(tb testing.TB, property func(*rapid.T)) {
	tb.Helper()
	seed := Get(tb)
	seedRapid.Do(func() {
		value := flag.Lookup("rapid.seed").Value
		if value.String() != "0" {
			return
		}
		if err := value.Set(strconv.FormatUint(seed, 10)); err != nil {
			tb.Fatal(err)
		}
	})
	rapid.Check(tb, property)
}
