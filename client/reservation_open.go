package client

import (
	"time"

	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

const (
	// maxSpare bounds the holdings that a limiter keeps for reservations to come, and spareFor is for
	// how long it keeps them after the last caller.
	maxSpare = 64
	spareFor = time.Second
)

// holding is what a limiter knows of a reservation until that is settled. From then on another
// reservation may have it, so that the collector has little to do.
type holding struct {
	of      *Reservation
	layout  *layout // that the cost was admitted under
	taken   lease.Reservation
	outside bool             // it was admitted outside the bound
	waived  bool             // it is charged to no shadow limit
	overdue bool             // it expired unsettled, so it counts as used
	shadow  recorder.Outcome // zero unless the shadow report still needs the usage
	overAt  int64            // Mono
	place   link[holding]
	next    *holding // if it is spare
}

// reservations are those of a limiter that are open and not overdue, oldest first.
type reservations struct {
	list[holding]
	spare        *holding // holdings of nobody, linked by next
	spares, open int32    // ints would make each key larger
}

// next returns the holding that add gives to a reservation.
func (q *reservations) next() *holding {
	if q.spare == nil {
		q.spare, q.spares = new(holding), 1
	}
	return q.spare
}

// add gives r its holding, and puts that at the end.
func (q *reservations) add(r *Reservation) {
	h := q.next()
	q.spare, q.spares = h.next, q.spares-1
	h.of, r.holds = r, h
	q.push(h, &h.place)
	q.open++
}

// remove takes h out, wherever it stands.
func (q *reservations) remove(h *holding) {
	q.list.remove(&h.place)
	q.open--
}

// free takes its holding from a reservation that is settled. It is not in the list any more.
func (q *reservations) free(r *Reservation) {
	h := r.holds
	r.holds, h.of = nil, nil
	if q.spares < maxSpare {
		h.next, q.spare = q.spare, h
		q.spares++
	}
}

// holdLocked assigns an admitted cost to the request's slot or reservation, if it has one.
func (l *Limiter) holdLocked(now lease.Reading, dst held, cost lease.Cost, why Verdict) {
	r := dst.reservation
	if r == nil {
		l.holdSlotLocked(now, dst.slot, cost, why)
		return
	}
	h := l.reservations.next()
	h.layout, h.outside, h.overdue = l.layout, why != Allowed, false
	h.shadow, h.waived = recorder.Outcome{}, false
	h.overAt = now.Mono + int64(l.reservationLifetime)
	if why == Allowed && isFree(cost) {
		l.holder.Reserve(now, cost, &h.taken) // which may be settled with debt
	}
	if l.layout.HasSlots() && r.slot == nil { // it may have taken those of a placeholder
		r.slot = l.newSlot()
		l.holdSlotLocked(now, r.slot, cost, why)
	}
	l.reservations.add(r)
	// A lifetime of at least maxTickInterval ends after the next tick, which schedules the expiry.
	if l.reservations.open == 1 && l.reservationLifetime < maxTickInterval {
		l.client.scheduler.schedule(l.reservationLifetime, l)
	}
}

// settleLocked corrects what a reservation has taken to what was used.
func (l *Limiter) settleLocked(r *Reservation, used lease.Cost) error {
	h := r.holds
	if h.waived {
		h.layout.DropShadow(used)
	}
	if !h.overdue {
		l.endReservationLocked(h)
	} else if !h.outside {
		for i, n := range h.reserved() {
			used[i] = max(0, used[i]-n) // of which the rest counted as used before
		}
	}
	overdue := h.overdue
	if l.closed {
		l.reservations.free(r)
		return rpc.Named("budget", l.budget, ErrClosed)
	}
	now := l.clock.now()
	if !h.outside {
		l.holder.Settle(now, &h.taken, used)
	}
	l.reservations.free(r)
	l.serveLocked()
	if r.slot != nil || l.holder.Owed() != nil {
		l.wakeLocked()
	} else {
		// The refund is returned after a short delay, so the caller's next reservation can use it.
		l.tickSoonLocked(busyTickInterval)
	}
	if overdue {
		return rpc.Named("budget", l.budget, ErrExpired)
	}
	return nil
}

// endOverdueLocked has the reservations count as used that nobody has settled in their lifetime,
// and returns how many these are.
func (l *Limiter) endOverdueLocked(now lease.Reading) (overdue int) {
	for h := l.reservations.first(); h != nil && now.Mono >= h.overAt; h = l.reservations.first() {
		if h.of.placeholder { // its timer does not follow a clock given to WithClock
			h.of.refundLocked(&Decision{})
			continue
		}
		l.recordUsageLocked(h, nil)
		l.endReservationLocked(h)
		if !h.outside {
			l.holder.Settle(now, &h.taken, h.reserved())
		}
		h.overdue = true
		overdue++
	}
	if l.idleTimeLocked(now) >= spareFor {
		l.reservations.spare, l.reservations.spares = nil, 0
	}
	return overdue
}

// endReservationLocked forgets a reservation, and frees its slots.
func (l *Limiter) endReservationLocked(h *holding) {
	l.reservations.remove(h)
	if h.of.slot != nil && !h.of.keepsSlots {
		l.releaseSlotLocked(h.of.slot)
	}
}

// stopKeepingSlotsLocked undoes KeepSlots, and frees the slots if the lifetime has ended.
func (r *Reservation) stopKeepingSlotsLocked() {
	if l := r.limiter; r.keepsSlots && r.holds.overdue && l.releaseSlotLocked(r.slot) {
		l.serveLocked()
		l.wakeLocked()
	}
	r.keepsSlots = false
}

// reserved returns what the reservation was admitted for, in the order of its limits.
func (h *holding) reserved() lease.Cost {
	cost := make(lease.Cost, len(h.layout.Limits()))
	h.layout.ResolveUsage(cost, h.of.cost, nil) //nolint:errcheck // it was admitted, so it fits
	if h.waived {
		h.layout.DropShadow(cost)
	}
	return cost
}

// warnOverdue logs that reservations were never settled.
func (l *Limiter) warnOverdue(overdue int) {
	if overdue > 0 {
		l.log.Warn("reservations expired and were counted as fully used",
			keyReservations, overdue, keyLifetime, l.reservationLifetime)
	}
}
