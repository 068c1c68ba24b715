package cluster

import (
	"context"
	"time"
)

// maxDiskLatency bounds the time that a slow disk takes for one write.
const maxDiskLatency = 500 * time.Millisecond

// stallDisks blocks all writes of some nodes. Every second time it hits the leader alone, for long
// enough to cause a failover.
func (s *storm) stallDisks(ctx context.Context, rng *hand) {
	ids, d := s.few(rng), s.span(rng)
	if leader := s.c.leader(); rng.IntN(2) == 0 && leader != "" {
		ids, rng.victims, d = []string{leader}, []string{leader}, d+election
	}
	for _, id := range ids {
		disk := s.c.disk(id).store
		disk.stalled.close()
		defer disk.stalled.open()
	}
	pause(ctx, d)
}

// slowDisks delays every write of some nodes, or of all.
func (s *storm) slowDisks(ctx context.Context, rng *hand) {
	latency := between(rng, maxDiskLatency/2)
	for _, id := range s.some(rng, 1+rng.IntN(maxServers)) {
		disk := s.c.disk(id).store
		disk.latency.Store(int64(latency))
		defer disk.latency.Store(0)
	}
	pause(ctx, s.span(rng))
}
