package transport

import (
	"context"
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// leasesServer is what limiters call.
type leasesServer struct {
	leasedv1.UnimplementedLeasesServer
	*Server
}

var _ leasedv1.LeasesServer = (*leasesServer)(nil)

// OpenSession starts a holder's incarnation.
func (s *leasesServer) OpenSession(
	ctx context.Context, req *leasedv1.OpenSessionRequest,
) (*leasedv1.OpenSessionResponse, error) {
	open, err := parseOpenSession(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.OpenSessionResponse, error) {
		res, err := s.coordinator.Propose(ctx, fsm.Command{OpenSession: &open})
		if err != nil {
			return nil, toStatus(err)
		}
		return s.opened(open, res)
	}
	return call(ctx, s.Server, leasedv1.Leases_OpenSession_FullMethodName, req, decide)
}

func (s *Server) opened(
	open fsm.OpenSession, res fsm.Result,
) (*leasedv1.OpenSessionResponse, error) {
	if res.Code != fsm.CodeDone {
		return nil, refusal(res, fmt.Sprintf("open session on budget %q", open.Budget))
	}
	return wire.EncodeSession(wire.Session{ID: res.Session, Revision: res.Revision,
		Limits: res.Limits, Lives: res.Lives, Levels: res.Levels, Rules: rulesOf(res),
		DriftPPM: s.driftPPM, Parent: open.Parent, Template: res.Template}), nil
}

// rulesOf returns the rules that a result tells. The default ones are left out of it.
func rulesOf(res fsm.Result) budget.Rules {
	if res.Rules == nil {
		return budget.Rules{}
	}
	return *res.Rules
}

// outcomes are the answers of Acquire and DecideBatch. Every other code is an error status.
var outcomes = map[fsm.Code]lease.Outcome{
	fsm.CodeDone:           lease.Granted,
	fsm.CodeDenied:         lease.Denied,
	fsm.CodeTooLarge:       lease.TooLarge,
	fsm.CodeChanged:        lease.Changed,
	fsm.CodeUnknownBudget:  lease.UnknownBudget,
	fsm.CodeUnknownSession: lease.UnknownSession,
	fsm.CodeStale:          lease.Stale,
}

// Acquire asks for leases. It carries no time: the leader stamps it after it arrived (R1).
func (s *leasesServer) Acquire(
	ctx context.Context, req *leasedv1.AcquireRequest,
) (*leasedv1.AcquireResponse, error) {
	acquire, err := wire.DecodeRequest(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.AcquireResponse, error) {
		res, err := s.coordinator.Propose(ctx, fsm.Command{Acquire: &acquire})
		if err != nil {
			return nil, toStatus(err)
		}
		answer, err := s.acquired(ctx, acquire, res)
		s.recordHoldings(ctx, req, answer)
		return answer, err
	}
	return call(ctx, s.Server, leasedv1.Leases_Acquire_FullMethodName, req, decide)
}

func (s *Server) acquired(
	ctx context.Context, acquire lease.Request, res fsm.Result,
) (*leasedv1.AcquireResponse, error) {
	outcome, ok := outcomes[res.Code]
	if !ok {
		return nil, refusal(res, fmt.Sprintf("acquire of session %d", acquire.Session))
	}
	turn := s.turn(ctx, &acquire, &res)
	return wire.EncodeAnswer(lease.Answer{Outcome: outcome, Grants: res.Grants, Denial: res.Denial,
		Revision: res.Revision, Limits: res.Limits, Lives: res.Lives, Levels: res.Levels,
		Rules: rulesOf(res), Limit: res.Limit, DriftPPM: s.driftPPM,
		Balances: res.Balances, Turn: turn, Parts: res.Parts}), nil
}

// Return gives credits back. An unknown session is an answer: its credits count as spent.
func (s *leasesServer) Return(
	ctx context.Context, req *leasedv1.ReturnRequest,
) (*leasedv1.ReturnResponse, error) {
	ret, err := parseReturn(req)
	if err != nil {
		return nil, invalid(err)
	}
	decide := func(ctx context.Context) (*leasedv1.ReturnResponse, error) {
		res, err := s.coordinator.Propose(ctx, fsm.Command{Return: &ret})
		if err != nil {
			return nil, toStatus(err)
		}
		return returned(ret, res)
	}
	return call(ctx, s.Server, leasedv1.Leases_Return_FullMethodName, req, decide)
}

func returned(ret fsm.Return, res fsm.Result) (*leasedv1.ReturnResponse, error) {
	switch res.Code {
	case fsm.CodeDone:
		taken := make([]int64, len(res.Taken))
		for i, n := range res.Taken {
			taken[i] = int64(n)
		}
		return &leasedv1.ReturnResponse{Taken: taken, SessionKnown: true}, nil
	case fsm.CodeUnknownSession:
		return &leasedv1.ReturnResponse{Taken: make([]int64, len(ret.Returns))}, nil
	}
	return nil, refusal(res, fmt.Sprintf("return of session %d", ret.Session))
}
