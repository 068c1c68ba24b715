package fsm

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// A hold is a reservation that an item makes. The item's check covers it, so the item is still
// granted whole or not at all. Its batch's serial deduplicates it (R8), so the table forgets it as
// soon as it is settled. A named hold is the exception: its retry may come from another session.

// holdOf returns the hold of a part of the current item, or nil.
func (d *decider) holdOf(part int) *direct.Hold {
	for i := range d.itemHolds {
		if h := &d.itemHolds[i]; h.Part == part {
			return h
		}
	}
	return nil
}

// openHolds charges the held draws of an item that has passed its check. If one fails, it cancels
// the others and returns the failure. Otherwise it returns how long all of them are valid (R5), or
// 0 if there are none.
func (d *decider) openHolds() (ttl time.Duration, failure Result) {
	for i := range d.itemHolds {
		h := &d.itemHolds[i]
		r, res := d.openHold(h)
		if r == nil {
			for _, opened := range d.itemHolds[:i] {
				d.s.cancelHold(opened.ID)
			}
			d.holds = d.holds[:len(d.holds)-i]
			return 0, res
		}
		if valid := r.Begin.Sub(d.t); i == 0 || valid < ttl {
			ttl = valid
		}
		d.holds = append(d.holds, batches.Hold{Item: d.item, ID: h.ID, Nonce: h.Nonce})
	}
	return ttl, Result{}
}

// refuseHold answers an item that has passed its check, but whose hold has failed. A denial means
// that the hold has recorded its tenant's demand again, or needs a longer lease than the item.
func (d *decider) refuseHold(failure Result) {
	switch failure.Code {
	case CodeDenied:
		i := slices.IndexFunc(d.draws,
			func(w draw) bool { return w.limit.Serial() == failure.Refusal.Limit })
		d.answer.Verdict, d.answer.Limit = direct.Denied, i
		d.answer.Duration, d.answer.Guess = failure.Denial.RetryAfter, true
		d.denials = append(d.denials, DeniedItem{d.item, failure.Refusal, d.draws[i].Key})
		d.finishAnswer()
	case CodeFull:
		d.refuse(direct.Full, failure.Detail)
	default:
		d.refuse(direct.Invalid, failure.Detail)
	}
}

// openHold makes the reservation of a hold, or returns why it cannot.
func (d *decider) openHold(h *direct.Hold) (*reservation, Result) {
	s := d.s
	if h.Part >= len(d.parts) || s.reservations.byID[ReservationID(h.ID)] != nil {
		return nil, Result{Code: CodeInvalid, Detail: "hold: must name a part, and have a new id"}
	}
	p, c := &d.parts[h.Part], d.reserveCommand(h)
	ss, at, refused := s.newSession(&c.Whom)
	if refused.Code != 0 {
		return nil, refused
	}
	ss.reserves = true
	for _, l := range at.states { // a hold that fails may have added an account, too
		l.InvalidateDirect()
	}
	at.lowerLimits()
	defer at.restoreLimits()
	named, draws := at.heldAsks(c, p.Cost, d.batch.TTL, h.Transit)
	asks := withNeed(named)
	if len(c.Cost) == 0 {
		return nil, Result{Code: CodeInvalid, Detail: "hold: must have a cost or slots"}
	}
	if refused, is := s.checkDebtCapacity(&at, named); is {
		return nil, refused
	}
	if refused, is := s.checkReservation(ss, &at, asks, nil); is {
		return nil, refused
	}
	r := &reservation{Asked: *c, Draws: draws, Held: true, Named: h.Named, Nonce: h.Nonce}
	s.openReservation(r, ss, &at, asks, named)
	return r, Result{}
}

// reserveCommand returns the command that a hold of an existing part stands for.
func (d *decider) reserveCommand(h *direct.Hold) *Reserve {
	p := &d.parts[h.Part]
	bs := &d.sessions[p.Session]
	bs.resolve(p)
	c := &Reserve{ID: ReservationID(h.ID), Cost: h.Cost, Lifetime: h.Lifetime,
		Whom: OpenSession{Budget: bs.Budget, Priority: bs.Priority, Client: bs.Client}}
	c.Whom.setAccount(bs.key, bs.labels)
	for i := range p.Cost {
		c.Whom.Amount = max(c.Whom.Amount, bs.amountOf(p, i))
	}
	return c
}

// repeatedHold returns the named hold of the current item whose ID is in the table, or nil.
func (d *decider) repeatedHold() *direct.Hold {
	for i := range d.itemHolds {
		h := &d.itemHolds[i]
		if h.Named && h.Part < len(d.parts) && d.s.reservations.byID[ReservationID(h.ID)] != nil {
			return h
		}
	}
	return nil
}

// answerRepeat answers an item that repeats a named hold, and reports whether it did. That precedes
// the check of the limits, which the first item may have exhausted.
func (d *decider) answerRepeat() bool {
	h := d.repeatedHold()
	if h == nil {
		return false
	}
	switch old := d.s.reservation(ReservationID(h.ID)); {
	case old == nil: // it was forgotten just now
		return false
	case old.Named && old.awaitsSettlement() && old.Due.Sub(d.t) <= expiredHoldMemory-namedHoldMemory:
		d.s.reservations.remove(old) // its ID is free again, as that of any closed hold
		return false
	case !old.Named || !old.Asked.same(d.reserveCommand(h), true):
		d.refuse(direct.Invalid, "id: is in use by a request with other arguments")
	default:
		for i := range d.itemHolds {
			d.takeOver(&d.itemHolds[i])
		}
		d.refuse(direct.Repeated, "")
	}
	return true
}

// takeOver has the reservation that a named hold repeats belong to the current item.
func (d *decider) takeOver(h *direct.Hold) {
	old := d.s.reservations.byID[ReservationID(h.ID)]
	if h.Named && h.Part < len(d.parts) && old != nil && old.Named &&
		old.Asked.same(d.reserveCommand(h), true) {
		r := *old
		r.Nonce = h.Nonce
		d.s.reservations.remove(old)
		d.s.reservations.add(&r)
	}
}

// heldAsks returns what a hold takes of each limit, and by which weights that is settled. The
// amounts are those that the item has checked. If c has no cost, it gets that of the slots.
func (sc *scope) heldAsks(
	c *Reserve, cost []budget.Credits, ttl, transit time.Duration,
) (asks []lease.Ask, draws [][]budget.Weight) {
	named := c.Cost
	for i, l := range sc.limits {
		a := lease.Ask{Limit: i, Need: cost[i], Want: cost[i], TTL: max(ttl, l.Transit(transit))}
		by := sc.levels.Draws(i, l.Metric)
		switch {
		case l.Concurrent() && cost[i] > 0:
			by = nil // without weights, every settlement returns the lease
			if len(c.Cost) == 0 {
				c.Cost = []Cost{{Name: l.Metric, N: cost[i]}}
			}
		case l.Concurrent() || len(named) == 0:
			continue
		case cost[i] == 0 && (drawn(named, by) > 0 || !namesZero(named, by)):
			continue // the client has waived the limit, or the cost does not name it
		case l.Refills(): // it takes a refund only while the lease lasts
			a.TTL = max(ttl, c.Lifetime)
		}
		asks, draws = append(asks, a), append(draws, by)
	}
	return asks, draws
}

// hold returns the hold with an ID if it is open or awaits its settlement, and otherwise nil.
func (s *State) hold(id direct.ID) *reservation {
	if r := s.reservation(ReservationID(id)); r != nil && r.Held {
		return r
	}
	return nil
}

// UseOfHold returns the budget and the labels of an unsettled hold, or false if there is none.
func (s *State) UseOfHold(id direct.ID) (SessionUse, bool) {
	r := s.reservations.byID[ReservationID(id)]
	if r == nil || !r.Held {
		return SessionUse{}, false
	}
	var ss session
	ss.setKey(r.Asked.Whom.Key, r.Asked.Whom.Labels)
	return SessionUse{Budget: r.Asked.Whom.Budget, Labels: ss.labels()}, true
}

// cancelHold cancels a hold and forgets it, so that a retry under its ID is decided anew.
func (s *State) cancelHold(id direct.ID) {
	if r := s.hold(id); r != nil {
		s.cancelReservation(r)
		if closed := s.reservations.byID[r.ID]; closed != nil {
			s.reservations.remove(closed)
		}
	}
}

// cancelUnusedHolds cancels the holds of grants that the client has given up, unless a retry has
// taken them over.
func (s *State) cancelUnusedHolds(id lease.SessionID, unused []direct.ItemID) {
	for _, u := range unused {
		stored, _ := s.batches.Find(id, u.Serial)
		for _, h := range stored.HoldsOf(u.Item) {
			if r := s.hold(h.ID); r != nil && r.Nonce == h.Nonce {
				s.cancelHold(h.ID)
			}
		}
	}
}

// renewHold is the heartbeat of a hold's slots (SlotLease!Hold). It returns how long all of them
// last from now, or 0 if one is lost. A lost slot is never taken again.
func (s *State) renewHold(id direct.ID) (ttl time.Duration) {
	old := s.hold(id)
	if old == nil || old.State != ReservationOpen {
		return 0
	}
	ss := old.session()
	at, fits := s.scopeOf(ss)
	if !fits { // as a session's slots do, they outlast an edit of the key template
		ss.setKey("", s.labelsOfSlots(ss))
		at, fits = s.scopeOf(ss)
	}
	if !fits || at.hierarchy == nil {
		return 0
	}
	var asks []lease.Ask
	var places []int // of the renewed leases in old.Leases
	for place, held := range old.Leases {
		if held.Until == 0 {
			continue
		}
		a, valid := s.renewalOf(ss, &at, held)
		if !valid {
			return 0
		}
		asks, places = append(asks, a), append(places, place)
	}
	if _, rejected := s.prepareAccounts(ss, &at, asks); rejected || len(asks) == 0 {
		return 0
	}
	if slices.ContainsFunc(asks, func(a lease.Ask) bool { return a.Need > 0 }) {
		if _, denied := s.denyReservation(ss, &at, asks); denied {
			return 0
		}
	}
	s.recordDemand(ss, &at, asks)
	r := *old
	r.Asked.Whom.setAccount(ss.Key, ss.Labels)
	r.Leases, r.Asked.Seq = slices.Clone(old.Leases), old.Asked.Seq+1
	for i, g := range s.grant(ss, &at, &lease.Request{Seq: r.Asked.Seq + 1, Asks: asks}) {
		renewed := slices.IndexFunc(ss.Leases, func(ls ledger.Lease) bool { return ls.ID == g.Lease })
		r.Leases[places[i]], r.Due = ss.Leases[renewed], max(r.Due, s.t.Add(g.TTL))
		if i == 0 || g.TTL < ttl {
			ttl = g.TTL
		}
	}
	s.reservations.remove(old)
	s.reservations.add(&r)
	s.ledger.KeepForSettlement(r.Leases, r.Due)
	return ttl
}

// renewalOf returns the ask that renews a lease of slots, or false if that has ended. If an edit
// has given the hold another account, the ask is for as many slots of that one.
func (s *State) renewalOf(ss *session, at *scope, held ledger.Lease) (lease.Ask, bool) {
	granter := s.ledger.Limit(held.Limit)
	if granter == nil || !s.ledger.Returnable(held) {
		return lease.Ask{}, false
	}
	var moved lease.Ask
	for i, l := range at.states {
		if l.Spec().Concurrent() && l.Spec().Metric == granter.Spec().Metric {
			a, renewing := s.leaseToRenew(ss, l, lease.Ask{Limit: i, Lease: held.ID, Keep: held.Amount})
			if renewing != nil {
				return a, true
			} else if moved.Need == 0 {
				moved = lease.Ask{Limit: i, Need: a.Need, Want: a.Want}
			}
		}
	}
	return moved, moved.Need > 0
}
