package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// gcHeadroom is how far the heap may grow between two garbage collections, as long as that is
	// between minGCPercent and Go's default of 100 % of the live heap.
	gcHeadroom   = 64 << 20
	minGCPercent = 30
	// A small heap may grow by gcMinHeadroom, up to maxGCPercent.
	gcMinHeadroom = 32 << 20
	maxGCPercent  = 800
	gcTuneEvery   = time.Second
)

// gcPercent returns the GOGC value for a live heap of the given size. A large heap consists of
// accounts, which live long, so doubling it between collections would only waste memory. With a
// small heap, the default would collect the garbage of requests many times a second.
func gcPercent(liveBytes uint64) int {
	live := max(1, liveBytes)
	percent := max(min(100, 100*gcHeadroom/live), 100*gcMinHeadroom/live)
	return int(min(maxGCPercent, max(minGCPercent, percent)))
}

// tuneGC adapts the garbage collector to the live heap until ctx ends, unless GOGC is set.
func tuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	ticker := time.NewTicker(gcTuneEvery)
	defer ticker.Stop()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for current := 100; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		metrics.Read(live)
		if percent := gcPercent(live[0].Value.Uint64()); percent != current {
			debug.SetGCPercent(percent)
			current = percent
		}
	}
}
