// Package envoy serves Envoy's rate limit service from the configuration files of
// envoyproxy/ratelimit. Each rule is a keyed budget, and each distinct descriptor is a key.
package envoy

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/agent/internal/envoy/latecost"
	"github.com/leased-io/leased/agent/internal/ignored"
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/grpcapi"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/internal/accountkey"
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
	// Ignored takes the fields of requests that have no effect. It may be nil.
	Ignored *ignored.Fields
}

// Server is the rate limit service.
type Server struct {
	rlsv3.UnimplementedRateLimitServiceServer
	// InForce returns the cluster's budget if that is not as in the files. It may be nil, and must be
	// set before the first request.
	InForce func(name string) (budget.Budget, bool)

	service  *admission.Service
	settings Settings
	config   atomic.Pointer[Config]
	metrics  *metrics
	late     *latecost.Queue
	log      *slog.Logger
	loggedAt atomic.Pointer[time.Time]
}

// New returns a server. SetConfig must be called before the first request.
func New(s *admission.Service, settings Settings, log *slog.Logger) *Server {
	m := newMetrics()
	return &Server{service: s, settings: settings, metrics: m, log: log, late: latecost.New(s.Take,
		func(hits int64) { m.lateCharged.Add(float64(hits)) },
		func(hits int64) { m.lateDropped.Add(float64(hits)) })}
}

// Close charges the costs whose calls have ended, until ctx ends. It follows the last request.
func (s *Server) Close(ctx context.Context) { s.late.Close(ctx) }

// SetConfig replaces the configuration.
func (s *Server) SetConfig(c *Config) { s.config.Store(c) }

// RegisterGRPC adds the service to a gRPC server.
func (s *Server) RegisterGRPC(r grpc.ServiceRegistrar) {
	rlsv3.RegisterRateLimitServiceServer(r, s)
}

// ShouldRateLimit implements the gRPC service. It returns an error only in an outage.
func (s *Server) ShouldRateLimit(
	ctx context.Context, request *rlsv3.RateLimitRequest,
) (*rlsv3.RateLimitResponse, error) {
	response, err := s.decide(ctx, grpcapi.Caller(ctx), request)
	if ctx.Err() != nil && !overload.Shed(ctx) {
		s.metrics.late.Inc()
	}
	if code := status.Code(err); code != codes.OK && code != codes.Unavailable {
		return s.failClosed(request), nil
	}
	return response, err
}

// check is the state of one descriptor.
type check struct {
	rule     *rule // nil: no limit applies
	key      string
	hits     int64 // 0 charges nothing
	negative bool
	// ownCost says that the request names the hits, as a report after the response does.
	ownCost bool

	decision admission.Decision
	over     bool  // also for a rule in shadow mode
	err      error // there is no decision
}

func (c *check) limited() bool { return c.rule != nil && !c.rule.unlimited }

// rejects reports whether the descriptor's code is OVER_LIMIT.
func (c *check) rejects() bool { return c.over && !c.rule.shadow }

// setDecision stores a decision. A budget in shadow mode needs that of enforcement, for the metrics
// and metadata.
func (c *check) setDecision(d admission.Decision) {
	if c.decision = d; c.rule.hasShadowBudget() {
		c.decision = d.AsEnforced()
	}
}

// isDenied reports whether the descriptor is rejected for its limit, and not for an error.
func (c *check) isDenied() bool { return c.rejects() && !c.isFailClosed() }

// isFailClosed reports whether there is no decision, for a reason that must not switch the limit
// off: a flood of keys, or the agent's revoked token or missing permission.
func (c *check) isFailClosed() bool {
	return c.decision.Outcome == admission.Overloaded || c.decision.IsServiceForbidden()
}

// isMisconfigured reports whether there is no decision, although there is no outage or overload.
func (c *check) isMisconfigured() bool {
	return c.err != nil && c.decision.Outcome != admission.Unavailable
}

// outlivesCall reports whether the hits count even if the call ends without a decision. A report
// after the response looks like any other call, but it names its cost, or Envoy has stopped waiting
// for it.
func (c *check) outlivesCall(ctx context.Context) bool {
	return c.hits > 0 && (c.ownCost || ctx.Err() != nil && !overload.IsNonBlocking(ctx))
}

// isUncharged reports whether the hits count only if a later attempt charges them. The limiter
// itself reports the hits that fail open.
func (c *check) isUncharged() bool {
	return c.decision.Outcome == admission.Unavailable || c.decision.Outcome == admission.Overloaded
}

func (s *Server) decide(
	ctx context.Context, caller authz.Caller, request *rlsv3.RateLimitRequest,
) (*rlsv3.RateLimitResponse, error) {
	s.noteIgnored(request)
	checks, err := s.match(request)
	if err != nil {
		s.reportFailure(codes.InvalidArgument, err)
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
	s.chargeAll(ctx, limited, requests, refundable)

	rejected := s.isRejected(checks)
	if i := slices.IndexFunc(limited, (*check).isMisconfigured); i >= 0 {
		s.reportFailure(grpcapi.Code(limited[i].err), limited[i].err)
	}
	if !rejected { // Envoy admits in an outage, so a rejection comes first
		err = s.firstError(limited)
	}
	refund := refundable && rejected && slices.ContainsFunc(limited, (*check).isDenied)
	for i, c := range limited {
		mustCharge := !refund && c.outlivesCall(ctx)
		if mustCharge && c.isUncharged() {
			s.late.Add(requests[i], c.rule.windowEnd(time.Now()))
		}
		s.finish(ctx, c, !mustCharge && (rejected || err != nil))
		s.metrics.count(c, s.settings.NearLimitRatio)
	}
	if err != nil {
		return nil, grpcapi.Error(err)
	}
	return s.respond(request, checks, rejected), nil
}

// firstError returns the error of an enforced rule, or nil. An outage comes last, so that it hides
// no misconfiguration.
func (s *Server) firstError(limited []*check) (outage error) {
	for _, c := range limited {
		switch {
		case c.rule.shadow:
		case c.isMisconfigured():
			return c.err
		case !s.settings.ShadowMode:
			outage = cmp.Or(outage, c.err)
		}
	}
	return outage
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
		c.ownCost = d.GetHitsAddend() != nil || request.GetHitsAddend() > 0
		if limit := d.GetLimit(); limit != nil {
			r, err := newRate(limit.GetRequestsPerUnit(), unit(limit.GetUnit()),
				limit.GetUnitMultiplier().GetValue())
			if err != nil {
				return nil, status.Errorf(codes.InvalidArgument, "descriptors[%d].limit.%v", i, err)
			}
			c.rule, c.key = &rule{domain: request.GetDomain(), rate: r}, keyOf(d.GetEntries())
			if s.settings.ShadowMode {
				c.rule.budget.Mode = budget.ModeShadow
			}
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

func (c *check) request(caller authz.Caller) admission.Request {
	r := admission.Request{Caller: caller, Labels: map[string]string{admission.KeyLabel: c.key},
		Count: c.hits}
	if c.rule.path == nil {
		r.Budget, r.Limit = namespace(c.rule.domain)+"/override", &c.rule.limit
		if c.rule.hasShadowBudget() {
			r.Budget += accountkey.ShadowSuffix
		}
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
		reserved := s.service.Reserve(ctx, r)
		if c.setDecision(reserved); d.Outcome != reserved.Outcome {
			s.service.Release(ctx, authz.Self(), reserved.Handle)
		}
	}
	switch {
	case c.hits == 0:
		c.setDecision(s.service.Peek(ctx, r))
		c.over = d.Outcome == admission.Denied && !c.negative
	case !refundable || d.Outcome == admission.Denied:
		if c.rule.hasShadowBudget() {
			*d = s.service.TakeAsEnforced(ctx, r)
		} else {
			*d = s.service.Take(ctx, r)
		}
		c.over = d.Outcome == admission.Denied || d.Outcome == admission.Allowed && d.Granted < c.hits
	}
	switch d.Outcome {
	case admission.Allowed, admission.Denied:
	case admission.Overloaded: // a flood of keys must not switch the limit off
		c.over = true
	default:
		if c.err = d.Err; d.IsServiceForbidden() {
			c.over = !c.rule.shadow
		}
	}
}

// finish ends a descriptor's reservation, if it has one.
func (s *Server) finish(ctx context.Context, c *check, refund bool) {
	switch d := &c.decision; {
	case d.Handle == "":
	case refund:
		s.service.Release(ctx, authz.Self(), d.Handle)
		d.Remaining = min(d.Limit, d.Remaining+budget.Credits(c.hits))
	default:
		s.service.Settle(ctx, authz.Self(), d.Handle, nil)
	}
}

// isRejected reports whether a rule is over its limit, or all rules in quota mode are.
func (s *Server) isRejected(checks []check) bool {
	quotas, exhausted := 0, 0
	for i := range checks {
		c := &checks[i]
		switch {
		case s.inQuotaMode(c):
			if quotas++; c.rejects() {
				exhausted++
			}
		case c.rejects():
			return true
		}
	}
	return quotas > 0 && exhausted == quotas
}

// inQuotaMode reports whether a descriptor is one of the quotas, of which a request needs only one.
func (s *Server) inQuotaMode(c *check) bool {
	if c.rule == nil {
		return s.settings.QuotaMode
	}
	return !c.rule.unlimited && (s.settings.QuotaMode || c.rule.quota)
}
