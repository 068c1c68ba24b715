package transport

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// MaxBatch bounds the requests of one batch. It is half of what an entry takes, so that a batch
// seldom needs two entries.
const MaxBatch = 512

// decided is the outcome of one request of a batch: an answer, or the error of a call of its own.
type decided[A any] struct {
	answer A
	err    error
}

// failure returns the failure in a message; nil if there is none.
func (d decided[A]) failure() *leasedv1.Failure {
	if d.err == nil {
		return nil
	}
	return wire.EncodeFailure(d.err)
}

// decideAll decides the requests of a batch. A malformed one is not proposed, which does not
// affect the others. The batch fails as a whole if no request was decided, all for the same
// reason, so that the client looks elsewhere.
func decideAll[Q proto.Message, P, A any](
	ctx context.Context, s *Server, requests []Q,
	parse func(Q) (P, error), command func(*P) fsm.Command, answer func(P, fsm.Result) (A, error),
) ([]decided[A], error) {
	all := make([]decided[A], len(requests))
	parsed := make([]P, len(requests))
	var commands []fsm.Command
	var places []int // of the commands among the requests
	for i, r := range requests {
		var err error
		if parsed[i], err = parse(r); err != nil {
			all[i].err = invalid(err)
			continue
		}
		commands = append(commands, command(&parsed[i]))
		places = append(places, i)
	}
	if len(commands) == 0 {
		return all, nil
	}
	alike := 0
	for i, p := range s.coordinator.ProposeAll(ctx, commands) {
		at := places[i]
		if p.Err != nil {
			all[at].err = toStatus(p.Err)
			if all[at].failure().GetReason() == all[places[0]].failure().GetReason() {
				alike++
			}
			continue
		}
		all[at].answer, all[at].err = answer(parsed[at], p.Result)
	}
	if alike == len(requests) {
		return nil, all[0].err
	}
	return all, nil
}

// checkBatch refuses a batch that is empty, or longer than may be.
func checkBatch(n int) error {
	if n < 1 || n > MaxBatch {
		return invalid(fmt.Errorf("requests: %d, must be 1..%d", n, MaxBatch))
	}
	return nil
}

// OpenSessions is OpenSession for many.
func (s *leasesServer) OpenSessions(
	ctx context.Context, req *leasedv1.OpenSessionsRequest,
) (*leasedv1.OpenSessionsResponse, error) {
	if err := checkBatch(len(req.GetRequests())); err != nil {
		return nil, err
	}
	decide := func(ctx context.Context) (*leasedv1.OpenSessionsResponse, error) {
		all, err := decideAll(ctx, s.Server, req.GetRequests(), parseOpenSession,
			func(o *fsm.OpenSession) fsm.Command { return fsm.Command{OpenSession: o} }, s.opened)
		if err != nil {
			return nil, err
		}
		resp := &leasedv1.OpenSessionsResponse{}
		for _, d := range all {
			r := &leasedv1.OpenSessionResult{}
			if f := d.failure(); f != nil {
				r.Decision = &leasedv1.OpenSessionResult_Failure{Failure: f}
			} else {
				r.Decision = &leasedv1.OpenSessionResult_Response{Response: d.answer}
			}
			resp.Results = append(resp.Results, r)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Leases_OpenSessions_FullMethodName, req, decide)
}

// AcquireBatch is Acquire for many.
func (s *leasesServer) AcquireBatch(
	ctx context.Context, req *leasedv1.AcquireBatchRequest,
) (*leasedv1.AcquireBatchResponse, error) {
	if err := checkBatch(len(req.GetRequests())); err != nil {
		return nil, err
	}
	decide := func(ctx context.Context) (*leasedv1.AcquireBatchResponse, error) {
		all, err := decideAll(ctx, s.Server, req.GetRequests(), wire.DecodeRequest,
			func(r *lease.Request) fsm.Command { return fsm.Command{Acquire: r} },
			func(r lease.Request, res fsm.Result) (*leasedv1.AcquireResponse, error) {
				return s.acquired(ctx, r, res)
			})
		if err != nil {
			return nil, err
		}
		resp := &leasedv1.AcquireBatchResponse{}
		for i, d := range all {
			s.recordHoldings(ctx, req.GetRequests()[i], d.answer)
			r := &leasedv1.AcquireResult{}
			if f := d.failure(); f != nil {
				r.Decision = &leasedv1.AcquireResult_Failure{Failure: f}
			} else {
				r.Decision = &leasedv1.AcquireResult_Response{Response: d.answer}
			}
			resp.Results = append(resp.Results, r)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Leases_AcquireBatch_FullMethodName, req, decide)
}

// ReturnBatch is Return for many.
func (s *leasesServer) ReturnBatch(
	ctx context.Context, req *leasedv1.ReturnBatchRequest,
) (*leasedv1.ReturnBatchResponse, error) {
	if err := checkBatch(len(req.GetRequests())); err != nil {
		return nil, err
	}
	decide := func(ctx context.Context) (*leasedv1.ReturnBatchResponse, error) {
		all, err := decideAll(ctx, s.Server, req.GetRequests(), parseReturn,
			func(r *fsm.Return) fsm.Command { return fsm.Command{Return: r} }, returned)
		if err != nil {
			return nil, err
		}
		resp := &leasedv1.ReturnBatchResponse{}
		for _, d := range all {
			r := &leasedv1.ReturnResult{}
			if f := d.failure(); f != nil {
				r.Decision = &leasedv1.ReturnResult_Failure{Failure: f}
			} else {
				r.Decision = &leasedv1.ReturnResult_Response{Response: d.answer}
			}
			resp.Results = append(resp.Results, r)
		}
		return resp, nil
	}
	return call(ctx, s.Server, leasedv1.Leases_ReturnBatch_FullMethodName, req, decide)
}
