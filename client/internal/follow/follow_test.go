package follow_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/client/internal/follow"
	"github.com/leased-io/leased/client/metrics"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/test/testcluster"
)

// network has several clusters with the same addresses: n1:1, n2:1 and so on. A connection goes to
// the latest cluster whose node runs there.
type network struct {
	t           *testing.T
	connections atomic.Int64 // that clients have made

	mu       sync.Mutex
	clusters []*testcluster.Cluster
}

func inBubble(t *testing.T, test func(t *testing.T, n *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, &network{t: t}) })
}

// start starts a cluster whose budget "api" fails open, and has an amount that tells it apart.
func (n *network) start(cfg testcluster.Config, amount budget.Credits) *testcluster.Cluster {
	c := testcluster.New(n.t, cfg)
	c.Put(budget.Budget{Name: "api", Keyed: true, Rules: budget.Rules{Degraded: budget.DegradedOpen},
		Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindWindow, Amount: amount, Per: 24 * time.Hour}}})
	n.add(c)
	return c
}

func (n *network) add(c *testcluster.Cluster) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clusters = append(n.clusters, c)
}

func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	n.mu.Lock()
	clusters := slices.Clone(n.clusters)
	n.mu.Unlock()
	for _, c := range slices.Backward(clusters) {
		if conn, err := c.Dial(ctx, addr); err == nil {
			n.connections.Add(1)
			return conn, nil
		}
	}
	return nil, errors.New("connection refused")
}

func (n *network) client(endpoints ...string) *client.Client {
	c, err := client.New(endpoints, client.WithDialOptions(grpc.WithContextDialer(n.dial)))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close(context.Background()) }) // its cluster may be down
	return c
}

var three = []string{"n1:1", "n2:1", "n3:1"}

func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble: it takes no real time
}

// wantCluster checks the amount of the cluster that serves c within two seconds; 0 stands for none.
func wantCluster(t *testing.T, c *client.Client, want budget.Credits) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	var got budget.Credits
	status, err := c.Admin().GetBudget(ctx, "api", "")
	if err == nil {
		got = status.Budget.Limits[0].Amount
	}
	if got != want {
		t.Fatalf("got the cluster with the amount %d (error %v), want %d", got, err, want)
	}
}

func keyed(t *testing.T, c *client.Client) *client.KeyedLimiter {
	t.Helper()
	k, err := c.Keyed(t.Context(), "api")
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// admitted makes 20 requests for a key over 4 s.
func admitted(t *testing.T, k *client.KeyedLimiter, key string) (n int) {
	t.Helper()
	for range 20 {
		if d, _ := k.For(key).Decide(t.Context(), 1); d.Allowed() {
			n++
		}
		pass(200 * time.Millisecond)
	}
	return n
}

// A client knew only its endpoints and the leader, so the first failover after the replacement of
// all nodes stranded it.
func TestIdleClientFollowsReplacedNodes(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		cluster := n.start(testcluster.Config{Nodes: 3, Spares: 3}, 100)
		c, operator := n.client(three...), cluster.Admin()
		wantCluster(t, c, 100)
		for _, id := range []string{"n4", "n5", "n6"} {
			cluster.Start(id)
		}
		pass(5 * time.Second)
		for _, id := range []string{"n1", "n2", "n3"} {
			if _, err := operator.RemoveMember(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			cluster.Kill(id)
		}
		cluster.Kill(cluster.Leader())
		cluster.Leader()
		wantCluster(t, c, 100)

		// The endpoints are retired, so the client finds a rebuilt cluster at the members' addresses.
		cluster.Close()
		rebuilt := n.start(testcluster.Config{Nodes: 6}, 200)
		for _, id := range []string{"n1", "n2"} {
			rebuilt.Kill(id)
		}
		pass(follow.Grace + 3*time.Second)
		wantCluster(t, c, 200)
	})
}

// A client took the refusals of a rebuilt cluster for an outage, and failed open until its restart.
func TestRebuiltClusterEnforcesItsBudget(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		lost := n.start(testcluster.Config{Nodes: 3}, 5)
		k := keyed(t, n.client(three...))
		for amount := 5; amount < 8; amount++ { // the key's denial is void each time
			if got := admitted(t, k, "ann"); got != amount {
				t.Fatalf("got %d requests admitted, want %d", got, amount)
			}
			lost.Close()
			lost = n.start(testcluster.Config{Nodes: 3}, budget.Credits(amount+1))
			pass(follow.Grace + 3*time.Second)
		}
	})
}

// A rebuilt cluster issues the session IDs of the lost one again.
func TestSessionOfTheLostClusterIsNotUsed(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		open := func(c *client.Client, key string) *client.Limiter {
			l, err := c.Limiter(t.Context(), "api", client.WithKey(key))
			if err != nil {
				t.Fatal(err)
			}
			return l
		}
		lost := n.start(testcluster.Config{}, 100)
		ann := open(n.client("n1:1"), "ann")
		id := ann.Status().Session
		pass(2 * time.Second)
		lost.Close()
		rebuilt := testcluster.New(t, testcluster.Config{})
		rebuilt.Put(budget.Budget{Name: "api", Keyed: true, Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindWindow, Amount: 100, Per: 24 * time.Hour}}})
		bob := open(rebuilt.Client(), "bob")
		if got := bob.Status().Session; got != id {
			t.Fatalf("got session %d in the rebuilt cluster, want %d again", got, id)
		}
		n.add(rebuilt)
		pass(follow.Grace + 4*time.Second)
		for name, l := range map[string]*client.Limiter{"ann": ann, "bob": bob} {
			if d, err := l.Decide(t.Context(), 90); !d.Allowed() {
				t.Errorf("%s: got %v (error %v), want the key's own credits", name, d.Verdict, err)
			}
		}
		if a, b := ann.Status().Session, bob.Status().Session; a != id+1 || b != id {
			t.Errorf("got the sessions %d and %d, want %d and %d", a, b, id+1, id)
		}
	})
}

// One node that serves is a recovery or a rehearsal. The client cannot tell, so it can return.
func TestClientFollowsOneSurvivorAndReturns(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		production := n.start(testcluster.Config{Nodes: 3}, 100)
		c := n.client(three...)
		wantCluster(t, c, 100)
		pass(2 * time.Second)
		production.Close()
		n.start(testcluster.Config{}, 200)
		wantCluster(t, c, 0)
		pass(follow.Grace + 2*time.Second)
		wantCluster(t, c, 200)
		late := n.client(three...)
		wantCluster(t, late, 200)

		production.Start("n2")
		production.Start("n3")
		pass(40 * time.Second)
		wantCluster(t, c, 100)
		wantCluster(t, late, 100)
	})
}

func TestRehearsalAttractsNoClient(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		production := n.start(testcluster.Config{Nodes: 3}, 100)
		c := n.client(three...)
		k := keyed(t, c)
		production.Kill("n1")
		n.start(testcluster.Config{}, 200)
		pass(time.Minute)
		wantCluster(t, c, 100)
		for range 10 {
			wantCluster(t, n.client(three...), 100)
		}

		production.Close()
		pass(follow.RehearsalGrace - time.Minute)
		wantCluster(t, c, 0)
		if got := admitted(t, k, "ann"); got != 20 {
			t.Errorf("got %d of 20 requests admitted: the rehearsal hides the outage", got)
		}
		production.Start("n2")
		production.Start("n3")
		production.Leader()
		wantCluster(t, c, 100)
	})
}

// Another cluster at the retired endpoints hid an outage, with or without responding members.
func TestRehearsalOnRetiredHostsHidesNoOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		production := n.start(testcluster.Config{Nodes: 3}, 100)
		c := n.client("n1:1")
		k := keyed(t, c)
		pass(5 * time.Second)
		production.Kill("n1")
		n.start(testcluster.Config{}, 200)
		pass(time.Minute)
		wantCluster(t, c, 100)

		for _, id := range []string{"n2", "n3"} {
			production.Kill(id)
			pass(20 * time.Second)
			admitted(t, k, "warm-up") // an idle client has not noticed the outage
			for range 15 {
				if got := admitted(t, k, id); got != 20 {
					t.Fatalf("without %s: got %d of 20 requests admitted", id, got)
				}
			}
		}
		pass(time.Minute)
		wantCluster(t, c, 200)
	})
}

// The cluster's addresses refuse the client until it moves, which is no outage.
func TestRebuildIsARefusalAndIsCounted(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		lost, c := n.start(testcluster.Config{Nodes: 3}, 100), n.client(three...)
		k := keyed(t, c)
		pass(5 * time.Second)
		wantMoves(t, c, 0)
		lost.Close()
		n.start(testcluster.Config{Nodes: 3}, 3)
		pass(2 * time.Second)
		wantMoves(t, c, 0)
		if got := admitted(t, k, "ann"); got > 3 || c.Outage() > 0 {
			t.Errorf("got %d requests past a limit of 3, and an outage of %s", got, c.Outage())
		}
		pass(follow.Grace)
		wantCluster(t, c, 3)
		wantMoves(t, c, 1)
	})
}

func wantMoves(t *testing.T, c *client.Client, want float64) {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(metrics.Of(c))
	families, err := registry.Gather()
	got := -1.0
	for _, family := range families {
		if family.GetName() == "leased_client_cluster_moves_total" {
			got = family.GetMetric()[0].GetCounter().GetValue()
		}
	}
	if got != want {
		t.Errorf("got %v moves (error %v), want %v", got, err, want)
	}
}

// Every survey connected to each follower again, and did so every second without a leader.
func TestSurveysKeepTheirConnections(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		cluster, c := n.start(testcluster.Config{Nodes: 3}, 100), n.client(three...)
		wantCluster(t, c, 100)
		pass(time.Minute)
		before := n.connections.Load()
		pass(3 * time.Minute)
		cluster.Kill(cluster.Follower())
		cluster.Kill(cluster.Leader())
		pass(time.Minute)
		if got := n.connections.Load() - before; got > 0 {
			t.Errorf("got %d new connections, want none", got)
		}
	})
}

func TestNodesWithoutALeaderAreAnOutage(t *testing.T) {
	for _, wipe := range []bool{false, true} {
		inBubble(t, func(t *testing.T, n *network) {
			cluster := n.start(testcluster.Config{Nodes: 5}, 3)
			k := keyed(t, n.client(three[:2]...))
			pass(5 * time.Second)
			cluster.Close()
			for _, id := range []string{"n1", "n2"} {
				if wipe {
					cluster.Wipe(id)
				}
				cluster.Start(id)
			}
			pass(2 * follow.Grace)
			if got := admitted(t, k, "ann"); got != 20 {
				t.Errorf("empty nodes: %t: got %d of 20 requests admitted", wipe, got)
			}
		})
	}
}

// The rebuilt cluster has had as many edits as the lost one, so only the move shows the change.
func TestFilesAreWrittenToARebuiltCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		daily := func(name string, amount budget.Credits) budget.Budget {
			return budget.Budget{Name: name, Keyed: true, Limits: []budget.Limit{{Metric: "requests",
				Kind: budget.KindWindow, Amount: amount, Per: 24 * time.Hour}}}.Canonical()
		}
		version := func(c *testcluster.Cluster) uint64 {
			status, err := c.Admin().ReportClaims(t.Context(), 0, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			return status.BudgetsVersion
		}
		lost, c := n.start(testcluster.Config{}, 100), n.client("n1:1")
		syncer := configsync.NewForGateway(c.Admin(), slog.New(slog.DiscardHandler))
		defer syncer.Close()
		syncer.Offer(configsync.Version{Name: "files", Files: &budgetfile.Parsed{
			Budgets: []budget.Budget{daily("llm", 7)},
			Keys:    map[string][]budget.KeySettings{"llm": {{Key: "eve", Blocked: true}}}}})
		go syncer.Run(t.Context())
		pass(time.Minute)
		before := version(lost)
		lost.Close()

		rebuilt := testcluster.New(t, testcluster.Config{})
		rebuilt.Put(daily("api", 1))
		for amount := budget.Credits(1); version(rebuilt) < before; amount++ {
			rebuilt.Put(daily("other", amount))
		}
		if got := version(rebuilt); got != before {
			t.Fatalf("got the version %d, want %d again", got, before)
		}
		n.add(rebuilt)
		pass(2 * follow.Grace)
		if key, err := c.Admin().GetKey(t.Context(), "llm", "eve"); !key.Blocked {
			t.Errorf("got %+v (error %v), want the block of the files", key, err)
		}
	})
}

// Behind a load balancer, the address that a node advertises may even be another cluster's.
func TestUnreachedMemberAttractsNoClient(t *testing.T) {
	now := time.Now()
	f := follow.New([]string{"lb:1"}, "own")
	local := follow.Response{Addr: "localhost:1", Cluster: "local", Serving: true}
	own := follow.Response{Addr: "lb:1", Cluster: "own", Serving: true, Members: []string{local.Addr}}
	f.Observe(now, []follow.Response{own})
	f.Observe(now, []follow.Response{own, local})
	if got := f.Members(); !slices.Equal(got, []string{own.Addr}) {
		t.Errorf("got the addresses %q, want only the load balancer", got)
	}
	for _, after := range []time.Duration{0, time.Hour} {
		got := f.Observe(now.Add(after), []follow.Response{{Addr: own.Addr}, local})
		if want := (follow.Decision{Cluster: "own", Down: true}); got != want {
			t.Errorf("after %s: got %+v, want %+v", after, got, want)
		}
	}
}
