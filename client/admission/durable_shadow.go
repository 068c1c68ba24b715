package admission

import (
	"cmp"
	"context"
	"errors"

	"github.com/leased-io/leased/client"
)

// levelModesSince is the first cluster version that applies each level's mode to a reservation.
const levelModesSince = 9

// appliesShadowMode reports whether the service, and not the cluster, applies shadow mode to a
// durable reservation that the cluster has rejected with err. Such an admission is charged to no
// level, so it needs a hierarchy without an enforced level, or a cluster that cannot do better.
func (s *Service) appliesShadowMode(ctx context.Context, u usage, err error) bool {
	if u.shadow || !u.layout.IsShadow(0) || deniedBy(err) != u.budget {
		return u.shadow
	}
	// The leader has just returned u, so the node is not one that has restarted without a leader.
	var version int
	err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
		version, err = s.client.Admin().ClusterVersion(ctx)
		return err
	})
	return err == nil && version < levelModesSince
}

// deniedBy returns the budget whose limit has caused err, or "".
func deniedBy(err error) string {
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		return cmp.Or(denied.LimitOf, denied.Budget)
	}
	if tooLarge, ok := errors.AsType[*client.TooLargeError](err); ok {
		return cmp.Or(tooLarge.LimitOf, tooLarge.Budget)
	}
	return ""
}

// enforcesConcurrency reports whether an enforced level has a concurrency limit.
func (u usage) enforcesConcurrency() bool {
	for i, limit := range u.layout.Limits() {
		if limit.Concurrent() && !u.shadow && !u.layout.IsShadow(i) {
			return true
		}
	}
	return false
}
