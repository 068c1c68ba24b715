package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/fsm"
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
			Replaces: replacesValue(lost)}}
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
		waiting := node("n2", lost)
		if err := waiting.judge(gossiped); err != nil || waiting.cluster != recovered {
			t.Errorf("lost %q: a waiting node joins %q: %v", lost, waiting.cluster, err)
		}
		old := node("n2", lost, raft.Server{ID: "n1", Address: "old@n1:1"})
		if err := old.judge(gossiped); err == nil || errors.Is(err, errStale) ||
			len(old.superseded) == 0 {
			t.Errorf("lost %q: an old member goes on: %v", lost, err)
		}
		stranger := node("n2", strings.Repeat("c", fsm.ClusterIDLen), raft.Server{ID: "n1"})
		if err := stranger.judge(gossiped); err == nil || len(stranger.superseded) > 0 {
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
		wantError(t, "copy", startError(t, copied), "has not lost its quorum", cfg.ListenRaft)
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
