package client

import (
	"context"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// FailFast makes Wait, Reserve and every other call that waits for credits fail within about a
// round trip if the credits cannot arrive before the context's deadline, as Wait of x/time/rate
// does. The verdict is Denied, and the error matches both context.DeadlineExceeded and ErrDenied.
// Its RetryAfter includes the callers that are queued ahead in the same limiter.
//
// A caller keeps waiting if the retry time is unknown, as with slots and fair sharing. A caller
// that fails early misses credits that a refund or a raised limit would have freed in time.
// Durable Reservations ignore the option.
func FailFast() LimiterOption { return func(o *limiterOptions) { o.failFast = true } }

// rejectLateLocked implements FailFast. denied is the decision on the head of the queue, which
// keeps waiting. If the head is rejected, the others stay, because the next cost may fit sooner.
func (l *Limiter) rejectLateLocked(now lease.Reading, head *waiter, denied Decision) {
	if !l.failFast || denied.Verdict != Denied || denied.RetryAfter <= 0 ||
		l.holder.Denial(now).Recalling { // the recalled credits may arrive before the retry time
		return
	}
	i, uptime := l.layout.indexOf(denied.Decider, l.budget), l.client.scheduler.uptime()
	ahead := budget.Credits(0)
	for w := head; w != nil && i >= 0 && head.place.of != nil; {
		d, next := denied, w.place.after()
		d.RetryAfter += queueDelay(l.layout.Limits()[i], head.cost[i], ahead+w.cost[i])
		if w.deciding || w.deadline-uptime >= d.RetryAfter {
			ahead = min(ahead+w.cost[i], budget.MaxAmount)
		} else {
			by := *d.Decider
			by.cause, d.Decider = context.DeadlineExceeded, &by
			l.resolveLocked(now, w, d)
		}
		w = next
	}
}

// queueDelay returns a lower bound on how much longer a limit takes to grant total credits than to
// grant the first of them.
func queueDelay(limit budget.Limit, first, total budget.Credits) time.Duration {
	switch {
	case limit.Blocked || total <= first:
		return 0
	case limit.Refills():
		// RefillTime is for at most one burst.
		return time.Duration(min(float64(limit.Per)*float64(total-first)/float64(limit.Amount),
			float64(budget.MaxPer)))
	}
	return min(time.Duration((total-1)/limit.Amount), budget.MaxPer/limit.Per) * limit.Per
}
