package sim

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/leased-io/leased/fsm"
)

// withRules has most clusters go by the latest rules of the state machine from the start, some from
// later on, and some never. It draws from a source of its own, as withKinds does.
func withRules(o Options) Options {
	r := rand.New(rand.NewPCG(o.Seed, 0x3a7e))
	switch r.IntN(8) {
	case 0:
	case 1:
		o.Upgrade = time.Duration(1 + r.Int64N(int64(o.Length)))
	default:
		o.Upgrade = time.Nanosecond
	}
	return withProtocols(o)
}

// version returns the cluster version in force at the leader, or 0 if there is no leader.
func (c *cluster) version() fsm.Version {
	if c.leader < 0 {
		return 0
	}
	return c.replicas[c.leader].state.Version()
}

// forRules leaves out of a request what the rules in force do not know, as a node does.
func (c *cluster) forRules(cmd fsm.Command) fsm.Command {
	if r := cmd.Acquire; r != nil && c.version() < fsm.LatestVersion {
		known := withoutTimedLeases(*r)
		if c.version() < fsm.SpentSince {
			known.Spent = nil
		}
		cmd.Acquire = &known
	}
	return cmd
}

// upgrade keeps proposing the latest rules until it is told that they are in force.
func (c *cluster) upgrade() {
	done := false
	var try func()
	try = func() {
		if done {
			return
		}
		c.propose(fsm.Command{Upgrade: &fsm.Upgrade{Version: fsm.LatestVersion,
			Cluster: strings.Repeat("ab", fsm.ClusterIDLen/2)}}, onResult(func() { done = true }))
		c.w.after(c.w.o.Insist, once(try), 0)
	}
	try()
}
