package rpc

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport/leasedv1"
)

// Each batch in flight has a sender, which sends the next batch of its queue when the response has
// arrived. This file decides when a queue gets another sender.

const (
	// maxInFlight bounds the batches of one queue that are in flight. It is twice batchesPerRoundTrip,
	// so that a slow response delays no other batch.
	maxInFlight = 32
	// maxWeight bounds the requests of one queue that are in flight, as a node counts them. A node
	// allows a client 8,192, and there are four methods.
	maxWeight = 2048
	// batchesPerRoundTrip paces the batches on a slow network. A request waits at most this fraction
	// of a round trip for its batch.
	batchesPerRoundTrip = 16
	// minPace is the shortest time between two paced batches. With a network latency below it, as on
	// a LAN, nothing is paced: waiting costs little there, and large batches save CPU time.
	minPace = 5 * time.Millisecond
	// minRTTWindow is how long a round-trip time counts toward the minimum, as in TCP BBR.
	minRTTWindow = 10 * time.Second
	// A backlog of pipelineAt requests is sent at once while fewer than maxPipelined batches are in
	// flight, so that a busy client and the cluster work at the same time.
	pipelineAt   = 64
	maxPipelined = 3
	// A Decide request is a batch that its caller has paced, so it goes at once while fewer than
	// maxUnpacedDecides are in flight. Beyond that, those of many budgets share calls.
	maxUnpacedDecides = 4
	minDecidePace     = time.Millisecond
	// On a fast network even those few would exceed a node's default of 10,000 calls per second. So
	// Decide calls overlap only while they average one per decideInterval, after a decideBurst.
	decideInterval = 200 * time.Microsecond
	decideBurst    = 100 * decideInterval
)

// weightOf returns the number of requests that a node counts a message as.
func weightOf(m proto.Message) int {
	if r, ok := m.(*leasedv1.DecideRequest); ok {
		return direct.Weight(r.GetItems(), len(r.GetSessions()), len(r.GetUnused()))
	}
	return 1
}

// isFull reports whether one more request in flight could exceed maxWeight.
func (q *queue) isFull() bool { return q.weight+direct.FullWeight > maxWeight }

// windowedMin is the shortest round-trip time of the current and the previous minRTTWindow. It
// estimates the network's share of a round trip. The zero value has no sample.
type windowedMin struct {
	current, previous time.Duration
	ends              time.Time // of the current window
}

func (m *windowedMin) record(now time.Time, d time.Duration) {
	switch {
	case now.Before(m.ends):
		m.current = min(m.current, d)
	case now.Before(m.ends.Add(minRTTWindow)):
		*m = windowedMin{d, m.current, now.Add(minRTTWindow)}
	default:
		*m = windowedMin{d, d, now.Add(minRTTWindow)}
	}
}

func (m *windowedMin) value() time.Duration { return min(m.current, m.previous) }

// paceLocked returns the time between overlapping batches, or 0 if batches should not overlap.
// Overlapping hides the latency of the network. It does not help a request that is queued at a busy
// cluster, where more calls only add load, so the pace is never shorter than the queueing delay.
func (b *Batcher) paceLocked(m Method) time.Duration {
	least, network := minPace, b.minRTT.value()
	if m == Decide { // its callers pace it, and callRate bounds it
		least, network = minDecidePace, b.rtt.Smoothed
	}
	if network <= least {
		return 0
	}
	return max(least, network/batchesPerRoundTrip, b.rtt.Smoothed-network)
}

// callRate is a leaky bucket of Decide calls. The zero value is empty.
type callRate struct{ emptyAt time.Time }

// add counts a call. Calls that do not overlap are never delayed, so the level is capped.
func (c *callRate) add(now time.Time) {
	c.emptyAt = now.Add(min(max(0, c.emptyAt.Sub(now))+decideInterval, 2*decideBurst))
}

// overlapDelayLocked returns how long a call must wait if another one of its queue is in flight.
func (b *Batcher) overlapDelayLocked(m Method) time.Duration {
	if m != Decide {
		return 0
	}
	return max(decideBurst, time.Until(b.decides.emptyAt)) - decideBurst
}

// mayOverlapLocked reports whether one of several senders of a queue may send another batch now.
func (b *Batcher) mayOverlapLocked(m Method, q *queue) bool {
	return !q.throttled && b.overlapDelayLocked(m) == 0 &&
		(m == Decide || len(q.requests) >= pipelineAt || time.Since(q.sentAt) >= b.paceLocked(m))
}

// addSender is addSenderLocked for a queue that has a sender.
func (b *Batcher) addSender(key queueKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addSenderLocked(key, b.queues[key])
}

// addSenderLocked starts another sender, now or later, if requests wait that should not wait for
// the batches in flight.
func (b *Batcher) addSenderLocked(key queueKey, q *queue) {
	pace := b.paceLocked(key.method)
	switch delay := b.overlapDelayLocked(key.method); {
	case q.senders == 0 && len(q.requests) > 0:
	case b.closed, len(q.requests) == 0, q.starting, q.throttled, q.senders >= maxInFlight, q.isFull():
		return
	case delay > 0:
		if !q.paced {
			b.addSenderAfterLocked(delay, key, q)
		}
		return
	case key.method == Decide && q.senders < maxUnpacedDecides:
	case len(q.requests) >= pipelineAt && q.senders < maxPipelined:
	case pace == 0, q.paced:
		return
	default:
		if wait := pace - time.Since(q.sentAt); wait > 0 {
			b.addSenderAfterLocked(wait, key, q)
			return
		}
	}
	q.senders, q.starting = q.senders+1, true
	b.tasks.Go(func() { b.work(key) })
}

// addSenderAfterLocked calls addSenderLocked after wait. If the queue's last sender has ended by
// then, the queue is empty.
func (b *Batcher) addSenderAfterLocked(wait time.Duration, key queueKey, q *queue) {
	q.paced = true
	time.AfterFunc(wait, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		q.paced = false
		b.addSenderLocked(key, q)
	})
}
