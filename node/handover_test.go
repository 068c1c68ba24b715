package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/internal/memnet"
)

// failoverTime ends the first leader, and returns the next one and how long no node served.
func (c *slowCluster) failoverTime(end func(*Node)) (*Node, time.Duration) {
	c.t.Helper()
	go end(c.first)
	eventually(c.t, 5*time.Second, "the leader to stop serving", c.first.committer.closing.Load)
	began := time.Now()
	next := c.leader(c.first.id)
	return next, time.Since(began)
}

// TestStopSkipsUnhealthySuccessor: a stopping leader chose a voter by its last heartbeat. If that
// voter had failed since, the leader blocked the election until the transfer timed out.
func TestStopSkipsUnhealthySuccessor(t *testing.T) {
	for name, fault := range map[string]func(c *slowCluster, id string){
		"crashed":      func(c *slowCluster, id string) { c.kill(id) },
		"stalled disk": func(c *slowCluster, id string) { c.slow[id].set(forever) },
		"stalled log": func(c *slowCluster, id string) {
			c.slow[id].log.set(forever)
			propose(c.t, c.first, c.holder.ask(1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startSlow(t, 5)
				pass(time.Second)
				bad := c.followersOf(c.first)[0]
				fault(c, bad)
				defer c.slow[bad].set(0)
				next, outage := c.failoverTime(func(n *Node) { _ = n.Stop(t.Context()) })
				if next.id == bad || outage > 50*time.Millisecond {
					t.Errorf("%s leads after %s, want a voter other than %s at once", next.id, outage, bad)
				}
			})
		})
	}
}

// TestStopWithoutSuccessor: the leader serves while it waits for a voter, and then exits.
func TestStopWithoutSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		followers := c.followersOf(c.first)
		c.mu.Lock()
		for _, id := range followers { // they replicate, but nothing serves their API addresses
			c.apis[id] = memnet.Listen(1)
		}
		c.mu.Unlock()
		stopped := make(chan error, 1)
		go func() { stopped <- c.first.Stop(t.Context()) }()
		pass(c.first.cfg.HeartbeatTimeout)
		propose(t, c.first, c.holder.ask(1))
		pass(c.first.cfg.HeartbeatTimeout + 50*time.Millisecond)
		if c.first.IsLeader() || c.nodes[followers[0]].raft.CurrentTerm() != c.term {
			t.Error("the node still leads, or has transferred leadership")
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		propose(t, c.leader(c.first.id), c.holder.ask(1))
	})
}
