package throttlekit

import (
	"cmp"
	"context"
	"crypto/subtle"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/grpcapi"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

const (
	// A lease ends one driftFraction-th early, which covers the drift of two clocks.
	driftFraction = 100
	// unboundedLease is the duration of a lease that shadow mode or failing open has granted.
	unboundedLease = time.Second
)

// authenticate checks a service's secret. Without one, only local peers are served.
func authenticate(ctx context.Context, key, secret string) error {
	if secret == "" {
		if isLocal(ctx) {
			return nil
		}
		return status.Error(codes.Unauthenticated, "without a secret, only local peers are served")
	}
	given := grpcapi.Value(ctx, key)
	scheme, bearer, _ := strings.Cut(grpcapi.Value(ctx, "authorization"), " ")
	if given == "" && strings.EqualFold(scheme, "Bearer") {
		given = strings.TrimSpace(bearer)
	}
	if subtle.ConstantTimeCompare([]byte(given), []byte(secret)) != 1 {
		return status.Errorf(codes.Unauthenticated, "%s is missing or wrong", key)
	}
	return nil
}

func isLocal(ctx context.Context) bool {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return false
	}
	if tcp, ok := p.Addr.(*net.TCPAddr); ok {
		return tcp.IP.IsLoopback()
	}
	return p.Addr != nil && p.Addr.Network() == "unix"
}

// Reserve implements Fleet. The agent admits the whole lease now, and the client spends it until an
// instant on its own wall clock. That instant lies before the end of the window that was charged.
func (s *Server) Reserve(ctx context.Context, r *pb.ReserveRequest) (*pb.ReserveResponse, error) {
	if err := authenticate(ctx, "x-fleet-secret", s.settings.FleetSecret); err != nil {
		return nil, err
	}
	if r.GetAxis() == pb.Axis_AXIS_CONCURRENCY {
		return nil, status.Error(codes.Unimplemented, "slots cannot be leased: use Admit")
	}
	p := s.config.Load().policies[r.GetPolicy()]
	if p == nil || p.kind != federated {
		return nil, status.Errorf(codes.NotFound, "no federated policy is named %.128q", r.GetPolicy())
	}
	s.noteIgnoredOfReserve(r)
	began, key := time.Now(), cmp.Or(r.GetCaller().GetDomain(), p.name)
	d := s.service.Take(ctx, p.request(grpcapi.Caller(ctx), key, max(1, r.GetWants())))
	if d.Outcome != admission.Allowed && d.Outcome != admission.Denied {
		return nil, undecided(&d)
	}
	now := time.Now()
	expiry := began.Add(d.Reset - d.Reset/driftFraction - s.settings.LeaseMargin)
	if d.Shadowed || d.FailedOpen {
		expiry = now.Add(unboundedLease)
	}
	lease := &pb.Lease{Capacity: d.Granted, ExpiryMs: expiry.UnixMilli(), Limit: int64(d.Limit)}
	if d.Granted == 0 || lease.ExpiryMs <= now.UnixMilli() {
		lease.Capacity = 0
		lease.RetryAfterMs = max(1, ratelimithttp.Millis(cmp.Or(d.RetryAfter, d.Reset)))
		lease.ExpiryMs = now.UnixMilli() + lease.RetryAfterMs
	}
	lease.SafeCapacity, lease.RefreshIntervalMs = lease.Capacity, lease.ExpiryMs-now.UnixMilli()
	s.stats.record(p, key, "", &pb.Decision{Allowed: lease.Capacity > 0, Limit: lease.Limit,
		Remaining: int64(d.Remaining), RetryAfterMs: lease.RetryAfterMs}, began)
	return &pb.ReserveResponse{Lease: lease}, nil
}
