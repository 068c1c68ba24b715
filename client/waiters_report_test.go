package client

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// The limiter's standby credit denies a named hold of the whole limit. If the next attempt is just
// ahead of the credit's return, the leader may no longer report a recall, and the caller was told
// that it had to queue.
func TestOwnLeaseInTransitGivesNoQueuePosition(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("llm", budget.Limit{Metric: "tokens", Amount: 1000, Per: time.Hour})
		l := open(t, c, "llm", c.Internal().WithoutBurstReserve())
		var batches atomic.Int32
		f.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			if _, is := req.(*leasedv1.AcquireRequest); is {
				pass(10 * time.Millisecond)
			}
			resp, err := decide()
			if decided, is := resp.(*leasedv1.DecideResponse); is && batches.Add(1) > 1 {
				var a direct.Answer
				if r := direct.NewAnswerReader(decided.GetAnswers()); r.Next(&a) {
					a.Unspent, a.Recalling = false, false
					decided.Answers = direct.AppendAnswer(nil, &a)
				}
			}
			return resp, err
		})
		ctx, ticket := queuedepth.WithTicket(within(t, time.Minute), "")
		ctx = internalapi.WithNamedHold(ctx, &internalapi.NamedHold{ID: direct.ID{1}})
		res, err := l.Admit(ctx,
			Request{Cost: Cost{"tokens": 1000}, Wait: WaitForCredits, Hold: HoldReservation})
		if err != nil || !res.Allowed() || ticket.Position() != 0 {
			t.Errorf("got %s, %v at position %d; want an admission without a position",
				res.Verdict, err, ticket.Position())
		}
	})
}
