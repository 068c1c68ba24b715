package clustercmd

import (
	"encoding/json"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
)

// TestRemoveByAddress checks how addresses select members. test/project/helm runs a whole
// scale-down.
func TestRemoveByAddress(t *testing.T) { clitest.InCluster(t, testRemoveByAddress) }

func testRemoveByAddress(t *testing.T, _ *testcluster.Cluster) {
	var views []memberView
	out := leased(t, "", "cluster", "members", "-o", "json").Out
	if err := json.Unmarshal([]byte(out), &views); err != nil {
		t.Fatal(err)
	}
	leased(t, "", "cluster", "remove", "--raft-address=n2:1, n3:1").WantOut(t,
		"no member has the Raft address n2:1\nno member has the Raft address n3:1\n")
	leased(t, "", "cluster", "remove", "--raft-address", views[0].Raft).WantError(t, cli.ExitRefused,
		".*node n1 is the last voter")
	leased(t, "", "cluster", "remove", "n1", "--raft-address=n2:1").WantError(t, cli.ExitUsage,
		".*not both.*")
	leased(t, "", "cluster", "remove", "--raft-address=n2").WantError(t, cli.ExitUsage,
		`.*is "n2": want host:port.*`)
}
