package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/leased-io/leased/agent/internal/envoy"
	"github.com/leased-io/leased/agent/internal/forwardauth"
	"github.com/leased-io/leased/agent/internal/httpapi"
	"github.com/leased-io/leased/agent/internal/throttlekit"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
	"github.com/leased-io/leased/internal/browserguard"
	"github.com/leased-io/leased/node/daemon"
)

const (
	// readTimeout is how long a client may take to send a request, or to complete a handshake.
	readTimeout    = 10 * time.Second
	maxHeaderBytes = 64 << 10
	// peerTimeout frees the held slots of a host that has vanished. A holder that is cut off gives up
	// earlier, after three missed heartbeats.
	peerTimeout = 6 * httpapi.HeartbeatInterval
	// maxMessageBytes bounds a gRPC request, and maxStreams the requests of one connection.
	maxMessageBytes = 256 << 10
	maxStreams      = 256
	// maxEnvoyMessageBytes replaces maxMessageBytes if the agent serves Envoy, which admits a request
	// whose call is too large. It fits Envoy's 60 KiB of headers in each of 256 descriptors.
	maxEnvoyMessageBytes = 16 << 20
	// streamWorkers is the number of goroutines that are kept for gRPC requests, with their stacks.
	streamWorkers = 128
	// maxAbortTime is the part of the stop timeout in which cancelled requests send their responses.
	maxAbortTime = time.Second
)

// finishTimeout is how long requests may go on once the shutdown has begun. A request that still
// waits for credits or watches is cancelled then, so that its client tries another agent.
func (a *Agent) finishTimeout() time.Duration {
	return a.stopTimeout - min(a.stopTimeout/3, maxAbortTime)
}

// handler is the HTTP handler of one listener.
type handler struct {
	agent      *Agent
	mux        *http.ServeMux
	guard      *browserguard.Guard // set before the first request
	keepAlives *keepAlives
	inFlight   atomic.Int64
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.inFlight.Add(1)
	defer h.inFlight.Add(-1)
	if r.ProtoMajor == 1 && h.keepAlives.crowded() {
		w.Header().Set("Connection", "close")
	}
	if h.checkSender(w, r) {
		h.serveGated(w, r)
	}
}

func (h *handler) Drain()          { h.agent.draining.Store(true) }
func (h *handler) InFlight() int64 { return h.inFlight.Load() }

func (a *Agent) newMux(kind ListenerKind) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(a.Registry(), promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "ok")
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if err := a.ready(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
		if a.service.PermissionError() != nil { // anyone can probe, so the line names no budget
			fmt.Fprintln(w, "warning: the agent lacks a permission that a recent request needed: "+
				"run 'leased doctor'")
		}
	})
	// Envoy's deployments use this as a liveness probe too, so it does not depend on the cluster.
	mux.HandleFunc("GET /healthcheck", func(w http.ResponseWriter, _ *http.Request) {
		if a.draining.Load() {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "OK")
	})
	if kind != HTTP {
		return mux
	}
	httpapi.Register(mux, a.service)
	mux.Handle(forwardauth.Prefix, forwardauth.New(a.service, a.config.Logger))
	if a.envoy != nil {
		a.envoy.RegisterHTTP(mux)
	}
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, _ *http.Request) {
		ratelimithttp.Reject(w, ratelimithttp.NewProblem(http.StatusNotFound, "invalid",
			"there is no such operation: see /v1/openapi.yaml"))
	})
	return mux
}

func (a *Agent) newHTTPServer(l Listener, tlsConfig *tls.Config) daemon.Server {
	h := &handler{agent: a, mux: a.newMux(l.Kind),
		keepAlives: newKeepAlives(a.config.maxConnections(l.Kind))}
	requests, cancel := context.WithCancelCause(context.Background())
	abort := func() { cancel(admission.ErrShutdown) }
	return httpServer{daemon.NewHTTPServer(h, a.config.Logger, func(s *http.Server) {
		s.BaseContext = func(net.Listener) context.Context { return requests }
		s.RegisterOnShutdown(func() { time.AfterFunc(a.finishTimeout(), abort) })
		s.ReadHeaderTimeout, s.ReadTimeout = readTimeout, readTimeout
		s.WriteTimeout, s.ConnState = httpapi.WriteTimeout, h.keepAlives.observe
		s.MaxHeaderBytes, s.TLSConfig = maxHeaderBytes, tlsConfig
		if l.Middleware != nil {
			s.Handler = l.Middleware(s.Handler)
		}
	}), h, abort}
}

// httpServer cancels its requests before it closes their connections. Otherwise a held slot would
// be released as if its holder had finished.
type httpServer struct {
	daemon.Server
	handler *handler
	abort   func()
}

// Serve implements daemon.Server.
func (s httpServer) Serve(l net.Listener) error {
	s.handler.guard = browserguard.New(l.Addr(), s.handler.agent.config.AllowedHosts)
	return s.Server.Serve(l)
}

// Shutdown implements daemon.Server.
func (s httpServer) Shutdown(ctx context.Context) error {
	closing, closeConnections := context.WithCancelCause(context.WithoutCancel(ctx))
	defer closeConnections(nil)
	defer context.AfterFunc(ctx, func() {
		s.abort()
		closeConnections(ctx.Err())
	})()
	return s.Server.Shutdown(closing)
}

// GRPCOptions returns the options of an agent's gRPC server, except for TLS.
func GRPCOptions(maxConnectionAge time.Duration) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ConnectionTimeout(readTimeout), grpc.MaxRecvMsgSize(maxMessageBytes),
		grpc.MaxHeaderListSize(maxHeaderBytes), grpc.MaxConcurrentStreams(maxStreams),
		grpc.NumStreamWorkers(streamWorkers), grpc.ForceServerCodecV2(newRawStringCodec()),
		// An idle connection keeps its read buffer.
		grpc.ReadBufferSize(4 << 10),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute,
			MaxConnectionAge: maxConnectionAge, MaxConnectionAgeGrace: time.Minute}),
		grpc.KeepaliveEnforcementPolicy(
			keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	}
}

type grpcServer struct {
	agent  *Agent
	server *grpc.Server
	health *health.Server
	conns  connSet
}

func (a *Agent) newGRPCServer(tlsConfig *tls.Config) daemon.Server {
	options := GRPCOptions(a.config.MaxConnectionAge)
	if a.envoy != nil {
		options = append(options, grpc.MaxRecvMsgSize(maxEnvoyMessageBytes))
	}
	if tlsConfig != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(tlsConfig)))
	}
	s := &grpcServer{agent: a, server: grpc.NewServer(options...), health: health.NewServer()}
	healthv1.RegisterHealthServer(s.server, s.health)
	gated := gatedRegistrar{s.server, a.gate, make(chan struct{}, maxNonBlockingCalls)}
	s.conns.opened, s.conns.gate, s.conns.turns = a.warnIfFull, a.gate, gated.turns
	if a.envoy != nil {
		a.envoy.RegisterGRPC(gated)
		s.health.SetServingStatus(envoy.HealthService, healthv1.HealthCheckResponse_SERVING)
	}
	if a.throttleKit != nil {
		a.throttleKit.RegisterGRPC(gated)
		for _, name := range throttlekit.HealthServices {
			s.health.SetServingStatus(name, healthv1.HealthCheckResponse_SERVING)
		}
	}
	return s
}

// Serve implements daemon.Server.
func (s *grpcServer) Serve(l net.Listener) error {
	if err := s.server.Serve(s.conns.track(l)); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// Drain implements daemon.Server.
func (s *grpcServer) Drain() {
	s.agent.draining.Store(true)
	s.health.Shutdown()
}

// Shutdown implements daemon.Server.
func (s *grpcServer) Shutdown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.agent.finishTimeout())
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		s.conns.close() // Stop would wait for those that have not completed their handshake
		s.server.Stop()
	})()
	s.server.GracefulStop()
	return nil
}
