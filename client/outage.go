package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leased-io/leased/client/internal/outage"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// This file says when the cluster is down. outside.go says what a limiter then decides.

const (
	// probeBudget is what a client reads as its probe until it has opened a limiter.
	probeBudget = "probe"
	// maxOutageWaits bounds how often a caller that has timed out waits for an imminent outage.
	maxOutageWaits = 3
)

func (c *Client) newDetector(clock *clock) *outage.Detector {
	return outage.New(outage.Config{
		Now: func() int64 { return clock.now().Mono }, After: DefaultUnavailableAfter,
		Probe: func() {
			name := probeBudget
			if opened := c.lastOpened.Load(); opened != nil { // the client has permission to read it
				name = *opened
			}
			c.cluster.Probe(name)
		},
		Changed: func(down bool) {
			if down {
				c.log.Warn("cluster unavailable", keyError, c.outageError())
			} else {
				c.log.Info("cluster available again")
			}
		},
	})
}

// reconnected retries at once what has failed during an outage, which a new connection may end.
func (c *Client) reconnected() {
	if c.Outage() == 0 {
		return
	}
	c.detector.ProbeNow()
	c.pipeline.Retry()
	for _, l := range c.sessions.all() {
		l.retryNow()
	}
}

// Outage returns how long the cluster has responded to no request of this client, if that is at
// least DefaultUnavailableAfter, and otherwise 0. The first response ends an outage, and the client
// probes for it. A cluster that is slow or out of capacity is not down. Outage does not block.
func (c *Client) Outage() time.Duration {
	if c.detector == nil || !c.detector.Suspected() {
		return 0
	}
	if wait := c.detector.Until(c.clock.now().Mono, DefaultUnavailableAfter); wait <= 0 {
		return DefaultUnavailableAfter - wait
	}
	return 0
}

// UntilOutage returns a copy of ctx that is canceled as soon as Outage is positive, with a cause
// that matches ErrUnavailable. Use it for calls that would retry until their context ends, such as
// those of Admin and Reservations. The caller must call the function when it is done.
func (c *Client) UntilOutage(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.detector == nil {
		return context.WithCancel(ctx)
	}
	return c.untilSilence(ctx, DefaultUnavailableAfter)
}

// untilSilence is UntilOutage with another threshold.
func (c *Client) untilSilence(
	ctx context.Context, threshold time.Duration,
) (context.Context, context.CancelFunc) {
	remaining := func() time.Duration { return c.detector.Until(c.clock.now().Mono, threshold) }
	wait := remaining()
	if wait <= 0 && ctx.Err() == nil { // a caller that does not wait does not ask for ctx.Done
		ended, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
		cancel(c.outageError())
		return ended, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var mu sync.Mutex // guards timer
	var timer *time.Timer
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(wait, func() {
		mu.Lock()
		defer mu.Unlock()
		if wait := remaining(); wait <= 0 {
			cancel(c.outageError())
		} else if ctx.Err() == nil {
			timer.Reset(wait)
		}
	})
	return ctx, func() {
		cancel(nil)
		timer.Stop()
	}
}

// outageError returns an error that matches ErrUnavailable, and names the cause of the outage.
func (c *Client) outageError() error {
	if err := c.detector.LastError(); err != nil {
		return err
	}
	return rpc.Errorf("%w: no response in time", ErrUnavailable)
}

// untilOutage returns the least time until the cluster has been silent for threshold, and zero or
// less if it has.
func (s *setup) untilOutage(now lease.Reading, threshold time.Duration) time.Duration {
	if s.starting.Load() {
		return 0
	}
	since := s.client.detector.Since(now.Mono) // read first, because a response resets it
	wait := s.client.detector.Until(now.Mono, threshold)
	if wait <= 0 && s.sink != nil {
		s.outageSince.Store(since)
	}
	return wait
}

// isDown reports whether there is an outage for callers that do not wait for credits.
func (s *setup) isDown(now lease.Reading) bool {
	return s.untilOutage(now, s.unavailableAfter) <= 0
}

// knowsOutage is isDown for the paths of normal operation, where it reads no clock.
func (s *setup) knowsOutage() bool {
	return s.starting.Load() || s.client.detector.Suspected() && s.isDown(s.clock.now())
}

// awaitOutage is for a caller that has timed out. Its time counts from its arrival, and the silence
// from a little later, so it waits for an outage that is imminent.
func (s *setup) awaitOutage(ctx context.Context) {
	for range maxOutageWaits {
		wait := s.untilOutage(s.clock.now(), s.unavailableAfter)
		if wait <= 0 || wait > s.decisionTimeout()/2 || !s.client.detector.Owed() {
			return
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// overloadError is the error of a request that was not decided in time, although the cluster
// responds. It matches ErrOverloaded, and ErrUnavailable like its verdict.
type overloadError struct{ cause error }

func (e overloadError) Error() string {
	if e.cause != nil {
		return rpc.Errorf("overloaded: %w", e.cause).Error()
	}
	return rpc.Prefix + "overloaded: the cluster responds, but has not decided in time"
}

func (e overloadError) Unwrap() error { return e.cause }

func (overloadError) Is(target error) bool {
	return target == ErrOverloaded || target == ErrUnavailable
}

// overloaded returns the decision for a request that was not decided in time without an outage.
// cause is the latest error, or nil. If it says that there was no leader, or that TLS has
// failed, that is no overload.
func (s *setup) overloaded(cause error) Decision {
	switch u, failed := errors.AsType[*rpc.Undecided](cause); {
	case failed && u.Untrusted:
		return s.notAllowed(rpc.Errorf("%w: %s: %w", ErrNotAllowed, u.Endpoint, u.Cause))
	case failed && u.Harmless && !u.Busy:
		return Decision{Verdict: Unavailable, Decider: s.by}
	}
	d := s.invalid(overloadError{cause})
	d.Verdict = Unavailable
	return d
}

// markOverload returns the error of a call, which also matches ErrOverloaded if the call has timed
// out while the cluster responded. responses is the detector's count from before the call.
func (c *Client) markOverload(err error, responses uint64) error {
	u, undecided := errors.AsType[*rpc.Undecided](err)
	if !undecided || u.Untrusted || !errors.Is(err, context.DeadlineExceeded) || c.Outage() > 0 {
		return err
	}
	if u.Busy || c.detector.Responses() > responses && c.detector.LastError() == nil {
		return overloadError{err}
	}
	return err
}

// lastError returns the error of the client's latest request if that has failed or is overdue.
func (s *setup) lastError(now lease.Reading) error {
	if s.isDown(now) {
		return s.client.outageError()
	}
	return s.client.detector.LastError()
}

// decisionTimeout returns how long a caller without a deadline waits for a decision.
func (s *setup) decisionTimeout() time.Duration { return max(DefaultPatience, s.unavailableAfter) }
