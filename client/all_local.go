package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/lease"
)

// This file reserves the parts of AdmitAll that a Limiter decides, and spends or refunds them.

// reserve reserves the parts that need a Limiter, until one is rejected. An outage does not stop
// it: the remaining parts are then decided at once, and a known denial takes precedence.
func (j *joint) reserve(ctx context.Context) error {
	local := j.localParts(make([]*part, 0, MaxParts))
	if len(local) > 0 {
		j.extendDenials()
	}
	for _, p := range local {
		j.beginTicket(p)
		err := p.reserve(ctx, WaitForDecision)
		p.dropPlaceholder()
		if v := p.result.Verdict; (err != nil || v == TooManyKeys) && p.isInShadowMode() {
			undecided := Decision{Verdict: cmp.Or(v, Pending), Decider: p.owner.by}
			// TooManyKeys ignores cached blocks, because the client cannot open a session to refresh them.
			if block, blocked := p.owner.knownKeyBlock(p.key()); blocked && err != nil {
				undecided = block
			}
			p.result.Decision = undecided.withShadowMode(true)
		} else if err != nil {
			return err
		}
		if p.outlastsSilence() {
			if p.reservation != nil {
				p.reservation.refund(&p.result.Decision)
			}
			p.result.Decision, p.reservation = Decision{Verdict: Pending, Decider: p.owner.by}, nil
		}
		if p.rejects() && !p.failsClosed() {
			break
		}
	}
	return nil
}

// outlastsSilence reports whether the part was decided as in an outage, although it waits for
// credits and the cluster's silence may still be an election or a restart.
func (p *part) outlastsSilence() bool {
	v, s := p.result.Verdict, p.owner
	return (v == FailedOpen || v == Unavailable) && p.Request.Wait.waitsForCredits() &&
		s.untilOutage(s.clock.now(), s.maxInterruption) > 0 && !p.isInShadowMode()
}

// localParts appends the undecided parts that need a Limiter to dst. Those that are likely to
// reject the request come first, so that it leases and reserves nothing of the others. Those in
// shadow mode come last.
func (j *joint) localParts(dst []*part) []*part {
	for i := range j.parts {
		if p := &j.parts[i]; !p.isDecided() && p.path == nil {
			dst = append(dst, p)
		}
	}
	if len(dst) < 2 {
		return dst
	}
	for _, p := range dst {
		switch {
		case p.isInShadowMode():
			p.rank = 2
		case p.estimate().Allowed():
			p.rank = 1
		default:
			p.rank = 0
		}
	}
	slices.SortStableFunc(dst, func(a, b *part) int { return cmp.Compare(a.rank, b.rank) })
	return dst
}

// beginTicket gives p the ticket of its account.
func (j *joint) beginTicket(p *part) {
	for i := range j.parts {
		if q := &j.parts[i]; q.ticket != nil && q.owner == p.owner && q.key() == p.key() {
			p.ticket = q.ticket
			return
		}
	}
	p.ticket = p.owner.joint.reserved.Begin(p.key())
}

// await waits until p is reserved or finally rejected.
func (p *part) await(ctx context.Context) error {
	err := p.reserve(ctx, p.Request.Wait)
	if p.awaited = true; p.reservation != nil {
		p.ticket = p.owner.joint.reserved.Begin(p.key())
	}
	return err
}

// reserve asks the part's Limiter for a reservation.
func (p *part) reserve(ctx context.Context, wait WaitPolicy) (err error) {
	reserve := func(l *Limiter) (Decision, error) { return p.reserveOn(ctx, l, wait) }
	if p.Limiter != nil {
		p.result.Decision, err = reserve(p.Limiter)
		return err
	}
	if p.Key.hasAmount && p.Key.lookup() == nil {
		p.Key.releaseOtherAmounts(ctx)
	}
	p.result.Decision, err = p.Key.decide(reserve)
	return err
}

// reserveOn is Limiter.Admit with HoldReservation, except that the decision is not counted.
func (p *part) reserveOn(ctx context.Context, l *Limiter, wait WaitPolicy) (Decision, error) {
	for p.decidedBy = l; ctx.Err() == nil; {
		lay, cost := l.declared.Load(), p.Request.Cost
		var buf [budget.MaxLimits]budget.Credits
		if _, invalid := p.resolve(buf[:], lay); invalid != nil {
			return l.invalid(invalid), nil
		}
		if cost == nil {
			cost = p.defaultCost(lay)
		}
		r, c := &Reservation{limiter: l}, caller{uncounted: true}
		r.cost, r.noSlots = lay.Copy(r.buf[:0], cost), p.Request.Hold.isNothing()
		r.rejectsSlots = p.Request.Hold == rejectSlots
		if p.since != 0 {
			c.returning = p
			r.takeSlots(p.placeholder)
		}
		d, err := l.admitSlow(ctx, Request{Wait: wait, Hold: HoldReservation}, held{reservation: r},
			nil, &c)
		if c.waited {
			l.endWait(&c, d.Verdict, err)
		}
		if d.Allowed() {
			r.by, r.balance, p.reservation = d.Decider, d.balance, r
		} else {
			r.slot.Release()
		}
		// Otherwise the budget's metrics have become known, or have changed.
		if d.Verdict != Invalid || l.declared.Load() == lay {
			return d, err
		}
	}
	return l.canceled(ctx.Err())
}

// count counts the decisions of Limiters, if they have admitted or rejected the request.
func (j *joint) count(admitted bool) {
	for i := range j.parts {
		if p := &j.parts[i]; p.decidedBy != nil {
			p.decidedBy.mu.Lock()
			p.decidedBy.key.servedPart = true
			if !p.decidedBy.closed && (admitted || p.rejects()) {
				p.decidedBy.countLocked(p.result.Decision)
			}
			p.decidedBy.mu.Unlock()
		}
	}
}

// layout returns the layout of the part's budget, which is empty if the budget is not known.
func (p *part) layout() *layout {
	if p.Limiter != nil {
		return p.Limiter.declared.Load()
	}
	return p.Key.of.parent.terms.Load().layout
}

// resolve returns the part's cost in buf, or the error that Admit would find in it.
func (p *part) resolve(buf lease.Cost, lay *layout) (lease.Cost, error) {
	cost := buf[:len(lay.Limits())]
	switch r := p.Request; {
	case lay.Empty():
		return cost, nil
	case r.Hold == HoldReservation:
		return cost, lay.Resolve(cost, r.Cost)
	case r.Hold == HoldSlot:
		return cost, lay.resolve(cost, r, held{slot: &Slot{}})
	}
	return cost, lay.resolve(cost, p.Request, held{})
}

// defaultCost returns the cost that Request.N stands for. While the budget is not known, only the
// limits of FailOpenWithin look at it.
func (p *part) defaultCost(lay *layout) Cost {
	switch {
	case !lay.Empty():
		return lay.Named(p.Request.N)
	case len(p.owner.own) > 0:
		return Cost{p.owner.own[0].Metric: p.Request.N}
	}
	return Cost{"": p.Request.N}
}

// spend turns the reservations of an admitted request into what its parts hold.
func (j *joint) spend() {
	for i := range j.parts {
		p := &j.parts[i]
		switch {
		case p.reservation == nil && p.path == nil && p.result.Verdict == Shadowed:
			p.recordShadow(p.result.Decision, recorder.Outcome{Unmetered: true})
		case p.reservation == nil:
		case p.Request.Hold == HoldReservation:
			p.result.Reservation = p.reservation
		default:
			if slot := p.reservation.spend(p.Request.Hold); slot != nil {
				slot.by, slot.balance = p.result.Decider, p.result.balance
				p.result.Slot = slot
			}
		}
	}
	j.endTickets(false)
}

// spend settles a reservation as fully used. With HoldSlot it returns the slots, which stay in use.
func (r *Reservation) spend(hold Hold) (slot *Slot) {
	l := r.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if hold == HoldSlot {
		if slot, r.slot = r.slot, nil; slot == nil { // the budget is not known
			slot = l.newSlot()
		}
	}
	l.recordUsageLocked(r.holds, nil)
	_ = l.settleLocked(r, r.holds.reserved()) // after Close or the lifetime, all counts as used too
	return slot
}

// refund cancels all reservations.
func (j *joint) refund() {
	for i := range j.parts {
		if p := &j.parts[i]; p.reservation != nil {
			p.reservation.refund(&p.result.Decision)
		}
	}
	j.endTickets(true)
	for i := range j.parts {
		j.parts[i].reservation = nil
	}
}

// refund cancels a reservation whose decision is d, and updates the quota of d.
func (r *Reservation) refund(d *Decision) {
	r.limiter.mu.Lock()
	defer r.limiter.mu.Unlock()
	r.refundLocked(d)
}

func (r *Reservation) refundLocked(d *Decision) {
	if r.holds == nil { // a placeholder may be refunded twice
		return
	}
	l, cost, current := r.limiter, r.holds.reserved(), r.holds.layout == r.limiter.layout
	if d.Verdict == FailedOpen && current {
		l.refundOutsideLocked(cost, r.Cost())
	}
	if !r.holds.outside {
		l.holder.RefundPacing(&r.holds.taken)
	}
	if l.settleLocked(r, make(lease.Cost, len(cost))) == nil && d.Verdict == Allowed && current &&
		!isFree(cost) {
		*d = l.allowedLocked(l.clock.now(), cost)
	}
}

// refundOutsideLocked gives a cost that has failed open back to the limiter's share and to its own
// limits. named is the cost before it was resolved. Slots are released separately.
func (l *Limiter) refundOutsideLocked(cost lease.Cost, named Cost) {
	out, amount := l.outsideLocked(), l.metrics(cost)
	for i, n := range cost {
		if l.layout.Limits()[i].Kind != budget.KindSlots {
			out.shares[i].used = max(0, out.shares[i].used-n)
		}
	}
	if l.budgetUnknown {
		amount = Request{Cost: named}.amount
	}
	for i, limit := range l.own {
		out.own[i].used = max(0, out.own[i].used-amount(limit.Metric))
	}
}
