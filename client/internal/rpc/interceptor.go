package rpc

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// streamInterceptor sends the batches of one connection on one stream, which costs the coordinator
// less than a call each. It is the connection's innermost interceptor, so that the interceptors of
// users see calls with their outcomes, as if each went by itself.
type streamInterceptor struct {
	// goUntilClosed starts a goroutine that ends with the connection; false: the cluster is closed.
	goUntilClosed func(func()) bool
	notified      func(*leasedv1.Notice) // called with what a node says without being asked
	interrupted   func()                 // see Config.Interrupted
	token         *token                 // nil: the client has none

	mu     sync.Mutex
	stream *stream // the latest; nil: none was opened yet
}

// intercept makes a call on the stream if it is a batch without metadata of its own. Otherwise it
// makes the call as it is.
func (i *streamInterceptor) intercept(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	call := toStream(req)
	if md, ok := metadata.FromOutgoingContext(ctx); call == nil || ok && len(md) > 0 {
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	s := i.open(cc)
	if s == nil {
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	answer, err := s.call(ctx, call)
	if err != nil {
		return err
	}
	for _, o := range opts {
		if t, ok := o.(grpc.TrailerCallOption); ok && answer.GetLeader() != "" {
			*t.TrailerAddr = metadata.Pairs(wire.LeaderTrailer, answer.GetLeader())
		}
	}
	err = fromStream(answer, reply)
	if wire.InfoOf(err).GetReason() == wire.ReasonUnknownToken {
		// The stream began with a token that was replaced since. A call of its own has the present one,
		// and so has the next stream.
		s.fail(err)
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	if i.token != nil && deniesPermission(answer) && i.token.now() != s.token {
		// The stream's token is still valid, but the one in the file may have other permissions.
		s.fail(status.Error(codes.Unavailable, "the token was replaced"))
	}
	return err
}

// deniesPermission reports whether a batch, or a session or a direct decision in it, was refused
// for lack of permission.
func deniesPermission(answer *leasedv1.ExchangeResponse) bool {
	return answer.GetFailure().GetReason() == wire.ReasonNotAllowed ||
		slices.ContainsFunc(answer.GetOpenSessions().GetResults(),
			func(r *leasedv1.OpenSessionResult) bool {
				return r.GetFailure().GetReason() == wire.ReasonNotAllowed
			}) ||
		slices.ContainsFunc(answer.GetDecide().GetResults(), forbidsAnItem)
}

func forbidsAnItem(r *leasedv1.DecideResult) bool {
	answers := direct.NewAnswerReader(r.GetResponse().GetAnswers())
	for a := (direct.Answer{}); answers.Next(&a); {
		if a.Verdict == direct.Forbidden {
			return true
		}
	}
	return r.GetFailure().GetReason() == wire.ReasonNotAllowed
}

// open returns the stream to cc, which is a new one if the latest is broken. It returns nil if
// the cluster is closed.
func (i *streamInterceptor) open(cc *grpc.ClientConn) *stream {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.stream != nil && !i.stream.isBroken() {
		return i.stream
	}
	s := newStream(i.notified)
	if i.token != nil {
		s.token = i.token.now()
	}
	run := func() {
		if s.run(cc); s.responded && i.interrupted != nil {
			i.interrupted()
		}
	}
	if !i.goUntilClosed(run) {
		return nil
	}
	i.stream = s
	return s
}

// toStream returns the message that carries a batch on a stream, or nil if req is no batch.
func toStream(req any) *leasedv1.ExchangeRequest {
	switch r := req.(type) {
	case *leasedv1.AcquireBatchRequest:
		return &leasedv1.ExchangeRequest{Call: &leasedv1.ExchangeRequest_Acquire{Acquire: r}}
	case *leasedv1.DecideBatchRequest:
		return &leasedv1.ExchangeRequest{Call: &leasedv1.ExchangeRequest_Decide{Decide: r}}
	case *leasedv1.ReturnBatchRequest:
		return &leasedv1.ExchangeRequest{Call: &leasedv1.ExchangeRequest_GiveBack{GiveBack: r}}
	case *leasedv1.OpenSessionsRequest:
		return &leasedv1.ExchangeRequest{Call: &leasedv1.ExchangeRequest_OpenSessions{OpenSessions: r}}
	}
	return nil
}

// fromStream writes an answer into the reply of its call, or returns the failure that it tells.
func fromStream(answer *leasedv1.ExchangeResponse, reply any) error {
	switch a := answer.GetAnswer().(type) {
	case *leasedv1.ExchangeResponse_Failure:
		return failureOf(a.Failure)
	case *leasedv1.ExchangeResponse_Acquire:
		if r, ok := reply.(*leasedv1.AcquireBatchResponse); ok {
			r.Results = a.Acquire.GetResults()
			return nil
		}
	case *leasedv1.ExchangeResponse_Decide:
		if r, ok := reply.(*leasedv1.DecideBatchResponse); ok {
			r.Results = a.Decide.GetResults()
			return nil
		}
	case *leasedv1.ExchangeResponse_GiveBack:
		if r, ok := reply.(*leasedv1.ReturnBatchResponse); ok {
			r.Results = a.GiveBack.GetResults()
			return nil
		}
	case *leasedv1.ExchangeResponse_OpenSessions:
		if r, ok := reply.(*leasedv1.OpenSessionsResponse); ok {
			r.Results = a.OpenSessions.GetResults()
			return nil
		}
	}
	return status.Errorf(codes.Internal, "got response type %T, want %T", answer.GetAnswer(), reply)
}
