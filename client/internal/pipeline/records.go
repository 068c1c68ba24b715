package pipeline

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

// maxRecordRetry is for how long a record is sent. The cluster remembers it a little longer (R8).
const maxRecordRetry = direct.RecordMemory - time.Hour

// recordQueue has the records that the cluster has not acknowledged. Every request carries the
// oldest ones, so the cluster gets them in order, whichever request it applies first.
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
	if q.seq == 0 {
		rand.Read(q.id[:]) // it never fails
	}
	q.seq++
	r.ID, r.Seq = q.id, q.seq
	q.pending = append(q.pending, pendingRecord{r, now})
}

// isDue reports whether the records need a request of their own.
func (q *recordQueue) isDue() bool { return len(q.pending) > 0 && q.inFlight == 0 }

// attach returns the records of an attempt, with their current ages.
func (q *recordQueue) attach(a *attempt, now time.Duration) (records []direct.Record) {
	bytes := 0
	for _, p := range q.pending {
		bytes += updateOverhead + len(p.Budget) + len(p.Key) + costSize(p.Used) + costSize(p.Reserved)
		if bytes > maxUpdateBytes && len(records) > 0 {
			break
		}
		r := *p.Record
		r.Age = min(r.Age+now-p.posted, budget.MaxPer)
		records, a.lastRecord = append(records, r), r.Seq
	}
	if len(records) > 0 {
		q.inFlight++
	}
	return records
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
