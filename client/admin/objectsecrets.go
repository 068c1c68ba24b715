package admin

import (
	"context"
	"fmt"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EnsureObjectSecret has the cluster generate a secret for the gateways' object IDs, unless it has
// one. SyncVirtualKeys returns the secret. It needs the permission to read all virtual keys.
// Errors are those of VirtualKeys.
func (c *Client) EnsureObjectSecret(ctx context.Context) error {
	if err := c.addObjectSecret(ctx, nil); err != nil {
		return rpc.Errorf("create object secret: %w", err)
	}
	return nil
}

func (c *Client) addObjectSecret(ctx context.Context, secret access.ObjectSecret) error {
	return c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		_, err := leasedv1.NewObjectSecretsClient(node).AddObjectSecret(ctx,
			&leasedv1.AddObjectSecretRequest{Secret: secret})
		return err
	})
}

// restoreObjectSecrets adds the backup's secrets.
func (r *restorer) restoreObjectSecrets(ctx context.Context) error {
	for _, secret := range r.backup.ObjectSecrets {
		if err := r.client.addObjectSecret(ctx, secret); err != nil {
			return fmt.Errorf("object secrets: %w", err)
		}
	}
	return nil
}
