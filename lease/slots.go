package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// Slots are credits that an admission does not spend, but uses until it releases them. A limit of
// slots has one lease, which the holder keeps by heartbeats (SlotLease!SendBeat): requests that
// replace it by a new lease, of the slots that are in use or wanted, and of more if callers need
// them.
//
// Slots that are in use when their lease is over are lost. Others may have them from then on,
// though nobody can stop the work.

// heartbeatsPerLife is the number of heartbeats that a life has room for. The first is sent when
// that part of the life has passed, so that slots outlive a heartbeat that is lost.
const heartbeatsPerLife = 3

// Use is the number of slots of a limit that one admission uses.
type Use struct {
	Limit budget.Limit
	N     budget.Credits
	// parent is limitState.parent, which tells equal limits of a budget and its ancestors apart.
	parent string
}

// Uses returns the slots in a cost, which are in use from its admission until Release. It returns
// nil if there are none.
func (h *Holder) Uses(cost Cost) (uses []Use) {
	for i, n := range cost {
		if n > 0 && h.states[i].concurrent {
			uses = append(uses, Use{h.limits[i], n, h.states[i].parent})
		}
	}
	return uses
}

// Losses returns a number that changes whenever slots are lost. All slots that are in use at that
// time are lost, even those of other limits, since an admission holds its slots together or not at
// all.
func (h *Holder) Losses() uint64 { return h.rec.losses }

// Release ends the use of slots that were admitted when Losses returned losses. It does nothing if
// slots were lost since then.
func (h *Holder) Release(now Reading, losses uint64, uses []Use) {
	h.observe(now)
	if losses != h.rec.losses {
		return
	}
	for _, u := range uses {
		if i := h.IndexOf(u); i >= 0 {
			h.states[i].release(u.N, &h.rec)
		}
	}
}

// IndexOf returns the index in Limits of the limit that a use is of, or of the one that has
// replaced it. It returns -1 if there is neither.
func (h *Holder) IndexOf(u Use) int {
	for i := range h.states {
		if l := &h.states[i]; l.parent == u.parent && l.limit.Same(u.Limit) {
			return i
		}
	}
	return onlySlotLimit(h.states, u.parent, u.Limit.Metric)
}

// onlySlotLimit returns the index of the concurrency limit of a metric, or -1 unless there is
// exactly one.
func onlySlotLimit(states []limitState, parent, metric string) int {
	only := -1
	for i := range states {
		if l := &states[i]; l.concurrent && l.parent == parent && l.limit.Metric == metric {
			if only >= 0 {
				return -1
			}
			only = i
		}
	}
	return only
}

// inheritSlots moves the leases of each replaced concurrency limit to the one that replaces it.
// They keep their ends, and the next heartbeat renews them under the new limit.
func (h *Holder) inheritSlots(old []limitState) {
	for j := range old {
		from := &old[j]
		if len(from.leases) == 0 || onlySlotLimit(old, from.parent, from.limit.Metric) != j {
			continue
		}
		if i := onlySlotLimit(h.states, from.parent, from.limit.Metric); i >= 0 {
			h.states[i].takeLeases(from)
		}
	}
}

// SlotsExpireIn returns for how long the slots in use are safe if no heartbeat is answered until
// then. It returns false if none are in use.
func (h *Holder) SlotsExpireIn(now Reading) (in time.Duration, inUse bool) {
	now = h.observe(now)
	for i := range h.states {
		for j := range h.states[i].leases {
			if d := &h.states[i].leases[j]; d.inUse > 0 && (!inUse || d.remaining(now) < in) {
				in, inUse = d.remaining(now), true
			}
		}
	}
	return in, inUse
}

// expireSlots ends the leases of slots that are over, so that no later call finds their slots in
// use. After a loss it releases the slots of all limits.
func (h *Holder) expireSlots(now Reading) {
	for i := range h.states {
		if l := &h.states[i]; l.concurrent {
			l.expire(now, &h.rec)
		}
	}
	if h.lossesSeen == h.rec.losses {
		return
	}
	h.lossesSeen = h.rec.losses
	for i := range h.states {
		h.states[i].release(budget.MaxAmount, &h.rec)
	}
}

// release ends the use of n slots, or of all that are in use if these are fewer. They can be
// admitted again.
func (l *limitState) release(n budget.Credits, rec *recorder) {
	for j := range l.leases {
		d := &l.leases[j]
		freed := min(n, d.inUse)
		if freed == 0 {
			continue
		}
		n -= freed
		d.inUse -= freed
		rec.released(d, freed)
		if d.unrenewable {
			rec.gaveUp(d, int64(freed), 0) // nothing more is admitted on this lease
			continue
		}
		d.left += freed
		l.live += freed
	}
	l.endSpent(rec)
}

// heartbeatLease returns the lease of slots that heartbeats keep, or nil if there is none.
func (l *limitState) heartbeatLease() *heldLease {
	if !l.concurrent {
		return nil
	}
	for j := range l.leases {
		if d := &l.leases[j]; !d.unrenewable && !d.returned {
			return d
		}
	}
	return nil
}

// keepSlots turns an ask for slots into a heartbeat, which keeps all that the limit has. A
// heartbeat is never denied for what it only wants, so it needs a slot. Without a lease, an ask for
// non-blocking callers has no need, so that it can wait in the leader's queue.
func (h *Holder) keepSlots(l *limitState, a *Ask) {
	if d := l.heartbeatLease(); d != nil {
		a.Lease, a.Keep, a.Need = d.heldAs, d.left+d.inUse, max(1, a.Need)
	} else if !h.missedWaits && a.Need == 1 {
		a.Need = 0
	}
}

// planSlots plans the heartbeats that are due and the return of surplus slots, and reports whether
// there are any. They have a request of their own, since one that also needs something may be
// denied.
func (h *Holder) planSlots(now Reading) bool {
	if !h.concurrent {
		return false
	}
	for i := range h.states {
		l := &h.states[i]
		for j := 0; l.concurrent && j < len(l.leases); j++ {
			d := &l.leases[j]
			if d.unrenewable || d.returned {
				continue
			}
			surplus := min(d.left, h.surplus(now, i, l.live))
			if l.isOnlyUser(now) && d.remaining(now) > d.heartbeatLead() {
				continue
			}
			switch keep := d.inUse + d.left - surplus; {
			case keep == 0:
				h.plan.giveBack(giveBack{limit: i, lease: j, n: d.left})
			case d == l.heartbeatLease() && (surplus > 0 || d.remaining(now) <= d.heartbeatLead()):
				h.plan.asks = append(h.plan.asks, Ask{Limit: i, Lease: d.heldAs, Keep: keep})
			}
		}
	}
	return len(h.plan.asks)+len(h.plan.returns) > 0
}

// isOnlyUser reports whether a busy limit has its account to itself. Its surplus slots can then
// wait for the next heartbeat, or for the leader's recall.
func (l *limitState) isOnlyUser(now Reading) bool {
	return l.balance.known && !l.balance.inferred && l.holders() == 1 && !l.wanted && !l.strict &&
		!l.limit.Blocked && l.busy(now)
}

// heartbeatLead returns how long before the end of its life the lease's heartbeat is sent.
func (d *heldLease) heartbeatLead() time.Duration { return d.life - d.life/heartbeatsPerLife }

// giveUpUnkept gives up the slots that the heartbeats of the request do not keep. It is about to be
// sent, and its effect frees them.
func (h *Holder) giveUpUnkept() {
	for _, a := range h.request.asks {
		if a.Keep == 0 {
			continue
		}
		l := &h.states[a.Limit]
		if d := l.heartbeatLease(); d.left+d.inUse > a.Keep {
			n := d.left + d.inUse - a.Keep
			d.left -= n
			l.live -= n
			l.returned(n)
			h.rec.gaveUp(d, int64(n), 0)
		}
	}
}

// renewSlots adds d, which the coordinator granted in place of the lease that it knows as from. The
// slots that are in use move to d, and the old lease ends. If the answer came so late that d is
// over, the old lease goes on for the rest of its own life, and the coordinator knows it as d.
func (l *limitState) renewSlots(now Reading, d heldLease, from ID, rec *recorder) {
	d.heldAs = d.id
	over := !now.before(d.end)
	if over {
		rec.expired(&d)
	}
	for j := range l.leases {
		old := &l.leases[j]
		if old.heldAs != from {
			continue
		}
		if over {
			old.heldAs = d.id
			continue
		}
		d.inUse = min(old.inUse, d.left)
		d.left -= d.inUse
		rec.admitted(old)
		l.live += old.inUse // so that these slots end with the old lease, and are not lost with it
		old.left, old.inUse = old.left+old.inUse, 0
	}
	if over {
		return
	}
	if from > 0 {
		l.endIf(rec, func(o *heldLease) bool { return o.heldAs == from })
	}
	if len(l.leases) == MaxLeasesPerLimit {
		first := l.leases[0].id // an unrenewable one, since there is one other lease at most
		l.endIf(rec, func(o *heldLease) bool { return o.id == first })
	}
	l.leases = append(l.leases, d)
	l.live += d.left
}

// heartbeatDenied acts on a denial of the request's heartbeat for a limit: the coordinator no
// longer knows the lease, and has no room for its slots. Those in use stay until the lease's life
// is over.
func (h *Holder) heartbeatDenied(limit int) {
	ask, asked := h.request.askOf(limit)
	l := &h.states[limit]
	d := l.heartbeatLease()
	if !asked || ask.Keep == 0 || ask.Need > 0 || d == nil {
		return
	}
	d.unrenewable = true
	if d.left > 0 {
		h.rec.gaveUp(d, int64(d.left), 0)
		l.live -= d.left
		d.left = 0
	}
	l.endSpent(&h.rec)
}

// idleSlots returns how many released slots a busy limit keeps for its next callers. Others must
// always find a free slot without waiting for a recall.
func (l *limitState) idleSlots(now Reading) budget.Credits {
	if !l.concurrent || l.strict || !l.busy(now) {
		return 0
	}
	if l.holders() == 1 {
		return max(0, l.unleased(now)+l.live-(l.bound()+spareShares-1)/spareShares)
	}
	if n := l.maxSpare(now); n >= 2*l.policy.demand.mean() {
		return n
	}
	return 0
}
