//go:build nightly && !race

package fsm

func init() { sampleDivisor = 1 }
