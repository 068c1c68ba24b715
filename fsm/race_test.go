//go:build race

package fsm

func init() { sampleDivisor = 10 }
