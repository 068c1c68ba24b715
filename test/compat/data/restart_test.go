package data

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/node"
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
	eachCluster(t, inMemory, func(t *testing.T, dir string, want expected) {
		check(t, start(t, dir, want.Wall), want)
	})
}

// TestRestartElsewhere does so at another address than the data has.
func TestRestartElsewhere(t *testing.T) {
	eachCluster(t, []string{served}, func(t *testing.T, dir string, want expected) {
		dropTimes(want.Budgets)
		for _, account := range want.Accounts {
			dropTimes(account.Status)
		}
		config := configOf(dir, "n1", want.Wall)
		config.ListenRaft, config.BootstrapExpect = "127.0.0.1:0", 1
		n, err := node.Start(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		check(t, leader(t, n), want)
	})
}

// dropTimes removes what had passed on since the last entry when it was read.
func dropTimes(value any) {
	switch value := value.(type) {
	case map[string]any:
		delete(value, "EndsIn")
		delete(value, "OpensIn")
		for _, field := range value {
			dropTimes(field)
		}
	case []any:
		for _, item := range value {
			dropTimes(item)
		}
	}
}

// check compares what a cluster says now with what it said before.
func check(t *testing.T, address string, want expected) {
	t.Helper()
	c := connect(t, address)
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
	status, err := c.Status(t.Context(), address)
	if err != nil || status.Sessions != want.Sessions {
		t.Errorf("%d sessions, want %d: %v", status.Sessions, want.Sessions, err)
	}
	b, err := c.Backup(t.Context())
	if err != nil || b.Last != want.Last {
		t.Errorf("the last numbers are %+v, want %+v: %v", b.Last, want.Last, err)
	}
	giveBack(t, address, want)
}

func giveBack(t *testing.T, address string, want expected) {
	t.Helper()
	connection, err := grpc.NewClient(address,
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	leases := leasedv1.NewLeasesClient(connection)
	for _, l := range want.Leases {
		ctx := t.Context()
		if l.Token != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, wire.TokenHeader, l.Token)
		}
		answer, err := leases.Return(ctx, &leasedv1.ReturnRequest{
			Session: l.Session,
			Returns: []*leasedv1.Return{{Lease: l.Lease, Window: l.Window, Amount: l.Amount}},
		})
		if err != nil {
			t.Fatal(err)
		}
		if !answer.GetSessionKnown() || !slices.Equal(answer.GetTaken(), []int64{l.Amount}) {
			t.Errorf("lease %+v is taken back as %v", l, answer)
		}
	}
}

// start runs the nodes whose data is in dir, which talk in memory, and returns the API address of
// the leader.
func start(t *testing.T, dir string, wall time.Time) string {
	t.Helper()
	directory := node.NewDirectory()
	var networks []*raft.InmemTransport
	var nodes []*node.Node
	for _, id := range nodesIn(t, dir) {
		_, network := raft.NewInmemTransport(raft.ServerAddress(id))
		for _, other := range networks {
			other.Connect(network.LocalAddr(), network)
			network.Connect(other.LocalAddr(), other)
		}
		networks = append(networks, network)
		config := configOf(dir, id, wall)
		config.RaftTransport, config.Directory = network, directory
		n, err := node.Start(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		nodes = append(nodes, n)
	}
	return leader(t, nodes...)
}

// configOf returns the configuration of a node whose data is in dir. Its clocks stand still, so
// that the cluster stays at the instant at which it was killed.
func configOf(dir, id string, wall time.Time) node.Config {
	config := node.DefaultConfig()
	config.ID, config.DataDir = id, filepath.Join(dir, id)
	if _, err := os.Stat(filepath.Join(dir, id, "wal")); err == nil {
		config.LogStore = node.LogStoreWAL
	}
	config.ListenAPI = "127.0.0.1:0"
	config.Logger = slog.New(slog.DiscardHandler)
	config.Clock = func() time.Duration { return 0 }
	config.Wall = func() time.Time { return wall }
	return config
}

// leader waits until one of the nodes leads, and returns its API address.
func leader(t *testing.T, nodes ...*node.Node) string {
	t.Helper()
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		if i := slices.IndexFunc(nodes, (*node.Node).IsLeader); i >= 0 {
			return nodes[i].APIAddr()
		}
	}
}

func connect(t *testing.T, address string) *client.Client {
	t.Helper()
	c, err := client.New([]string{address}, client.WithToken(operatorToken))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}
