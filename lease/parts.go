package lease

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease/parts"
	"github.com/leased-io/leased/trace"
)

// This file admits from parts: see package parts. A cost takes free parts first. Only the rest is
// demand for ordinary leases, so the holder need not detect a network partition.

// partsState is what a holder has for all limits that use parts.
type partsState struct {
	rest Cost // the result of splitCost
	// retryAt is the Reading.Mono at which the head of the limiter's queue has more parts, or
	// math.MaxInt64.
	retryAt int64
	// releases are for limits that no longer use parts: at most budget.MaxLimits.
	releases []parts.Ask
}

// heldParts is what a holder has of one limit that uses parts.
type heldParts struct {
	pool   parts.Pool
	demand parts.Demand
	partsLease

	// unmetered was used, and not yet reported to the usage history. It outlives the session.
	unmetered budget.Credits
	// unreported sums up the admissions of one batch for the trace.
	unreported admissions
	batch      parts.Use
}

// takenParts says which parts a reservation took, and at which Reading.Mono.
type takenParts struct {
	from    *heldParts
	session SessionID
	batch   parts.Use
	at      int64
}

// freeParts returns how many parts of the limit may be spent now.
func (l *limitState) freeParts() budget.Credits {
	if l.parts == nil {
		return 0
	}
	return l.parts.pool.Free()
}

// advanceParts ends the leases of parts that are over (P3), frees spent parts, and repays debt with
// them. So no part is free while there is any debt.
func (h *Holder) advanceParts(now Reading) {
	for i := range h.states {
		l, p := &h.states[i], h.states[i].parts
		if p == nil {
			continue
		}
		if !now.before(p.end) {
			h.releaseParts(p, 0)
		}
		p.pool.Advance(now.Mono)
		if n := min(l.debt, p.pool.Free()); n > 0 {
			l.debt -= n
			l.drawParts(n, &h.rec)
			h.rec.partsSpent(p, n, trace.Event{OK: true})
		}
	}
}

// splitCost records a cost as demand for parts, and returns what free parts do not cover. The
// result is valid until the next call.
func (h *Holder) splitCost(now Reading, cost Cost, c Caller) Cost {
	s := h.parts
	s.rest = append(s.rest[:0], cost...)
	if c == Head {
		s.retryAt = math.MaxInt64
	}
	for i, n := range cost {
		l, p := &h.states[i], h.states[i].parts
		if p == nil || n == 0 {
			continue
		}
		s.rest[i] = max(0, n-p.pool.Free())
		if c < Head {
			p.demand.Record(now.Mono, n)
		} else if at, ok := p.pool.FreeAt(min(n+l.debt, p.pool.Free()+1)); ok {
			s.retryAt = min(s.retryAt, at)
		}
	}
	return s.rest
}

// spendParts spends the parts of a cost that splitCost has just returned the rest of.
func (h *Holder) spendParts(cost Cost) {
	for i := range cost {
		l, n := &h.states[i], cost[i]-h.parts.rest[i]
		if n == 0 {
			continue
		}
		l.drawParts(n, &h.rec)
		p, r := l.parts, h.reserving
		if r == nil {
			p.unreported.add(n, h.rec.at)
			continue
		}
		r.taken = append(r.taken,
			taken{limit: i, n: n, parts: &takenParts{p, h.rec.session, p.batch, h.rec.at}})
		h.rec.partsSpent(p, n, trace.Event{Reservation: r.serial})
	}
}

// drawParts spends n free parts.
func (l *limitState) drawParts(n budget.Credits, rec *recorder) {
	p := l.parts
	if batch := p.pool.Spend(rec.at, n); batch != p.batch {
		rec.partsAdmitted(p)
		p.batch = batch
	}
	p.spent, p.unmetered = min(p.spent+n, budget.MaxAmount), min(p.unmetered+n, budget.MaxAmount)
	l.tally.Accepted += n
	l.tally.Spent += n
}

// refundParts frees n parts that a reservation took and did not use. It returns n, or 0 if the
// holder no longer has those parts.
func (h *Holder) refundParts(r *Reservation, t *takenParts, n budget.Credits) budget.Credits {
	for i := range h.states {
		l, p := &h.states[i], t.from
		if l.parts != p || !p.granted || t.session != h.rec.session {
			continue
		}
		p.pool.Refund(t.batch, n)
		p.demand.Refund(t.at, n)
		p.unmetered -= n
		l.tally.Accepted -= n
		l.tally.Spent -= n
		h.rec.partsEvent(p, trace.Event{Kind: trace.KindPartsRefund, N: int64(n), Reservation: r.serial})
		return n
	}
	return 0
}

// HeldParts returns how many parts the holder has, of all limits together.
func (h *Holder) HeldParts() (n budget.Credits) {
	for i := range h.states {
		if p := h.states[i].parts; p != nil {
			n += p.pool.Size()
		}
	}
	return n
}

// PartsDelay returns how long the head of the limiter's queue must wait for further parts, or 0.
// The limiter should offer it again then, even if a request is outstanding.
func (h *Holder) PartsDelay(now Reading) time.Duration {
	if h.parts == nil || !h.missedWaits || h.state != 0 || h.parts.retryAt == math.MaxInt64 {
		return 0
	}
	return max(1, elapsed(now.Mono, h.parts.retryAt))
}

// partsOpenAt returns the Reading.Mono at which parts cover a cost of n, or math.MaxInt64.
func (l *limitState) partsOpenAt(n budget.Credits) int64 {
	if p := l.parts; p != nil {
		if at, ok := p.pool.FreeAt(n + l.debt); ok && at < p.end.Mono {
			return at
		}
	}
	return math.MaxInt64
}

// PartsDenial returns when a cost that lacks only parts will have enough of them, without the
// cluster. It returns false for any other cost.
func (h *Holder) PartsDenial(now Reading, cost Cost) (d Denial, ok bool) {
	if h.parts == nil || len(cost) != len(h.states) {
		return Denial{}, false
	}
	now = h.observe(now)
	for i, n := range cost {
		l := &h.states[i]
		if n == 0 || l.shortfall(n) == 0 {
			continue
		}
		at := l.partsOpenAt(n)
		if at == math.MaxInt64 {
			return Denial{}, false
		}
		if wait := elapsed(now.Mono, at); wait > d.RetryAfter {
			d, ok = Denial{Limit: i, Left: l.spendable(), RetryAfter: wait}, true
		}
	}
	return d, ok
}

// NeedsCluster reports whether a regional holder cannot admit a cost without a further grant, not
// even when its parts are free again. It returns false for any other holder.
func (h *Holder) NeedsCluster(now Reading, cost Cost) bool {
	if !h.IsRegional() || len(cost) != len(h.states) {
		return false
	}
	now = h.observe(now)
	for i, n := range cost {
		l := &h.states[i]
		if l.expire(now, &h.rec); n > 0 && l.shortfall(n) > 0 && l.partsOpenAt(n) == math.MaxInt64 {
			return true
		}
	}
	return false
}

// partsAutonomy returns how long parts serve the current demand.
func (h *Holder) partsAutonomy(now Reading, l *limitState) time.Duration {
	p := l.parts
	if p.pool.Size() == 0 {
		return 0
	}
	left := now.until(p.end)
	if mean := h.partsDemand(now, l).Mean; mean > float64(p.pool.Size()) {
		left = min(left, time.Duration(float64(l.limit.Memory())*float64(p.pool.Free())/mean))
	}
	return left
}

// partsAdmitted reports the admissions from parts that were not reported yet.
func (r *recorder) partsAdmitted(p *heldParts) {
	if u := p.unreported; u.count > 0 {
		p.unreported = admissions{}
		r.partsEvent(p, trace.Event{Kind: trace.KindPartsAdmit, N: int64(u.n), Count: u.count,
			First: u.first, Last: u.last})
	}
}

// partsSpent reports n parts that were just spent, in an event of their own.
func (r *recorder) partsSpent(p *heldParts, n budget.Credits, e trace.Event) {
	e.Kind, e.N, e.Count, e.First, e.Last = trace.KindPartsAdmit, int64(n), 1, r.at, r.at
	r.partsEvent(p, e)
}

// partsEvent reports an event about p, after the admissions that precede it.
func (r *recorder) partsEvent(p *heldParts, e trace.Event) {
	if r.sink != nil {
		r.partsAdmitted(p)
		e.At, e.Session, e.Limit = r.at, uint64(r.session), p.ask.Limit
		r.sink(e)
	}
}
