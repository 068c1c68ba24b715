package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leased-io/leased/node/internal/raftio"
)

// TestSuccession: a follower does not stand for election while others follow the leader, whatever
// it finds itself: a firewall may keep it alone from the leader. When the leader is dead, the
// followers find that out, and do not wait for an election timeout.
func TestSuccession(t *testing.T) {
	stood := make(chan string, 16)
	nodes, join := map[string]*Node{}, []string(nil)
	for _, id := range []string{"n1", "n2", "n3"} {
		cfg := localConfig(t, id)
		cfg.ListenGossip, cfg.BootstrapExpect, cfg.Join = "127.0.0.1:0", 3, join
		cfg.Logger = slog.New(slog.NewTextHandler(standWriter(stood), nil))
		nodes[id] = startLocal(t, cfg)
		join = append(join, nodes[id].GossipAddr())
	}
	var leader, follower *Node
	eventually(t, realPatience, "a leader that all know", func() bool {
		leader, follower = nil, nil
		for _, n := range nodes {
			if id, api := n.Leader(); id == "" || api == "" {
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
	var others []raft.Server
	for _, s := range follower.members.configuration() {
		if string(s.ID) != leader.ID() && string(s.ID) != follower.ID() {
			others = append(others, s)
		}
	}
	s := newSuccession(follower)
	if lost := s.ask(others, leader.ID()); len(lost) > 0 {
		t.Errorf("others say that they have lost the leader, who lives: %+v", lost)
	}
	if s.lost(leader.ID()) {
		t.Error("a follower has lost the leader, who lives")
	}
	leader.Kill()
	select {
	case <-stood:
	case <-time.After(realPatience):
		t.Fatal("nobody stood for election before raft's timeouts")
	}
}

// standWriter passes on that a server stands for election.
type standWriter chan<- string

func (w standWriter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "starting an election") {
		select {
		case w <- string(line):
		default: // one is enough
		}
	}
	return len(line), nil
}

// TestOnlyAMajorityLosesTheLeader: a server that a firewall cuts off from the leader, or a minority
// of them, must not depose a leader whom the others follow.
func TestOnlyAMajorityLosesTheLeader(t *testing.T) {
	own, behind, ahead := raftio.Lost{ID: "n2", Index: 5}, raftio.Lost{ID: "n3", Index: 4},
		raftio.Lost{ID: "n4", Index: 6}
	for _, tt := range []struct {
		others          []raftio.Lost
		voters          int
		majority, first bool
	}{
		{nil, 2, false, true},
		{nil, 3, false, true},
		{[]raftio.Lost{behind}, 3, true, true},
		{[]raftio.Lost{ahead}, 3, true, false},
		{[]raftio.Lost{behind}, 4, false, true},
		{[]raftio.Lost{behind}, 5, false, true},
		{[]raftio.Lost{behind, ahead}, 5, true, false},
	} {
		majority, first := whoStands(own, tt.others, tt.voters)
		if majority != tt.majority || first != tt.first {
			t.Errorf("%v of %d voters: got %t, %t", tt.others, tt.voters, majority, first)
		}
	}
}

// TestWhoStandsFirst: the longest log, as raft compares them, and among equals the first id.
func TestWhoStandsFirst(t *testing.T) {
	order := []raftio.Lost{
		{ID: "n3", Term: 3, Index: 5}, {ID: "n2", Term: 2, Index: 9}, {ID: "n1", Term: 2, Index: 8},
		{ID: "n4", Term: 2, Index: 8},
	}
	for i, a := range order {
		for j, b := range order {
			if a.Before(b) != (i < j) {
				t.Errorf("%+v before %+v: got %t", a, b, a.Before(b))
			}
		}
	}
}
