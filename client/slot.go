package client

import (
	"context"
	"math"
	"slices"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Slot is one permit of a concurrency limit (a limit of kind slots), which works as a distributed
// semaphore. It is held until Release, and its limiter renews it with heartbeats. It is safe for
// concurrent use.
//
// The slot is lost, and another holder may acquire it, if the heartbeats get no response for too
// long, the limit is replaced, or the limiter is closed. The limiter cannot stop the work, so the
// holder must watch Lost, or call Err before each step that must not run twice. A nil or zero
// Slot is lost, so Release can be deferred before the decision is checked.
type Slot struct {
	of      handle
	lost    chan struct{}
	by      *Decider // with balance, the quota at admission
	balance balance

	// The slot is held by the cluster, or taken from a cache, or neither: it was admitted outside the
	// bound. The mu of the hold or of the cache guards isLost.
	hold   *hold
	cache  *leaseCache
	isLost bool
	uses   []lease.Use
	losses uint64 // Holder.Losses at acquisition; it grows when slots are lost
	// draws has the slots that it takes of its account's share during an outage, until Release.
	draws atomic.Pointer[[]draw]
}

// AcquireSlot blocks until a slot of each concurrency limit is free, and acquires it. Callers are
// served in FIFO order. Errors are those of Wait; if the budget has no slots, they match ErrCost.
// The caller must release the slot.
//
// If the budget also has rate limits, the call costs what Allow does.
// Release returns only the slot.
func (h handle) AcquireSlot(ctx context.Context) (*Slot, error) {
	return slotOrError(h.Admit(ctx, Request{N: 1, Wait: WaitForCredits, Hold: HoldSlot}))
}

// AcquireSlotCost is AcquireSlot for all of cost, or none of it.
func (h handle) AcquireSlotCost(ctx context.Context, cost Cost) (*Slot, error) {
	r := Request{Cost: cost.orEmpty(), Wait: WaitForCredits, Hold: HoldSlot}
	return slotOrError(h.Admit(ctx, r))
}

// DecideSlot acquires a slot, as AcquireSlot does, if one is free. Like Decide, it blocks
// until the cluster has responded, about one round trip, and does not wait for a release. The slot
// is nil unless the decision allows the caller to proceed. Errors are those of Decide.
func (h handle) DecideSlot(ctx context.Context) (*Slot, Decision, error) {
	res, err := h.Admit(ctx, Request{N: 1, Hold: HoldSlot})
	return res.Slot, res.Decision, err
}

// DecideSlotCost is DecideSlot for all of cost, or none of it.
func (h handle) DecideSlotCost(ctx context.Context, cost Cost) (*Slot, Decision, error) {
	res, err := h.Admit(ctx, Request{Cost: cost.orEmpty(), Hold: HoldSlot})
	return res.Slot, res.Decision, err
}

// TrySlot acquires a slot, as AcquireSlot does, if the limiter holds an idle one. Otherwise
// the slot is nil and the decision gives the reason. TrySlot never waits for the network: it
// requests a missing slot in the background, for the next caller. Use DecideSlot if the caller can
// wait for one round trip.
func (h handle) TrySlot() (*Slot, Decision) {
	res, _ := h.Admit(context.Background(), Request{N: 1, Wait: NoWait, Hold: HoldSlot})
	return res.Slot, res.Decision
}

// Quota returns the quota just after the slot was acquired, as Decision.Quota does.
func (s *Slot) Quota() Quota {
	if s == nil {
		return Quota{}
	}
	return s.balance.quota(s.by)
}

// newSlot returns the slot of a part that is admitted with the decision d.
func (p *part) newSlot(d Decision) *Slot {
	s := p.grant.slot
	if p.grant.hold != nil {
		s = p.grant.hold.slot
	}
	if s == nil {
		s = &Slot{of: p.handle, lost: make(chan struct{})}
	}
	if p.grant.failedOpen {
		s.draws.Store(new(slices.DeleteFunc(p.grant.draws,
			func(d draw) bool { return d.id.Kind != budget.KindSlots })))
	}
	s.by, s.balance = d.Decider, d.balance
	return s
}

// Release returns the slot. Only the first call has an effect, and none does after the slot is
// lost. It does not wait for the cluster, so other processes get the slot a round trip later.
func (s *Slot) Release() {
	switch {
	case s == nil || s.of.setup == nil:
	case s.hold != nil:
		s.hold.settle(nil, false)
	case s.cache != nil:
		s.cache.releaseSlot(s)
	default:
		if draws := s.draws.Swap(nil); draws != nil {
			s.of.outside.refund(s.of.id, math.MaxInt64, *draws)
			s.of.waiters.wakeAccount(s.of.id)
		}
	}
}

func (l *leaseCache) releaseSlot(s *Slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, held := l.slots.inUse[s]; !held {
		return
	}
	delete(l.slots.inUse, s)
	l.holder.Release(l.clock.now(), s.losses, s.uses)
	l.noteLostSlotsLocked()
	l.wakeWaitersLocked()
	l.wakeLocked()
}

// lose marks a slot that is in use as lost.
func (s *Slot) lose() {
	s.isLost = true
	close(s.lost)
	s.of.counts.slotsLost.Add(1)
	s.of.record.counts.slotsLost.Add(1)
}

// Lost returns a channel that is closed when the slot is lost before it is released.
func (s *Slot) Lost() <-chan struct{} {
	if s == nil || s.lost == nil {
		return lostAlready
	}
	return s.lost
}

// lostAlready is the closed channel that a nil or zero Slot or Reservation returns from Lost.
var lostAlready = func() <-chan struct{} {
	lost := make(chan struct{})
	close(lost)
	return lost
}()

// Err returns ErrSlotLost if the slot is lost. It reads the clocks, so it can detect the loss
// slightly before Lost is closed, or long before in a process that was suspended. Nil means that
// the slot is held, was released in time, or was acquired through FailOpen, outside the guarantee.
func (s *Slot) Err() error {
	if s == nil || s.of.setup == nil || s.hold != nil && s.hold.check() {
		return ErrSlotLost
	}
	l := s.cache
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holder.SlotsExpireIn(l.clock.now()) // drops the expired slots
	l.noteLostSlotsLocked()
	if s.isLost {
		return ErrSlotLost
	}
	return nil
}

// slots tracks the leased slots that a limiter's callers hold. The limit bounds their number.
type slots struct {
	inUse map[*Slot]struct{}
	// losses is the value of Holder.Losses when lost slots were last marked.
	losses uint64
}

// holdSlotLocked returns the slots of a cost that the holder has just admitted.
func (l *leaseCache) holdSlotLocked(now lease.Reading, cost lease.Cost) *Slot {
	s := &Slot{of: l.handleOf(l.key.id), cache: l, lost: make(chan struct{}),
		uses: l.holder.Uses(cost), losses: l.holder.Losses()}
	if l.slots.inUse == nil {
		l.slots.inUse = make(map[*Slot]struct{})
	}
	l.slots.inUse[s] = struct{}{}
	if in, used := l.holder.SlotsExpireIn(now); used {
		l.client.scheduler.schedule(in, l)
	}
	return s
}

// noteLostSlotsLocked marks the slots that the holder has lost since the previous call.
func (l *leaseCache) noteLostSlotsLocked() {
	if l.slots.losses == l.holder.Losses() {
		return
	}
	l.slots.losses = l.holder.Losses()
	for s := range l.slots.inUse {
		if s.losses != l.slots.losses {
			l.loseSlotLocked(s)
		}
	}
}

func (l *leaseCache) loseSlotLocked(s *Slot) {
	delete(l.slots.inUse, s)
	s.lose()
}
