package nodestatus

import (
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/client/admin"
)

// TestDeduplicate: a node that was down was listed twice, by ID and by endpoint, if the members'
// addresses were hidden from the client or the client used another address than the advertised one.
func TestDeduplicate(t *testing.T) {
	failed := func(node, endpoint string) Node {
		return Node{Node: node, Endpoint: endpoint, Error: "refused"}
	}
	up := Node{Node: "n1", Endpoint: "a:1"}
	members := map[string]admin.Member{"n2": {ID: "n2", Alive: true}, "n3": {ID: "n3"},
		"n4": {ID: "n4"}}
	for _, tc := range []struct {
		name        string
		nodes, want []Node
	}{
		{"all answer", []Node{up}, []Node{up}},
		{"the one that is down", []Node{up, failed("", "c:1"), failed("n3", "")},
			[]Node{up, failed("n3", "c:1")}},
		{"one that refuses, and one that is down", []Node{up,
			{Endpoint: "b:1", Error: "not allowed", refused: true}, failed("n2", ""), failed("n3", "")},
			[]Node{up, {Node: "n2", Endpoint: "b:1", Error: "not allowed"}, failed("n3", "")}},
		{"one is up, and was not asked",
			[]Node{up, failed("", "c:1"), failed("n2", ""), failed("n3", "")},
			[]Node{up, failed("n2", ""), failed("n3", "c:1")}},
		{"by another address", []Node{up, failed("", "c:1"), failed("n3", "d:1")},
			[]Node{up, failed("n3", "d:1")}},
		{"nobody's address", []Node{up, failed("", "x:1")}, []Node{up, failed("", "x:1")}},
	} {
		if got := deduplicate(slices.Clone(tc.nodes), members); !slices.EqualFunc(got, tc.want,
			func(a, b Node) bool {
				return a.Node == b.Node && a.Endpoint == b.Endpoint && a.Error == b.Error
			}) {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
	two := deduplicate([]Node{up, failed("", "c:1"), failed("", "d:1"), failed("n3", ""),
		failed("n4", "")}, members)
	if len(two) != 3 || !strings.Contains(two[1].Error, "at c:1; ") ||
		!strings.Contains(two[2].Error, "at d:1") {
		t.Errorf("two that are down: got %+v", two)
	}
}
