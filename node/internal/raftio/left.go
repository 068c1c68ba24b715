package raftio

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// tidyEvery is how often connections to servers that have left are looked for. Those stay for as
// long at least, since raft tells a server that it was removed.
const tidyEvery = 10 * time.Second

// Tidy ends the connections that this server has opened to others that are no members any more,
// until ctx ends. Raft keeps idle ones, each with a buffer of 256 KiB, until a request finds them
// broken, and sends those servers no request.
func (c *Conns) Tidy(ctx context.Context, network Transport, members func() []raft.Server) {
	tick := time.NewTicker(tidyEvery)
	defer tick.Stop()
	var left map[raft.ServerAddress]int
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now := members()
		if len(now) == 0 {
			continue // raft does not answer
		}
		before := left
		left = c.left(now)
		for to := range left {
			if before[to] > 0 {
				c.leave(network, to)
			}
		}
	}
}

// left counts the connections to addresses that no member has, by address.
func (c *Conns) left(members []raft.Server) map[raft.ServerAddress]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	left := map[raft.ServerAddress]int{}
	for _, to := range c.open {
		if to != accepted {
			left[to]++
		}
	}
	for _, s := range members {
		delete(left, s.Address)
	}
	return left
}

// leave breaks the connections to an address, and has raft find each of them broken.
func (c *Conns) leave(network Transport, address raft.ServerAddress) {
	c.leaving.Store(&address)
	defer c.leaving.Store(nil)
	broken := 0
	c.mu.Lock()
	for conn, to := range c.open {
		if to == address {
			_ = conn.Close() // raft notices, and closes it as well
			broken++
		}
	}
	c.mu.Unlock()
	for range broken { // each is in the pool for heartbeats or in the one for other requests
		_ = network.AppendEntries("", address, &raft.AppendEntriesRequest{Term: 1},
			&raft.AppendEntriesResponse{}) // it fails
		_ = network.RequestPreVote("", address, &raft.RequestPreVoteRequest{},
			&raft.RequestPreVoteResponse{}) // it fails
	}
}
