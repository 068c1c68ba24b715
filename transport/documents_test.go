package transport

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// usersFile returns a source's request about the budget users, which blocks some keys.
func usersFile(kind string, amount budget.Credits, blocked ...string) *leasedv1.MergeRequest {
	req := &leasedv1.MergeRequest{Source: &leasedv1.DocumentSource{Kind: kind, Name: "users.yaml"},
		Fields: uint32(budget.KeyAll), Budget: wire.EncodeBudget(budget.Budget{Name: "users",
			Keyed: true, Limits: []budget.Limit{{Metric: "m", Amount: amount, Per: time.Minute}}})}
	for _, key := range blocked {
		req.Keys = append(req.Keys, wire.EncodeKeySettings(budget.KeySettings{Key: key, Blocked: true}))
	}
	return req
}

// serveUsers returns a cluster in which 'budget apply' has blocked the key "secret" of users. Each
// client has its name as its token.
func serveUsers(t *testing.T) (*fakeNode, leasedv1.DocumentsClient) {
	t.Helper()
	node := newFakeNode()
	all := []access.Scope{{Budget: "users"}}
	one := []access.Scope{{Budget: "users", Labels: map[string]string{"key": "acme"}}}
	clients := []access.Client{{Name: "ops", Operate: true}, {Name: "reader", Read: all},
		{Name: "leaser", Lease: all}, {Name: "acme", Lease: one, Read: one, Change: one},
		{Name: "stranger", Change: []access.Scope{{Budget: "other"}}}}
	for i, c := range clients {
		clients[i].Tokens = []access.TokenHash{access.HashToken(c.Name)}
	}
	res, err := node.Propose(t.Context(), fsm.Command{PutAccess: &fsm.PutAccess{Clients: clients}})
	if err != nil || res.Code != fsm.CodeDone {
		t.Fatal(res, err)
	}
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	client := leasedv1.NewDocumentsClient(c)
	resp, err := client.Merge(as(t.Context(), "ops"), usersFile("apply", 10, "secret"))
	if err != nil || len(resp.GetKeys()) != 1 || resp.GetAddedKeys() != 1 {
		t.Fatalf("got %v and %v, want one added key", resp, err)
	}
	return node, client
}

// No caller here may change all of the budget, and only reader and leaser may list its keys.
func TestMergePermissions(t *testing.T) {
	pruning := usersFile("gateway", 10)
	pruning.PruneKeys = true
	for name, tc := range map[string]struct {
		req *leasedv1.MergeRequest
		// The clients whose call succeeds.
		dryRun, real string
	}{
		"same definition": {usersFile("agent", 10), "reader leaser acme", "reader leaser acme"},
		"other limit":     {usersFile("agent", 20), "reader leaser acme", ""},
		"same key":        {usersFile("agent", 10, "secret"), "reader leaser", "reader leaser"},
		"new key":         {usersFile("agent", 10, "acme"), "reader leaser", ""},
		"dropped key":     {usersFile("apply", 10), "reader leaser", ""},
		"unlisted keys":   {pruning, "reader leaser", "reader leaser"},
	} {
		node, client := serveUsers(t)
		proposed := node.proposed
		for dryRun, allowed := range map[bool]string{true: tc.dryRun, false: tc.real} {
			for token := range strings.FieldsSeq("reader leaser acme stranger") {
				tc.req.DryRun = dryRun
				resp, err := client.Merge(as(t.Context(), token), tc.req)
				want := codes.PermissionDenied
				if strings.Contains(allowed, token) {
					want = codes.OK
				}
				text := protojson.Format(resp) + status.Convert(err).Message()
				isPredicted := !dryRun || err != nil ||
					(resp.GetForbidden() == "") == strings.Contains(tc.real, token)
				if status.Code(err) != want || !isPredicted ||
					!strings.Contains("reader leaser", token) && strings.Contains(text, "secret") {
					t.Errorf("%s by %s, dry run %t: got %s, want %s", name, token, dryRun, text, want)
				}
			}
		}
		if node.proposed != proposed {
			t.Errorf("%s: a command was proposed", name)
		}
	}
}
