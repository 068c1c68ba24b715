package client

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/wire"
)

// renewalsPerLife is the number of renewals that the life of a slot has room for. The first is sent
// when that part of the life has passed, so that the slot outlives a renewal that is lost.
const renewalsPerLife = 3

// hold is what the cluster keeps open of a direct decision: a refundable charge, slots, or both.
type hold struct {
	of     handle
	id     direct.ID
	layout *layout
	cost   lease.Cost
	slot   *Slot  // nil if it has none
	nonce  uint64 // 0 unless it is named, so that other processes can settle it

	mu        sync.Mutex
	ended     bool
	abandoned bool // see abandon
	renewing  bool
	// renewAt and end are when the slots are due for renewal, and when their life is over (R6).
	renewAt int64
	end     lease.Reading
	timer   *time.Timer // calls check
}

// heldSlots has the holds of a limiter that have slots in use. The limits bound their number.
type heldSlots struct {
	mu    sync.Mutex
	holds map[*hold]struct{}
}

// minHeldFillTime is the shortest fill time of a token bucket on which a reservation is a named
// hold. An open hold keeps its credits from being refilled, which throttles work that takes longer.
const minHeldFillTime = time.Minute

func fillsQuickly(l budget.Limit) bool {
	return l.Refills() && l.RefillTime(l.Bound()) < minHeldFillTime
}

// needsHold reports whether the part's item may have a hold.
func (p *part) needsHold() bool { return !p.Hold.isNothing() || p.named != nil }

// newHold returns the hold of a cost that was just granted, and starts to renew its slots.
func (h handle) newHold(of *direct.Hold, lay *layout, cost lease.Cost, res *pipeline.Result) *hold {
	held := &hold{of: h, id: of.ID, nonce: of.Nonce, layout: lay, cost: slices.Clone(cost)}
	period := lay.slotPeriod(cost)
	if period == 0 {
		return held
	}
	held.slot = &Slot{of: h, hold: held, lost: make(chan struct{})}
	held.renewed(res.Sent, res.Life(period))
	return held
}

// track adds the hold's slots to those in use, or removes them if sign is -1.
func (h *hold) track(sign int64) {
	t := &h.of.heldSlots
	t.mu.Lock()
	if delete(t.holds, h); sign > 0 {
		if t.holds == nil {
			t.holds = map[*hold]struct{}{}
		}
		t.holds[h] = struct{}{}
	}
	t.mu.Unlock()
	for i, n := range h.cost {
		if limit := h.layout.Limits()[i]; n > 0 && limit.Concurrent() {
			if r := h.of.record.limit(limit); r != nil {
				r.inUse.Add(sign * int64(n))
			}
		}
	}
}

func (t *heldSlots) all() []*hold {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.holds))
}

// renewed gives the slots a life from the send of the attempt that was answered (R7). A slot whose
// earlier life is over stays lost. If the cluster no longer has the slots, that life runs out.
func (h *hold) renewed(sent lease.Reading, life time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.timer != nil {
		h.checkLocked()
	}
	if h.timer != nil && (life <= 0 || h.slot.isLost) || h.ended {
		return
	}
	h.renewing, h.renewAt = false, sent.Mono+int64(life/renewalsPerLife)
	h.end = lease.Reading{Mono: sent.Mono + int64(life), Wall: sent.Wall + int64(life)}
	if h.timer == nil {
		h.timer = time.AfterFunc(life, func() { h.check() })
		h.track(1)
	}
	h.checkLocked()
}

// check loses or renews the slots if that is due, and reports whether they are lost.
func (h *hold) check() (lost bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.checkLocked()
	return h.slot.isLost
}

func (h *hold) checkLocked() {
	if h.ended || h.slot.isLost {
		return
	}
	now := h.of.clock.now()
	left := time.Duration(min(h.end.Mono-now.Mono, h.end.Wall-now.Wall))
	switch {
	case left <= 0 || h.of.isClosed.Load():
		h.slot.lose()
		h.timer.Stop()
		h.track(-1)
		return
	case h.renewing:
	case now.Mono >= h.renewAt:
		h.renewing = true
		// A closed batcher reports at once, so the update is posted without the lock.
		go h.of.post(pipeline.Update{Renewal: &pipeline.Renewal{ID: h.id, Renewed: h.renewed,
			Timeout: h.layout.slotPeriod(h.cost) / slotTries}})
	default:
		left = min(left, time.Duration(h.renewAt-now.Mono))
	}
	h.timer.Reset(left)
}

// abandon says that the hold's caller is gone, and may retry elsewhere. Its settlement then has no
// effect if a retry has taken the hold over.
func (h *hold) abandon() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.abandoned = true
}

// settle ends the hold, once. The names that used omits count as used as reserved.
func (h *hold) settle(used Cost, cancel bool) {
	settlement := &direct.Settlement{ID: h.id, Used: wire.DecodeCost(used), Cancel: cancel}
	h.mu.Lock()
	if h.abandoned {
		settlement.Nonce = h.nonce
	}
	first := !h.ended
	if h.ended = true; first && h.slot != nil && !h.slot.isLost {
		h.timer.Stop()
		h.track(-1)
	}
	h.mu.Unlock()
	if !first {
		return
	}
	h.of.post(pipeline.Update{Settlement: settlement})
	h.of.invalidateDenial()
	if h.slot != nil { // its item follows the settlement without waiting for a notice
		h.of.waiters.wakeHead(h.of.id, true)
	}
}

// postRecord reports usage that no grant has covered, beyond what was reserved. It was used within
// a span that has ended age ago.
func (h handle) postRecord(reserved, used Cost, age, span time.Duration) {
	if len(used) == 0 {
		return
	}
	key, amount := h.split()
	if h.keys == nil {
		key = h.standaloneID
	}
	h.post(pipeline.Update{Record: &direct.Record{Budget: h.budget, Key: []byte(key),
		Amount: amount, Used: wire.DecodeCost(used), Reserved: wire.DecodeCost(reserved),
		Age: min(max(0, age), budget.MaxPer/2), Span: min(max(0, span), budget.MaxPer)}})
	h.invalidateDenial()
}

// invalidateDenial has the account's next request sent to the cluster.
func (h handle) invalidateDenial() {
	if p := h.direct.path.Load(); p != nil {
		p.recent.EndDenial(h.id)
	}
}
