package clustercmd

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// TestMembers checks the list of members, and that the last voter cannot be removed.
func TestMembers(t *testing.T) { clitest.InCluster(t, testMembers) }

func testMembers(t *testing.T, c *testcluster.Cluster) {
	leased(t, "", "cluster", "members").WantOut(t, `ID +ROLE +ALIVE +API +RAFT\nn1 +leader +yes +`+
		c.Endpoint("n1")+` +n1\S*\n[^\n]*luster version \d[^\n]*\n`)
	var views []memberView
	r := leased(t, "", "cluster", "members", "--output", "json")
	if err := json.Unmarshal([]byte(r.Out), &views); err != nil || len(views) != 1 ||
		views[0].ID != "n1" || views[0].Role != "leader" || !views[0].Alive {
		t.Errorf("got %+v, %v", r, err)
	}
	leased(t, "", "cluster", "remove", "n1").WantError(t, cli.ExitRefused,
		"node n1 was not removed, because the cluster would lose quorum: node n1 is the last voter")
	for range 2 {
		r = leased(t, "", "cluster", "remove", "n2")
		if r.Code != cli.ExitOK || r.Out != "node n2: not a member; the voters are n1\n" {
			t.Errorf("got %+v", r)
		}
	}
	leased(t, "", "cluster", "remove").WantError(t, cli.ExitUsage, "ID is missing.*")
	leased(t, "", "cluster", "remove", "").WantError(t, cli.ExitUsage, `argument 1 is empty.*`)
	if r := leased(t, "", "__complete", "cluster", "remove", "n"); r.Out != "n1\n:4\n" {
		t.Errorf("completion: got %+v", r)
	}
	c.Stop("n1")
	if r := leased(t, "", "__complete", "cluster", "remove", "n"); r.Out != ":4\n" {
		t.Errorf("completion without a cluster: got %+v", r)
	}
}

// TestRoles checks that a non-voter is shown as joining unless it reports that it was removed.
func TestRoles(t *testing.T) { clitest.InCluster(t, testRoles) }

func testRoles(t *testing.T, c *testcluster.Cluster) {
	views := describeMembers(t.Context(), c.Client(), []admin.Member{
		{ID: "a", Voter: true, Leader: true, Alive: true, APIAddress: "a:1", RaftAddress: "a:2"},
		{ID: "b", Voter: true}, {ID: "c"},
	})
	var out bytes.Buffer
	if err := printMembers(&out, views); err != nil {
		t.Fatal(err)
	}
	want := "ID   ROLE      ALIVE   API   RAFT\na    leader    yes     a:1   a:2\n" +
		"b    voter     no      ?     \nc    joining   no      ?     \n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}
