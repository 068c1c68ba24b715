package admin

import (
	"context"
	"slices"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// SetObjectOwners changes the index with which gateways filter lists of stored objects. Its
// requirements and errors are those of EnsureObjectSecret, and it needs lease on any budget.
func (c *Client) SetObjectOwners(ctx context.Context, owners []access.ObjectOwner) error {
	for batch := range slices.Chunk(owners, access.MaxObjectOwnerBatch) {
		if err := c.setObjectOwners(ctx, 0, batch); err != nil {
			return rpc.Errorf("set object owners: %w", err)
		}
	}
	return nil
}

func (c *Client) setObjectOwners(ctx context.Context, since int64, set []access.ObjectOwner) error {
	return c.call(ctx, func(ctx context.Context, node *rpc.Node) error {
		_, err := leasedv1.NewObjectOwnersClient(node).SetObjectOwners(ctx,
			&leasedv1.SetObjectOwnersRequest{SinceUnix: since, Owners: wire.EncodeObjectOwners(set)})
		return err
	})
}

// FindObjectOwners returns the entries of those objects that have an owner. Its requirements and
// errors are those of EnsureObjectSecret.
func (c *Client) FindObjectOwners(
	ctx context.Context, objects []uint64,
) (found access.ObjectIndex, _ error) {
	for batch := range slices.Chunk(objects, access.MaxObjectOwnerBatch) {
		req := &leasedv1.GetObjectOwnersRequest{Objects: batch}
		if _, err := c.readObjectOwners(ctx, req, &found); err != nil {
			return access.ObjectIndex{}, rpc.Errorf("find object owners: %w", err)
		}
	}
	return found, nil
}

func (c *Client) readObjectOwners(
	ctx context.Context, req *leasedv1.GetObjectOwnersRequest, into *access.ObjectIndex,
) (nextPage uint32, err error) {
	var resp *leasedv1.GetObjectOwnersResponse
	err = c.call(ctx, func(ctx context.Context, node *rpc.Node) (err error) {
		resp, err = leasedv1.NewObjectOwnersClient(node).GetObjectOwners(ctx, req)
		return err
	})
	into.SinceUnix = resp.GetSinceUnix()
	into.Owners = append(into.Owners, wire.DecodeObjectOwners(resp.GetOwners())...)
	return resp.GetNextPage(), err
}

func (r collector) collectObjectOwners(ctx context.Context) error {
	r.backup.Objects = access.ObjectIndex{}
	for req := (&leasedv1.GetObjectOwnersRequest{}); ; {
		next, err := r.client.readObjectOwners(ctx, req, &r.backup.Objects)
		if err != nil || next <= req.GetPage() {
			return err
		}
		req.Page = next
		r.progress(r.records())
	}
}

// restoreObjectOwners must precede the virtual keys: until then, the backup's objects may look
// older than this cluster's index, and so appear in every team's lists.
func (r *restorer) restoreObjectOwners(ctx context.Context) error {
	index := r.backup.Objects
	if index.IsZero() {
		return nil
	}
	err := r.client.setObjectOwners(ctx, index.SinceUnix, nil)
	for batch := range slices.Chunk(index.Owners, access.MaxObjectOwnerBatch) {
		if err != nil {
			break
		}
		err = r.client.setObjectOwners(ctx, 0, batch)
		r.report(r.done)
	}
	return err
}

func objectOwnersProblem(owners []access.ObjectOwner) error {
	return access.ObjectIndex{Owners: owners}.Validate(access.MaxObjectOwners)
}
