package admission

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
)

// This file applies docs/operations/outages.md to what the service asks of the cluster besides
// decisions: permissions, new limiters, reads and durable reservations. The client detects the
// outage.

// retryPause is how often a waiting request retries one of those.
const retryPause = 250 * time.Millisecond

// isDown reports whether a client knows of an outage.
func isDown(c *client.Client) bool { return c.Outage() > 0 }

// callCluster calls f with a timeout. It fails at once instead during an outage, and for a request
// that must not block, even if ctx is detached from that request's cancellation.
func callCluster(
	ctx context.Context, c *client.Client, timeout time.Duration, f func(context.Context) error,
) error {
	if isDown(c) {
		return errs.ErrOutage
	}
	if overload.IsNonBlocking(ctx) {
		return overload.Err
	}
	timed, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := f(timed)
	if ctx.Err() != nil {
		return err
	}
	return explainNoDecision(c, err)
}

// explainNoDecision tells an outage from overload in the error of a call that has given up. Callers
// fail open on Unavailable, so only an outage may have that outcome.
func explainNoDecision(c *client.Client, err error) error {
	switch outcome, known := Classify(err); {
	case known && !errors.Is(err, client.ErrUnavailable), errors.Is(err, client.ErrNoRoom),
		outcome == Forbidden:
		return err
	case isDown(c):
		return errs.ErrOutage
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return errs.ErrSlow
	}
	return err
}

// startWait returns r with the end of its wait, which all of its steps then share.
func (r Request) startWait() Request {
	if r.MaxWait > 0 && r.waitUntil.IsZero() {
		r.waitUntil = time.Now().Add(r.MaxWait)
	}
	return r
}

// waitLeft returns how much longer a request may wait.
func (r Request) waitLeft() time.Duration {
	if r.waitUntil.IsZero() {
		return r.MaxWait
	}
	return min(r.MaxWait, time.Until(r.waitUntil))
}

// outlasts reports whether the cluster's silence may still be an election or a restart, and the
// request has time to wait for its end.
func (s *Service) outlasts(r Request) bool {
	return r.waitLeft() > 0 && s.client.Outage() < client.DefaultMaxInterruption
}

// pause waits before a request retries after a transient error, and reports whether it should.
func (s *Service) pause(ctx context.Context, r Request) bool {
	if r.waitLeft() <= 0 || r.EndOnOutage && !s.outlasts(r) {
		return false
	}
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	select {
	case <-time.After(min(retryPause, r.waitLeft())):
		return true
	case <-ctx.Done():
		return false
	}
}

// retry calls f again after each transient error, as long as r may wait. It follows startWait.
func (s *Service) retry(ctx context.Context, r Request, f func() error) error {
	for {
		if err := f(); err == nil || !errs.IsTransient(err) || !s.pause(ctx, r) {
			return err
		}
	}
}

// peekLimiter returns the decision during an outage without charging anything: the limiter's known
// denial, or else its policy. The outcome is Unavailable if the request fails closed.
func (s *Service) peekLimiter(l limiter) Decision {
	reason := l.Status().Reason
	if !errors.Is(reason, client.ErrDenied) && !errors.Is(reason, client.ErrNotAllowed) {
		reason = errs.ErrOutage
	}
	return s.finalFor(l, rejection(reason))
}

// peekInOutage is Peek during an outage.
func (s *Service) peekInOutage(ctx context.Context, r Request) Decision {
	_, entry, err := s.prepareOnce(ctx, r)
	if err != nil {
		return rejection(err)
	}
	defer entry.release()
	return s.peekLimiter(entry.limiterFor(r))
}

// reserveInOutage decides on a durable reservation that the cluster cannot store. If the budget's
// policy admits it, it becomes a local reservation, whose settled usage the limiter reports.
func (s *Service) reserveInOutage(ctx context.Context, r Request) Decision {
	_, entry, err := s.prepareOnce(ctx, r)
	if err != nil {
		return rejection(err)
	}
	defer entry.release()
	l := entry.limiterFor(r)
	d := s.peekLimiter(l)
	switch {
	case d.Outcome != Allowed && !errors.Is(d.Err, client.ErrBlocked): // a block depends on the cost
		return d
	case !d.Shadowed && s.outlasts(r):
		return rejection(errs.ErrOutage)
	}
	return s.reserveLocally(ctx, r.localFallback())
}

// localFallback returns the local reservation that replaces a durable one in an outage. Its ID is
// derived, because a caller may use the same ID for a local and a durable reservation.
func (r Request) localFallback() Request {
	r.Local, r.MaxWait, r.TTL = true, 0, min(r.TTL, MaxTTL)
	if r.ID != "" {
		r.ID = "outage-" + string(clusterID("", Handle(r.ID)))
	}
	return r
}

// hasLocalFallback reports whether a durable reservation repeats one that an outage has made local.
// The cluster does not know its ID, and would charge it again.
func (s *Service) hasLocalFallback(owner string, r Request) bool {
	if r.ID == "" {
		return false
	}
	h := Handle(localPrefix + r.localFallback().ID)
	return s.handles.get(s.handles.namedKey(h, owner, r.Caller.UnverifiedOwner())) != nil
}
