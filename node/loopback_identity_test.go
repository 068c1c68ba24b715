//go:build integration

package node

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/node/internal/raftio"
)

// waitIdentified waits until every node has learned the cluster's id and stored its peers.
func (c *loopback) waitIdentified(t *testing.T) {
	t.Helper()
	eventually(t, realPatience, "every node to store the others' addresses", func() bool {
		return !slices.ContainsFunc(c.Running(), func(id string) bool {
			known, _ := readKnown(filepath.Join(c.DataDir(id), knownFile))
			cluster, _ := c.Node(id).identity.clusterIDs()
			return cluster == "" || len(known) != 2
		})
	})
}

// killAndDelete kills a node, and deletes a file of its data directory, or with "." all of them.
func (c *loopback) killAndDelete(t *testing.T, id, file string) {
	t.Helper()
	c.Kill(id)
	if err := os.RemoveAll(filepath.Join(c.DataDir(id), file)); err != nil {
		t.Fatal(err)
	}
}

// TestFollowerForwardsWithoutGossip: a follower without members.json whose --join node was down
// received the leader's heartbeats, but rejected every request for lack of its API address.
func TestFollowerForwardsWithoutGossip(t *testing.T) {
	t.Parallel()
	for name, gossip := range map[string]string{"rejoins gossip": "127.0.0.1:0", "no gossip": ""} {
		t.Run(name, func(t *testing.T) {
			c := startLoopback(t)
			c.waitIdentified(t)
			c.killAndDelete(t, "n3", knownFile)
			n3 := c.startWith("n3", func(cfg *Config) {
				cfg.ListenAPI, cfg.ListenGossip = "127.0.0.1:0", gossip
				cfg.BootstrapExpect, cfg.Join = 0, nil
				if gossip == "" { // as if a firewall blocked the gossip port
					cfg.Directory = NewDirectory()
				}
			})
			eventually(t, realPatience, "the leader's API address", func() bool {
				id, api := n3.Leader()
				return id != "" && api == c.Node(id).APIAddr()
			})
			clientOf(t, n3).put("b", 10)
			if gossip != "" {
				eventually(t, realPatience, "gossip in both directions", func() bool {
					return c.member("n3", "n1").Alive && c.member("n3", "n2").Alive &&
						c.member("n1", "n3").API == n3.APIAddr()
				})
			}
		})
	}
}

// TestVoterWithEmptyDisk: a voter that restarted on an empty disk acknowledged the pings for its
// former self, which stayed listed as alive. After the member's removal, the new process was told
// that it had been removed, and never joined.
func TestVoterWithEmptyDisk(t *testing.T) {
	c := startLoopback(t)
	c.waitIdentified(t)
	c.killAndDelete(t, "n3", ".")
	c.Start("n3")
	eventually(t, realPatience, "the voter to be listed as not alive", func() bool {
		return !c.member("n1", "n3").Alive && !c.member("n2", "n3").Alive
	})
	retry(t, func() (bool, error) {
		if c.Node("n1").IsLeader() {
			return service{c.Node("n1")}.RemoveMember(t.Context(), "n3")
		}
		return service{c.Node("n2")}.RemoveMember(t.Context(), "n3")
	})
	eventually(t, realPatience, "the new process to join and vote", func() bool {
		m := c.member("n1", "n3")
		return m.Alive && m.Voter && c.Node("n3").members.votes()
	})
}

// TestSuccessorAtTheSameAddress: a pod that had lost its volume joined under a new id beside its
// dead predecessor, so the next restart of any of the three pods cost the quorum.
func TestSuccessorAtTheSameAddress(t *testing.T) {
	c := startLoopback(t)
	c.waitIdentified(t)
	c.killAndDelete(t, "n3", ".")
	successor := c.startWith("n3", func(cfg *Config) { cfg.ID = "successor" })
	eventually(t, realPatience, "the successor to be ready", func() bool {
		return successor.ready() == nil
	})
	if servers := successor.members.configuration(); len(servers) != 3 || isIn(servers, "n3") {
		t.Errorf("the successor is ready, and the members are %v", servers)
	}
}

// TestEmptiedDiskTakesNoPart: a member that comes back on an empty data directory under its id is
// no member: it would vote without knowing what it has acknowledged. Removed, it may join anew.
func TestEmptiedDiskTakesNoPart(t *testing.T) {
	c := startLoopback(t)
	leader, id := c.Node(c.Leader()), c.Follower()
	c.killAndDelete(t, id, ".")
	emptied := c.startWith(id, moved)
	eventually(t, realPatience, "a warning that the member lost its disk", func() bool {
		return c.logged("has another data directory") > 0
	})
	if stats := emptied.raft.Stats(); emptied.raft.LastIndex() > 0 || stats["num_peers"] != "0" {
		t.Errorf("%s, on an empty disk, has heard of the cluster: %v", id, stats)
	}
	retry(t, func() (bool, error) { return service{leader}.RemoveMember(t.Context(), id) })
}

// TestClonedDirectory: a copy of a member's data directory, started while the member runs, changes
// nothing for the others. With both votes, a candidate could win that lacks committed entries.
func TestClonedDirectory(t *testing.T) {
	c := startLoopback(t)
	c.waitIdentified(t)
	leader, follower := c.Node(c.Leader()), c.Node(c.Follower())
	clone := follower.cfg
	moved(&clone)
	clone.DataDir = filepath.Join(t.TempDir(), "clone")
	clone.Join = slices.Concat(clone.Join, []string{follower.GossipAddr()})
	copyRunning(t, follower.cfg.DataDir, clone.DataDir)
	copied := startLocal(t, clone)
	eventually(t, realPatience, "the copy to be refused", func() bool {
		copied.identity.mu.Lock()
		life := copied.identity.life
		copied.identity.mu.Unlock()
		return slices.ContainsFunc(c.Running(), func(id string) bool {
			i := c.Node(id).identity
			i.mu.Lock()
			defer i.mu.Unlock()
			return i.copies[life]
		})
	})
	for _, s := range leader.members.configuration() {
		if at := raftio.ParseAddress(string(s.Address)).HostPort; at == copied.RaftAddr() {
			t.Errorf("the copy took the place of member %s", s.ID)
		}
	}
	if copied.IsLeader() || !leader.IsLeader() {
		t.Error("the copy changed who leads")
	}
}

// copyRunning copies the data directory of a node that runs, as a snapshot of its disk would.
func copyRunning(t *testing.T, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		if d.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(target, data, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestForeignServerIsNotAdded: two clusters whose gossip meets stay two clusters.
func TestForeignServerIsNotAdded(t *testing.T) {
	t.Parallel()
	refusals := make(chan string, 16)
	configs := map[string]Config{}
	for _, id := range []string{"x", "y"} {
		cfg := localConfig(t, id)
		cfg.ListenGossip = "127.0.0.1:0"
		cfg.Logger = slog.New(slog.NewTextHandler(refusalWriter(refusals), nil))
		configs[id] = cfg
	}
	x := startLocal(t, configs["x"])
	eventually(t, realPatience, "a leader", x.IsLeader)
	if err := x.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	y := startLocal(t, configs["y"])
	eventually(t, realPatience, "a leader", y.IsLeader)

	cfg := configs["x"]
	cfg.BootstrapExpect, cfg.Join = 0, []string{y.GossipAddr()}
	x = startLocal(t, cfg)
	refused := map[string]bool{}
	for len(refused) < 2 { // each refuses the other
		select {
		case line := <-refusals:
			refused[line] = true
		case <-time.After(realPatience):
			t.Fatalf("got the refusals %v", refused)
		}
	}
	eventually(t, realPatience, "each to be told why", func() bool {
		return strings.Contains(x.finder.explained(), "it belongs to cluster") &&
			strings.Contains(y.finder.explained(), "it belongs to cluster")
	})
	if x.finder.dismissed() || y.finder.dismissed() {
		t.Error("a server was told by another cluster that it is no member")
	}
	if !x.IsLeader() || x.Status().State != "leader" {
		t.Errorf("what another cluster says counts: %q", x.Status().State)
	}
	for _, n := range []*Node{x, y} {
		for _, m := range n.Status().Members {
			if m.Voter != (m.ID == n.ID()) {
				t.Errorf("%s: member %+v", n.ID(), m)
			}
		}
	}
}

// refusalWriter passes on the refused servers' names.
type refusalWriter chan<- string

func (w refusalWriter) Write(line []byte) (int, error) {
	if text := string(line); strings.Contains(text, "server not added") {
		w <- text[strings.LastIndex(text, "server="):]
	}
	return len(line), nil
}
