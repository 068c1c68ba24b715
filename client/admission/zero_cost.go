package admission

import (
	"context"
	"errors"
	"slices"

	"github.com/leased-io/leased/client"
)

// Before version 10, the cluster grants a durable reservation of 0 to a blocked key, and a limiter
// cannot tell a key's block in one level from a plan's amounts of 0. The key's settings show the
// difference, so the service reads them in these two cases.

// hasKeyedZeroCost reports whether a request has a key and a cost of 0.
func (r Request) hasKeyedZeroCost() bool { return len(r.Labels) > 0 && r.hasZeroCost() }

// hiddenBlock returns the denial of a request that a limiter admits although its key is blocked.
// It reads the account only if all limits of some level are blocked.
func (s *Service) hiddenBlock(ctx context.Context, l limiter, r Request) (Decision, bool) {
	if !r.hasKeyedZeroCost() {
		return Decision{}, false
	}
	limits := l.Status().Limits
	for _, limit := range limits {
		isOpen := func(o client.LimitStatus) bool { return o.Budget == limit.Budget && !o.Blocked }
		if !slices.ContainsFunc(limits, isOpen) {
			u, _ := s.readUsage(ctx, r)
			d, blocked := s.awaitUnblock(ctx, r, u)
			d.setPolicy(l)
			return d, blocked
		}
	}
	return Decision{}, false
}

// durableBlock is hiddenBlock for a durable reservation, whose account is u. The retry of an
// admitted reservation stays idempotent after a block.
func (s *Service) durableBlock(
	ctx context.Context, r Request, id client.ReservationID, u usage,
) (Decision, bool) {
	get := func(ctx context.Context) error {
		_, err := s.client.Reservations().Get(ctx, id)
		return err
	}
	if !u.denies(r) || r.ID != "" && callCluster(ctx, s.client, callTimeout, get) == nil {
		return Decision{}, false
	}
	d, blocked := s.awaitUnblock(ctx, r, u)
	r.MaxWait = 0
	d.OnOutage = s.charge(ctx, r).OnOutage // the limiter also learns the block for an outage
	return d, blocked
}

// awaitUnblock returns the denial of a cost of 0 whose account u is still blocked at the end of the
// request's wait. Shadow mode delays no request.
func (s *Service) awaitUnblock(ctx context.Context, r Request, u usage) (Decision, bool) {
	for r = r.startWait(); u.denies(r); {
		if u.shadow || !s.pause(ctx, r) {
			d := u.decide(r)
			d.shadowQuota = u.shadow
			return d, true
		}
		if next, err := s.readUsage(ctx, r); err == nil {
			u = next
		}
	}
	return Decision{}, false
}

// denies reports whether u was read, and a block denies the request.
func (u usage) denies(r Request) bool {
	return len(u.quotas) > 0 && errors.Is(u.decide(r).Err, client.ErrBlocked)
}
