package node

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node/internal/raftio"
)

// TestJudgeAcrossRecovery has the nodes of a lost cluster and of its successor judge each other,
// also if the lost cluster had no id.
func TestJudgeAcrossRecovery(t *testing.T) {
	recovered := strings.Repeat("b", fsm.ClusterIDLen)
	for _, lost := range []string{strings.Repeat("a", fsm.ClusterIDLen), ""} {
		node := func(id, cluster string, servers ...raft.Server) *identity {
			i := newIdentity(id, &dataDir{cluster: cluster}, "life", slog.New(slog.DiscardHandler))
			i.learn("", "", len(servers) > 0, servers)
			return i
		}
		gossiped := member{id: "n1", meta: meta{Raft: "new@n1:1", HasState: true, Cluster: recovered,
			Replaces: replacesValue(lost), RecoveredAt: 1}}
		survivor := node("n1", recovered, raft.Server{ID: "n1", Address: "new@n1:1"})
		survivor.learnReplaced(gossiped.Replaces)
		for _, c := range []struct {
			member
			want string
		}{
			{member{id: "n2", meta: meta{Raft: "empty@n2:1", Cluster: lost}}, ""},
			{member{id: "n2", meta: meta{Raft: "old@n2:1", Cluster: lost, HasState: true}}, "a recovery"},
			{member{id: "n1", meta: meta{Raft: "old@n1:1", Cluster: lost, HasState: true}}, "restarted"},
		} {
			err := survivor.judge(c.member)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("lost %q: %+v: got %v, want %q", lost, c.member, err, c.want)
			}
		}
		if got := survivor.predecessor; !got.isRecent() || got.id != "n2" {
			t.Errorf("lost %q: the recovered node has noted the old member %+v", lost, got)
		}
		waiting := node("n2", lost)
		if err := waiting.judge(gossiped); lost != "" && (err == nil || waiting.cluster != lost) {
			t.Errorf("a node that is joining its cluster follows a rehearsal at once: %v", err)
		}
		waiting.joining = waiting.joining.Add(-followDelay)
		if err := waiting.judge(gossiped); err != nil || waiting.cluster != recovered {
			t.Errorf("lost %q: a waiting node joins %q: %v", lost, waiting.cluster, err)
		}
		old := node("n2", lost, raft.Server{ID: "n1", Address: "old@n1:1"})
		if err := old.judge(gossiped); err == nil || errors.Is(err, errStale) ||
			!old.successor.isRecent() {
			t.Errorf("lost %q: an old member ignores the recovery: %v", lost, err)
		}
		stranger := node("n2", strings.Repeat("c", fsm.ClusterIDLen), raft.Server{ID: "n1"})
		if err := stranger.judge(gossiped); err == nil || stranger.successor.isRecent() {
			t.Errorf("lost %q: a member of another cluster stops or merges: %v", lost, err)
		}
	}
}

// TestRecoveredCopyDoesNotStart: a rehearsal on a copy of a data directory stopped the healthy
// cluster that it was copied from.
func TestRecoveredCopyDoesNotStart(t *testing.T) {
	cfg := localConfig(t, "n1")
	cfg.ListenGossip = "127.0.0.1:0"
	original := startLocal(t, cfg)
	clientOf(t, original).put("b", 100)
	original.Kill()
	copied := cfg
	copied.DataDir = filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(copied.DataDir, os.DirFS(cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	mustRecover(t, copied.DataDir)

	cfg.ListenRaft = raftio.ParseAddress(original.RaftAddr()).HostPort
	original = startLocal(t, cfg)
	copied.BootstrapExpect, copied.Join = 0, []string{original.GossipAddr()}
	for range 2 {
		wantError(t, "copy", startError(t, copied), "has not lost its quorum", cfg.ListenRaft,
			"To rehearse")
		mustRecover(t, copied.DataDir)
	}
	clientOf(t, original).put("b", 200)

	// A node with an empty directory at the same address is no old voter.
	original.Kill()
	cfg.DataDir = filepath.Join(t.TempDir(), "empty")
	startLocal(t, cfg)
	copied.BootstrapExpect, copied.Join = 1, nil
	clientOf(t, startLocal(t, copied)).used("b")
}

// startRecovered starts a recovered directory on a Raft network of its own. The cluster's nodes
// hear its gossip, although one of them may have the same id. It returns a function that stops it.
func startRecovered(c *virtualCluster, dir string) (stop func()) {
	c.t.Helper()
	return gossipTo(c, recoverAlone(c.t, dir).leader(""))
}

// recoverAlone recovers a directory, and starts it on a network of its own.
func recoverAlone(t *testing.T, dir string) *virtualCluster {
	t.Helper()
	mustRecover(t, dir)
	return startFounders(t, 1, NewDirectory(), func(cfg *Config) {
		if cfg.ID == "n1" {
			cfg.Stores, cfg.DataDir = nil, dir
		}
	})
}

// gossipTo has a cluster's nodes hear a node of another cluster, until stop is called.
func gossipTo(c *virtualCluster, from *Node) (stop func()) {
	gossiped := member{id: from.id, meta: from.finder.self()}
	ctx, cancel := context.WithCancel(c.t.Context())
	go every(ctx, 100*time.Millisecond, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, n := range c.nodes {
			_ = n.identity.judge(gossiped) // as gossip does, which then drops the record
		}
	})
	return cancel
}

func (c *virtualCluster) restart(ids ...string) {
	for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
		c.kill(id)
	}
	for _, id := range ids {
		c.start(id)
	}
}

// TestRehearsalStopsNothing: the nodes in production exited when they heard of a recovered copy.
// They must keep electing leaders, also without the node that was copied.
func TestRehearsalStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := startOnDisks(t, LogStoreWAL)
		c.kill("n1")
		h := openHolder(t, c.leader(""), 100)
		c.converged()
		startRecovered(c, dir("n1"))
		pass(time.Second)
		c.cut("n2")
		pass(2 * time.Second)
		c.heal("n2")
		propose(t, c.leader(""), h.ask(1)) // they have had a leader
		wantFenceCondition(t, c.leader(""), overview.ClusterConflict)
		c.converged()
		c.restart("n2", "n3")
		propose(t, c.leader(""), h.ask(1)) // they have an entry from after the recovery
	})
}

// TestOldMembersAreFenced: members that were down during a recovery elect no leader, until the
// recovered cluster is gone, or the original of the recovered directory shows that it was a copy.
func TestOldMembersAreFenced(t *testing.T) {
	for _, original := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, dir := startOnDisks(t, LogStoreWAL)
			c.kill("n1")
			openHolder(t, c.leader(""), 100) // so that n1 cannot win an election
			c.converged()
			c.restart()
			if err := os.CopyFS(dir("copy"), os.DirFS(dir("n1"))); err != nil {
				t.Fatal(err)
			}
			stop := startRecovered(c, dir("copy"))
			c.restart("n2", "n3")
			pass(fenceTimeout + 5*time.Second)
			if c.nodes["n2"].hadLeader.Load() || c.nodes["n3"].hadLeader.Load() {
				t.Fatal("the old members have elected a leader")
			}
			wantFenceCondition(t, c.nodes["n2"], overview.ElectionsSuspended)
			if original {
				c.start("n1")
			} else {
				stop()
				pass(fenceTimeout)
			}
			c.leader("")
		})
	}
}

func wantFenceCondition(t *testing.T, n *Node, want overview.ConditionType) {
	t.Helper()
	if got := n.fence.conditions(); len(got) != 1 || !overview.Has(n.conditions(), want) {
		t.Errorf("%s reports %v, want %s", n.id, got, want)
	}
}

// TestPartitionedMembersAreFenced: members that ran without a quorum during the recovery elected a
// leader afterwards, because they had once had one. Also, only the survivor's gossip fenced them.
func TestPartitionedMembersAreFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := startOnDisks(t, LogStoreWAL)
		c.kill("n1")
		c.cut("n2")
		pass(5 * time.Second)
		recovered := recoverAlone(t, dir("n1"))
		joiner := recovered.join("n4")
		recovered.voters("n1", "n4")
		pass(2 * lookEvery)
		gossipTo(c, joiner)
		pass(time.Second)
		c.heal("n2")
		pass(10 * time.Second)
		wantFenceCondition(t, c.nodes["n2"], overview.ElectionsSuspended)
		wantFenceCondition(t, c.nodes["n3"], overview.ElectionsSuspended)
	})
}

// TestFenceRules covers a recovery by release 0.4.0, which recorded neither its time nor the
// survivor, a rehearsal whose clock is ahead, and an election before the first gossip round.
func TestFenceRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startOnDisks(t, LogStoreWAL)
		c.restart("n2")
		n := c.nodes["n2"]
		pass(time.Second)
		own, _ := n.identity.clusterIDs()
		for cluster, tc := range map[string]struct {
			survivor string
			ahead    time.Duration
			want     bool
		}{
			"unknown survivor": {"", 0, true},
			"this node's copy": {"n2", 0, false},
			"clock ahead":      {"n1", time.Hour, false},
			"before the log":   {"n1", -time.Hour, false},
		} {
			_ = n.identity.judge(member{id: "n9", meta: meta{Cluster: cluster, Survivor: tc.survivor,
				Replaces: replacesValue(own), RecoveredAt: time.Now().Add(tc.ahead).UnixMilli()}})
			if got := n.fence.active(); got != tc.want {
				t.Errorf("%s: got fenced %t, want %t", cluster, got, tc.want)
			}
		}
		_ = n.identity.judge(member{id: "n9", meta: meta{Cluster: "old log",
			Replaces: replacesValue(own), RecoveredAt: time.Now().UnixMilli()}})
		withoutWallTimes := &electionFence{n: n, logEnd: func() time.Time { return time.Time{} }}
		if withoutWallTimes.active() {
			t.Error("a node is fenced although its log may be newer than the recovery")
		}
		if !newElectionFence(n).suspendsElections() {
			t.Error("a node starts elections before its first gossip round")
		}
	})
}

// TestRecoveryIsHiddenFromRelease040: its nodes exit if the key "o" names their cluster.
func TestRecoveryIsHiddenFromRelease040(t *testing.T) {
	data, err := json.Marshal(meta{Replaces: "aaaaaaaa", RecoveredAt: 1})
	if err != nil || strings.Contains(string(data), `"o"`) {
		t.Errorf("got %s, %v", data, err)
	}
}

// TestSupersededDirectoryDoesNotStart covers a member that release 0.4.0 has fenced.
func TestSupersededDirectoryDoesNotStart(t *testing.T) {
	cfg := localConfig(t, "n1")
	startLocal(t, cfg).Kill()
	if err := writeDurably(filepath.Join(cfg.DataDir, supersededFile), "the reason"); err != nil {
		t.Fatal(err)
	}
	_, again := Recover(cfg.DataDir, RecoverOptions{})
	wantError(t, "start", startError(t, cfg), "the reason", supersededFile)
	wantError(t, "recover", again, "the reason", supersededFile)
}
