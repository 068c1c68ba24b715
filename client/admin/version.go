package admin

import (
	"context"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// ClusterVersion returns the cluster version according to any one node, which may not have applied
// the latest upgrade yet. It needs no permission. Errors match ErrClosed, or ErrUnavailable
// together with ctx's error.
func (c *Client) ClusterVersion(ctx context.Context) (version int, err error) {
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Cluster().Status(ctx, &leasedv1.StatusRequest{})
		version = int(resp.GetRulesVersion())
		return err
	})
	if err != nil {
		return 0, rpc.Errorf("get cluster version: %w", err)
	}
	return version, nil
}
