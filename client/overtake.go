package client

import "github.com/leased-io/leased/lease"

// This file prevents head-of-line blocking in a regional limiter. During an outage, a waiter that
// needs more than the limiter holds cannot be served, so the other callers overtake it.

// maxOvertaken bounds the search for a waiter that can be served.
const maxOvertaken = 1024

// headNeedsClusterLocked reports whether the limiter is regional, and the head of its queue must
// wait for the end of an outage. The queue must not be empty.
func (l *Limiter) headNeedsClusterLocked(now lease.Reading) bool {
	return l.client.regional && l.knowsOutage() && l.holder.NeedsCluster(now, l.queue.first().cost)
}

// nextWaiterLocked returns the waiter to serve next, or nil. If the head of the queue needs the
// cluster, the first waiter that does not becomes the head.
func (l *Limiter) nextWaiterLocked() *waiter {
	q := &l.queue
	if q.length < 2 || !l.client.regional {
		return q.next()
	}
	if now := l.clock.now(); l.headNeedsClusterLocked(now) {
		for i, w := 0, q.first().place.after(); w != nil && i < maxOvertaken; i++ {
			if !l.holder.NeedsCluster(now, w.cost) {
				q.list.remove(&w.place)
				q.insert(w, &w.place, nil)
				break
			}
			w = w.place.after()
		}
	}
	return q.next()
}
