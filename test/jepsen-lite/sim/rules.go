package sim

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/leased-io/leased/fsm"
)

// withRules has most clusters go by the latest rules of the state machine from the start, some from
// later on, and some never. Until then they have fsm.MinServingVersion. It draws from a source of
// its own, as withKinds does.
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

// upgradeCommand raises the cluster version.
func upgradeCommand(to fsm.Version) fsm.Command {
	return fsm.Command{Upgrade: &fsm.Upgrade{Version: to,
		Cluster: strings.Repeat("ab", fsm.ClusterIDLen/2)}}
}

// upgrade keeps proposing the latest rules until it is told that they are in force.
func (c *cluster) upgrade() {
	done := false
	var try func()
	try = func() {
		if done {
			return
		}
		c.propose(upgradeCommand(fsm.LatestVersion), onResult(func() { done = true }))
		c.w.after(c.w.o.Insist, once(try), 0)
	}
	try()
}
