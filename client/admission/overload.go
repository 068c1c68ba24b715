package admission

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
)

// This file bounds the requests that stay for long: those that wait for credits, and those that
// hold slots through their connection. Package overload bounds all requests that block.

// maxBatchGoroutines bounds the goroutines that all calls of Batch have started, at 8 to 16 KB
// each. While so many accounts are being decided, a batch uses its caller's goroutine.
const maxBatchGoroutines = 2048

var batchGoroutines atomic.Int64

// longRequests counts the requests that may wait or hold.
type longRequests struct {
	limit int64 // 0: there is none
	count atomic.Int64
}

// runLong is resolveAndCall for a request that may wait or hold. If there are too many of those, it
// is still allowed if it needs to do neither.
func (s *Service) runLong(ctx context.Context, r Request, h handler) Decision {
	if !overload.IsNonBlocking(ctx) {
		if n := s.long.count.Add(1); s.long.limit == 0 || n <= s.long.limit {
			defer s.long.count.Add(-1)
			return s.waitOffline(ctx, r.startWait(), h)
		}
		s.long.count.Add(-1)
	}
	if err := r.validate(); err != nil {
		return rejection(err)
	}
	waits := r.MaxWait > 0
	r.MaxWait, r.mayNotHold = 0, true
	d := s.resolveAndCall(ctx, r, h)
	exhausted := errors.Is(d.Err, client.ErrDenied) && !errors.Is(d.Err, client.ErrBlocked)
	if waits && (exhausted || d.Outcome == Unavailable && !r.EndOnOutage) {
		return rejection(errs.ErrTooManyWaiting)
	}
	return d
}

// shedHold ends an admitted request whose slots cannot be held. A budget in shadow mode rejects
// nothing, so its caller proceeds without them.
func (s *Service) shedHold(r Request, held *holding, d Decision) Decision {
	held.abandon()
	s.handles.unclaim(held.owner)
	shed := s.finalFor(held.entry.limiterFor(r), rejection(errs.ErrTooManyWaiting))
	if shed.Outcome == Allowed {
		shed.Quota = d.Quota
	}
	return shed.withHandle(shadowHandle, r)
}

// classifyShed returns Overloaded for a request that has no decision because it could not block.
// Whatever lies beneath may have taken that for an outage, on which callers fail open.
func classifyShed(ctx context.Context, d Decision) Decision {
	if (d.Outcome == Unavailable || d.FailedOpen && d.Handle == "") && overload.Shed(ctx) {
		return rejection(overload.Err)
	}
	return d
}

// withCancelIfBlocking is context.WithCancel, which would cancel a non-blocking context at once.
func withCancelIfBlocking(ctx context.Context) (context.Context, context.CancelFunc) {
	if overload.IsNonBlocking(ctx) {
		return ctx, func() {}
	}
	return context.WithCancel(ctx)
}
