package node

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/leased-io/leased/transport"
)

// loopbackCluster is three voters with sockets, gossip and data directories.
type loopbackCluster struct {
	nodes   map[string]*Node
	configs map[string]Config
}

func startLoopbackCluster(t *testing.T) loopbackCluster {
	t.Helper()
	c := loopbackCluster{map[string]*Node{}, map[string]Config{}}
	var join []string
	for _, id := range []string{"n1", "n2", "n3"} {
		cfg := localConfig(t, id)
		cfg.ListenGossip, cfg.BootstrapExpect, cfg.Join = "127.0.0.1:0", 3, slices.Clone(join)
		c.configs[id], c.nodes[id] = cfg, startLocal(t, cfg)
		join = append(join, c.nodes[id].GossipAddr())
	}
	eventually(t, realPatience, "every node to store the others' addresses", func() bool {
		for id, n := range c.nodes {
			known, _ := readKnown(filepath.Join(c.configs[id].DataDir, knownFile))
			if cluster, _ := n.identity.clusterIDs(); cluster == "" || len(known) != 2 {
				return false
			}
		}
		return true
	})
	return c
}

// member returns what observer lists for the server with this id that it does not refuse.
func (c loopbackCluster) member(observer, id string) transport.Member {
	for _, m := range c.nodes[observer].Status().Members {
		if m.ID == id && m.Refused == "" {
			return m
		}
	}
	return transport.Member{}
}

// TestFollowerForwardsWithoutGossip: a follower without members.json whose --join node was down
// received the leader's heartbeats, but rejected every request for lack of its API address.
func TestFollowerForwardsWithoutGossip(t *testing.T) {
	for name, gossip := range map[string]string{"rejoins gossip": "127.0.0.1:0", "no gossip": ""} {
		t.Run(name, func(t *testing.T) {
			c := startLoopbackCluster(t)
			cfg := c.configs["n3"]
			cfg.ListenRaft, cfg.ListenGossip = c.nodes["n3"].RaftAddr(), gossip
			cfg.BootstrapExpect, cfg.Join = 0, nil
			if gossip == "" { // as if a firewall blocked the gossip port
				cfg.Directory = NewDirectory()
			}
			c.nodes["n3"].Kill()
			if err := os.Remove(filepath.Join(cfg.DataDir, knownFile)); err != nil {
				t.Fatal(err)
			}
			c.nodes["n3"] = startLocal(t, cfg)
			eventually(t, realPatience, "the leader's API address", func() bool {
				id, api := c.nodes["n3"].Leader()
				return id != "" && api == c.nodes[id].APIAddr()
			})
			clientOf(t, c.nodes["n3"]).put("b", 10)
			if gossip != "" {
				eventually(t, realPatience, "gossip in both directions", func() bool {
					return c.member("n3", "n1").Alive && c.member("n3", "n2").Alive &&
						c.member("n1", "n3").API == c.nodes["n3"].APIAddr()
				})
			}
		})
	}
}

// TestVoterWithEmptyDisk: a voter that restarted on an empty disk acknowledged the pings for its
// former self, which stayed listed as alive. After the member's removal, the new process was told
// that it had been removed, and never joined.
func TestVoterWithEmptyDisk(t *testing.T) {
	c := startLoopbackCluster(t)
	old, cfg := c.nodes["n3"], c.configs["n3"]
	cfg.ListenAPI, cfg.ListenRaft, cfg.ListenGossip = old.APIAddr(), old.RaftAddr(), old.GossipAddr()
	cfg.DataDir = t.TempDir()
	old.Kill()
	c.nodes["n3"] = startLocal(t, cfg)
	eventually(t, realPatience, "the voter to be listed as not alive", func() bool {
		return !c.member("n1", "n3").Alive && !c.member("n2", "n3").Alive
	})
	retry(t, func() (bool, error) {
		if c.nodes["n1"].IsLeader() {
			return service{c.nodes["n1"]}.RemoveMember(t.Context(), "n3")
		}
		return service{c.nodes["n2"]}.RemoveMember(t.Context(), "n3")
	})
	eventually(t, realPatience, "the new process to join and vote", func() bool {
		m := c.member("n1", "n3")
		return m.Alive && m.Voter && c.nodes["n3"].members.votes()
	})
}

// TestGreetingSupersedes: an old greeting must not replace what gossip has said since.
func TestGreetingSupersedes(t *testing.T) {
	of := func(raft string, starts uint64, gossip string) member {
		return member{gossip: gossip, meta: meta{Raft: raft, Starts: starts}}
	}
	greeting := of("d1@h:1", 5, "h:3")
	for name, tt := range map[string]struct {
		known member
		want  bool
	}{
		"unknown":           {member{}, true},
		"earlier start":     {of("d1@g:1", 4, "g:3"), true},
		"replaced disk":     {of("d0@g:1", 9, "g:3"), true},
		"no gossip address": {of("d1@h:1", 5, ""), true},
		"same start":        {of("d1@h:1", 5, "h:3"), false},
		"later start":       {of("d1@i:1", 6, "i:3"), false},
	} {
		if got := supersedes(greeting, tt.known); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
