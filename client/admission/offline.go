package admission

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
)

// A service that starts during an outage cannot verify its callers. If its client has credentials,
// their requests must stay away from it: one that is queued or in flight when the cluster returns
// would be charged with the service's permissions. The limiters of Config.Offline decide instead.

// newOfflineLimiters returns the limiters of c.Offline, or nil if there are none.
func newOfflineLimiters(c Config) *limiterCache {
	if c.Client = c.Offline; c.Client == nil {
		return nil
	}
	return newLimiterCache(c)
}

// RunOffline reads the access control policy. It closes Config.Offline, which must be set, once the
// cluster has responded and no handle depends on that client, or when ctx ends.
func (s *Service) RunOffline(ctx context.Context) {
	offline := s.offline.client
	defer func() { // it has no credits to return
		_, _ = s.offline.close(ctx), offline.Close(ctx)
	}()
	s.authorizer.StartPolling()
	// The client detects its outage now, so that the first request does not wait for that.
	detecting, stop := offline.UntilOutage(ctx)
	defer stop()
	_, _ = offline.Admin().Budgets(detecting)
	// The pause after the response lets the requests that preceded it find their limiters.
	for answered := false; !answered || s.offline.isInUse(); {
		answered = s.authorizer.HasResponse()
		select {
		case <-time.After(authz.PolicyInterval):
		case <-ctx.Done():
			return
		}
	}
}

// isInUse reports whether a request or a handle references a limiter.
func (c *limiterCache) isInUse() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, e := range c.entries {
		if e.refs.Load() > 0 {
			return true
		}
	}
	return false
}

// servesOffline reports whether the offline limiters serve a caller whose authorization has ended
// with err.
func (s *Service) servesOffline(err error) bool {
	return s.offline != nil && s.authorizer.IsColdStart(err)
}

// waitOffline is resolveAndCall for a request that may wait. While its caller is unverified, it
// polls: in the queue of an offline limiter, it would miss the cluster's return.
func (s *Service) waitOffline(ctx context.Context, r Request, h handler) Decision {
	for s.offline != nil && !s.authorizer.HasResponse() && r.validate() == nil {
		if _, err := s.authorizer.Authenticate(ctx, r.Caller); !s.servesOffline(err) {
			break
		}
		attempt, retry, d := r, r, rejection(authz.ErrUnverified)
		if attempt.MaxWait = 0; !s.outlasts(r) || s.peekInOutage(ctx, attempt).Shadowed {
			d = s.resolveAndCall(ctx, attempt, h)
		}
		denied := errors.Is(d.Err, client.ErrDenied)
		retry.EndOnOutage = r.EndOnOutage && !denied
		if !denied && d.Outcome != Unavailable || !s.pause(ctx, retry) {
			return d
		}
	}
	return s.resolveAndCall(ctx, r, h)
}
