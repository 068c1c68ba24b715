package transport

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/transport/leasedv1"
)

const (
	// maxRequests bounds the requests that a node has read and not answered yet, those of a batch one
	// by one: a few log entries' worth. One client has half of them at most.
	maxRequests = 4 * fsm.MaxCommands
	// usualRequest is how many bytes of a message that is no batch count as one request.
	usualRequest = 512
	// maxOpen bounds the calls, streams among them, that a node has open, and clientOpen those of one
	// client. That is as many as it can have on one connection. Each may have sent most of a message,
	// wire.MaxRequest, that the node has to keep until the rest comes.
	maxOpen, clientOpen = 64 << 10, maxStreams
	// maxWatched bounds the budgets that a node's watches are on, and clientWatched those of one
	// client: all that there may be, twice. Each is some 200 bytes, and is looked up when a watch
	// begins.
	maxWatched, clientWatched = 1 << 20, 2 * fsm.MaxBudgets
)

// Room is a number of places that callers share: see fsm.HasRoom. It may be used from any
// goroutine.
type Room struct {
	what    string
	most    int
	each    int           // what one caller may have; 0: as many as are left free
	refused atomic.Uint64 // calls

	mu    sync.Mutex
	taken int
	by    map[Caller]int // of those who have any
}

// NewRoom returns so many places; what they are for is told to those who get none.
func NewRoom(what string, most int) *Room {
	return &Room{what: what, most: most, by: map[Caller]int{}}
}

// Enter takes n places for a caller, or fails with ErrNoRoom or, if it has few itself,
// ErrOverloaded. The node itself may take all that are left.
func (r *Room) Enter(c Caller, n int) error {
	err := r.enter(c, n)
	if err != nil {
		r.refused.Add(1)
	}
	return err
}

func (r *Room) enter(c Caller, n int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	own := r.by[c]
	switch {
	case r.each > 0 && own+n > r.each && c != (Caller{}):
		return fmt.Errorf("%w: it has %d %s, at most %d", ErrNoRoom, own, r.what, r.each)
	case r.taken+n > r.most:
		return fmt.Errorf("%w: %d %s, at most %d", ErrOverloaded, r.taken, r.what, r.most)
	case c != (Caller{}) && !fsm.HasRoom(own, n, r.taken, r.most):
		return fmt.Errorf("%w: it has %d %s, and %d of %d are free", ErrNoRoom, own, r.what,
			r.most-r.taken, r.most)
	}
	r.taken += n
	r.by[c] = own + n
	return nil
}

// Leave gives back n places of a caller.
func (r *Room) Leave(c Caller, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.taken -= n
	if r.by[c] -= n; r.by[c] == 0 {
		delete(r.by, c)
	}
}

// admit looks at each call before anything of it is read, and before it costs more than its
// headers. It runs for all calls of a connection one after the other.
func (s *Server) admit(ctx context.Context, call *tap.Info) (context.Context, error) {
	// This comes first, so that a caller without the token cannot use up another's rate limit.
	if err := s.checkAdminToken(call); err != nil {
		return ctx, s.turnAway(err)
	}
	caller := callerFrom(ctx, call.Header)
	err := s.rates.enter(caller, 1)
	if err == nil {
		err = s.open.Enter(caller, 1)
	}
	if err != nil {
		pauseClient(ctx, refusedCallPause)
		return ctx, s.turnAway(err)
	}
	if wait := s.rates.hurry(caller); wait > 0 {
		pauseClient(ctx, wait)
	}
	proven := provenFrom(ctx, call.Header)
	ctx = withProven(WithCaller(ctx, caller), proven)
	if proven.TokenOnly && !proven.HasToken {
		s.open.Leave(caller, 1)
		_, err = s.coordinator.refuse(ctx, finding{token: true})
		return ctx, toStatus(err)
	}
	context.AfterFunc(ctx, func() { s.open.Leave(caller, 1) })
	return ctx, nil
}

// turnAway returns the status of a call that exceeds a bound. A node without a leader reports that
// instead: the calls that wait for one fill its bounds, and to a client, overload is no outage.
func (s *Server) turnAway(err error) error {
	if l := s.cluster.Leader(); !l.Self && l.API == "" {
		err = ErrNotLeader
	}
	return toStatus(err)
}

// Refused returns how many calls were refused because of each bound of a client.
func (s *Server) Refused() map[string]uint64 {
	return map[string]uint64{
		"rate": s.rates.refused.Load(), "open": s.open.refused.Load(),
		"requests": s.requests.refused.Load(), "watches": s.watches.refused.Load(),
	}
}

// checkRoom is the interceptor that bounds the requests of single calls. Those on a stream are
// bounded likewise, by exchange.serve.
func (s *Server) checkRoom(
	ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	caller, places := CallerOf(ctx), placesOf(req)
	if err := s.enter(caller, places); err != nil {
		return nil, s.turnAway(err)
	}
	defer s.requests.Leave(caller, places)
	return handle(ctx, req)
}

// enter takes places for the requests of a message. A full batch counts for as many calls as it
// saves.
func (s *Server) enter(c Caller, places int) error {
	if more := places / usualBatch; more > 0 {
		if err := s.rates.enter(c, more); err != nil {
			return err
		}
	}
	return s.requests.Enter(c, places)
}

// placesOf returns for how many requests a message counts.
func placesOf(message any) int {
	switch m := message.(type) {
	case *leasedv1.ExchangeRequest:
		return max(1, len(m.GetAcquire().GetRequests()), len(m.GetGiveBack().GetRequests()),
			len(m.GetOpenSessions().GetRequests()), weightOf(m.GetDecide()))
	case *leasedv1.DecideBatchRequest:
		return max(1, weightOf(m))
	case *leasedv1.AcquireBatchRequest:
		return max(1, len(m.GetRequests()))
	case *leasedv1.ReturnBatchRequest:
		return max(1, len(m.GetRequests()))
	case *leasedv1.OpenSessionsRequest:
		return max(1, len(m.GetRequests()))
	case *leasedv1.ReportSpendRequest:
		return max(1, len(m.GetEntries())+len(m.GetAsks()))
	case proto.Message:
		return 1 + proto.Size(m)/usualRequest
	}
	return 1
}
