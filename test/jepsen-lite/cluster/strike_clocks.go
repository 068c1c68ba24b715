package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// These faults test where a new leader's clock starts (R2). A start that is too late violates
// NeverFast, because the nodes' traces are in true time.

const (
	// maxUptime bounds the monotonic clock's reading after a reboot. It is usually later than the
	// reading before, so only the boot ID tells the two apart.
	maxUptime = 2 * time.Hour
	// maxWallError bounds how far a wall clock is off, in either direction, with Options.WrongWalls.
	maxWallError = 12 * time.Hour
	// lagTime is how long entries are appended while a clock reading or a voter falls behind.
	lagTime = 4 * time.Second
)

// reboot gives a server's monotonic clock a new origin and ID.
func (c *nodes) reboot(id string, rng *rand.Rand) {
	s := c.server(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	s.boots++
	s.clockOffset = rng.Int64N(int64(maxUptime)) - s.nap.read(c.clock.Now())
	s.wallError.Store(c.o.wallError(rng))
}

// bootClock returns the monotonic clock of a server's current boot, and its ID. A later reboot does
// not affect that clock, because a concurrent fault may be starting the node that reads it.
func (c *nodes) bootClock(s *server) (clock func() time.Duration, id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.nap.withOffset(s.clockOffset), fmt.Sprint(s.id, " boot ", s.boots)
}

// wallError draws how far a host's wall clock is off during one boot.
func (o Options) wallError(rng *rand.Rand) int64 {
	if !o.WrongWalls {
		return 0
	}
	return rng.Int64N(2*int64(maxWallError)) - int64(maxWallError)
}

// crashAll kills every node. Their hosts keep running, and so do their monotonic clocks.
func (s *storm) crashAll(ctx context.Context, rng *hand) {
	s.crashThem(ctx, s.some(rng, maxServers), rng)
}

// staleReading has the disks reject clock readings for a while, and then crashes every node. Each
// finds a reading of this boot that is older than the end of its log.
func (s *storm) staleReading(ctx context.Context, rng *hand) {
	ids := s.some(rng, maxServers)
	for _, id := range ids {
		disk := s.c.disk(id).store
		disk.rejectsClock.Store(true)
		defer disk.rejectsClock.Store(false)
	}
	pause(ctx, lagTime)
	s.crashThem(ctx, ids, rng)
}

// laggingVoter disconnects a follower's Raft, and reboots the leader. The next leader can reach the
// follower's API, and must not use its age.
func (s *storm) laggingVoter(ctx context.Context, rng *hand) {
	leader := s.c.leader()
	followers := slices.DeleteFunc(s.c.members(), func(id string) bool { return id == leader })
	if leader == "" || len(followers) == 0 {
		return
	}
	follower := followers[rng.IntN(len(followers))]
	rng.victims = append(rng.victims, follower, leader)
	s.c.cut(follower)
	pause(ctx, lagTime)
	s.darken(ctx, []string{leader}, rng)
	s.c.awaitLeader(ctx, "")
	s.c.heal(follower)
}
