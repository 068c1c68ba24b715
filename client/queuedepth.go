package client

import (
	"time"

	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

// This file reports a limiter's queue to package queuedepth. Callers that wait only for a round
// trip do not count, so tracking starts once the account lacks credits. From then on, and until
// they have all left, every caller that waits for credits is tracked.

// maxUntrackedWait starts tracking without a denial. A queue can keep moving on released slots or
// refunds, or the cluster can be slow.
const maxUntrackedWait = time.Second

func (a account) inBudget(name string) queuedepth.Account {
	return queuedepth.Account{Budget: name, Labels: a.sortedLabels()}
}

// trackQueueLocked follows a verdict after which a caller stays in the queue.
func (l *Limiter) trackQueueLocked(now lease.Reading, v Verdict) {
	q := &l.queue
	if q.tracked > 0 || q.length == q.deciding {
		return
	}
	if v == Pending && (q.length == 1 || time.Duration(now.Mono-q.first().since) < maxUntrackedWait) {
		return
	}
	for w := q.first(); w != nil; w = w.place.after() {
		l.trackLocked(w)
	}
}

// trackShortfallLocked follows a response after which the queue was served. A token bucket can
// refill enough for the head during each round trip, so that the cluster never denies a request.
func (l *Limiter) trackShortfallLocked(balances []lease.Balance) {
	limits := l.layout.Limits()
	if len(balances) == len(limits) && lackingLimit(limits, balances, l.queue.total) >= 0 {
		l.trackQueueLocked(l.clock.now(), Denied)
	}
}

// trackLocked starts to track a queued caller, if it waits for credits.
func (l *Limiter) trackLocked(w *waiter) {
	if w.deciding {
		return
	}
	var next *queuedepth.Waiter
	if behind := w.place.after(); behind != nil {
		next = behind.depth
	}
	w.tracked, w.depth = true, l.client.depth.Join(l.account.inBudget(l.budget), w.depthTicket, next)
	l.queue.tracked++
}
