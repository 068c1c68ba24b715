package admission

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/client"
)

// Reserve charges an estimated cost, and waits up to r.MaxWait for credits. The caller passes the
// decision's handle to Settle or Release. If the handle expires first, the whole estimate counts as
// used.
//
// The cluster stores the reservation, so it is idempotent by r.ID and any service can settle it. A
// local one is faster, waits in the fleet's queue and can hold slots, but only this service knows
// it.
func (s *Service) Reserve(ctx context.Context, r Request) Decision {
	r.TTL = cmp.Or(r.TTL, MaxTTL)
	if !r.Local {
		return s.run(ctx, OpReserve, r, s.reserveDurably)
	}
	return s.run(ctx, OpReserve, r, s.holder(reserve))
}

// Acquire takes slots of a concurrency limit, and waits up to r.MaxWait for them. The caller passes
// the decision's handle to Renew before each expiry, and finally to Release. If the handle expires,
// the slots are released.
//
// If this process crashes or loses the cluster, the slots become free within the limit's period.
// Their holder learns of that only from Renew.
func (s *Service) Acquire(ctx context.Context, r Request) Decision {
	r.TTL = cmp.Or(r.TTL, DefaultSlotTTL)
	return s.run(ctx, OpAcquire, r, s.holder(acquire))
}

func (s *Service) holder(op operation) handler {
	return func(ctx context.Context, r Request) Decision { return s.hold(ctx, r, op) }
}

// hold performs op and registers a handle for its resource. It claims the handle's place first, so
// that a full table charges nothing.
func (s *Service) hold(ctx context.Context, r Request, op operation) Decision {
	if r.TTL < 0 || r.TTL > MaxTTL {
		return rejection(invalidf("ttl: is %s, must be in 0..%s", r.TTL, MaxTTL))
	}
	if r.ID != "" {
		return rejection(invalidf("id: must be omitted, except for a durable reservation"))
	}
	owner, entry, err := s.prepare(ctx, r)
	if err != nil {
		return rejection(err)
	}
	if err := s.handles.claim(owner); err != nil {
		entry.release()
		return rejection(err)
	}
	held, d := s.admit(ctx, entry.limiter(r.Labels), r, op)
	if d.Outcome != Allowed {
		s.handles.unclaim(owner)
		entry.release()
		return d
	}
	d.TTL = r.TTL
	d.Handle, err = s.handles.add(&holding{resource: held, owner: owner, budget: r.Budget,
		labels: maps.Clone(r.Labels), entry: entry, ttl: r.TTL})
	if err != nil {
		return rejection(err)
	}
	return d
}

// Settle reports the actual usage of a reservation, as client.Reservation.Settle does, and closes
// its handle. If used is invalid, the handle stays open.
//
// Settle and Release need no permission. A local handle is a secret, and works after a revocation
// and during an outage. The ID of a durable reservation is valid for the client that chose it.
func (s *Service) Settle(ctx context.Context, caller Caller, h Handle, used client.Cost) Decision {
	began := s.now()
	if h.isLocal() {
		return s.observe(OpSettle, began, s.settleLocally(h, used))
	}
	return s.observe(OpSettle, began, s.settleDurably(ctx, caller, h, used))
}

func (s *Service) settleLocally(h Handle, used client.Cost) Decision {
	if h == shadowHandle {
		return Decision{Outcome: Allowed}
	}
	held := s.handles.get(h)
	if held == nil {
		return rejection(ErrUnknownHandle)
	}
	if held.reservation == nil {
		return rejection(invalidf("id: belongs to a slot, must belong to a reservation"))
	}
	used, err := namedUsage(used, held.reservation.Cost())
	if err != nil {
		return rejection(err)
	}
	err = held.reservation.Settle(used)
	if !errors.Is(err, client.ErrCost) {
		s.handles.remove(h)
	}
	if err != nil {
		return rejection(err)
	}
	return Decision{Outcome: Allowed, Quota: held.quota()}
}

// namedUsage replaces OnlyMetric in used by the only name in reserved.
func namedUsage(used, reserved client.Cost) (client.Cost, error) {
	n, unnamed := used[OnlyMetric]
	if !unnamed || len(used) > 1 {
		return used, nil
	}
	names := slices.Sorted(maps.Keys(reserved))
	if len(names) != 1 {
		return nil, invalidf("used: must name metrics of the reservation: %s", strings.Join(names, ", "))
	}
	return client.Cost{names[0]: n}, nil
}

// Release returns the slots of a handle, or cancels its reservation, and closes the handle.
func (s *Service) Release(ctx context.Context, caller Caller, h Handle) Decision {
	began := s.now()
	if h.isLocal() {
		return s.observe(OpRelease, began, s.releaseLocally(h))
	}
	return s.observe(OpRelease, began, s.cancelDurably(ctx, caller, h))
}

func (s *Service) releaseLocally(h Handle) Decision {
	if h == shadowHandle {
		return Decision{Outcome: Allowed}
	}
	held := s.handles.get(h)
	if held == nil {
		return rejection(ErrUnknownHandle)
	}
	held.release()
	s.handles.remove(h)
	return Decision{Outcome: Allowed, Quota: held.quota()}
}

// Renew restarts the TTL of a slot's handle. The caller must still have permission for the slot's
// account. After the outcome Invalid, the caller no longer holds the slot and must stop its work.
func (s *Service) Renew(ctx context.Context, caller Caller, h Handle) Decision {
	began := s.now()
	return s.observe(OpRenew, began, s.renew(ctx, caller, h))
}

func (s *Service) renew(ctx context.Context, caller Caller, h Handle) Decision {
	held := s.handles.get(h)
	if held == nil {
		return rejection(ErrUnknownHandle)
	}
	if held.slot == nil {
		return rejection(invalidf("id: belongs to a reservation, must belong to a slot"))
	}
	if _, err := s.authorizer.authorize(ctx, caller, held.budget, held.labels); err != nil {
		return rejection(err)
	}
	if err := held.slot.Err(); err != nil {
		s.handles.remove(h)
		return rejection(err)
	}
	if !s.handles.renew(h) {
		return rejection(ErrUnknownHandle)
	}
	return Decision{Outcome: Allowed, Quota: held.quota(), Handle: h, TTL: held.ttl}
}
