package client

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// openReservations has the reservations of a limiter that are neither settled nor expired.
type openReservations struct {
	count atomic.Int32

	mu     sync.Mutex
	oldest list[Reservation]
	timer  *time.Timer // calls expire; nil before the first reservation
	armed  bool
}

// reservationState is how far a reservation has got.
type reservationState uint8

const (
	settled reservationState = iota
	unsettled
	expired // it counts as used, and Settle can only add an overrun
)

// newReservation returns the reservation of a part that is admitted with the decision d. enforced
// is what enforcement of all limits would have decided.
func (p *part) newReservation(d, enforced Decision) *Reservation {
	r := p.grant.reservation
	if r == nil {
		r = new(Reservation)
	}
	r.of, r.layout, r.by, r.balance = p.handle, p.layout, d.Decider, d.balance
	r.cost, r.hold = p.layout.Copy(r.buf[:0], p.Cost), p.grant.hold
	r.failedOpen, r.waived = p.grant.failedOpen, p.would.Verdict != 0
	r.charged = p.decision.Verdict == Allowed
	if p.hasShadow() && enforced.Verdict != Invalid {
		r.shadow = p.shadowOutcome(p.layout, enforced, r.failedOpen)
	}
	if p.layout.HasSlots() {
		r.slot = p.newSlot(d)
	}
	t := &p.reservations
	t.count.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	r.state, r.expiresAt = unsettled, p.clock.now().Mono+int64(p.reservationLifetime)
	if p.named != nil && p.named.KeepOpen {
		r.keptUntil = p.clock.now().Mono + int64(direct.MaxLifetime)
	}
	t.oldest.push(r, &r.place)
	if t.timer == nil {
		t.timer, t.armed = time.AfterFunc(p.reservationLifetime, func() { t.expire(false) }), true
	} else if !t.armed {
		t.armed = true
		t.timer.Reset(p.reservationLifetime)
	}
	return r
}

// end settles a reservation, and returns its state before. An expired one that is only canceled
// can still be settled.
func (t *openReservations) end(r *Reservation, cancel bool) reservationState {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := r.state
	if before == unsettled {
		t.oldest.remove(&r.place)
		t.count.Add(-1)
	}
	if before == unsettled || !cancel {
		r.state = settled
	}
	return before
}

func (t *openReservations) isSettled(r *Reservation) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.state == settled
}

// expire counts the unsettled reservations as used: those past their lifetime, or all.
func (t *openReservations) expire(all bool) {
	var overdue []*Reservation
	t.mu.Lock()
	t.armed = false
	for r := t.oldest.first(); r != nil; r = t.oldest.first() {
		if left := time.Duration(r.expiresAt - r.of.clock.now().Mono); left > 0 && !all {
			t.armed = true
			t.timer.Reset(left)
			break
		}
		t.oldest.remove(&r.place)
		if now := r.of.clock.now().Mono; now < r.keptUntil && !all {
			r.expiresAt = now + int64(r.of.reservationLifetime)
			t.oldest.push(r, &r.place)
			continue
		}
		t.count.Add(-1)
		r.state, overdue = expired, append(overdue, r)
	}
	if all && t.timer != nil {
		t.timer.Stop()
	}
	t.mu.Unlock()
	for _, r := range overdue {
		r.report(nil)
		// After Close, the work may go on with its slots, and others may settle a named hold.
		outlivesLimiter := r.slot != nil || r.hold != nil && r.hold.nonce != 0
		if !r.keepsSlots.Load() && (!all || !outlivesLimiter) {
			r.Internal().Abandon()
			r.release(nil, false)
		}
	}
	if len(overdue) > 0 && !all {
		of := overdue[0].of
		of.log.Warn("reservations expired and were counted as fully used",
			keyReservations, len(overdue), keyLifetime, of.reservationLifetime)
	}
}

// resolve returns what the reservation draws on each limit if actual is its usage, which is valid.
func (r *Reservation) resolve(buf *[budget.MaxLimits]budget.Credits, actual Cost) lease.Cost {
	cost := buf[:len(r.layout.Limits())]
	_ = r.layout.ResolveUsage(cost, r.cost, actual)
	if r.waived {
		r.layout.DropShadow(cost)
	}
	return cost
}

// usage returns the usage with all of its names.
func (r *Reservation) usage(actual Cost) Cost {
	used := r.Cost()
	maps.Copy(used, actual)
	return used
}

// report passes the usage to the shadow report, and to the cluster if no grant has covered it.
func (r *Reservation) report(actual Cost) {
	h := r.of
	if r.failedOpen {
		h.outside.addUsage(h, 0, r.usage(actual))
	}
	if r.shadow != (recorder.Outcome{}) {
		used := make(lease.Cost, len(r.layout.Limits()))
		_ = r.layout.ResolveUsage(used, r.cost, actual)
		age := h.reservationLifetime - time.Duration(r.expiresAt-h.clock.now().Mono)
		h.recordShadow(r.layout, h.id, used, r.shadow, age)
	}
}

// release corrects the reservation's charge to its usage, or to nothing, and frees its slots.
func (r *Reservation) release(actual Cost, cancel bool) {
	var reservedBuf, usedBuf [budget.MaxLimits]budget.Credits
	reserved, used := r.resolve(&reservedBuf, nil), lease.Cost(usedBuf[:len(r.layout.Limits())])
	if !cancel {
		used = r.resolve(&usedBuf, actual)
	}
	switch {
	case r.hold != nil:
		if excess(used, reserved) != nil {
			r.of.lookup().drain()
		}
		r.hold.settle(actual, cancel)
		r.of.correctSpent(r.layout, reserved, used)
	case r.cache != nil:
		if !r.cache.settle(r, reserved, used) {
			r.of.postRecord(r.Cost(), r.usage(actual), 0, 0)
		}
		r.of.waiters.wakeHead(r.of.id, false)
	case r.charged:
		r.chargeOverrun(actual, reserved, used)
	}
	r.slot.Release()
}

// chargeOverrun charges the usage beyond a reservation whose own credits count as used.
func (r *Reservation) chargeOverrun(actual Cost, reserved, used lease.Cost) {
	if overrun := excess(used, reserved); !isFree(overrun) && !r.of.lookup().spend(r.layout, overrun) {
		r.of.postRecord(r.Cost(), r.usage(actual), 0, 0)
	}
}

// excess returns by how much each entry of used exceeds that of reserved, or nil if none does.
func excess(used, reserved lease.Cost) (overrun lease.Cost) {
	for i, n := range used {
		if n > reserved[i] {
			if overrun == nil {
				overrun = make(lease.Cost, len(used))
			}
			overrun[i] = n - reserved[i]
		}
	}
	return overrun
}

// absorbsLocked reports whether the cache takes an overrun. Otherwise it returns its credits, so
// that the debt in the cluster comes before the account's next admission. A region keeps its debt,
// which it may have to repay during a partition.
func (l *leaseCache) absorbsLocked(now lease.Reading, lay *layout, overrun lease.Cost) bool {
	if !l.closed && lay == l.layout && (l.holder.IsRegional() || l.holder.Covers(now, overrun)) {
		return true
	}
	l.holder.Drain(now)
	l.wakeLocked()
	return false
}

// drain returns the cache's credits, so that an overrun in the cluster comes before the account's
// next admission. l may be nil.
func (l *leaseCache) drain() {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.holder.Drain(l.clock.now())
		l.wakeLocked()
	}
}

// spend pays for usage that was not admitted, and reports whether it could. l may be nil.
func (l *leaseCache) spend(lay *layout, cost lease.Cost) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.now()
	if cost = slices.Clone(cost); !l.absorbsLocked(now, lay, cost) {
		return false
	}
	l.usage.last = now.Mono
	l.holder.Record(now, cost)
	l.wakeLocked()
	return true
}

// settle corrects what a reservation has taken to what was used. It reports false if that leaves an
// overrun to the cluster.
func (l *leaseCache) settle(r *Reservation, reserved, used lease.Cost) (covered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, overrun := l.clock.now(), excess(used, reserved)
	// A record would also charge the waived limits, whose usage the shadow report has.
	keepsDebt := r.waived && !l.closed && r.layout == l.layout
	if covered = overrun == nil || keepsDebt || l.absorbsLocked(now, r.layout, overrun); !covered {
		addCost(used, overrun, -1)
	}
	if l.usage.reservations--; l.closed {
		return covered
	}
	l.holder.Settle(now, &r.taken, used)
	if overrun != nil {
		l.wakeLocked()
	} else {
		// The refund is returned after a short delay, so the caller's next reservation can use it.
		l.tickSoonLocked(busyTickInterval)
	}
	return covered
}

// refund gives back what a part has taken of the cache, because another part has rejected its
// request. It returns the part's decision with the quota after that.
func (l *leaseCache) refund(p *part) Decision {
	l.mu.Lock()
	l.holder.RefundPacing(&p.grant.reservation.taken)
	l.mu.Unlock()
	l.settle(p.grant.reservation, p.cost, make(lease.Cost, len(p.cost)))
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.layout != l.layout || l.closed {
		return p.decision
	}
	return l.allowedLocked(l.clock.now(), p.cost)
}

// countOf returns the number of open reservations of an account.
func (t *openReservations) countOf(h handle) (n int) {
	if h.keys == nil || t.count.Load() == 0 {
		return int(t.count.Load())
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for r := t.oldest.first(); r != nil; r = r.place.after() {
		if r.of == h {
			n++
		}
	}
	return n
}
