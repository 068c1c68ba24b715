package pipeline

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// A node may reject a batch before it reaches the log. The refunds that it carried were lost, even
// if the node had no objection to them.
func TestARejectedBatchAcknowledgesNoRefund(t *testing.T) {
	for name, reject := range map[string]func(*sent){
		"second session": func(s *sent) {
			s.respond(direct.Response{Outcome: lease.UnknownSession, Session: 1})
		},
		"refusal": func(s *sent) { s.request.Done(&rpc.Refusal{Err: rpc.ErrInvalid}) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.start(partOf(r.terms, "ann", 1), partOf(r.newTerms(8, budget.Limit{}), "org", 1))
				r.next().grant(0)
				again := r.next()
				r.wantSent(again, 2, 2, item0(1))
				reject(again)
				pass(10 * time.Millisecond)
				refund := r.next()
				r.wantSent(refund, 0, 3, item0(1))
				if want := again.Sessions[:1]; !slices.Equal(refund.Sessions, want) {
					t.Errorf("the refund names the sessions %v, want %v", refund.Sessions, want)
				}
				refund.grant(0)
				if !r.Status().Idle {
					t.Error("the pipeline is not idle")
				}
			})
		})
	}
}

func TestARejectedConfirmationIsNotRepeated(t *testing.T) {
	for _, reject := range []func(*sent){
		func(s *sent) { s.respond(direct.Response{Outcome: lease.UnknownSession}) },
		func(s *sent) { s.request.Done(&rpc.Refusal{Err: rpc.ErrNotAllowed}) },
	} {
		inBubble(t, func(_ *testing.T, r *rig) {
			ann := r.decide("ann")
			r.next()
			ann.leave()
			pass(10 * time.Millisecond)
			reject(r.next())
			pass(time.Minute)
			r.wantNoAttempt()
		})
	}
}
