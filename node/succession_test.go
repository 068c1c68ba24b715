package node

import (
	"testing"

	"github.com/leased-io/leased/node/internal/raftio"
)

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
