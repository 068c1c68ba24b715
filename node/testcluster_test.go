package node_test

import (
	"testing"

	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/test/testcluster"
)

// The tests in package node cannot import testcluster: see node.LoopbackConfig.
func init() {
	node.NewLoopback = func(t testing.TB, cfg node.LoopbackConfig) node.LoopbackCluster {
		t.Helper()
		return testcluster.New(t, testcluster.Config{Mode: testcluster.Loopback, Nodes: cfg.Nodes,
			Spares: cfg.Spares, Failover: cfg.Failover, Configure: cfg.Configure})
	}
}
