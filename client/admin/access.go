package admin

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Access is the cluster's access control policy. It is enforced as soon as at least one client has
// the operate permission. Until then, every client has all permissions.
type Access struct {
	Revision uint64 // incremented by each change; 0 if never changed
	Clients  []access.Client
}

// NewToken returns a cryptographically random token. The cluster stores only its access.HashToken.
func NewToken() string {
	random := make([]byte, 32)
	_, _ = rand.Read(random) // it never fails
	return "leased_" + base64.RawURLEncoding.EncodeToString(random)
}

// GetAccess reads the access control policy, confirmed by the leader. Errors match ErrNotAllowed,
// ErrClosed, or ErrUnavailable together with ctx's error.
func (c *Client) GetAccess(ctx context.Context) (Access, error) {
	var is Access
	err := c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Cluster().GetAccess(ctx, &leasedv1.GetAccessRequest{})
		if err != nil {
			return err
		}
		is.Revision = resp.GetRevision()
		is.Clients, err = wire.DecodeAccess(resp.GetClients())
		return err
	})
	if err != nil {
		return Access{}, rpc.Errorf("get access: %w", err)
	}
	return is, nil
}

// LookupTokens returns the permissions of up to access.MaxLookup tokens, and those of anonymous
// callers, confirmed by the leader. It is for a program that authorizes its own callers, and needs
// only the permission to see some budget. The result is nil if access control is disabled. Errors
// are those of GetAccess.
func (c *Client) LookupTokens(
	ctx context.Context, tokens []access.TokenHash,
) (rights *access.Rights, err error) {
	req := &leasedv1.GetAccessRequest{ByToken: true}
	for i := range tokens {
		req.TokenHashes = append(req.TokenHashes, tokens[i][:])
	}
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Cluster().GetAccess(ctx, req)
		if err != nil {
			return err
		}
		clients, err := wire.DecodeAccess(resp.GetClients())
		if rights = access.NewRights(clients); resp.GetEnabled() {
			rights = access.PartialRights(clients)
		}
		return err
	})
	if err != nil {
		return nil, rpc.Errorf("look up tokens: %w", err)
	}
	return rights, nil
}

// PutAccess replaces the access control policy with a, if the current revision is still a's. To
// prevent lockout, it rejects a policy that this client could not change again. A policy in which
// no client has the operate permission disables access control; set open to confirm that this is
// intended.
//
// Errors match ErrConflict if the policy was modified concurrently, ErrInvalid, ErrNotAllowed,
// ErrClosed, or ErrUnavailable together with ctx's error.
func (c *Client) PutAccess(ctx context.Context, a Access, open bool) (changed bool, err error) {
	if err := access.Validate(a.Clients); err != nil {
		return false, rpc.Invalidf("%w", err)
	}
	req := &leasedv1.PutAccessRequest{Expect: a.Revision, Clients: wire.EncodeAccess(a.Clients),
		Open: open}
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		resp, err := node.Cluster().PutAccess(ctx, req)
		changed = resp.GetChanged()
		return err
	})
	if errors.Is(err, ErrConflict) {
		return false, rpc.Errorf("put access: %w: the access policy was modified "+
			"concurrently", ErrConflict)
	}
	if err != nil {
		return false, rpc.Errorf("put access: %w", err)
	}
	return changed, nil
}
