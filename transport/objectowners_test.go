package transport

import (
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
)

// A client that could only read was once able to give any team's objects to another.
func TestOnlyGatewaysSetObjectOwners(t *testing.T) {
	keys, all := []access.Scope{{Budget: access.VirtualKeys}}, []access.Scope{{Budget: "*"}}
	spend := []access.Scope{{Budget: "spend"}}
	for _, tt := range []struct {
		client access.Client
		want   codes.Code
	}{
		{access.Client{Read: keys}, codes.PermissionDenied},
		{access.Client{Read: all}, codes.PermissionDenied},
		{access.Client{Lease: spend}, codes.PermissionDenied},
		{access.Client{Read: keys, Lease: spend}, codes.OK},
	} {
		node := shared(t)
		clients, revision := node.state.Access()
		tt.client.Name, tt.client.Tokens = "caller", []access.TokenHash{access.HashToken("caller")}
		put := &fsm.PutAccess{Expect: revision, Clients: append(slices.Clone(clients), tt.client)}
		if res, _ := node.Propose(t.Context(), fsm.Command{PutAccess: put}); res.Code != fsm.CodeDone {
			t.Fatal(res)
		}
		c, _ := serve(t, Config{Coordinator: node, Cluster: node})
		_, err := leasedv1.NewObjectOwnersClient(c).SetObjectOwners(as(t.Context(), "caller"),
			&leasedv1.SetObjectOwnersRequest{Owners: []*leasedv1.ObjectOwner{{Object: 1, Owner: 2}}})
		if status.Code(err) != tt.want {
			t.Errorf("%+v: got %v, want %v", tt.client, err, tt.want)
		}
	}
}
