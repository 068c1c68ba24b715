package transport

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// keyedNode is a node with the keyed budget "users" at revision 3.
type keyedNode struct {
	*fakeNode
	t *testing.T
}

// newKeyedNode lets the clients "web" and "app" lease the keys that begin with their names.
func newKeyedNode(t *testing.T) keyedNode {
	t.Helper()
	n := keyedNode{shared(t), t}
	n.do(fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "users", Keyed: true,
		Limits: []budget.Limit{{Metric: "requests", Amount: 5, Per: time.Hour}}}}})
	n.permit(1, map[string]string{"web": "web*", "app": "app*"})
	return n
}

func (n keyedNode) do(cmd fsm.Command) {
	n.t.Helper()
	if res, err := n.Propose(n.t.Context(), cmd); err != nil || res.Code != fsm.CodeDone {
		n.t.Fatal(res, err)
	}
}

// permit replaces the keys that "web" and "app" may lease.
func (n keyedNode) permit(revision uint64, keys map[string]string) {
	n.t.Helper()
	var clients []access.Client
	for _, name := range []string{"app", "ops", "web"} {
		c := access.Client{Name: name, Tokens: []access.TokenHash{access.HashToken(name)},
			Operate: name == "ops"}
		if pattern, ok := keys[name]; ok {
			c.Lease = []access.Scope{{Budget: "users", Labels: map[string]string{"key": pattern}}}
		}
		clients = append(clients, c)
	}
	n.do(fsm.Command{PutAccess: &fsm.PutAccess{Expect: revision, Clients: clients}})
}

func (n keyedNode) override(key string, amount budget.Credits) {
	n.t.Helper()
	n.do(fsm.Command{SetLimit: &fsm.SetLimit{Budget: "users", Metric: "requests", Key: key,
		Amount: amount}})
}

func openParent(ctx context.Context, t *testing.T, c api) lease.SessionID {
	t.Helper()
	resp, err := c.leases.OpenSession(ctx,
		&leasedv1.OpenSessionRequest{Budget: "users", Parent: true})
	if err != nil || !resp.GetParent() {
		t.Fatalf("got %v, %v, want a parent session", resp, err)
	}
	return lease.SessionID(resp.GetSession())
}

// openKey sends an opening request, for one credit if it has a key.
func openKey(ctx context.Context, c api, o lease.Open) (lease.Answer, error) {
	r := lease.Request{Seq: 1, Revision: 3, Open: &o}
	if o.Key != "" {
		r.Asks = []lease.Ask{{Need: 1, Want: 1}}
	}
	resp, err := c.leases.Acquire(ctx, wire.EncodeRequest(r))
	if err != nil {
		return lease.Answer{}, err
	}
	a, err := wire.DecodeAnswer(resp, r)
	a.Session = lease.SessionID(resp.GetSession())
	for _, l := range resp.GetLimits() {
		a.Limits = append(a.Limits, budget.Limit{Amount: budget.Credits(l.GetAmount())})
	}
	return a, err
}

func TestOpeningRequestThroughAFollower(t *testing.T) {
	leader, follower := newKeyedNode(t), newKeyedNode(t)
	follower.leader = Leader{ID: "a", API: "a:1"}
	direct, dial := serve(t, Config{Coordinator: leader, Cluster: leader})
	through, _ := serve(t, Config{Coordinator: follower, Cluster: follower, Dial: dial})
	ctx := as(t.Context(), "web")
	o := lease.Open{Parent: openParent(ctx, t, through), Serial: 1, Key: "web1"}
	leader.override("web1", 2)
	for _, c := range []api{through, direct} { // the second is a retry
		a, err := openKey(ctx, c, o)
		if err != nil || a.Session != o.Parent+1 || len(a.Limits) != 1 || a.Limits[0].Amount != 2 ||
			len(a.Balances) != 1 || a.Balances[0].Left != 1 {
			t.Fatalf("got %+v, %v, want a child with 1 of its own 2 credits left", a, err)
		}
	}
}

func TestOpeningRequestsNeedPermission(t *testing.T) {
	node := newKeyedNode(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	web, app := as(t.Context(), "web"), as(t.Context(), "app")
	check := func(ctx context.Context, what string, o lease.Open, want lease.Outcome) lease.Answer {
		t.Helper()
		a, err := openKey(ctx, c, o)
		if a.Outcome != want || want == 0 && status.Code(err) != codes.PermissionDenied {
			t.Fatalf("%s: got %+v, %v, want outcome %d", what, a, err, want)
		}
		return a
	}
	webs, apps := openParent(web, t, c), openParent(app, t, c)
	first := lease.Open{Parent: webs, Serial: 1, Key: "web1"}
	child := []lease.SessionID{check(web, "its own key", first, lease.Granted).Session}
	check(web, "another's key", lease.Open{Parent: webs, Serial: 2, Key: "app1"}, 0)
	check(app, "another's parent", lease.Open{Parent: webs, Serial: 9, Floor: 9, Key: "app1",
		Close: child}, lease.UnknownSession)
	check(app, "another's child", lease.Open{Parent: apps, Close: child}, lease.Granted)
	closed, err := c.leases.Return(app,
		&leasedv1.ReturnRequest{Session: uint64(child[0]), Close: true})
	if err != nil || closed.GetSessionKnown() {
		t.Errorf("closed another's child: %v, %v", closed, err)
	}
	if a := check(web, "a retry", first, lease.Granted); a.Session != child[0] {
		t.Errorf("a retry got session %d, want %d", a.Session, child[0])
	}

	node.permit(2, map[string]string{"web": "web2"})
	check(web, "a retry of a revoked key", first, 0)
	check(web, "the remaining key", lease.Open{Parent: webs, Serial: 3, Key: "web2"}, lease.Granted)
	resp, err := c.leases.Acquire(web,
		&leasedv1.AcquireRequest{Session: uint64(child[0]), Seq: 2, Revision: 3})
	if err != nil || resp.GetOutcome() != leasedv1.Outcome_OUTCOME_UNKNOWN_SESSION {
		t.Errorf("the child of a revoked key: got %v, %v", resp, err)
	}
	check(app, "a revoked budget", lease.Open{Parent: apps}, lease.UnknownSession)
	_, err = c.leases.OpenSession(app, &leasedv1.OpenSessionRequest{Budget: "users", Parent: true})
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("a parent on a revoked budget: got %v", err)
	}
}

// TestWatchNamesPermittedKeys: a watch names each changed key once, and only to clients that may
// use it. A client that does not ask for keys learns the revision alone.
func TestWatchNamesPermittedKeys(t *testing.T) {
	for _, test := range []struct {
		token string
		keys  bool
		want  string
	}{
		{"ops", true, "r5 since 3: web1 app1; r6 since 5: app2; r7 since 7:; "},
		{"web", true, "r5 since 3: web1; r6 since 5:; r7 since 7:; "},
		{"web", false, "r5 since 0:; r6 since 0:; r7 since 0:; "},
	} {
		synctest.Test(t, func(t *testing.T) {
			node, w := newKeyedNode(t), &fakeWatch{changed: make(chan struct{}, 1)}
			c, _ := serve(t, Config{Coordinator: node, Cluster: node,
				Watch: func([]string) (Watch, error) { return w, nil }})
			stream, err := c.leases.Watch(as(t.Context(), test.token),
				&leasedv1.WatchRequest{Budgets: []string{"users"}, Keys: test.keys})
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			node.override("web1", 1)
			for i, key := range []string{"app1", "app2", ""} {
				node.override(key, 1)
				w.say(fsm.Revision{Budget: "users", Revision: uint64(5 + i)})
				event, err := stream.Recv()
				if err != nil {
					t.Fatal(err)
				}
				r := event.GetRevisions()[0]
				got += fmt.Sprintf("r%d since %d:", r.GetRevision(), r.GetSince())
				for _, k := range r.GetKeys() {
					got += " " + k.GetLabels()["key"]
				}
				got += "; "
			}
			if got != test.want {
				t.Errorf("%s: got %q, want %q", test.token, got, test.want)
			}
		})
	}
}
