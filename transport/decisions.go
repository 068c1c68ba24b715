package transport

import (
	"context"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// decisionsServer serves direct decisions.
type decisionsServer struct {
	leasedv1.UnimplementedDecisionsServer
	*Server
}

var _ leasedv1.DecisionsServer = decisionsServer{}

// DecideBatch proposes each batch of direct decisions as one command.
func (s decisionsServer) DecideBatch(
	ctx context.Context, req *leasedv1.DecideBatchRequest,
) (*leasedv1.DecideBatchResponse, error) {
	if err := checkBatch(len(req.GetRequests())); err != nil {
		return nil, err
	}
	decide := func(ctx context.Context) (*leasedv1.DecideBatchResponse, error) {
		all, err := decideAll(ctx, s.Server, req.GetRequests(), parseDecide,
			func(b *direct.Batch) fsm.Command { return fsm.Command{Decide: b} }, s.respond)
		if err != nil {
			return nil, err
		}
		resp := &leasedv1.DecideBatchResponse{}
		for _, d := range all {
			r := &leasedv1.DecideResult{}
			if f := d.failure(); f != nil {
				r.Decision = &leasedv1.DecideResult_Failure{Failure: f}
			} else {
				r.Decision = &leasedv1.DecideResult_Response{Response: d.answer}
			}
			resp.Results = append(resp.Results, r)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Decisions_DecideBatch_FullMethodName, req, decide)
}

// parseDecide decodes a batch, and replaces its IDs by their hashes. An ID lets its bearer settle a
// hold, so it must not reach the log or a backup. Durable reservations have the same hash, so that
// their calls find a named hold.
func parseDecide(req *leasedv1.DecideRequest) (direct.Batch, error) {
	b, err := wire.DecodeDecide(req)
	hash := func(id *direct.ID) { *id = id.Hash() }
	for i := range b.Holds {
		hash(&b.Holds[i].ID)
	}
	if u := b.Updates; u != nil {
		for i := range u.Settlements {
			hash(&u.Settlements[i].ID)
		}
		for i := range u.Renewals {
			hash(&u.Renewals[i])
		}
		for i := range u.Records {
			hash(&u.Records[i].ID)
		}
	}
	return b, err
}

// respond converts the result of a batch.
func (s decisionsServer) respond(b direct.Batch, res fsm.Result) (*leasedv1.DecideResponse, error) {
	outcome, ok := outcomes[res.Code]
	if !ok {
		return nil, refusal(res, "decide")
	}
	if s.waitlist != nil {
		s.waitlist.RecordBatch(&b, &res)
	}
	r := direct.Response{Outcome: outcome, Session: res.Limit, Revision: res.Revision,
		DriftPPM: s.driftPPM, Holds: res.Holds, Renewed: res.Renewed}
	if d := res.Decided; d != nil {
		r.Answers, r.Elapsed, r.Confirm = d.Answers, d.Elapsed, d.Confirm
	}
	return wire.EncodeDecided(r), nil
}

// weightOf returns the number of requests that the batches of a call count as.
func weightOf(req *leasedv1.DecideBatchRequest) (weight int) {
	for _, r := range req.GetRequests() {
		weight += direct.Weight(r.GetItems(), len(r.GetSessions()),
			len(r.GetUnused())+len(r.GetSettlements())+len(r.GetRenewals())+len(r.GetRecords()))
	}
	return weight
}
