package pipeline

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

const (
	// maxUpdates bounds the updates that are not acknowledged. It has room for a record of each key
	// that a limiter admits in an outage, beside the settlements of its open reservations.
	maxUpdates = 1 << 18
	// maxUpdateBytes bounds the records of one request, and likewise its other updates.
	maxUpdateBytes = 32 << 10
	// updateOverhead bounds the size of an update on the wire, without its costs and text.
	updateOverhead = 64
	// maxHurried bounds the attempts that a renewal's timeout applies to. That timeout may be shorter
	// than the round trip, and would then fail every batch that carries the renewal.
	maxHurried = 3
	// maxRepeated is the largest outbox whose settlements or records every batch repeats. In a larger
	// one, that would multiply the cluster's work by the number of batches in flight.
	maxRepeated = 64
)

// Update is one element of direct.Updates or of direct.Batch.Withdrawn. Exactly one of Settlement,
// Renewal, Record and Withdrawn is set. Post sets the ID and the Seq of a Record.
type Update struct {
	Settlement *direct.Settlement
	Renewal    *Renewal
	Record     *direct.Record
	Withdrawn  direct.Ticket

	attempts int
	// inBatch and alone say that an attempt with or without items carries the update now.
	inBatch, alone bool
	done           bool // it is acknowledged, or given up
}

// Renewal is the heartbeat of a hold's slots.
type Renewal struct {
	ID direct.ID
	// Timeout bounds each of its first attempts.
	Timeout time.Duration
	// Renewed takes the send of the attempt that was answered, and for how long the slots may be used
	// from then (R6, R7). That is 0 if they are lost. It is called without the pipeline's lock.
	Renewed func(sent lease.Reading, life time.Duration)
}

func (u *Update) isInFlight() bool { return u.inBatch || u.alone }

// size returns an upper bound of the update's size on the wire.
func (u *Update) size() int {
	if u.Settlement != nil {
		return updateOverhead + costSize(u.Settlement.Used)
	}
	return updateOverhead
}

func costSize(cost []direct.Cost) (n int) {
	const overhead = 16
	for _, c := range cost {
		n += len(c.Name) + overhead
	}
	return n
}

// outbox has the updates that the cluster has not acknowledged, oldest first. They travel with the
// next batch, or alone if there is none. A node may apply requests in any order. So that its items
// overtake no refund, a batch repeats the updates that are in flight alone, and the settlements of
// other batches (see maxRepeated).
type outbox struct {
	updates []*Update // without the records
	records records
	unsent  int           // the updates that no attempt carries
	alone   int           // the attempts without items in flight
	retryAt time.Duration // the uptime before which none is sent alone
	backoff rpc.Backoff
	dropped int // the records and settlements that were given up, and are not logged yet
}

func (o *outbox) len() int { return len(o.updates) + o.records.len() }

// isDue reports whether some updates are waiting for a request.
func (o *outbox) isDue() bool { return o.unsent > 0 || o.records.due() != nil }

// Post sends an update until the cluster acknowledges it. It does not block, and reports false if
// there are too many.
func (p *Pipeline) Post(u Update) bool {
	p.mu.Lock()
	o := &p.outbox
	hasRoom, wasDue := o.len() < maxUpdates && !p.closed, o.isDue()
	switch {
	case !hasRoom:
	case u.Record != nil:
		o.records.add(u.Record, p.uptime())
	default:
		o.updates, o.unsent = append(o.updates, &u), o.unsent+1
	}
	isFirst := !wasDue && o.isDue()
	p.mu.Unlock()
	if isFirst {
		p.pump()
	}
	return hasRoom
}

// Flush blocks until the cluster has acknowledged all updates, or ctx is done. It returns the
// number of those that are left.
func (p *Pipeline) Flush(ctx context.Context) (left int) {
	p.Retry()
	p.await(ctx, func() bool {
		left = p.outbox.len()
		return left == 0 || p.outbox.retryAt > 0 && !p.failing // the cluster does not take them
	})
	return left
}

// Retry ends the pause after updates have failed.
func (p *Pipeline) Retry() {
	p.mu.Lock()
	p.outbox.retryAt = 0
	p.mu.Unlock()
	p.pump()
}

// attach adds the next updates to an attempt and its message. It returns the timeout that they
// need, or 0.
func (o *outbox) attach(a *attempt, to *direct.Batch, now time.Duration) (timeout time.Duration) {
	if o.len() == 0 || now < o.retryAt {
		return 0
	}
	all, bytes := direct.Updates{Records: o.records.attach(a, now)}, 0
	for _, u := range o.updates {
		if u.inBatch && a.batch != nil && u.Settlement != nil && len(o.updates) <= maxRepeated {
			all.Settlements, bytes = append(all.Settlements, *u.Settlement), bytes+u.size()
		}
		if u.inBatch || u.alone && a.batch == nil {
			continue
		}
		if bytes += u.size(); bytes > maxUpdateBytes && len(a.updates) > 0 {
			break
		}
		if !u.alone {
			o.unsent--
		}
		u.inBatch, u.alone = a.batch != nil, u.alone || a.batch == nil
		a.updates, u.attempts = append(a.updates, u), u.attempts+1
		switch {
		case u.Settlement != nil:
			all.Settlements = append(all.Settlements, *u.Settlement)
		case u.Renewal != nil:
			all.Renewals = append(all.Renewals, u.Renewal.ID)
			if u.attempts <= maxHurried {
				timeout = min(cmp.Or(timeout, never), u.Renewal.Timeout)
			}
		default:
			to.Withdrawn = append(to.Withdrawn, u.Withdrawn)
		}
	}
	if all.Len() > 0 {
		to.Updates = new(all)
	}
	return timeout
}

// attempted takes the end of an attempt with updates. It drops those if a request that had nothing
// else can never succeed. A withdrawal is sent once, because tickets expire.
func (o *outbox) attempted(a *attempt, err error, undecided *rpc.Undecided, now time.Duration) {
	permanent := undecided == nil && len(a.terms) == 0 &&
		(errors.Is(err, rpc.ErrInvalid) || errors.Is(err, rpc.ErrClosed))
	done := err == nil && a.response.Holds || permanent
	ignored := false
	if q := a.queue; q != nil {
		q.inFlight--
		n := q.removeWhile(func(r pendingRecord) bool { return done && r.Seq <= a.lastRecord })
		if permanent {
			o.dropped += n
		}
		ignored = !done && len(q.pending) > 0
	}
	for _, u := range a.updates {
		u.inBatch, u.alone = u.inBatch && a.batch == nil, u.alone && a.batch != nil
		if permanent && !u.done && u.Settlement != nil {
			o.dropped++
		}
		u.done = u.done || done || u.Withdrawn != 0
		if !u.done && !u.isInFlight() {
			o.unsent, ignored = o.unsent+1, true
		}
	}
	o.updates = slices.DeleteFunc(o.updates, func(u *Update) bool { return u.done })
	o.backoff.Max = maxConfirmPause
	switch {
	case !ignored:
		o.retryAt, o.backoff = 0, rpc.Backoff{}
	case undecided != nil:
		o.retryAt = now + o.backoff.After(undecided)
	default:
		o.retryAt = now + o.backoff.Next()
	}
}

// reportRenewals passes the results of an answered attempt to its renewals.
func (a *attempt) reportRenewals(driftPPM int64) {
	results := a.response.Renewed
	for _, u := range a.updates {
		if u.Renewal != nil && len(results) > 0 {
			u.Renewal.Renewed(a.sent, lease.Life(results[0], driftPPM))
			results = results[1:]
		}
	}
}
