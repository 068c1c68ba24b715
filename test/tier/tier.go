// Package tier divides the untagged tests between make test, which passes -short, and make ci,
// which runs them in full. A test that passes in full must also pass with -short.
package tier

import "testing"

// Long leaves a test to make ci. It is for tests that take half a second of CPU time or more.
func Long(tb testing.TB) {
	tb.Helper()
	if testing.Short() {
		tb.Skip("long test: make test LONG=1 and make ci run it")
	}
}

// Sample returns how many of n cases to run: a fifth in make test, and otherwise all. A test that
// asserts what its cases cover together needs all of them, and calls Long instead.
func Sample[N ~int | ~int64 | ~uint64](n N) N {
	if testing.Short() {
		return (n + 4) / 5
	}
	return n
}
