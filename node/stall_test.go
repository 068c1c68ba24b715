package node

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/transport"
)

// TestStalledLeaderFailsOver: a leader whose log write blocked kept sending heartbeats, so there
// was no election and no grant until its disk recovered.
func TestStalledLeaderFailsOver(t *testing.T) {
	for _, size := range []int{3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := startSlow(t, size)
			stalled := c.first
			c.slow[stalled.ID()].set(forever)
			next := c.grant(5 * time.Second)
			c.pass(time.Second)

			// The stalled node still responds, and knows where to forward requests.
			if got := stalled.diskStall(); got < diskStallThreshold {
				t.Errorf("diskStall: got %s", got)
			}
			if st := stalled.Status(); st.State != "follower" || st.Leader != next.ID() {
				t.Errorf("status: got %s with leader %q, want a follower of %s",
					st.State, st.Leader, next.ID())
			}
			if _, api := stalled.Leader(); api != next.APIAddr() {
				t.Errorf("requests are forwarded to %q, want %q", api, next.APIAddr())
			}
			if _, err := stalled.overview(t.Context(), transport.OverviewQuery{}); err != nil {
				t.Errorf("overview: %v", err)
			}
			stalled.look() // must not block either

			term := next.raft.CurrentTerm()
			c.pass(40 * time.Second) // until its inbox has stopped acknowledging heartbeats
			c.slow[stalled.ID()].set(0)
			c.grant(time.Second)
			c.pass(10 * time.Second) // Raft's longest backoff
			c.converged()
			if got := stalled.diskStall(); got != 0 {
				t.Errorf("diskStall after the recovery: got %s", got)
			}
			if got := stalled.raft.CurrentTerm(); got != term || !next.IsLeader() {
				t.Errorf("the recovery caused an election: term %d, was %d", got, term)
			}
		})
	}
}

// TestResignedLeaderLeadsAgain: resigning applies to one term only.
func TestResignedLeaderLeadsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		c.slow[c.first.ID()].set(forever)
		next := c.grant(5 * time.Second)
		c.slow[c.first.ID()].set(0)
		c.converged()
		back, _ := serverOf(next.members.configuration(), c.first.reader.id)
		if err := next.leadership.transfers.start(next.raft, back).Error(); err != nil {
			t.Fatal(err)
		}
		if got := c.grant(time.Second); got != c.first {
			t.Errorf("%s leads, want %s", got.ID(), c.first.ID())
		}
	})
}

// TestStalledLeaderWithSlowFollowers: slow disks are still better than a stalled one.
func TestStalledLeaderWithSlowFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		c.setAll(2500 * time.Millisecond) // longer than the transport's timeout
		c.slow[c.first.ID()].set(forever)
		c.grant(5 * time.Minute)
	})
}

// TestSlowDisksKeepServing: when no other server would do better, the leader stays. The default log
// store syncs twice for each write, so 4 s stands for 2 s for each sync.
func TestSlowDisksKeepServing(t *testing.T) {
	for _, size := range []int{1, 3} {
		for _, write := range []time.Duration{300 * time.Millisecond, 2 * time.Second, 4 * time.Second} {
			t.Run(fmt.Sprint(size, "x", write), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := startSlow(t, size)
					c.setAll(write)
					for range 5 {
						c.grant(4 * write)
						used(t, c.first)
					}
					c.wantNoElection()
				})
			})
		}
	}
}

// A follower whose writes time out catches up after every entry, which must not cause another one.
func TestSlowFollowerCausesNoIdleEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		c.pass(time.Second)
		c.slow[c.followers()[0].ID()].log.set(2500 * time.Millisecond)
		before := c.first.raft.LastIndex()
		c.pass(6 * idleInterval)
		if got := c.first.raft.LastIndex() - before; got != 6 {
			t.Errorf("got %d entries in 6 idle intervals, want 6", got)
		}
	})
}

// TestHeartbeatsKeepTheirConnections: entries that waited for slow disks took the pooled
// connections, and the leader lost its lease while its heartbeats reconnected.
func TestHeartbeatsKeepTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		c.network.handshake.set(300 * time.Millisecond)
		c.setAll(4 * time.Second)
		for range 5 {
			c.grant(20 * time.Second)
		}
		c.wantNoElection()
	})
}

// TestLeaderWithoutSuccessorStays: a stalled leader does not resign while the others have no
// quorum of working disks, and serves as soon as its own disk recovers.
func TestLeaderWithoutSuccessorStays(t *testing.T) {
	for name, fault := range map[string]func(*slowCluster){
		"one follower is down":    func(c *slowCluster) { c.kill(c.followers()[0].ID()) },
		"one follower is stalled": func(c *slowCluster) { c.slow[c.followers()[0].ID()].set(forever) },
		"all disks are stalled":   func(c *slowCluster) { c.setAll(forever) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startSlow(t, 3)
				fault(c)
				c.slow[c.first.ID()].set(forever)
				time.AfterFunc(15*time.Second, func() { c.setAll(0) })
				c.grant(16 * time.Second)
				c.wantNoElection()
			})
		})
	}
}

// TestSlowFollowerDisturbsNothing: a follower with a slow or stalled disk causes no election and no
// delay, and catches up, from a snapshot if need be.
func TestSlowFollowerDisturbsNothing(t *testing.T) {
	for _, write := range []time.Duration{time.Second, forever} {
		synctest.Test(t, func(t *testing.T) {
			c := startSlow(t, 3)
			follower := c.followers()[0]
			c.slow[follower.ID()].set(write)
			for range 2 * MinTrailingLogs {
				c.grant(10 * time.Millisecond)
				c.pass(50 * time.Millisecond)
			}
			if err := c.first.raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			if healthy := c.first.members.answers(follower.reader.id); write == forever && healthy {
				t.Error("the leader counts a stalled follower as healthy")
			}
			c.slow[follower.ID()].set(0)
			c.converged()
			c.wantNoElection()
		})
	}
}

// TestElectionWithSlowDisks: an election needs six writes in sequence. With slow disks every
// election timed out before its votes were stored.
func TestElectionWithSlowDisks(t *testing.T) {
	for _, write := range []time.Duration{300 * time.Millisecond, time.Second, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := startSlow(t, 3)
			c.setAll(write)
			c.grant(4 * write)
			c.slow[c.first.ID()].set(0)
			c.kill(c.first.ID())
			c.grant(100 * write) // votes may split several times
		})
	}
}

// TestElectionNeedsASlowVoter: the only possible winner has a fast disk, so it has to learn from
// the voter how long an election takes.
func TestElectionNeedsASlowVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		voter := c.followers()[0].ID()
		c.kill(voter)
		c.grant(time.Second) // the voter's log is behind
		c.kill(c.first.ID())
		c.start(voter)
		c.slow[voter].stable.set(time.Second)
		c.grant(time.Minute)
	})
}

// TestStalledStableStore: a server that cannot store its term does not hold up an election.
func TestStalledStableStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 5)
		stalled := c.followers()[0]
		c.slow[stalled.ID()].stable.set(forever)
		c.kill(c.first.ID())
		next := c.grant(10 * time.Second)
		c.pass(diskStallThreshold)
		if got := stalled.diskStall(); got < diskStallThreshold {
			t.Errorf("diskStall: got %s", got)
		}
		if id, _ := stalled.Leader(); id != next.ID() {
			t.Errorf("the stalled server takes %q for the leader, want %s", id, next.ID())
		}
		c.slow[stalled.ID()].set(0)
		c.converged()
	})
}

// TestStalledSnapshotWrite: a snapshot that cannot be written is reported, and delays no grant.
func TestStalledSnapshotWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		c.slow[c.first.ID()].snapshot.set(forever)
		snapshot := c.first.raft.Snapshot()
		c.pass(5 * time.Second)
		if got := c.first.diskStall(); got != 5*time.Second {
			t.Errorf("diskStall: got %s, want 5s", got)
		}
		c.grant(10 * time.Millisecond)
		c.wantNoElection()
		c.setAll(0)
		if err := snapshot.Error(); err != nil {
			t.Error(err)
		}
	})
}

// TestSlowSnapshotInstall: a follower that took longer than the transport's timeout to store a
// snapshot was sent the same snapshot for ever.
func TestSlowSnapshotInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startSlow(t, 3)
		behind := c.followers()[0].ID()
		c.kill(behind)
		for range 2 * MinTrailingLogs {
			c.grant(time.Second)
		}
		if err := c.first.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		c.grant(time.Second) // an entry that the snapshot lacks
		c.slow[behind].snapshot.set(5 * time.Second)
		c.start(behind)
		c.converged()
		c.wantNoElection()
	})
}
