package pipeline

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

const (
	// maxRecordRetry is for how long a record is sent. The cluster remembers it a little longer (R8).
	maxRecordRetry = direct.RecordMemory - time.Hour
	// A queue sends one request in each round trip, which has room for about queueLength records. So a
	// backlog is spread over up to maxQueues, each of which takes an entry in the cluster's table.
	queueLength, maxQueues = 256, 16
)

// records has the records that the cluster has not acknowledged.
type records struct{ queues []*recordQueue }

func (rs *records) len() (n int) {
	for _, q := range rs.queues {
		n += len(q.pending)
	}
	return n
}

// add queues a record in the first queue that has room, or else in the shortest.
func (rs *records) add(r *direct.Record, now time.Duration) {
	var shortest *recordQueue
	for _, q := range rs.queues {
		if len(q.pending) < queueLength {
			q.add(r, now)
			return
		}
		if shortest == nil || len(q.pending) < len(shortest.pending) {
			shortest = q
		}
	}
	if len(rs.queues) < maxQueues {
		shortest = new(recordQueue)
		rand.Read(shortest.id[:]) // it never fails
		rs.queues = append(rs.queues, shortest)
	}
	shortest.add(r, now)
}

// due returns a queue whose records no attempt carries, or nil.
func (rs *records) due() *recordQueue {
	for _, q := range rs.queues {
		if len(q.pending) > 0 && q.inFlight == 0 {
			return q
		}
	}
	return nil
}

// attach returns the records of an attempt. If none are due, a batch repeats the few in flight.
func (rs *records) attach(a *attempt, now time.Duration) []direct.Record {
	q := rs.due()
	if q == nil && a.batch != nil && len(rs.queues) > 0 && rs.len() <= maxRepeated {
		q = rs.queues[0]
	}
	if q == nil {
		return nil
	}
	return q.attach(a, now)
}

// dropExpired gives up the records that the cluster may have charged and forgotten since (R8), and
// returns how many.
func (rs *records) dropExpired(now time.Duration) (n int) {
	for _, q := range rs.queues {
		n += q.removeWhile(func(r pendingRecord) bool { return now-r.posted >= maxRecordRetry })
	}
	return n
}

// recordQueue has the records of one ID. Every request for it carries the oldest ones, so the
// cluster gets them in order, whichever request it applies first.
type recordQueue struct {
	id       direct.ID
	seq      uint64 // of the latest record
	pending  []pendingRecord
	inFlight int // the attempts that carry some
}

type pendingRecord struct {
	*direct.Record
	posted time.Duration // uptime
}

// add sets a record's ID and Seq, and queues it.
func (q *recordQueue) add(r *direct.Record, now time.Duration) {
	q.seq++
	r.ID, r.Seq = q.id, q.seq
	q.pending = append(q.pending, pendingRecord{r, now})
}

// attach returns the oldest records for an attempt, with their current ages.
func (q *recordQueue) attach(a *attempt, now time.Duration) (oldest []direct.Record) {
	bytes := 0
	for _, p := range q.pending {
		bytes += updateOverhead + len(p.Budget) + len(p.Key) + costSize(p.Used) + costSize(p.Reserved)
		if bytes > maxUpdateBytes && len(oldest) > 0 {
			break
		}
		r := *p.Record
		r.Age = min(r.Age+now-p.posted, budget.MaxPer)
		oldest, a.lastRecord = append(oldest, r), r.Seq
	}
	if len(oldest) > 0 {
		a.queue = q
		q.inFlight++
	}
	return oldest
}

// removeWhile removes records from the front of the queue, and returns how many.
func (q *recordQueue) removeWhile(matches func(pendingRecord) bool) int {
	n := slices.IndexFunc(q.pending, func(p pendingRecord) bool { return !matches(p) })
	if n < 0 {
		n, q.pending = len(q.pending), nil
		return n
	}
	clear(q.pending[:n])
	q.pending = q.pending[n:]
	return n
}
