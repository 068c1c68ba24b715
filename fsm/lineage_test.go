package fsm

import (
	"strings"
	"testing"
)

// TestRecoveriesOfOneStateDiffer: two recoveries from copies of one data directory share a lineage,
// and issue different session IDs.
func TestRecoveriesOfOneStateDiffer(t *testing.T) {
	id := func(digit string) string { return strings.Repeat(digit, ClusterIDLen) }
	recoverAt := func(from *State, digit string, wallMS int64) *State {
		s := restored(t, from, nil)
		s.recoverCluster(Recover{Cluster: id(digit), Member: ClusterMember{ID: "n1"},
			LastIndex: s.index, LastTerm: max(1, s.term), WallMS: wallMS})
		return restored(t, s, nil)
	}
	lost := newState(Command{Upgrade: &Upgrade{Version: LatestVersion, Cluster: id("a")}})
	first, second := recoverAt(lost, "b", 1000), recoverAt(lost, "c", 2000)
	if gap := second.Last().Session - first.Last().Session; gap != 1000*offsetsPerMilli {
		t.Errorf("the session IDs are %d apart", gap)
	}
	if got := recoverAt(second, "d", 3000).Lineage(); got != (Lineage{id("a"), 3000}) {
		t.Errorf("got the lineage %+v", got)
	}
}

func TestSerialJumpStaysBelowMaxSerial(t *testing.T) {
	last := Counters{Lease: MaxSerial - SerialJump - 5}
	if got := (Lineage{Since: 1000}).serialJump(last); got != SerialJump+5 {
		t.Errorf("got %d, want %d", got, SerialJump+5)
	}
}
