package rpc

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/transport/leasedv1"
)

// maxStreamCalls bounds the calls under way on one stream. A client has a few batches in flight for
// each method and timeout, so that only one with very many timeouts comes near.
const maxStreamCalls = 1024

// stream carries calls to one node, from its opening until it breaks. Answers come in any order and
// find their calls by id.
type stream struct {
	notified func(*leasedv1.Notice)
	token    string // that the client had when it opened the stream
	// responded says that the node has sent something. It may be read after run has returned.
	responded bool

	out    chan *leasedv1.ExchangeRequest // size 0: a call that waits here was not sent
	broken chan struct{}                  // closed when the stream is of no more use

	mu      sync.Mutex
	lastID  uint64
	waiting map[uint64]chan *leasedv1.ExchangeResponse // by id; each of size 1
	err     error                                      // why the stream broke
}

func newStream(notified func(*leasedv1.Notice)) *stream {
	return &stream{
		notified: notified,

		out:     make(chan *leasedv1.ExchangeRequest),
		broken:  make(chan struct{}),
		waiting: make(map[uint64]chan *leasedv1.ExchangeResponse),
	}
}

// call sends one call and waits for its answer. If ctx ends or the stream breaks before, the call
// may have taken effect.
func (s *stream) call(
	ctx context.Context, call *leasedv1.ExchangeRequest,
) (*leasedv1.ExchangeResponse, error) {
	answer := make(chan *leasedv1.ExchangeResponse, 1)
	if err := s.register(call, answer); err != nil {
		return nil, err
	}
	defer s.unregister(call.GetId())
	if deadline, ok := ctx.Deadline(); ok {
		// At least 1, since 0 stands for a call without a time of its own.
		call.TimeoutNanos = max(1, int64(time.Until(deadline)))
	}
	select {
	case s.out <- call:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	case <-s.broken:
		return nil, s.reason()
	}
	select {
	case a := <-answer:
		return a, nil
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	case <-s.broken:
	}
	select {
	case a := <-answer: // it came before the stream broke
		return a, nil
	default:
		return nil, s.reason()
	}
}

// register gives a call its id, under which answer receives what the node says.
func (s *stream) register(
	call *leasedv1.ExchangeRequest, answer chan *leasedv1.ExchangeResponse,
) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.err != nil:
		return s.err
	case len(s.waiting) >= maxStreamCalls:
		return status.Errorf(codes.Unavailable, "%d requests are in flight", maxStreamCalls)
	}
	s.lastID++
	call.Id = s.lastID
	s.waiting[call.GetId()] = answer
	return nil
}

func (s *stream) unregister(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiting, id)
}

// run opens the stream on cc, which may have to connect first, and sends calls until it breaks.
func (s *stream) run(cc *grpc.ClientConn) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	wire, err := leasedv1.NewLeasesClient(cc).Exchange(ctx)
	if err != nil {
		s.fail(err)
		return
	}
	var receiving sync.WaitGroup
	receiving.Go(func() { s.receive(wire) })
	defer receiving.Wait()
	defer cancel()
	for {
		select {
		case call := <-s.out:
			// With io.EOF, receive gets the reason.
			if err := wire.Send(call); err != nil && !errors.Is(err, io.EOF) {
				s.fail(err)
				return
			}
		case <-s.broken:
			return
		}
	}
}

// receive hands each answer to the call that waits for it. An answer that comes too late for its
// call is dropped.
func (s *stream) receive(wire leasedv1.Leases_ExchangeClient) {
	for {
		answer, err := wire.Recv()
		if err != nil {
			s.fail(err)
			return
		}
		s.responded = true
		if notice := answer.GetNotice(); notice != nil {
			s.notified(notice)
			continue
		}
		s.mu.Lock()
		to := s.waiting[answer.GetId()]
		delete(s.waiting, answer.GetId())
		s.mu.Unlock()
		if to != nil {
			to <- answer // which does not block: the channel has room for the one answer
		}
	}
}

// fail breaks the stream. Only the first reason counts.
func (s *stream) fail(err error) {
	if errors.Is(err, io.EOF) { // the node has ended the stream, as it does when it stops
		err = status.Error(codes.Unavailable, "the node closed the stream")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
		close(s.broken)
	}
}

func (s *stream) isBroken() bool {
	select {
	case <-s.broken:
		return true
	default:
		return false
	}
}

func (s *stream) reason() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
