package node

import (
	"bytes"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

// newestSnapshot returns the state in the newest snapshot on a node's disk, or nil.
func (c *virtualCluster) newestSnapshot(id string) *fsm.State {
	c.t.Helper()
	store := c.disks[id].Snapshots
	list, err := store.List()
	if err != nil {
		c.t.Fatal(err)
	}
	if len(list) == 0 {
		return nil
	}
	_, source, err := store.Open(list[0].ID)
	if err != nil {
		c.t.Fatal(err)
	}
	defer source.Close()
	s, err := fsm.Restore(source, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// stop shuts a node down cleanly, and returns it.
func (c *virtualCluster) stop(id string) *Node {
	c.t.Helper()
	c.mu.Lock()
	n := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	if err := n.Stop(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	return n
}

// spoilCommands makes every command in a stopped node's log unreadable, so that the node would end
// if it replayed one.
func (c *virtualCluster) spoilCommands(id string, upTo uint64) {
	c.t.Helper()
	logs := c.disks[id].Logs
	for index := uint64(1); index <= upTo; index++ {
		var entry raft.Log
		if err := logs.GetLog(index, &entry); err != nil {
			c.t.Fatal(err)
		}
		if entry.Type == raft.LogCommand {
			entry.Data = bytes.Repeat([]byte{0xff}, 8)
			if err := logs.StoreLog(&entry); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

func TestEveryNodeTakesASnapshotAfterAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startOldCluster(t, oldVersion)
		last := c.nodes["n1"].raft.LastIndex()
		c.upgradeNodes("n1", "n2", "n3")
		c.rulesAre(fsm.LatestVersion)
		synctest.Wait()
		for _, p := range c.peers {
			c.kill(p.ID)
			if s := c.newestSnapshot(p.ID); s == nil || s.Version() != fsm.LatestVersion {
				t.Fatalf("%s has no snapshot of the latest version", p.ID)
			}
			c.spoilCommands(p.ID, last)
		}
		c.upgradeNodes("n1", "n2", "n3")
		open := propose(t, c.leader(""), fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}})
		if open.Code != fsm.CodeDone {
			t.Errorf("got %+v", open)
		}
		c.converged()
	})
}

func TestCleanRestartReplaysNothing(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := startVirtual(t, nodes, nil)
			propose(t, c.leader(""), openHolder(t, c.leader(""), 100).ask(7))
			c.converged()
			shared := uint64(math.MaxUint64) // the last entry that all snapshots have
			for _, p := range c.peers {
				stopped, s := c.stop(p.ID).Status(), c.newestSnapshot(p.ID)
				if s == nil || s.Index() != stopped.Applied || s.Digest() != stopped.Digest {
					t.Fatalf("%s of %d has no snapshot of entry %d", p.ID, nodes, stopped.Applied)
				}
				shared = min(shared, s.Index())
			}
			for _, p := range c.peers {
				c.spoilCommands(p.ID, shared)
				c.start(p.ID)
			}
			if got := used(t, c.leader("")); got != 7 {
				t.Errorf("%d nodes: got %d used, want 7", nodes, got)
			}
			if servers := c.leader("").members.configuration(); len(servers) != nodes {
				t.Errorf("got the servers %v, want %d", servers, nodes)
			}
			c.converged()
		})
	}
}

// TestRestartsCompactTheLog: a node that restarts often never reaches Raft's own threshold.
func TestRestartsCompactTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 1, func(cfg *Config) { cfg.TrailingLogs = MinTrailingLogs })
		h := openHolder(t, c.leader(""), 1000)
		for range 2 * MinTrailingLogs {
			propose(t, c.leader(""), h.ask(1))
		}
		last := c.stop("n1").raft.LastIndex()
		if first, err := c.disks["n1"].Logs.FirstIndex(); err != nil || last-first+1 != MinTrailingLogs {
			t.Errorf("the log has the entries %d to %d, want %d of them: %v",
				first, last, MinTrailingLogs, err)
		}
	})
}

func TestKillTakesNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		openHolder(t, c.leader(""), 100)
		c.kill("n1")
		if s := c.newestSnapshot("n1"); s != nil {
			t.Errorf("got a snapshot of entry %d", s.Index())
		}
	})
}

// stalledSnapshots is a store in which no snapshot begins until resume is closed.
type stalledSnapshots struct {
	raft.SnapshotStore
	resume chan struct{}
}

func (s stalledSnapshots) Create(version raft.SnapshotVersion, index, term uint64,
	servers raft.Configuration, serversIndex uint64, network raft.Transport,
) (raft.SnapshotSink, error) {
	<-s.resume
	return s.SnapshotStore.Create(version, index, term, servers, serversIndex, network)
}

func TestStalledSnapshotDoesNotHangTheShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		files, err := raft.NewFileSnapshotStore(dir, 1, &bytes.Buffer{})
		if err != nil {
			t.Fatal(err)
		}
		stalled := stalledSnapshots{files, make(chan struct{})}
		c := startVirtual(t, 1, func(cfg *Config) { cfg.Stores.Snapshots = stalled })
		propose(t, c.leader(""), openHolder(t, c.leader(""), 100).ask(7))
		began := time.Now()
		c.stop("n1")
		if took := time.Since(began); took < finalSnapshotTimeout || took >= graceTimeout {
			t.Errorf("the shutdown took %v, want %v", took, finalSnapshotTimeout)
		}
		close(stalled.resume)
		synctest.Wait()
		if s := c.newestSnapshot("n1"); s != nil {
			t.Errorf("a snapshot of entry %d was completed after the shutdown", s.Index())
		}
		c.start("n1")
		if used(t, c.leader("")) != 7 {
			t.Error("the log has lost the grant")
		}
	})
}
