package admin

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// Access says who may do what. It is in force as soon as one of the clients operates the cluster.
// Before that everybody may do everything.
type Access struct {
	Revision uint64 // counts the changes; 0: there was none
	Clients  []access.Client
}

// NewToken returns a token that nobody can guess. A cluster knows it by access.HashToken alone.
func NewToken() string {
	random := make([]byte, 32)
	_, _ = rand.Read(random) // it never fails
	return "leased_" + base64.RawURLEncoding.EncodeToString(random)
}

// GetAccess reads who may do what, confirmed by the leader. Errors match ErrNotAllowed, ErrClosed,
// or ErrUnavailable with ctx's error.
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

// PutAccess replaces who may do what by a, if that still has a's revision. It is refused if this
// client could not change it again, so that nobody locks himself out. If no client operates the
// cluster any more, everybody may do everything: open says that this is meant.
//
// Errors match ErrConflict if somebody else was first, and ErrInvalid, ErrNotAllowed, ErrClosed, or
// ErrUnavailable with ctx's error.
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
