// Package envoy serves Envoy's rate limit service from the configuration files of
// envoyproxy/ratelimit. Each rule is a keyed budget, and each distinct descriptor is a key.
package envoy

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
	"github.com/leased-io/leased/internal/frontend/grpcapi"
)

const (
	// HealthService is the service name in gRPC health checks.
	HealthService = "ratelimit"
	// maxDescriptors bounds the work of one request.
	maxDescriptors = 256
)

// Settings are the options that envoyproxy/ratelimit reads from the environment.
type Settings struct {
	// ShadowMode makes the overall code OK. QuotaMode puts every rule in quota mode.
	ShadowMode, QuotaMode bool
	// RefundOthers refunds the descriptors that are within their limit if the request is rejected.
	RefundOthers bool
	// Headers adds the three response headers with these names.
	Headers                                   bool
	LimitHeader, RemainingHeader, ResetHeader string
	DynamicMetadata                           bool
	// NearLimitRatio is the share of a limit beyond which hits count as near the limit.
	NearLimitRatio float64
}

// Server is the rate limit service.
type Server struct {
	rlsv3.UnimplementedRateLimitServiceServer
	service  *admission.Service
	settings Settings
	config   atomic.Pointer[Config]
	metrics  *metrics
}

// New returns a server. SetConfig must be called before the first request.
func New(s *admission.Service, settings Settings) *Server {
	return &Server{service: s, settings: settings, metrics: newMetrics()}
}

// SetConfig replaces the configuration.
func (s *Server) SetConfig(c *Config) { s.config.Store(c) }

// RegisterGRPC adds the service to a gRPC server.
func (s *Server) RegisterGRPC(r grpc.ServiceRegistrar) {
	rlsv3.RegisterRateLimitServiceServer(r, s)
}

// ShouldRateLimit implements the gRPC service.
func (s *Server) ShouldRateLimit(
	ctx context.Context, request *rlsv3.RateLimitRequest,
) (*rlsv3.RateLimitResponse, error) {
	response, err := s.decide(ctx, grpcapi.Caller(ctx), request)
	if ctx.Err() != nil {
		s.metrics.late.Inc()
	}
	return response, err
}

// check is the state of one descriptor.
type check struct {
	rule     *rule // nil: no limit applies
	key      string
	hits     int64 // 0 charges nothing
	negative bool

	decision admission.Decision
	over     bool  // also for a rule in shadow mode
	err      error // there is no decision
}

func (c *check) limited() bool { return c.rule != nil && !c.rule.unlimited }

// rejects reports whether the descriptor's code is OVER_LIMIT.
func (c *check) rejects() bool { return c.over && !c.rule.shadow }

func (s *Server) decide(
	ctx context.Context, caller admission.Caller, request *rlsv3.RateLimitRequest,
) (*rlsv3.RateLimitResponse, error) {
	checks, err := s.match(request)
	if err != nil {
		return nil, err
	}
	var requests []admission.Request
	var limited []*check
	for i := range checks {
		if c := &checks[i]; c.limited() {
			requests, limited = append(requests, c.request(caller)), append(limited, c)
		}
	}
	refundable := s.settings.RefundOthers && len(limited) > 1
	admission.Batch(requests, func(i int) { s.charge(ctx, limited[i], requests[i], refundable) })

	rejected := s.isRejected(checks)
	for _, c := range limited {
		if !c.rule.shadow && !rejected { // Envoy admits after an error, so a rejection comes first
			err = cmp.Or(err, c.err)
		}
	}
	for _, c := range limited {
		s.finish(ctx, c, rejected || err != nil)
		s.metrics.count(c, s.settings.NearLimitRatio)
	}
	if err != nil {
		return nil, grpcapi.Error(err)
	}
	return s.respond(request, checks, rejected), nil
}

// match finds the rule of each descriptor.
func (s *Server) match(request *rlsv3.RateLimitRequest) ([]check, error) {
	descriptors := request.GetDescriptors()
	if request.GetDomain() == "" {
		return nil, status.Error(codes.InvalidArgument, "domain: must not be empty")
	}
	if n := len(descriptors); n == 0 || n > maxDescriptors {
		return nil, status.Errorf(codes.InvalidArgument, "descriptors: has %d entries, must have 1..%d",
			n, maxDescriptors)
	}
	checks, domain := make([]check, len(descriptors)), s.config.Load().domains[request.GetDomain()]
	if domain == nil {
		s.metrics.unknownDomain.Inc()
		return checks, nil
	}
	var replaced []string
	for i, d := range descriptors {
		c := &checks[i]
		if c.hits, c.negative = hitsOf(request, d), d.GetIsNegativeHits(); c.negative {
			c.hits = 0
		}
		if limit := d.GetLimit(); limit != nil {
			r, err := newRate(limit.GetRequestsPerUnit(), unit(limit.GetUnit()),
				limit.GetUnitMultiplier().GetValue())
			if err != nil {
				return nil, status.Errorf(codes.InvalidArgument, "descriptors[%d].limit.%v", i, err)
			}
			c.rule, c.key = &rule{domain: request.GetDomain(), rate: r}, keyOf(d.GetEntries())
		} else if c.rule, c.key = domain.match(d.GetEntries()); c.rule != nil {
			replaced = append(replaced, c.rule.replaces...)
		}
	}
	for i := range checks {
		if c := &checks[i]; c.limited() && slices.Contains(replaced, c.rule.name) {
			c.rule = nil
		}
	}
	return checks, nil
}

func hitsOf(request *rlsv3.RateLimitRequest, d *ratelimitv3.RateLimitDescriptor) int64 {
	if own := d.GetHitsAddend(); own != nil {
		return int64(min(own.GetValue(), uint64(budget.MaxAmount)))
	}
	return int64(max(1, request.GetHitsAddend()))
}

func (c *check) request(caller admission.Caller) admission.Request {
	r := admission.Request{Caller: caller, Labels: map[string]string{admission.KeyLabel: c.key},
		Count: c.hits}
	if c.rule.path == nil {
		r.Budget, r.Limit = namespace(c.rule.domain)+"/override", &c.rule.limit
	} else {
		r.Budget, r.Declared = c.rule.budget.Name, &c.rule.budget
	}
	return r
}

// charge decides on one descriptor. Hits over the limit use up what is left, or else a cost that is
// reported after the response would never exhaust its limit.
func (s *Server) charge(ctx context.Context, c *check, r admission.Request, refundable bool) {
	d := &c.decision
	if c.hits > 0 && refundable {
		r.Local = true
		*d = s.service.Reserve(ctx, r)
	}
	switch {
	case c.hits == 0:
		*d = s.service.Peek(ctx, r)
		c.over = d.Outcome == admission.Denied && !c.negative
	case !refundable || d.Outcome == admission.Denied:
		*d = s.service.Take(ctx, r)
		c.over = d.Outcome == admission.Denied || d.Outcome == admission.Allowed && d.Granted < c.hits
	}
	switch d.Outcome {
	case admission.Allowed, admission.Denied:
	case admission.Overloaded: // a flood of keys must not switch the limit off
		c.over = true
	default:
		c.err = d.Err
	}
}

// finish ends a descriptor's reservation, if it has one.
func (s *Server) finish(ctx context.Context, c *check, refund bool) {
	switch d := &c.decision; {
	case d.Handle == "":
	case refund:
		s.service.Release(ctx, admission.Self(), d.Handle)
		d.Remaining = min(d.Limit, d.Remaining+budget.Credits(c.hits))
	default:
		s.service.Settle(ctx, admission.Self(), d.Handle, nil)
	}
}

// isRejected reports whether a rule is over its limit, or all rules in quota mode are.
func (s *Server) isRejected(checks []check) bool {
	quotas, exhausted := 0, 0
	for i := range checks {
		c := &checks[i]
		switch {
		case c.rule != nil && c.rule.unlimited:
		case s.settings.QuotaMode || c.rule != nil && c.rule.quota:
			if quotas++; c.rejects() {
				exhausted++
			}
		case c.rejects():
			return true
		}
	}
	return quotas > 0 && exhausted == quotas
}
