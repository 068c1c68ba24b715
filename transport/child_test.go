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

func TestParentSessionsNeedPermission(t *testing.T) {
	node := newKeyedNode(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	web, app := as(t.Context(), "web"), as(t.Context(), "app")
	check := func(ctx context.Context, what string, parent lease.SessionID, want lease.Outcome) {
		t.Helper()
		r := lease.Request{Seq: 1, Revision: 3, Open: &lease.Open{Parent: parent}}
		resp, err := c.leases.Acquire(ctx, wire.EncodeRequest(r))
		if a, _ := wire.DecodeAnswer(resp, r); err != nil || a.Outcome != want {
			t.Fatalf("%s: got %+v, %v, want outcome %d", what, a, err, want)
		}
	}
	webs, apps := openParent(web, t, c), openParent(app, t, c)
	check(web, "its own parent", webs, lease.Granted)
	check(app, "another's parent", webs, lease.UnknownSession)
	node.permit(2, map[string]string{"web": "web2"})
	check(web, "a remaining key", webs, lease.Granted)
	check(app, "a revoked budget", apps, lease.UnknownSession)
	_, err := c.leases.OpenSession(app, &leasedv1.OpenSessionRequest{Budget: "users", Parent: true})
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
