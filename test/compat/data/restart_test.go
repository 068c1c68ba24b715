package data

import (
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// served is the data of a node that talked over the network.
const served = "serve.tar.zst"

// operatorToken operates the clusters that have access control: see testdata/make/versions.go.
const operatorToken = "fixture-operator"

// TestRestart starts the nodes on the data that they have from an earlier release. Every budget,
// account, override and session is as it was, and every outstanding lease can be given back.
func TestRestart(t *testing.T) {
	tier.Long(t)
	eachCluster(t, inMemory, func(t *testing.T, dir string, want expected) {
		synctest.Test(t, func(t *testing.T) {
			check(t, start(t, testcluster.InMemory, dir, want.Wall), want)
		})
	})
}

// TestRestartElsewhere does so at another address than the data has.
func TestRestartElsewhere(t *testing.T) {
	tier.Long(t)
	eachCluster(t, []string{served}, func(t *testing.T, dir string, want expected) {
		dropTimes(want.Budgets)
		dropShortWindows(want.Budgets)
		for _, account := range want.Accounts {
			dropTimes(account.Status)
		}
		if want.Version7 != nil {
			dropTimes(want.Version7.Keys)
		}
		check(t, start(t, testcluster.Loopback, dir, want.Wall), want)
	})
}

// dropTimes removes what had passed on since the last entry when it was read.
func dropTimes(value any) { dropFields(value, "EndsIn", "OpensIn", "for", "blocked_for") }

// dropFields removes the named fields from a JSON value, at any depth.
func dropFields(value any, names ...string) {
	switch value := value.(type) {
	case map[string]any:
		for _, name := range names {
			delete(value, name)
		}
		for _, field := range value {
			dropFields(field, names...)
		}
	case []any:
		for _, item := range value {
			dropFields(item, names...)
		}
	}
}

// check compares what a cluster says now with what it said before.
func check(t *testing.T, cluster *testcluster.Cluster, want expected) {
	t.Helper()
	c, leader := operator(cluster), cluster.Leader()
	awaitUpgrade(t, c, cluster.Endpoint(leader))
	budgets, err := c.Budgets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if at := missing(t, want.Budgets, budgets); at != "" {
		t.Errorf("budgets%s", at)
	}
	for _, account := range want.Accounts {
		name := account.Status.(map[string]any)["Budget"].(map[string]any)["name"].(string)
		status, err := c.GetBudgetOf(t.Context(), name, account.Labels)
		if err != nil {
			t.Fatal(err)
		}
		if at := missing(t, account.Status, status); at != "" {
			t.Errorf("%s %v: %s", name, account.Labels, at)
		}
	}
	status, err := c.Status(t.Context(), cluster.Endpoint(leader))
	if err != nil || status.Sessions != want.Sessions {
		t.Errorf("%d sessions, want %d: %v", status.Sessions, want.Sessions, err)
	}
	b, err := c.Backup(t.Context())
	if err != nil || b.Last != want.Last {
		t.Errorf("the last numbers are %+v, want %+v: %v", b.Last, want.Last, err)
	}
	if want.Version7 != nil {
		checkVersion7(t, c, want.Version7)
		checkCredits(t, c, want.Version7)
	}
	if want.Version9 != nil {
		checkVersion9(t, c, want.Version9)
		checkKeyRecords(t, cluster, want.Version9)
		checkSettled(t, cluster, want.Version9)
	}
	if want.Version8 != nil {
		checkVersion8(t, c, b, want.Version8)
		checkSpendJobs(t, c, leasedv1.NewSpendClient(cluster.Conn(leader)))
	}
	giveBack(t, leasedv1.NewLeasesClient(cluster.Conn(leader)), want)
}

// awaitUpgrade waits until a node has converted its state to the latest cluster version.
func awaitUpgrade(t *testing.T, c *admin.Client, endpoint string) {
	t.Helper()
	testcluster.Eventually(t, "the cluster is upgraded", func() bool {
		status, err := c.Status(t.Context(), endpoint)
		return err == nil && status.RulesVersion == int(fsm.LatestVersion)
	})
}

func giveBack(t *testing.T, leases leasedv1.LeasesClient, want expected) {
	t.Helper()
	for _, l := range want.Leases {
		ctx := t.Context()
		if l.Token != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, wire.TokenHeader, l.Token)
		}
		answer, err := leases.Return(ctx, l.returnRequest())
		if err != nil {
			t.Fatal(err)
		}
		if !answer.GetSessionKnown() || !slices.Equal(answer.GetTaken(), []int64{l.Amount}) {
			t.Errorf("lease %+v is taken back as %v", l, answer)
		}
	}
}

// start runs the nodes whose data is in dir. Their clocks stand still, so that the cluster stays at
// the instant at which it was killed.
func start(t *testing.T, mode testcluster.Mode, dir string, wall time.Time) *testcluster.Cluster {
	t.Helper()
	return testcluster.New(t, testcluster.Config{Mode: mode, Nodes: len(nodesIn(t, dir)),
		Configure: func(config *node.Config) {
			config.Stores, config.DataDir = nil, filepath.Join(dir, config.ID)
			config.Clock = func() time.Duration { return 0 }
			config.Wall = func() time.Time { return wall }
		}})
}

// operator returns a client that may operate the cluster.
func operator(cluster *testcluster.Cluster) *admin.Client {
	return cluster.Admin(client.WithToken(operatorToken), client.TokenInPlainText())
}
