package node

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
)

// oldVersion is the cluster version of release 0.4.0.
const oldVersion = fsm.MinServingVersion - 1

// oldCluster is a cluster of three nodes at a version that is too old to serve.
type oldCluster struct {
	*virtualCluster
	upgraded map[string]*lockedBuffer // the log of each node that runs this release
	hold     bool                     // those nodes have HoldUpgrade
}

// startOldCluster starts nodes that allow only version, and logs budget "b" as an old leader would.
func startOldCluster(t *testing.T, version fsm.Version) *oldCluster {
	t.Helper()
	c := &oldCluster{upgraded: map[string]*lockedBuffer{}}
	c.virtualCluster = startVirtual(t, 3, func(cfg *Config) {
		if log := c.upgraded[cfg.ID]; log != nil {
			cfg.Logger, cfg.HoldUpgrade = slog.New(slog.NewTextHandler(log, nil)), c.hold
		} else {
			cfg.latestRules = version
		}
	})
	commands := []fsm.Command{{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "b",
		Limits: []budget.Limit{{Metric: "m", Kind: budget.KindWindow, Amount: 1, Per: time.Hour}}}}}}
	if version > 1 {
		commands = append(commands,
			fsm.Command{Upgrade: &fsm.Upgrade{Version: version, Cluster: newClusterID()}})
	}
	leader := c.blockedLeader()
	data, err := fsm.EncodeEntry(fsm.Entry{Epoch: leader.Status().Epoch, Commands: commands})
	if err == nil {
		err = leader.raft.Apply(data, time.Second).Error()
	}
	if err != nil {
		t.Fatal(err)
	}
	c.converged()
	return c
}

// blockedLeader waits for a leader that serves nothing.
func (c *oldCluster) blockedLeader() (leader *Node) {
	c.t.Helper()
	eventually(c.t, patience, "a leader that cannot upgrade", func() bool {
		for _, n := range c.nodes {
			if n.raft.State() == raft.Leader && n.upgrader.blocked() != nil {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

// upgradeNodes stops nodes, and starts them with this release.
func (c *oldCluster) upgradeNodes(ids ...string) {
	for _, id := range ids {
		c.upgraded[id] = &lockedBuffer{}
		if c.nodes[id] != nil {
			c.kill(id)
		}
	}
	for _, id := range ids {
		c.start(id)
	}
}

// makeLeader transfers the leadership of a blocked leader to a node.
func (c *oldCluster) makeLeader(id string) {
	c.t.Helper()
	if leader := c.blockedLeader(); leader.id != id {
		to := raft.ServerAddress(id + ":raft")
		if err := leader.raft.LeadershipTransferToServer(raft.ServerID(id), to).Error(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// commandsAfter returns the entries with commands that follow an index in a node's log.
func commandsAfter(t *testing.T, n *Node, index uint64) (entries []fsm.Entry) {
	t.Helper()
	for index++; index <= n.raft.LastIndex(); index++ {
		var log raft.Log
		if err := n.data.Logs.GetLog(index, &log); err != nil {
			t.Fatal(err)
		}
		if isStamped(&log) {
			e, err := fsm.DecodeEntry(log.Data)
			if err != nil {
				t.Fatal(err)
			}
			entries = append(entries, e)
		}
	}
	return entries
}

func TestOldClusterUpgradesBeforeAnyOtherCommand(t *testing.T) {
	for name, tt := range map[string]struct {
		from, want fsm.Version
		started    []string
		hold       bool
	}{
		"first release":  {1, fsm.LatestVersion, []string{"n1", "n2", "n3"}, false},
		"all nodes":      {oldVersion, fsm.LatestVersion, []string{"n1", "n2", "n3"}, false},
		"held":           {oldVersion, fsm.MinServingVersion, []string{"n1", "n2", "n3"}, true},
		"a node is down": {oldVersion, fsm.LatestVersion, []string{"n1", "n2"}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := startOldCluster(t, tt.from)
			last := c.nodes["n1"].raft.LastIndex()
			c.kill("n3")
			c.hold = tt.hold
			c.upgradeNodes(tt.started...)
			if got := c.firstVersionServed(); got != tt.want {
				t.Errorf("%s: the cluster serves at version %d, want %d", name, got, tt.want)
			}
			leader := c.leader("")
			propose(t, leader, fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}})
			first := commandsAfter(t, leader, last)[0]
			if len(first.Commands) != 1 || first.Commands[0].Upgrade == nil || first.Wall != 0 {
				t.Errorf("%s: the first entry is %+v, want only an upgrade", name, first)
			}
			leader.fsm.View(func(s *fsm.State) {
				if s.WallTime().IsZero() || len(s.BudgetNames()) != 1 {
					t.Errorf("%s: got wall time %v and budgets %q", name, s.WallTime(), s.BudgetNames())
				}
			})
		})
	}
}

// TestNewNodeInARunningOldCluster follows a rolling upgrade that should have stopped all nodes.
func TestNewNodeInARunningOldCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startOldCluster(t, oldVersion)
		last := c.nodes["n1"].raft.LastIndex()
		ids := c.followersOf(c.blockedLeader())
		c.upgradeNodes(ids[0])
		pass(5 * upgradeEvery)
		if log := c.upgraded[ids[0]].String(); strings.Count(log, "stop all nodes") != 1 {
			t.Errorf("the follower must say once to stop all nodes:\n%s", log)
		}

		c.upgradeNodes(ids...)
		c.makeLeader(ids[0])
		pass(10 * upgradeEvery)
		leader := c.nodes[ids[0]]
		if log := c.upgraded[leader.id].String(); strings.Count(log, "leader serves nothing") != 1 ||
			!strings.Contains(strings.Join(leader.Status().Warnings, ""), "stop all nodes") {
			t.Errorf("got the warnings %q and the log\n%s", leader.Status().Warnings, log)
		}
		for _, id := range ids {
			_, err := leasedv1.NewLeasesClient(c.api(id)).OpenSession(t.Context(),
				&leasedv1.OpenSessionRequest{Budget: "b"})
			if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "stop all nodes") {
				t.Errorf("%s: got %v, want a retryable error with advice", id, err)
			}
		}
		if entries := commandsAfter(t, leader, last); len(entries) > 0 {
			t.Errorf("the leader has logged %+v", entries)
		}

		for id := range c.nodes {
			if c.upgraded[id] == nil {
				c.kill(id)
			}
		}
		c.rulesAre(fsm.LatestVersion)
		if warnings := c.leader("").Status().Warnings; len(warnings) > 0 {
			t.Errorf("got the warnings %q after the upgrade", warnings)
		}
	})
}

// TestUpgradeWaitsForARunningMemberWithoutAPI: the old members would exit at the upgrade, and the
// cluster would have neither a quorum nor a way back.
func TestUpgradeWaitsForARunningMemberWithoutAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startOldCluster(t, oldVersion)
		c.nodes["n2"].server.Kill()
		c.nodes["n3"].server.Kill()
		c.upgradeNodes("n1")
		pass(upgradeEvery)
		c.makeLeader("n1")
		pass(10 * upgradeEvery)
		n := c.nodes["n1"]
		if err := n.upgrader.blocked(); n.rules() != oldVersion || err == nil ||
			!strings.Contains(err.Error(), "stop all nodes") {
			t.Errorf("got version %d and %v", n.rules(), err)
		}
	})
}
