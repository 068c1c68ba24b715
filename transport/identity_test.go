package transport

import (
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// TestCallsForAClusterWithoutAnID: a server whose cluster was founded just now answered the
// sessions of the cluster that had its address before, as unknown.
func TestCallsForAClusterWithoutAnID(t *testing.T) {
	_, api := serveFake(t)
	for named, refused := range map[string]bool{"": false, "other": true} {
		ctx := t.Context()
		if named != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, wire.ClusterHeader, named)
		}
		_, err := api.budgets.ListBudgets(ctx, &leasedv1.ListBudgetsRequest{})
		if refused != (reasonOf(err) == wire.ReasonOtherCluster) || !refused && err != nil {
			t.Errorf("a call for %q: got %v", named, err)
		}
		if _, err := api.cluster.Status(ctx, &leasedv1.StatusRequest{}); err != nil {
			t.Errorf("a question about the server itself, for %q: got %v", named, err)
		}
	}
}

// TestCallsForOtherClusters: a call that names another cluster is refused before it has an effect.
// One that names this cluster, the one before it, or none, is decided; each answer names both.
func TestCallsForOtherClusters(t *testing.T) {
	node := newFakeNode()
	node.clusterID, node.clusterBefore = "new", "old"
	api, _ := serve(t, Config{Coordinator: node, Cluster: node})
	for named, refused := range map[string]bool{"": false, "new": false, "old": false, "other": true} {
		ctx := t.Context()
		if named != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, wire.ClusterHeader, named)
		}
		var header metadata.MD
		_, err := api.budgets.ListBudgets(ctx, &leasedv1.ListBudgetsRequest{}, grpc.Header(&header))
		if refused != (reasonOf(err) == wire.ReasonOtherCluster) || !refused && err != nil {
			t.Errorf("a call for %q: got %v", named, err)
		}
		told := strings.Join(append(header.Get(wire.ClusterHeader),
			header.Get(wire.ClusterBeforeHeader)...), " ")
		if told != "new old" {
			t.Errorf("a call for %q: the answer names %q", named, told)
		}
		stream, err := api.leases.Exchange(ctx)
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.CloseSend()
		if _, err = stream.Recv(); refused != (status.Code(err) == codes.FailedPrecondition) {
			t.Errorf("a stream for %q: got %v", named, err)
		}
	}
	stream, err := api.leases.Exchange(metadata.AppendToOutgoingContext(t.Context(),
		wire.ClusterHeader, "old", wire.ClusterExactHeader, "1"))
	if err != nil {
		t.Fatal(err)
	}
	_ = stream.CloseSend()
	if _, err = stream.Recv(); reasonOf(err) != wire.ReasonOtherCluster {
		t.Errorf("a stream for exactly the cluster before: got %v", err)
	}
}
