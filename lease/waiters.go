package lease

import (
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
)

// This file keeps what the holder knows of the limiter's queue, and its own place in the leader's.

// maxWait bounds Request.Wait. A holder that still waits asks again before that.
const maxWait = 2 * ProbeEvery

// Waiters describes the callers in the limiter's queue.
type Waiters struct {
	// Due is the sum of the costs of the callers that only wait for a decision; nil if there are none.
	Due Cost
	// Since is the Reading.Mono at which the head of the queue arrived.
	Since int64
	// Until is the Reading.Mono of the latest deadline among the callers that wait for credits:
	// math.MaxInt64 if one has no deadline, and 0 if there is no such caller.
	Until int64
}

// waiting is the holder's part of Waiters. Until SetWaiters is called, the head of the queue waits
// for credits without a deadline.
type waiting struct {
	due          Cost
	since, until int64
	// queuedUntil is the Reading.Mono until which the leader queues the session, for the head of the
	// limiter's queue if queuedHead, and otherwise for a prefetch.
	queuedUntil int64
	queuedHead  bool
}

// SetBacklog sets the sum of the costs in the limiter's queue, its head included. Nil says that the
// queue is empty, and so does a total with another number of entries than there are limits.
func (h *Holder) SetBacklog(total Cost) {
	clear(h.backlog)
	h.hasBacklog = total != nil && len(total) == len(h.backlog)
	if !h.hasBacklog {
		clear(h.due)
		if h.missedWaits {
			h.hasMissed, h.missedWaits = false, false
		}
		h.denialUnseen = false
		return
	}
	copyAmounts(h.backlog, total)
}

// HasBacklog reports whether callers wait for the holder's credits.
func (h *Holder) HasBacklog() bool { return h.hasBacklog }

// SetWaiters describes the queue whose total SetBacklog has set. It does not retain w.Due.
func (h *Holder) SetWaiters(w Waiters) {
	h.queuedHead = h.queuedHead && w.Since >= h.since // an earlier caller has a better place
	h.since, h.until = w.Since, w.Until
	if clear(h.due); len(w.Due) == len(h.due) {
		copyAmounts(h.due, w.Due)
	}
}

func copyAmounts(to, from Cost) {
	for i, n := range from {
		to[i] = min(max(0, n), budget.MaxAmount)
	}
}

// waits reports whether the queue stays if the coordinator denies its head.
func (h *Holder) waits(now Reading) bool { return h.missedWaits && h.lastTurn() > now.Mono }

// lastTurn returns the Reading.Mono after which the leader's notice would come too late: the
// callers would give up before the credits arrive. Under overload, the oldest waiter is always that
// close to its deadline.
func (h *Holder) lastTurn() int64 {
	if h.until == math.MaxInt64 || h.until <= 0 {
		return h.until
	}
	return h.until - int64(2*h.request.rtt.Smoothed+h.request.rtt.Smoothed/4)
}

// headIsQueued reports whether the leader will notify the holder when its head can be served.
func (h *Holder) headIsQueued(now Reading) bool {
	return h.waits(now) && h.queuedHead && now.Mono < h.queuedUntil
}

// leavesQueue reports whether the leader reserves credits for callers that have given up.
func (h *Holder) leavesQueue(now Reading) bool {
	return h.queuedHead && now.Mono < h.queuedUntil && !h.missedWaits
}

// addWait tells the leader in a request for how long the holder waits. A prefetch waits only for
// non-blocking callers, and has no need, so the leader reserves nothing for it.
func (h *Holder) addWait(now Reading, r *Request) {
	until := int64(math.MinInt64)
	if h.waits(now) {
		until = h.lastTurn()
	} else if !h.missedWaits {
		for _, a := range r.Asks {
			if a.Need > 0 {
				until = math.MinInt64
				break
			}
			if l := &h.states[a.Limit]; a.Want > 0 && l.expectsNonBlocking(now.Mono) {
				until = max(until, l.standbyEnds())
			}
		}
	}
	if h.missedWaits && (h.until > now.Mono || h.until == 0) {
		r.Waited = min(max(0, elapsed(h.since, now.Mono)), budget.MaxWait)
	}
	r.Wait = min(max(0, elapsed(now.Mono, until)), maxWait)
	h.request.waitsUntil = after(now.Mono, r.Wait)
	// A head that has its credits only prefetches, which gives its successor no place in the queue.
	h.request.forHead = h.missedWaits &&
		slices.ContainsFunc(r.Asks, func(a Ask) bool { return a.Need > 0 })
	if r.Wait == 0 {
		h.queuedUntil, h.queuedHead = math.MinInt64, false
	}
}

// noteQueued records the session's place after a response: a denial queues it, a grant ends that.
func (h *Holder) noteQueued(denied bool) {
	h.queuedUntil, h.queuedHead = math.MinInt64, false
	if denied {
		h.queuedUntil, h.queuedHead = h.request.waitsUntil, h.request.forHead
	}
}
