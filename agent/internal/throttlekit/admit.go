package throttlekit

import (
	"context"
	"maps"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/grpcapi"
)

const (
	// slotTTL is how long a slot lasts without a heartbeat. Clients send one every second.
	slotTTL = 2 * time.Second
	// adaptEvery is how often an agent publishes adapted limits.
	adaptEvery = 500 * time.Millisecond

	axisRate, axisConcurrency = "rate", "concurrency"
)

// slot is admitted work that has not been released.
type slot struct {
	guard     *guard
	began     time.Time
	inFlight  int64 // in the fleet, when it began
	expiresAt time.Time
}

func (g *guard) request(caller authz.Caller) admission.Request {
	return admission.Request{Caller: caller, Budget: g.budget.Name, Declared: &g.budget, TTL: slotTTL}
}

// Admit implements RateLimiter. It takes a slot, and then charges the rate limit if there is one.
func (s *Server) Admit(ctx context.Context, r *pb.AdmitRequest) (*pb.AdmitResponse, error) {
	p, err := s.policy(r.GetPolicy(), "Admit", admitter)
	if err != nil {
		return nil, err
	}
	s.noteIgnoredOfAdmit(r, p)
	began, caller := time.Now(), grpcapi.Caller(ctx)
	held := s.service.Acquire(ctx, p.guard.request(caller))
	expiresAt := time.Now().Add(slotTTL)
	if held.Known() {
		p.guard.observe(int64(held.Limit))
	}
	response := &pb.AdmitResponse{}
	if response.Decision, err = s.decision(&p.guard.budget, &held); err != nil {
		return nil, err
	}
	if !response.Decision.Allowed {
		response.BindingAxis = axisConcurrency
		if held.Outcome != admission.Overloaded {
			response.Decision.RetryAfterMs = max(1, p.guard.lastLatency().Milliseconds())
		}
	} else if p.rate != nil {
		err = s.chargeRate(ctx, p, p.request(caller, r.GetKey(), r.GetCost()), response)
	}
	switch {
	case held.Handle == "":
	case err != nil || !response.Decision.Allowed:
		s.service.Release(ctx, caller, held.Handle)
	default:
		response.LeaseId, response.LeaseExpiresAt = string(held.Handle), expiresAt.UnixMilli()
		s.mu.Lock()
		s.slots[held.Handle] = &slot{p.guard, time.Now(), int64(held.Limit - held.Remaining), expiresAt}
		s.mu.Unlock()
	}
	if err != nil {
		return nil, err
	}
	s.stats.record(p, r.GetKey(), response.BindingAxis, response.Decision, began)
	return response, nil
}

// chargeRate combines the decision of a policy's rate limit with that of its slots.
func (s *Server) chargeRate(
	ctx context.Context, p *policy, r admission.Request, response *pb.AdmitResponse,
) error {
	d := s.service.Check(ctx, r)
	rate, err := s.decision(p.rate, &d)
	if err != nil {
		return err
	}
	both := response.Decision
	both.Allowed, both.RetryAfterMs = rate.Allowed, rate.RetryAfterMs
	both.Limit, both.Remaining = min(both.Limit, rate.Limit), min(both.Remaining, rate.Remaining)
	if both.ResetAt = max(both.ResetAt, rate.ResetAt); !both.Allowed {
		response.BindingAxis = axisRate
	}
	return nil
}

// Release implements RateLimiter. It ignores an unknown lease.
func (s *Server) Release(ctx context.Context, r *pb.ReleaseRequest) (*pb.ReleaseResponse, error) {
	s.settings.Ignored.NoteUnknown(r)
	h := admission.Handle(r.GetLeaseId())
	s.mu.Lock()
	held := s.slots[h]
	delete(s.slots, h)
	s.mu.Unlock()
	if held != nil {
		s.service.Release(ctx, authz.Self(), h)
		held.guard.sample(time.Since(held.began), held.inFlight, r.GetDropped())
	}
	return &pb.ReleaseResponse{}, nil
}

// Heartbeat implements RateLimiter.
func (s *Server) Heartbeat(
	ctx context.Context, r *pb.HeartbeatRequest,
) (*pb.HeartbeatResponse, error) {
	s.settings.Ignored.NoteUnknown(r)
	if n := len(r.GetLeaseIds()); n > maxKeys {
		return nil, status.Errorf(codes.InvalidArgument,
			"lease_ids: has %d entries, must have at most %d", n, maxKeys)
	}
	caller, expiresAt := grpcapi.Caller(ctx), time.Now().Add(slotTTL)
	response := &pb.HeartbeatResponse{NextDeadline: expiresAt.UnixMilli()}
	for _, id := range r.GetLeaseIds() {
		if s.service.Renew(ctx, caller, admission.Handle(id)).Outcome != admission.Allowed {
			response.ReclaimedIds = append(response.ReclaimedIds, id)
			continue
		}
		response.LiveIds = append(response.LiveIds, id)
		s.mu.Lock()
		if held := s.slots[admission.Handle(id)]; held != nil {
			held.expiresAt = expiresAt
		}
		s.mu.Unlock()
	}
	return response, nil
}

// Run adapts the concurrency limits until ctx ends.
func (s *Server) Run(ctx context.Context) {
	tick := time.NewTicker(adaptEvery)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		s.dropExpired()
		for _, p := range s.config.Load().policies {
			if p.guard == nil {
				continue
			}
			if limit, due := p.guard.nextLimit(); due {
				err := s.service.Override(ctx, p.guard.budget, limit, overrideFor)
				if err != nil && !failing && ctx.Err() == nil {
					s.log.Warn("cannot adapt a concurrency limit", "policy", p.name, "error", err)
				}
				failing = err != nil
			}
		}
	}
}

// dropExpired counts the slots that the service has reclaimed as failed work.
func (s *Server) dropExpired() {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.slots, func(_ admission.Handle, held *slot) bool {
		expired := now.After(held.expiresAt.Add(adaptEvery))
		if expired {
			held.guard.sample(0, held.inFlight, true)
		}
		return expired
	})
}

// ClampLimits lowers each concurrency limit that had adapted to more than the new maxLimit. Call it
// once the configuration's budgets are in the cluster.
func (s *Server) ClampLimits(ctx context.Context, c *Config) error {
	for _, p := range c.policies {
		if p.guard == nil {
			continue
		}
		d := s.service.Peek(ctx, p.guard.request(authz.Self()))
		if !d.Known() {
			return d.Err
		}
		if p.guard.observe(int64(d.Limit)); int64(d.Limit) <= p.guard.MaxLimit {
			continue
		}
		if err := s.service.Override(ctx, p.guard.budget, p.guard.MaxLimit, overrideFor); err != nil {
			return err
		}
	}
	return nil
}
