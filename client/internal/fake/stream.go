package fake

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// StreamFaults are the faults of a node's Exchange streams. The zero value has none.
type StreamFaults struct {
	NoRead bool // the node never reads from the stream
	Late   bool // an intercepted call gets its response even after its timeout
}

// SetStreamFaults sets the faults of the Exchange streams that are opened from now on.
func (n *Node) SetStreamFaults(f StreamFaults) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.streamFaults = f
}

// OnStreams counts the Exchange streams that were opened to the node, and the calls on them.
func (n *Node) OnStreams() (opened, calls int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.streams, n.streamCalls
}

// WithoutStreams makes a client send unary calls, so that it gets no notices. It adds metadata,
// which a stream cannot carry.
func WithoutStreams() grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any,
		cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		ctx = metadata.AppendToOutgoingContext(ctx, "unary", "1")
		return invoke(ctx, method, req, reply, cc, opts...)
	})
}

// Exchange implements leasedv1.LeasesServer. While the node has no fault, batches and notices pass
// through an Exchange stream to the server. Otherwise each batch is split, as a unary one is.
func (n *Node) Exchange(
	stream grpc.BidiStreamingServer[leasedv1.ExchangeRequest, leasedv1.ExchangeResponse],
) error {
	n.mu.Lock()
	n.streams++
	faults := n.streamFaults
	n.mu.Unlock()
	if faults.NoRead {
		<-stream.Context().Done()
		return stream.Context().Err()
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	upstream, err := leasedv1.NewLeasesClient(n.upstream).Exchange(outgoing(ctx))
	if err != nil {
		return err
	}
	var sending sync.Mutex
	send := func(resp *leasedv1.ExchangeResponse) error {
		sending.Lock()
		defer sending.Unlock()
		return stream.Send(resp)
	}
	// The tasks can ignore errors: a broken stream also ends the loop below.
	tasks.Go(func() { _ = relay(n, upstream.Recv, send) })
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		n.mu.Lock()
		n.streamCalls++
		n.mu.Unlock()
		if intercept, blackhole := n.faults(); intercept != nil || blackhole {
			tasks.Go(func() { _ = n.handleOnStream(ctx, req, faults.Late, send) })
		} else if err := upstream.Send(n.recordBatch(req)); err != nil {
			return err
		}
	}
}

// recordBatch records the requests of a batch, and returns the batch to forward.
func (n *Node) recordBatch(req *leasedv1.ExchangeRequest) *leasedv1.ExchangeRequest {
	for _, open := range req.GetOpenSessions().GetRequests() {
		n.cluster.record(n.addr, open)
	}
	for i, acquire := range req.GetAcquire().GetRequests() {
		n.cluster.record(n.addr, acquire)
		req.GetAcquire().Requests[i] = n.cluster.rewrite(acquire)
	}
	for _, giveBack := range req.GetGiveBack().GetRequests() {
		n.cluster.record(n.addr, giveBack)
	}
	for _, decide := range req.GetDecide().GetRequests() {
		n.cluster.record(n.addr, decide)
	}
	return req
}

// handleOnStream passes a batch to handle and sends the response, unless the call has timed out.
func (n *Node) handleOnStream(
	ctx context.Context, req *leasedv1.ExchangeRequest, late bool,
	send func(*leasedv1.ExchangeResponse) error,
) error {
	if !late {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(req.GetTimeoutNanos()))
		defer cancel()
	}
	resp := &leasedv1.ExchangeResponse{Id: req.GetId(), Leader: n.cluster.currentLeader()}
	r := req.ProtoReflect()
	call := r.WhichOneof(r.Descriptor().Oneofs().ByName("call"))
	batch, err := n.handle(ctx, "", r.Get(call).Message().Interface())
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil {
		err = setField(resp, call.Name(), batch) // the request and response fields have the same name
	}
	if err != nil {
		resp.Answer = &leasedv1.ExchangeResponse_Failure{Failure: wire.EncodeFailure(err)}
	}
	return send(resp)
}

// Watch implements leasedv1.LeasesServer.
func (n *Node) Watch(
	req *leasedv1.WatchRequest, stream grpc.ServerStreamingServer[leasedv1.WatchResponse],
) error {
	if !n.cluster.recordWatch(req.GetBudgets()) {
		return n.UnimplementedLeasesServer.Watch(req, stream)
	}
	upstream, err := leasedv1.NewLeasesClient(n.upstream).Watch(outgoing(stream.Context()), req)
	if err != nil {
		return err
	}
	header, _ := upstream.Header() // Recv returns the stream's error
	if err := stream.SetHeader(header); err != nil {
		return err
	}
	return relay(n, upstream.Recv, stream.Send)
}

// relay copies the server's messages to the client until either stream breaks. It drops them while
// the node is a blackhole.
func relay[M any](n *Node, receive func() (M, error), send func(M) error) error {
	for {
		m, err := receive()
		if _, blackhole := n.faults(); err == nil && !blackhole {
			err = send(m)
		}
		if err != nil {
			return err
		}
	}
}
