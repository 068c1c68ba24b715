package transport

import (
	"slices"
	"testing"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
)

func TestHoldingsAfterAResponse(t *testing.T) {
	req := &leasedv1.AcquireRequest{Session: 7, Revision: 3,
		Holdings: []*leasedv1.Holding{{Unspent: 2, Queued: 5, Standby: 1}, {Unspent: 4, Queued: 6}}}
	got := appendHoldings(nil, req, &leasedv1.AcquireResponse{
		Outcome: leasedv1.Outcome_OUTCOME_GRANTED, Grants: []*leasedv1.Grant{{Amount: 10}}})
	want := []fsm.Unspent{
		{Session: 7, Revision: 3, Amount: 7, Standby: 1, Granted: 10},
		{Session: 7, Revision: 3, Limit: 1},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAReplyDescribesTheDeniedAsk(t *testing.T) {
	req := &leasedv1.AcquireRequest{
		Asks: []*leasedv1.Ask{{Limit: 1, Need: 4, Want: 6, Standby: true}, {Limit: 2, Need: 9}}}
	denial := &leasedv1.Denial{Limit: 1, RetryAfterNanos: 5}
	got := replyTo(req, &leasedv1.AcquireResponse{Denial: denial})
	want := fsm.Reply{Denied: true, Limit: 1, Need: 4, Standby: true, RetryAfter: 5}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for queued, prefetches := range map[int64]bool{4: true, 6: false} {
		req.Holdings = []*leasedv1.Holding{{}, {Queued: queued}}
		if got := replyTo(req, &leasedv1.AcquireResponse{Denial: denial}); got.Prefetches != prefetches {
			t.Errorf("with %d credits queued, got %+v", queued, got)
		}
	}
}
