package node

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
)

// rulesAre waits until all nodes have a version of the rules in force, and the same cluster id.
func (c *virtualCluster) rulesAre(version fsm.Version) {
	c.t.Helper()
	eventually(c.t, patience, "the cluster's rules", func() bool {
		ids := map[string]bool{}
		for _, n := range c.nodes {
			st := n.Status()
			if ids[st.ClusterID] = true; st.Rules != version || len(ids) > 1 {
				return false
			}
		}
		return !ids[""]
	})
}

// firstVersionServed returns the cluster version at the instant at which a node begins to lead.
func (c *virtualCluster) firstVersionServed() fsm.Version {
	c.t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); pass(time.Millisecond) {
		for _, n := range c.nodes {
			if n.IsLeader() {
				return n.rules()
			}
		}
	}
	c.t.Fatal("no node leads")
	return 0
}

// TestNewClusterHasLatestRules: a new cluster served at version 1 until every founder had
// responded. It gets the latest version that all founders allow, and an id, before it serves.
func TestNewClusterHasLatestRules(t *testing.T) {
	const latest = fsm.LatestVersion
	for name, tt := range map[string]struct {
		third func(*Config) // node n3 dies after the bootstrap, before the election
		want  fsm.Version
	}{
		"same release":  {func(*Config) {}, latest},
		"lower version": {func(cfg *Config) { cfg.latestRules = latest - 1 }, latest - 1},
		"held":          {func(cfg *Config) { cfg.HoldUpgrade = true }, fsm.MinServingVersion},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := startFounders(t, 3, NewDirectory(), func(cfg *Config) {
				if cfg.ID == "n3" {
					tt.third(cfg)
				}
			})
			for c.nodes["n1"].raft.LastIndex() == 0 || c.nodes["n2"].raft.LastIndex() == 0 {
				pass(time.Millisecond)
			}
			c.kill("n3")
			if got := c.firstVersionServed(); got != tt.want {
				t.Errorf("%s: the cluster serves at version %d, want %d", name, got, tt.want)
			}
			pass(3 * upgradeEvery)
			c.rulesAre(tt.want)
		})
	}
}

// TestNewClusterOfStaticPeers: such peers announce no version, so the leader must ask each one.
func TestNewClusterOfStaticPeers(t *testing.T) {
	for _, tt := range []struct {
		nodes int
		dead  bool
		want  fsm.Version
	}{{1, false, fsm.LatestVersion}, {3, false, fsm.LatestVersion}, {3, true, fsm.MinServingVersion}} {
		synctest.Test(t, func(t *testing.T) {
			c := startFounders(t, tt.nodes, nil, nil)
			if tt.dead {
				c.kill("n3")
			}
			if got := c.firstVersionServed(); got != tt.want {
				t.Errorf("%+v: the cluster serves at version %d", tt, got)
			}
		})
	}
}

// TestRollingUpgrade: the rules change when the last server knows them and nobody holds them back,
// and not before. Until then the way back is open.
func TestRollingUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old = fsm.MinServingVersion
		knows, holds := map[string]fsm.Version{"n1": old, "n2": old, "n3": old}, ""
		c := startVirtual(t, 3, func(cfg *Config) {
			cfg.latestRules, cfg.HoldUpgrade = knows[cfg.ID], cfg.ID == holds
		})
		traffic := c.offer()
		restart := func(id string, version fsm.Version) {
			knows[id] = version
			c.kill(id)
			pass(time.Second)
			c.start(id)
			c.leader("")
			pass(3 * upgradeEvery)
		}
		all := []string{"n1", "n2", "n3"}
		holds = "n2"
		for _, id := range all {
			restart(id, fsm.LatestVersion)
			c.rulesAre(old)
		}
		holds = ""
		for _, id := range all { // down again
			restart(id, old)
			c.rulesAre(old)
		}
		for _, id := range all {
			c.rulesAre(old)
			restart(id, fsm.LatestVersion)
		}
		c.rulesAre(fsm.LatestVersion)
		traffic.end()
		c.converged()
	})
}

// TestASilentServerDelaysTheUpgrade: it may run any release.
func TestASilentServerDelaysTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		knows := fsm.MinServingVersion
		c := startVirtual(t, 3, func(cfg *Config) { cfg.latestRules = knows })
		away := c.leader("").ID()
		c.kill(away)
		knows = fsm.LatestVersion
		for _, p := range c.peers {
			if p.ID != away {
				c.kill(p.ID)
				c.start(p.ID)
			}
		}
		c.leader("")
		pass(10 * upgradeEvery)
		c.rulesAre(fsm.MinServingVersion)
		c.remove(away)
		c.rulesAre(fsm.LatestVersion)
	})
}

// TestTooOldServerIsNotAdded: it could not read the log. It is told so, and added when it runs the
// release of the others.
func TestTooOldServerIsNotAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		knows := fsm.LatestVersion
		var said lockedBuffer
		c := startFounders(t, 3, NewDirectory(), func(cfg *Config) {
			if cfg.ID == "n4" {
				cfg.latestRules = knows
				cfg.Logger = slog.New(slog.NewTextHandler(&said, nil))
			}
		})
		c.rulesAre(fsm.LatestVersion)
		knows = fsm.LatestVersion - 1
		c.join("n4")
		pass(10 * time.Second)
		if servers := c.leader("").members.configuration(); len(servers) != 3 {
			t.Errorf("it was added: %v", servers)
		}
		const why = "start it with the release that the members run"
		if got := said.String(); strings.Count(got, why) != 1 {
			t.Errorf("it says %q, want once that it is too old", got)
		}
		c.kill("n4")
		knows = fsm.LatestVersion
		c.start("n4")
		c.voters("n1", "n2", "n3", "n4")
	})
}

// TestNewerLogEndsTheNode: a node whose log or snapshot needs later rules than it knows ends, and
// says what to do.
func TestNewerLogEndsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 1, nil)
		c.rulesAre(fsm.LatestVersion)
		n := c.leader("")
		_, err := service{n}.Propose(t.Context(), fsm.Command{Upgrade: &fsm.Upgrade{
			Version: fsm.LatestVersion + 1, Cluster: strings.Repeat("0", fsm.ClusterIDLen)}})
		if err == nil {
			t.Error("a version that nobody knows is in force")
		}
		for range 2 { // and when it starts again on the same log
			select {
			case <-n.Done():
			case <-time.After(10 * time.Second):
				t.Fatal("the node goes on")
			}
			if err := n.Err(); !errors.Is(err, fsm.ErrNewer) || strings.Contains(err.Error(), "\n") {
				t.Errorf("it ended with %v", err)
			}
			n = c.start("n1")
		}
		<-n.Done()
		delete(c.nodes, "n1")

		c.add("n1")
		storeNewerSnapshot(t, c.disks["n1"].Snapshots)
		_, network := raft.NewInmemTransport("n1:raft")
		cfg := DefaultConfig()
		cfg.ID, cfg.BootstrapExpect, cfg.Logger = "n1", 1, slog.New(slog.DiscardHandler)
		cfg.Seams = Seams{Stores: c.disks["n1"], RaftTransport: network, APIListener: c.apis["n1"]}
		if n, err := Start(t.Context(), cfg); err == nil {
			n.Kill()
			t.Error("it started on a newer snapshot")
		} else if !errors.Is(err, fsm.ErrNewer) {
			t.Errorf("got %v", err)
		}
	})
}

// lockedBuffer is a buffer that a logger writes to while a test reads it.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// storeNewerSnapshot stores the snapshot of a state whose rules are one version later than the
// latest.
func storeNewerSnapshot(t *testing.T, into raft.SnapshotStore) {
	t.Helper()
	state := fsm.New(nil)
	state.Apply(1, 1, fsm.Entry{Open: true})
	state.Apply(2, 1, fsm.Entry{Epoch: state.Epoch(), Commands: []fsm.Command{{Upgrade: &fsm.Upgrade{
		Version: fsm.LatestVersion, Cluster: strings.Repeat("0", fsm.ClusterIDLen)}}}})
	var snapshot bytes.Buffer
	if err := state.Freeze().Write(&snapshot); err != nil {
		t.Fatal(err)
	}
	const key = "\x15" // 21, of the version
	is, newer := key+string(rune(fsm.LatestVersion)), key+string(rune(fsm.LatestVersion+1))
	_, network := raft.NewInmemTransport("")
	sink, err := into.Create(1, 2, 1, raft.Configuration{}, 1, network)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(snapshot.String(), is, newer, 1)
	if _, err := sink.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
}
