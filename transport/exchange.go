package transport

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// maxUnderWay bounds the undecided calls of one stream. At that number nothing more is read from
// it. A client has up to 32 calls of each kind in flight, but on a LAN only a few.
const maxUnderWay = 64

const (
	// refusedPause is how long nothing is read from a stream after a call on it that found no room. It
	// doubles with each such call in a row, at most maxDoublings times.
	refusedPause = 100 * time.Millisecond
	maxDoublings = 3
)

// exchange is one stream of calls. Each is decided as a call of its own would be.
type exchange struct {
	server *leasesServer
	caller Caller
	stream grpc.BidiStreamingServer[leasedv1.ExchangeRequest, leasedv1.ExchangeResponse]
	// work hands calls to idle workers, which saves a goroutine for each call.
	work chan streamCall
	// stuck is closed when the client has read no answer for as long as a call may take.
	stuck     chan struct{}
	stuckOnce sync.Once

	// sending is held, by sending to it, while an answer is sent: a stream takes one at a time. Size
	// 1.
	sending chan struct{}

	mu       sync.Mutex
	underWay int // calls and, while telling, the notices
	ending   bool
	idle     chan struct{} // closed when the stream is ending and no call is under way
	notices
}

// streamCall is a call on a stream, and the places that it has taken among the server's requests.
type streamCall struct {
	req    *leasedv1.ExchangeRequest
	places int
}

// Exchange decides the calls on a stream until the stream ends, the server stops, or the client
// reads no answers. A server that stops answers the calls that are under way.
func (s *leasesServer) Exchange(
	stream grpc.BidiStreamingServer[leasedv1.ExchangeRequest, leasedv1.ExchangeResponse],
) error {
	x := &exchange{
		server: s, caller: CallerOf(stream.Context()), stream: stream,
		work:    make(chan streamCall),
		stuck:   make(chan struct{}),
		sending: make(chan struct{}, 1),
		idle:    make(chan struct{}),
	}
	defer x.listen()()
	read := make(chan error, 1)
	if !s.tasks.begin(func() { read <- x.read() }) {
		return toStatus(ErrNotLeader)
	}
	var err error
	select {
	case err = <-read:
	case <-s.stopping:
	case <-x.stuck:
	}
	x.end()
	select {
	case <-x.idle:
	case <-stream.Context().Done():
	case <-x.stuck:
		err = refuse(row{codes.Unavailable, wire.ReasonOverloaded}, "the client is not reading the "+
			"stream's responses")
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// read takes calls from the stream until it ends, and hands each to a worker.
func (x *exchange) read() error {
	defer close(x.work)
	for workers, refused := 0, 0; ; {
		req, err := x.stream.Recv()
		if err != nil {
			return err
		}
		if !x.begin() {
			return nil // the stream ends, so this call has no effect and gets no answer
		}
		next := streamCall{req, placesOf(req)}
		err = x.server.rates.enter(x.caller, 1)
		if err == nil {
			err = x.server.enter(x.caller, next.places)
		}
		if err != nil {
			x.refuse(req, err, refusedPause<<min(refused, maxDoublings))
			refused++
			continue
		}
		refused = 0
		select {
		case x.work <- next:
			continue
		default:
		}
		if workers < maxUnderWay && x.server.tasks.begin(x.serve) {
			workers++
		}
		select {
		case x.work <- next:
		case <-x.stream.Context().Done():
			x.server.requests.Leave(x.caller, next.places)
			x.done()
			return x.stream.Context().Err()
		}
	}
}

// serve decides one call after the other.
func (x *exchange) serve() {
	for next := range x.work {
		req, began := next.req, time.Now()
		answer := x.decide(req)
		x.server.took(methodOf(req), began)
		x.recordHoldings(req.GetAcquire(), answer.GetAcquire())
		x.send(answer)
		x.answered(req.GetAcquire(), answer.GetAcquire())
		x.answeredBatches(req.GetDecide(), answer.GetDecide())
		x.server.requests.Leave(x.caller, next.places) // not before the answer was taken
		x.done()
	}
}

// refuse answers a call for which its caller has no room. Then it pauses, so that a client that
// asks again at once costs the node nothing but this.
func (x *exchange) refuse(req *leasedv1.ExchangeRequest, err error, pause time.Duration) {
	defer x.done()
	x.send(&leasedv1.ExchangeResponse{Id: req.GetId(), Answer: failed(x.server.turnAway(err))})
	select {
	case <-time.After(pause):
	case <-x.server.stopping:
	case <-x.stream.Context().Done():
	}
}

func failed(err error) *leasedv1.ExchangeResponse_Failure {
	return &leasedv1.ExchangeResponse_Failure{Failure: wire.EncodeFailure(err)}
}

func (x *exchange) send(message *leasedv1.ExchangeResponse) {
	late := time.AfterFunc(x.server.timeout, x.getStuck)
	x.sending <- struct{}{}
	// If the stream is broken, the client notices.
	_ = x.stream.Send(message)
	<-x.sending
	late.Stop()
}

// decide decides one call.
func (x *exchange) decide(req *leasedv1.ExchangeRequest) *leasedv1.ExchangeResponse {
	named := &trailer{}
	ctx := grpc.NewContextWithServerTransportStream(x.stream.Context(), named)
	if patience := time.Duration(req.GetTimeoutNanos()); patience > 0 && patience < x.server.timeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	answer := &leasedv1.ExchangeResponse{Id: req.GetId()}
	var err error
	switch c := req.GetCall().(type) {
	case *leasedv1.ExchangeRequest_OpenSessions:
		a := &leasedv1.ExchangeResponse_OpenSessions{}
		a.OpenSessions, err = x.server.OpenSessions(ctx, c.OpenSessions)
		answer.Answer = a
	case *leasedv1.ExchangeRequest_Acquire:
		a := &leasedv1.ExchangeResponse_Acquire{}
		a.Acquire, err = x.server.AcquireBatch(ctx, c.Acquire)
		answer.Answer = a
	case *leasedv1.ExchangeRequest_GiveBack:
		a := &leasedv1.ExchangeResponse_GiveBack{}
		a.GiveBack, err = x.server.ReturnBatch(ctx, c.GiveBack)
		answer.Answer = a
	case *leasedv1.ExchangeRequest_Decide:
		a := &leasedv1.ExchangeResponse_Decide{}
		a.Decide, err = decisionsServer{Server: x.server.Server}.DecideBatch(ctx, c.Decide)
		answer.Answer = a
	default:
		err = invalid(errors.New("call: is none, must be open_sessions, acquire, give_back or decide"))
	}
	if err != nil {
		answer.Answer = failed(err)
	}
	answer.Leader = named.leader
	return answer
}

// begin counts a call that is to be decided, unless the stream ends.
func (x *exchange) begin() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.ending {
		x.underWay++
	}
	return !x.ending
}

// done counts a call as answered.
func (x *exchange) done() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.underWay--; x.ending && x.underWay == 0 {
		close(x.idle)
	}
}

// end begins no more calls. It is called once.
func (x *exchange) end() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ending = true; x.underWay == 0 {
		close(x.idle)
	}
}

func (x *exchange) getStuck() { x.stuckOnce.Do(func() { close(x.stuck) }) }

// trailer takes the trailer that a call on a stream sets, which has the leader's address. Calls on
// a stream have no trailers of their own.
type trailer struct{ leader string }

var _ grpc.ServerTransportStream = (*trailer)(nil)

// Method returns the stream's method.
func (t *trailer) Method() string { return leasedv1.Leases_Exchange_FullMethodName }

// SetHeader and SendHeader have nothing to do: no call has headers.
func (t *trailer) SetHeader(metadata.MD) error { return nil }

// SendHeader does nothing.
func (t *trailer) SendHeader(metadata.MD) error { return nil }

// SetTrailer keeps the leader.
func (t *trailer) SetTrailer(md metadata.MD) error {
	if v := md.Get(wire.LeaderTrailer); len(v) == 1 {
		t.leader = v[0]
	}
	return nil
}

// tasks are goroutines that may outlive the call that began them. A server that stops waits for
// all of them.
type tasks struct {
	mu     sync.Mutex
	closed bool
	all    sync.WaitGroup
}

// begin runs do, unless the server has stopped.
func (t *tasks) begin(do func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.all.Go(do)
	}
	return !t.closed
}

// join begins no more and waits for all.
func (t *tasks) join() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.all.Wait()
}
