package admission

import (
	"slices"

	"github.com/leased-io/leased/client"
)

// ServesAlone reports whether the service can serve some regional budget without the cluster. It
// does not block on the network.
func (s *Service) ServesAlone() bool {
	return slices.ContainsFunc(s.limiters.unkeyed(), func(l *client.Limiter) bool {
		status := l.Status()
		// An overloaded limiter has no autonomy, but still serves its share.
		return status.Autonomy > 0 || status.Regional && status.Session != 0 &&
			status.Counters.Admitted > 0 && s.client.Outage() < status.Rules.Regional.Survive
	})
}

// unkeyed returns the open limiters of budgets without keys.
func (c *limiterCache) unkeyed() (all []*client.Limiter) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, e := range c.entries {
		if e.single != nil {
			all = append(all, e.single)
		}
	}
	return all
}
