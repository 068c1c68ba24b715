package doctor

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/overview"
)

// TestAdviceWithoutQuorum: doctor advised starting nodes that were running, and removing members,
// which needs a quorum. It never named a recovery.
func TestAdviceWithoutQuorum(t *testing.T) {
	running := func(id, endpoint string, term uint64, members ...overview.Member) report {
		d := &overview.Document{Node: id, Members: members}
		d.Judge()
		return report{doc: d, status: status{Node: id, Endpoint: endpoint, Term: term, Applied: term}}
	}
	survivor := running("n3", "c:1", 2,
		overview.Member{ID: "n1", Role: "voter", API: "a:1"},
		overview.Member{ID: "n2", Role: "voter", API: "b:1"},
		overview.Member{ID: "n3", Role: "voter", API: "c:1", Alive: true},
		overview.Member{ID: "n1", Role: "refused", Refused: "another directory: remove the member"})
	down := report{status: status{Node: "n2", Error: "refused"}}
	for want, reports := range map[string][]report{
		"the quorum is lost: 2 of 3":   {running("n1", "x:1", 0), running("m2", "b:1", 0), survivor},
		"if a majority is permanently": {running("n1", "a:1", 0), down, survivor},
		"no node reports":              {running("n1", "a:1", 0)},
	} {
		text := ""
		for _, c := range checkReports(reports, "") {
			text += c.Text + ": " + c.Fix + "\n"
		}
		if !strings.Contains(text, want) || !strings.Contains(text, "leased cluster recover") ||
			!strings.Contains(text, "backup") || strings.Contains(text, "remove") {
			t.Errorf("want %q and a way out, got:\n%s", want, text)
		}
	}
}

// TestUnresponsiveNodesAreNotUp: until gossip had noticed both failures, doctor said that two of
// three nodes did not respond, and also that two were up.
func TestUnresponsiveNodesAreNotUp(t *testing.T) {
	for leader, want := range map[string]string{
		"":   "no leader, and 1 of 3 nodes are up",
		"n1": "at risk or already lost",
	} {
		d := &overview.Document{Node: "n1", Leader: leader, Members: []overview.Member{
			{ID: "n1", Role: "voter", Alive: true},
			{ID: "n2", Role: "voter", Alive: true},
			{ID: "n3", Role: "voter"},
		}}
		d.Judge()
		checks := checkQuorum([]report{
			{doc: d, status: status{Node: "n1", Leader: leader, Term: 2}},
			{status: status{Node: "n2", Error: "refused"}},
			{status: status{Node: "n3", Error: "refused"}},
		})
		if len(checks) != 1 || checks[0].OK || !strings.Contains(checks[0].Text, want) {
			t.Errorf("leader %q: got %+v, want the finding %q", leader, checks, want)
		}
	}
}

// TestNodeOfAnotherCluster: doctor advised starting a node that was running in a recovered cluster,
// and reported it a second time as refused.
func TestNodeOfAnotherCluster(t *testing.T) {
	d := &overview.Document{Node: "n2", Members: []overview.Member{
		{ID: "n1", Role: "voter", API: "a:1"},
		{ID: "n2", Role: "voter", API: "b:1", Alive: true},
		{ID: "n1", Role: "refused", API: "a:1", Refused: "it belongs to cluster 05702548"},
	}}
	d.Judge()
	var found []Check
	for _, c := range checkReports([]report{
		{status: status{Node: "n1", Endpoint: "a:1", Error: "refused", OtherCluster: true}},
		{doc: d, status: status{Node: "n2", Endpoint: "b:1", Term: 2}},
	}, "") {
		if c.Node == "n1" {
			found = append(found, c)
		}
	}
	if len(found) != 1 || found[0].Name != "nodes" ||
		!strings.Contains(found[0].Text, "belongs to another cluster") {
		t.Errorf("got %+v, want one finding that n1 belongs to another cluster", found)
	}
}
