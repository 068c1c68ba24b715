package main

import "testing"

func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{
		0: 800, 16 << 20: 200, 32 << 20: 100, 64 << 20: 100, 128 << 20: 50, 4 << 30: 30,
	} {
		if got := gcPercent(live); got != want {
			t.Errorf("gcPercent(%d) = %d, want %d", live, got, want)
		}
	}
}
