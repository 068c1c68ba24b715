package agent

import (
	"context"
	"math"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"
)

const (
	// memoryTarget is the runtime's soft memory limit in an agent. It leaves room for the
	// program's code and the kernel's sockets within the 256 MiB of deploy/sidecar.yaml.
	memoryTarget = 160 << 20
	// An agent that needs more gets that plus one garbageFraction-th, so that it does not spend its
	// time collecting garbage.
	garbageFraction = 8
	memoryTuneEvery = time.Second / 4
)

// memoryLimit returns the soft limit for a process that cannot do with less than needed bytes.
func memoryLimit(needed uint64) int64 {
	return int64(max(memoryTarget, needed+needed/garbageFraction))
}

// LimitMemory keeps garbage from raising the peak memory of an agent under load, until ctx ends.
// It sets the soft memory limit of the whole process.
func LimitMemory(ctx context.Context) {
	defer debug.SetMemoryLimit(math.MaxInt64)
	ticker := time.NewTicker(memoryTuneEvery)
	defer ticker.Stop()
	samples := []runtimemetrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	for current := int64(math.MaxInt64); ; {
		runtimemetrics.Read(samples)
		needed := samples[0].Value.Uint64() + samples[1].Value.Uint64()
		for _, reclaimable := range samples[2:] {
			needed -= reclaimable.Value.Uint64()
		}
		if limit := memoryLimit(needed); limit != current {
			debug.SetMemoryLimit(limit)
			current = limit
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}
