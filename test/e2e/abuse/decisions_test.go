//go:build linux && nightly

package abuse

import (
	"context"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// decisions keeps 32 full batches of direct decisions in flight, and never raises its floor.
func decisions(ctx context.Context, leader string) error {
	leases := leasedv1.NewLeasesClient(dial(leader))
	s, err := leases.OpenSession(ctx, &leasedv1.OpenSessionRequest{Budget: keyedBudget, Parent: true})
	if err != nil {
		return err
	}
	b := direct.Batch{TTL: time.Second,
		Sessions: []direct.Session{{ID: lease.SessionID(s.GetSession()), Revision: s.GetRevision()}}}
	for i := range direct.MaxItems {
		b.Items = direct.AppendItem(b.Items, direct.Part{Key: fmt.Sprint(i), Cost: []budget.Credits{1}})
	}
	stream, err := leases.Exchange(ctx)
	for b.Serial = 1; err == nil; b.Serial++ {
		call := &leasedv1.DecideBatchRequest{Requests: []*leasedv1.DecideRequest{wire.EncodeDecide(b)}}
		err = stream.Send(&leasedv1.ExchangeRequest{Id: b.Serial,
			Call: &leasedv1.ExchangeRequest_Decide{Decide: call}})
		if err == nil && b.Serial >= 32 {
			_, err = stream.Recv()
		}
	}
	return err
}
