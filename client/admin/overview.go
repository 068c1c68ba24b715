package admin

import (
	"context"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// Overview queries the node at endpoint (host:port) once for its overview of the cluster: health,
// usage, lease holders and denials. The response is the JSON document behind the node's web UI,
// filtered to names that contain find. An empty find matches everything. Errors are those of
// Status.
func (c *Client) Overview(ctx context.Context, endpoint, find string) (json []byte, err error) {
	if c.cluster == nil {
		return nil, ErrClosed
	}
	err = c.cluster.CallNode(ctx, endpoint, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Cluster().Overview(ctx, &leasedv1.OverviewRequest{Find: find})
		json = resp.GetJson()
		return err
	})
	if err != nil {
		return nil, rpc.Errorf("overview: %w", err)
	}
	return json, nil
}
