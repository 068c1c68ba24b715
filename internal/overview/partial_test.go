package overview

import (
	"reflect"
	"testing"
)

// TestForSome: who may not read all budgets is told how the nodes are, and nothing that is for
// operators. What is listed and counted is up to the node.
func TestForSome(t *testing.T) {
	all := &Document{Node: "n1", Version: "v1", State: "leader", Leader: "n1", Term: 4,
		Health: HealthOK, Summary: "fine", AgeMS: 5, WallMS: 6,
		Members: []Member{{ID: "n1", Role: "leader", Alive: true, API: "10.0.0.1:7101", DriftPPM: 3},
			{ID: "n9", Role: "refused", Alive: true, Refused: "is of another cluster"}},
		Leaders: []Leadership{{Leader: "n1", Term: 4, BeganAgoMS: 7}}, Warnings: []string{"at 10.0.0.1"},
		Disk: Disk{Writes: 8, MedianMS: 1, WorstMS: 2}, Unaccounted: 9,
		Conditions: []Condition{NewCondition(Plaintext, "at 10.0.0.1", "use TLS")},
		Limits:     []Limit{{Amount: 1}}, Holders: []Holder{{Session: 1}}, Denials: []Denial{{Count: 1}},
		Find: "x", Total: Total{Budgets: 10, Sessions: 11}}
	want := &Document{Node: "n1", Version: "v1", State: "leader", Leader: "n1", Term: 4,
		Health: HealthOK, Summary: "fine", AgeMS: 5, WallMS: 6, Partial: true, Client: "web",
		Members: []Member{{ID: "n1", Role: "leader", Alive: true}},
		Leaders: []Leadership{{Leader: "n1", Term: 4, BeganAgoMS: 7}}, Find: "x"}
	if got := all.ForSome("web"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}
