//go:build nightly

package demo

import "testing"

func TestDefaultPhases(t *testing.T) {
	checkPhases(t, DefaultConfig(), []int{5, 13, 32, 80, 200})
}
