package node

import (
	"context"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

// newTestIdentity returns that of member n1, on disk d1, in cluster aaaa, with member n2 on disk
// d2.
func newTestIdentity(t *testing.T) *identity {
	t.Helper()
	i := newIdentity("n1", &dataDir{disk: "d1", starts: 1}, "life", slog.New(slog.DiscardHandler))
	i.learn("aaaa", "", true, []raft.Server{
		{ID: "n1", Address: "d1@h1:1"}, {ID: "n2", Address: "d2@h2:1"},
	})
	return i
}

// TestWhoTakesPart: a server of another cluster, with a member's name on another disk, or that
// others cannot call, counts for nothing.
func TestWhoTakesPart(t *testing.T) {
	for _, tt := range []struct {
		name string
		m    member
		want string // part of the reason; empty: it takes part
	}{
		{"member", member{id: "n2", meta: meta{Raft: "d2@h2:1", Cluster: "aaaa"}}, ""},
		{"member that moved", member{id: "n2", meta: meta{Raft: "d2@h9:1"}}, ""},
		{"newcomer", member{id: "n3", meta: meta{Raft: "d3@h3:1"}}, ""},
		{"itself, before", member{id: "n1", meta: meta{Raft: "d1@h1:1", Life: "before"}}, ""},
		{"another cluster's", member{id: "n3", meta: meta{Raft: "d3@h3:1", Cluster: "bbbb"}},
			"belongs to cluster bbbb, and this is cluster aaaa"},
		{"another cluster's with a member's name", member{id: "n2", meta: meta{Raft: "d9@h9:1",
			Cluster: "bbbb"}}, "belongs to cluster bbbb"},
		{"a copied configuration", member{id: "n2", meta: meta{Raft: "d9@h9:1"}},
			"another data directory"},
		{"one with this server's name", member{id: "n1", meta: meta{Raft: "d9@h9:1"}},
			"is already running"},
		{"one that only its own machine can call", member{id: "n3", gossip: "192.0.2.3:7103",
			meta: meta{Raft: "d3@127.0.0.1:1", API: "192.0.2.3:7101"}},
			"advertises the address 127.0.0.1:1"},
	} {
		i := newTestIdentity(t)
		err := i.judge(tt.m)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.name, err, tt.want)
		}
		if refused := i.refusals(); (len(refused) == 1) != (tt.want != "") {
			t.Errorf("%s: refused: %+v", tt.name, refused)
		}
	}
}

// TestNewcomerBelongsToOneCluster: a server without state joins the first cluster that it hears of,
// and is of no other from then on.
func TestNewcomerBelongsToOneCluster(t *testing.T) {
	i := newIdentity("n3", &dataDir{disk: "d3"}, "life", slog.New(slog.DiscardHandler))
	if err := i.judge(member{id: "n1", meta: meta{Raft: "d1@h1:1", Cluster: "aaaa"}}); err != nil {
		t.Fatal(err)
	}
	if err := i.judge(member{id: "b", meta: meta{Raft: "db@hb:1", Cluster: "bbbb"}}); err == nil {
		t.Error("it gossips with a second cluster")
	}
	if err := i.Check(raftio.Caller{ID: "b", Disk: "db", Cluster: "bbbb"}); err == nil {
		t.Error("a second cluster's leader may send it a log")
	}
}

// TestAFounderJoinsNobody: a server that founds a cluster alone took another cluster's id for its
// own, if that one's gossip came before it had looked at its log.
func TestAFounderJoinsNobody(t *testing.T) {
	cfg := localConfig(t, "n1")
	cfg.BootstrapExpect = 1
	n := &Node{cfg: cfg, log: cfg.Logger, stopFollow: make(chan struct{}), stopLook: func() {},
		hard: make(chan struct{}), done: make(chan struct{})}
	defer n.unwind()
	for _, step := range []func(context.Context) error{n.openStores, n.listen, n.startRaft} {
		if err := step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	other := member{id: "n2", meta: meta{Raft: "d2@h2:1", Cluster: "bbbb"}}
	if err := n.identity.judge(other); err == nil {
		t.Error("it gossips with a cluster that it is none of")
	}
	if cluster, _ := n.identity.clusterIDs(); cluster != "" {
		t.Errorf("it belongs to cluster %s", cluster)
	}
}

// TestEarlierStateOfADirectory: a server on an earlier state of a data directory has forgotten
// votes and entries that others count on.
func TestEarlierStateOfADirectory(t *testing.T) {
	i := newTestIdentity(t)
	for _, tt := range []struct {
		name   string
		starts uint64
		life   string
		ok     bool
	}{
		{"first seen", 5, "a", true},
		{"again", 5, "a", true},
		{"started again", 7, "b", true},
		{"restored from an old copy", 6, "c", false},
		{"a copy that was started as often", 7, "d", false},
		{"started again after that", 8, "e", true},
	} {
		err := i.Check(raftio.Caller{ID: "n2", Disk: "d2", Starts: tt.starts, Life: tt.life,
			Cluster: "aaaa", At: "127.0.0.1:1"}) // where nobody answers
		if (err == nil) != tt.ok {
			t.Errorf("%s: got %v", tt.name, err)
		}
	}
}

// TestClonedDirectory: a copy of a member's data directory, started while the member runs, changes
// nothing for the others. With both votes, a candidate could win that lacks committed entries.
func TestClonedDirectory(t *testing.T) {
	nodes, configs, join := map[string]*Node{}, map[string]Config{}, []string(nil)
	for _, id := range []string{"n1", "n2", "n3"} {
		cfg := localConfig(t, id)
		cfg.ListenGossip, cfg.BootstrapExpect, cfg.Join = "127.0.0.1:0", 3, join
		configs[id], nodes[id] = cfg, startLocal(t, cfg)
		join = append(join, nodes[id].GossipAddr())
	}
	var leader, follower *Node
	eventually(t, realPatience, "a leader whose cluster has an id that all know", func() bool {
		leader, follower = nil, nil
		for _, n := range nodes {
			if cluster, _ := n.identity.clusterIDs(); cluster == "" {
				return false
			}
			if n.IsLeader() {
				leader = n
			} else {
				follower = n
			}
		}
		return leader != nil && follower != nil
	})
	clone := configs[follower.ID()]
	clone.DataDir = filepath.Join(t.TempDir(), "clone")
	copyRunning(t, configs[follower.ID()].DataDir, clone.DataDir)
	clone.BootstrapExpect, clone.Join = 0, join
	copied := startLocal(t, clone)
	eventually(t, realPatience, "the copy to be refused", func() bool {
		copied.identity.mu.Lock()
		life := copied.identity.life
		copied.identity.mu.Unlock()
		for _, n := range nodes {
			n.identity.mu.Lock()
			refused := n.identity.copies[life]
			n.identity.mu.Unlock()
			if refused {
				return true
			}
		}
		return false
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

// TestProbes: a node without a leader is live and not ready.
func TestProbes(t *testing.T) {
	cfg := localConfig(t, "n1")
	cfg.ListenGossip, cfg.BootstrapExpect, cfg.ListenHTTP = "127.0.0.1:0", 3, "127.0.0.1:0"
	alone := startLocal(t, cfg)
	cfg = localConfig(t, "n2")
	cfg.BootstrapExpect, cfg.ListenHTTP = 1, "127.0.0.1:0"
	leader := startLocal(t, cfg)
	eventually(t, realPatience, "a leader", leader.IsLeader)
	for _, tt := range []struct {
		node *Node
		path string
		want int
		text string
	}{
		{alone, "/livez", http.StatusOK, "ok\n"},
		{alone, "/readyz", http.StatusServiceUnavailable, "no leader is known\n"},
		{leader, "/readyz", http.StatusOK, "ok\n"},
		{leader, "/other", http.StatusNotFound, "404 page not found\n"},
	} {
		resp, err := http.Get("http://" + tt.node.HTTPAddr() + tt.path)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != tt.want || string(text) != tt.text || err != nil {
			t.Errorf("%s: got %d, %q, %v", tt.path, resp.StatusCode, text, err)
		}
	}
}

// TestClientsAreRefusedAboveTheBound: clients that take all connections are refused, and the
// members go on calling each other.
func TestClientsAreRefusedAboveTheBound(t *testing.T) {
	cfg := localConfig(t, "n1")
	cfg.BootstrapExpect, cfg.MaxConnections = 1, 2
	n := startLocal(t, cfg)
	eventually(t, realPatience, "a leader", n.IsLeader)
	var open []net.Conn
	for i := range 3 {
		conn, err := net.Dial("tcp", n.APIAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(realPatience))
		_, err = io.ReadAtLeast(conn, make([]byte, 1), 1) // the server's settings come first
		if refused := err != nil; refused != (i == 2) {
			t.Fatalf("connection %d: got %v", i+1, err)
		}
		open = append(open, conn)
	}
	member, err := n.conns.DialCalls(raft.ServerAddress(n.RaftAddr()), realPatience)
	if err != nil {
		t.Fatalf("a member's calls are refused: %v", err)
	}
	_ = member.Close()
	_ = open[0].Close()
	eventually(t, realPatience, "room for another client", func() bool {
		conn, err := net.Dial("tcp", n.APIAddr())
		if err != nil {
			return false
		}
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		_, err = io.ReadAtLeast(conn, make([]byte, 1), 1)
		return err == nil
	})
}

// TestIPv6: nodes find each other and elect a leader on IPv6 addresses.
func TestIPv6(t *testing.T) {
	if lis, err := net.Listen("tcp", "[::1]:0"); err != nil {
		t.Skipf("this machine has no IPv6: %v", err)
	} else {
		_ = lis.Close()
	}
	var nodes []*Node
	for _, id := range []string{"n1", "n2", "n3"} {
		cfg := localConfig(t, id)
		cfg.ListenAPI, cfg.ListenRaft, cfg.ListenGossip = "[::1]:0", "[::1]:0", "[::1]:0"
		cfg.BootstrapExpect = 3
		if len(nodes) > 0 {
			cfg.Join = []string{nodes[0].GossipAddr()}
		}
		nodes = append(nodes, startLocal(t, cfg))
	}
	eventually(t, realPatience, "a leader that all know", func() bool {
		for _, n := range nodes {
			if _, api := n.Leader(); api == "" {
				return false
			}
		}
		return true
	})
	clientOf(t, nodes[0]).put("b", 10)
}
