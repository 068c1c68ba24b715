package transport

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/leased-io/leased/transport/leasedv1"
)

const (
	// farewell is how long a server that stops waits for its clients to hang up, once it has answered
	// their calls. It takes them a moment, but one that is paused or out of reach never does.
	farewell = 500 * time.Millisecond
	// callsPoll is how often a server that stops looks whether there are calls in progress.
	callsPoll = 5 * time.Millisecond
)

// Stop lets the calls in progress finish, but not beyond ctx, and joins them.
func (s *Server) Stop(ctx context.Context) {
	s.NotServing()
	s.stopOnce.Do(func() { close(s.stopping) })
	ctx, cancel := context.WithCancel(ctx)
	cut := make(chan struct{})
	go func() {
		defer close(cut)
		s.awaitCalls(ctx)
		s.grpc.Stop()
	}()
	s.grpc.GracefulStop()
	cancel()
	<-cut
	s.tasks.join()
	s.peers.close()
	s.replicas.close()
}

// awaitCalls returns once no call is in progress and the clients had time to hang up, or ctx ends.
func (s *Server) awaitCalls(ctx context.Context) {
	poll := time.NewTicker(callsPoll)
	defer poll.Stop()
	for last := time.Now(); time.Since(last) < farewell; {
		if s.calls.Load() > 0 {
			last = time.Now()
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}

// Kill cuts every connection and joins the handlers, whose contexts end.
func (s *Server) Kill() {
	s.NotServing()
	s.stopOnce.Do(func() { close(s.stopping) })
	s.grpc.Stop()
	s.tasks.join()
	s.peers.close()
	s.replicas.close()
}

// countCall counts a call while it is in progress.
func (s *Server) countCall(
	ctx context.Context, req any, _ *grpc.UnaryServerInfo, decide grpc.UnaryHandler,
) (any, error) {
	s.calls.Add(1)
	defer s.calls.Add(-1)
	return decide(ctx, req)
}

// countExchange counts a stream of calls, which ends by itself when the server stops. Other streams
// only tell news, so nobody needs to wait for them.
func (s *Server) countExchange(
	srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	if info.FullMethod == leasedv1.Leases_Exchange_FullMethodName {
		s.calls.Add(1)
		defer s.calls.Add(-1)
	}
	return handle(srv, stream)
}

// healthServer is grpc's, with streams that end when the server stops.
type healthServer struct {
	*health.Server
	stopping <-chan struct{}
}

// LiveService is the service whose health says that the node works, leader or not: SERVING for as
// long as it answers. The others say whether calls can be decided.
const LiveService = "live"

// Check tells the health of a service.
func (h healthServer) Check(
	ctx context.Context, req *healthv1.HealthCheckRequest,
) (*healthv1.HealthCheckResponse, error) {
	if req.GetService() == LiveService {
		return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING}, nil
	}
	return h.Server.Check(ctx, req)
}

// Watch tells the health of a service whenever that changes.
func (h healthServer) Watch(
	req *healthv1.HealthCheckRequest, stream grpc.ServerStreamingServer[healthv1.HealthCheckResponse],
) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	go func() { // it ends with the stream
		select {
		case <-h.stopping:
			cancel()
		case <-ctx.Done():
		}
	}()
	return h.Server.Watch(req, healthStream{stream, ctx})
}

// healthStream is a stream that ends with another context.
type healthStream struct {
	grpc.ServerStreamingServer[healthv1.HealthCheckResponse]
	ctx context.Context //nolint:containedctx // a stream has one
}

// Context returns the context.
func (h healthStream) Context() context.Context { return h.ctx }
