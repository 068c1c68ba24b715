// Package throttlekit serves the throttlekit.v1 protocol from the policy file of ThrottleKit's
// server. Each policy is a budget, so all agents of a cluster share its counts.
package throttlekit

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/agent/internal/ignored"
	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/grpcapi"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
	"github.com/leased-io/leased/internal/accountkey"
)

// maxKeys bounds the keys of one CheckMany, and the leases of one Heartbeat.
const maxKeys = 4096

// overloadRetry is the retry time of a request that is denied because the agent is overloaded.
const overloadRetry = time.Second

// HealthServices are the service names in gRPC health checks.
var HealthServices = []string{
	pb.RateLimiter_ServiceDesc.ServiceName, pb.Fleet_ServiceDesc.ServiceName,
	pb.Monitor_ServiceDesc.ServiceName,
}

// The values of Settings.Fail.
const (
	FailOpen   = "open"
	FailClosed = "closed"
)

// Settings are the options of ThrottleKit's server, and the lease margin.
type Settings struct {
	// Fail turns an outage into a decision. If it is empty, the status is UNAVAILABLE.
	Fail string
	// A service without a secret serves only loopback peers.
	FleetSecret, MonitorSecret string
	// LeaseMargin is how long before its window's end a Fleet lease expires. The bound holds if it
	// exceeds the lag of a client's wall clock behind the agent's, plus the agent's round trip.
	LeaseMargin time.Duration
	// Ignored takes the fields of requests that have no effect. It may be nil.
	Ignored *ignored.Fields
}

// Validate returns the first invalid setting.
func (s Settings) Validate() error {
	if s.Fail != "" && s.Fail != FailOpen && s.Fail != FailClosed {
		return fmt.Errorf("ThrottleKit.Fail is %q: want open or closed", s.Fail)
	}
	if s.LeaseMargin < 0 {
		return fmt.Errorf("ThrottleKit.LeaseMargin is %s: it must not be negative", s.LeaseMargin)
	}
	return nil
}

// Server serves RateLimiter, Fleet and Monitor.
type Server struct {
	pb.UnimplementedRateLimiterServer
	pb.UnimplementedFleetServer
	pb.UnimplementedMonitorServer

	service  *admission.Service
	settings Settings
	log      *slog.Logger
	config   atomic.Pointer[Config]
	stats    stats

	mu    sync.Mutex
	slots map[admission.Handle]*slot // at most as many as the service has handles
}

// New returns a server. SetConfig must be called before the first request, and Run must be running.
func New(s *admission.Service, settings Settings, log *slog.Logger) *Server {
	return &Server{service: s, settings: settings, log: log, slots: map[admission.Handle]*slot{}}
}

// SetConfig replaces the policies.
func (s *Server) SetConfig(c *Config) {
	s.config.Store(c)
	s.stats.keep(c)
}

// RegisterGRPC adds the services to a gRPC server.
func (s *Server) RegisterGRPC(r grpc.ServiceRegistrar) {
	pb.RegisterRateLimiterServer(r, s)
	pb.RegisterFleetServer(r, s)
	pb.RegisterMonitorServer(r, s)
}

// policy returns a policy that serves a method.
func (s *Server) policy(name, method string, kinds ...kind) (*policy, error) {
	p := s.config.Load().policies[name]
	if p == nil {
		return nil, status.Errorf(codes.NotFound, "unknown policy %.128q", name)
	}
	for _, k := range kinds {
		if p.kind == k {
			return p, nil
		}
	}
	return nil, status.Errorf(codes.Unimplemented, "policy %q does not support %s", name, method)
}

// request returns the request for n credits of a policy's rate limit.
func (p *policy) request(caller authz.Caller, key string, n int64) admission.Request {
	label := admission.KeyLabel
	if p.kind == escrow {
		label = tenantLabel
	}
	return admission.Request{Caller: caller, Budget: p.rate.Name, Declared: p.rate,
		Labels: map[string]string{label: accountkey.Escape(key)},
		Count:  min(n, int64(budget.MaxAmount))}
}

// decision converts a decision on a budget.
func (s *Server) decision(b *budget.Budget, d *admission.Decision) (*pb.Decision, error) {
	now, limit := time.Now(), b.Limits[0]
	out := &pb.Decision{Allowed: d.Outcome == admission.Allowed, Limit: int64(limit.Bound())}
	switch d.Outcome {
	case admission.Allowed:
	case admission.Denied:
		out.RetryAfterMs = ratelimithttp.Millis(cmp.Or(d.RetryAfter, d.Reset, limit.Per))
	case admission.Overloaded: // clients fail open on the status UNAVAILABLE
		out.RetryAfterMs = overloadRetry.Milliseconds()
		out.ResetAt = now.UnixMilli() + out.RetryAfterMs
		return out, nil
	case admission.Unavailable:
		if s.settings.Fail == "" {
			return nil, grpcapi.Error(d.Err)
		}
		if out.Allowed = s.settings.Fail == FailOpen; out.Allowed {
			out.Remaining = out.Limit
		}
		return out, nil
	default:
		return nil, grpcapi.Error(d.Err)
	}
	if out.ResetAt = now.UnixMilli() + ratelimithttp.Millis(d.Reset); d.Known() {
		out.Limit, out.Remaining = int64(d.Limit), int64(d.Remaining)
	}
	return out, nil
}

// undecided returns the status for a call whose response cannot be a denial.
func undecided(d *admission.Decision) error {
	if d.Outcome == admission.Overloaded {
		return status.Error(codes.ResourceExhausted, d.Err.Error())
	}
	return grpcapi.Error(d.Err)
}

// charge performs op on a key, and counts the decision.
func (s *Server) charge(
	ctx context.Context, p *policy, key string, r admission.Request,
	op func(context.Context, admission.Request) admission.Decision,
) (*pb.Decision, error) {
	began := time.Now()
	d := op(ctx, r)
	decision, err := s.decision(p.rate, &d)
	if err == nil {
		s.stats.record(p, key, "", decision, began)
	}
	return decision, err
}

// Check implements RateLimiter.
func (s *Server) Check(ctx context.Context, r *pb.CheckRequest) (*pb.CheckResponse, error) {
	s.settings.Ignored.NoteUnknown(r)
	p, err := s.policy(r.GetPolicy(), "Check", plain, twoTier, federated, escrow)
	if err != nil {
		return nil, err
	}
	request := p.request(grpcapi.Caller(ctx), r.GetKey(), r.GetCost())
	decision, err := s.charge(ctx, p, r.GetKey(), request, s.service.Check)
	return &pb.CheckResponse{Decision: decision}, err
}

// CheckMany implements RateLimiter.
func (s *Server) CheckMany(
	ctx context.Context, r *pb.CheckManyRequest,
) (*pb.CheckManyResponse, error) {
	s.settings.Ignored.NoteUnknown(r)
	p, err := s.policy(r.GetPolicy(), "CheckMany", plain, twoTier, federated, escrow)
	if err != nil {
		return nil, err
	}
	keys := r.GetKeys()
	if len(keys) > maxKeys {
		return nil, status.Errorf(codes.InvalidArgument, "keys: has %d entries, must have at most %d",
			len(keys), maxKeys)
	}
	caller, requests := grpcapi.Caller(ctx), make([]admission.Request, len(keys))
	for i, key := range keys {
		requests[i] = p.request(caller, key, r.GetCost())
	}
	decisions, errs := make([]*pb.Decision, len(keys)), make([]error, len(keys))
	admission.Batch(ctx, requests, func(ctx context.Context, i int) {
		decisions[i], errs[i] = s.charge(ctx, p, keys[i], requests[i], s.service.Check)
	})
	return &pb.CheckManyResponse{Decisions: decisions}, cmp.Or(errs...)
}

// Debit implements RateLimiter. The tokens were used already, so the debit that crosses the limit
// is allowed, and uses up what is left.
func (s *Server) Debit(ctx context.Context, r *pb.DebitRequest) (*pb.DebitResponse, error) {
	s.settings.Ignored.NoteUnknown(r)
	p, err := s.policy(r.GetPolicy(), "Debit", meter)
	if err != nil {
		return nil, err
	}
	request := p.request(grpcapi.Caller(ctx), r.GetKey(), r.GetTokens())
	decision, err := s.charge(ctx, p, r.GetKey(), request, s.service.Take)
	return &pb.DebitResponse{Decision: decision}, err
}

// Peek implements RateLimiter.
func (s *Server) Peek(ctx context.Context, r *pb.PeekRequest) (*pb.PeekResponse, error) {
	s.settings.Ignored.NoteUnknown(r)
	p, err := s.policy(r.GetPolicy(), "Peek", plain)
	if err != nil {
		return nil, err
	}
	d := s.service.Peek(ctx, p.request(grpcapi.Caller(ctx), r.GetKey(), 1))
	decision, err := s.decision(p.rate, &d)
	return &pb.PeekResponse{Decision: decision}, err
}

// Forecast implements RateLimiter.
func (s *Server) Forecast(
	ctx context.Context, r *pb.ForecastRequest,
) (*pb.ForecastResponse, error) {
	s.settings.Ignored.NoteUnknown(r)
	p, err := s.policy(r.GetPolicy(), "Forecast", plain)
	if err != nil {
		return nil, err
	}
	d := s.service.Peek(ctx, p.request(grpcapi.Caller(ctx), r.GetKey(), 1))
	if d.Outcome != admission.Allowed && d.Outcome != admission.Denied {
		return nil, undecided(&d)
	}
	now, next := time.Now(), cmp.Or(d.Next, d.Reset)
	return &pb.ForecastResponse{Forecast: &pb.Forecast{
		SpendableNow:    int64(d.Remaining) / max(1, r.GetCost()),
		NextReplenishAt: now.Add(next).UnixMilli(), FullAt: now.Add(d.Reset).UnixMilli()}}, nil
}
