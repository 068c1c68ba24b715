package metering

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

const (
	// recheckInterval is how often a queued request checks whether it can still be admitted in time.
	recheckInterval = time.Second
	// exhaustedChecks is how many consecutive checks must find a limit exhausted beyond the request's
	// deadline. Other processes return their unused credits meanwhile.
	exhaustedChecks = 2
	// outageChecks is how many consecutive checks must find the cluster unavailable. It is enough for
	// a leader election. The gateway's accounts end their wait earlier, by themselves.
	outageChecks = 6
	// minFutileWait is the shortest retry time for which a request is rejected before its deadline.
	// With a shorter one, refunds of requests in flight are likely to admit it earlier.
	minFutileWait = 2 * time.Minute
)

// wait waits in an account's queue until it admits the request. It gives up before the deadline if
// waiting is futile, because a request that hangs tells its caller nothing.
func (m *meter) wait(ctx context.Context, deadline time.Time, a *account) error {
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	waiting, stop := context.WithDeadline(watched, deadline)
	defer stop()
	watch := time.AfterFunc(recheckInterval, func() { // until waiting ends
		cancel(m.watchQueue(waiting, deadline, a.limiter))
	})
	defer watch.Stop()

	var err error
	if m.call.Priority == PriorityBatch {
		err = m.waitAsBatch(waiting, a)
	} else {
		err = m.reserveOne(waiting, a, true)
	}
	if !errors.Is(err, context.Canceled) || ctx.Err() != nil {
		return err
	}
	if err = context.Cause(watched); errors.Is(err, client.ErrDenied) {
		// That denial may be of a larger request at the head of the queue.
		return m.reserveOne(ctx, a, false)
	}
	return err
}

// watchQueue returns an error once waiting for a limiter is futile, or when ctx ends.
func (m *meter) watchQueue(ctx context.Context, deadline time.Time, l Limiter) error {
	ticker := time.NewTicker(recheckInterval)
	defer ticker.Stop()
	for exhausted, unavailable := 0, 0; ctx.Err() == nil; {
		if err := m.checkPause(ctx, deadline); err != nil {
			return err
		}
		status := l.Status()
		reason := status.Reason
		denied, isDenied := errors.AsType[*client.DeniedError](reason)
		exhausted++
		if !isDenied || deniedFor(denied, &status) <= max(time.Until(deadline), minFutileWait) {
			exhausted = 0
		}
		unavailable++
		if !errors.Is(reason, client.ErrUnavailable) {
			unavailable = 0
		}
		if isDenied && denied.Blocked || exhausted >= exhaustedChecks || unavailable >= outageChecks {
			return reason
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// deniedFor returns how long a denial lasts, or 0 if that is unknown. A limiter with several limits
// may not know when all of them have capacity, but an exhausted fixed window has none until it
// resets. A window is not exhausted if its remaining credits are only set aside for others.
func deniedFor(denied *client.DeniedError, status *client.Status) time.Duration {
	if denied.RetryAfter > 0 {
		return denied.RetryAfter
	}
	for _, l := range status.Limits {
		if deniedBy(denied, l) && l.Kind == budget.KindWindow && l.Remaining <= denied.Left+l.Live {
			return l.Reset
		}
	}
	return 0
}
