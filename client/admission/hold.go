package admission

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/cost"
)

// Reserve charges an estimated cost, and waits up to r.MaxWait for credits. The caller passes the
// decision's handle to Settle or Release. If the handle expires first, the whole estimate counts as
// used.
//
// The cluster stores the reservation, so it is idempotent by r.ID and any service can settle it. A
// local one waits in the fleet's queue and can hold slots. Without r.ID, it may come from leased
// credits, and only this service knows it. With r.ID, its handle is "local:" and the ID, and the
// cluster stores it too, unless only a lease can admit it.
func (s *Service) Reserve(ctx context.Context, r Request) Decision {
	r.TTL = cmp.Or(r.TTL, MaxTTL)
	if !r.Local {
		return s.run(ctx, OpReserve, r, s.reserveDurably)
	}
	return s.run(ctx, OpReserve, r, s.reserveLocally)
}

// Acquire takes slots of a concurrency limit, and waits up to r.MaxWait for them. The caller passes
// the decision's handle to Renew before each expiry, and finally to Release. If the handle expires,
// the slots are released.
//
// If this process crashes or loses the cluster, the slots become free within the limit's period.
// Their holder learns of that only from Renew.
func (s *Service) Acquire(ctx context.Context, r Request) Decision {
	return s.run(ctx, OpAcquire, r, s.acquire)
}

func (s *Service) acquire(ctx context.Context, r Request) Decision {
	switch {
	case r.ID != "":
		return rejection(invalidf("id: must be omitted, except for a reservation"))
	case r.Hold && r.TTL != 0:
		return rejection(invalidf("ttl: is %s, must be omitted for a held slot", budget.FormatPer(r.TTL)))
	}
	r.TTL = cmp.Or(r.TTL, DefaultSlotTTL)
	held, err := s.newHolding(ctx, r)
	if err != nil {
		return rejection(err)
	}
	defer held.entry.release()
	d := s.open(ctx, r, client.HoldSlot, held)
	if r.Hold {
		d.TTL = 0 // Hold renews the handle
	}
	return d
}

func (s *Service) reserveLocally(ctx context.Context, r Request) Decision {
	if len(r.ID) > MaxIDLen || localPrefix+Handle(r.ID) == shadowHandle {
		return rejection(invalidf(`id: has %d bytes, must have 1..%d and must not be "shadow"`,
			len(r.ID), MaxIDLen))
	}
	held, err := s.newHolding(ctx, r)
	if err != nil {
		return rejection(err)
	}
	defer held.entry.release()
	if held.key.named {
		return s.reserveNamed(ctx, r, held)
	}
	return s.open(ctx, r, client.HoldReservation, held)
}

// newHolding validates and authorizes a request for a handle. The caller must release the entry.
func (s *Service) newHolding(ctx context.Context, r Request) (*holding, error) {
	if r.TTL < 0 || r.TTL > MaxTTL {
		return nil, invalidf("ttl: is %s, must be in 0..%s", budget.FormatPer(r.TTL),
			budget.FormatPer(MaxTTL))
	}
	owner, entry, err := s.prepare(ctx, r)
	if err != nil {
		return nil, err
	}
	held := &holding{owner: owner, budget: r.Budget, labels: maps.Clone(r.Labels), entry: entry,
		amount: r.amount, ttl: r.TTL}
	if r.ID == "" {
		held.key = handleKey{handle: Handle(localPrefix + rand.Text())}
	} else {
		held.key = s.handles.namedKey(Handle(localPrefix+r.ID), owner, r.Caller.UnverifiedOwner())
		held.request = hashRequest(r)
	}
	return held, nil
}

// open admits a request and registers held with its resource. It claims the handle's place first,
// so that a full table charges nothing.
func (s *Service) open(ctx context.Context, r Request, hold client.Hold, held *holding) Decision {
	if err := s.handles.claim(held.owner); err != nil {
		return rejection(err)
	}
	var d Decision
	l := held.entry.limiterFor(r)
	// A cost that names one of several concurrency limits has chosen it. A reservation without Hold
	// may belong to work whose caller has acquired the slot separately.
	r.addsSlots = (r.Hold || hold == client.HoldSlot) && !r.hasZeroCost() &&
		layoutOf(l).OmitsAllSlots(r.Cost)
	held.resource, d = s.admit(ctx, l, r, hold)
	if d.Outcome != Allowed {
		s.handles.unclaim(held.owner)
		return d
	}
	held.shadowed, held.failedOpen, held.onOutage = d.Shadowed, d.FailedOpen, d.OnOutage
	if r.Hold && held.lost() != nil {
		if r.mayNotHold {
			return s.shedHold(r, held, d)
		}
		held.closed = make(chan struct{})
	}
	held.entry.retain()
	var err error
	if r.Hold {
		err = ctx.Err() // a caller that has disconnected cannot have started its work
	}
	if err == nil {
		err = s.handles.add(held)
	}
	if err != nil {
		held.abandon()
		held.entry.release()
		s.handles.unclaim(held.owner)
		return rejection(err)
	}
	opened := held.decision(d.Quota, r.TTL)
	opened.denial = d.denial
	return opened
}

// Settle reports the actual usage of a reservation, as client.Reservation.Settle does, and closes
// its handle. If used is invalid, the handle stays open.
//
// Settle and Release need no permission. A generated local handle is a secret, and works after a
// revocation and during an outage. An ID is valid only for the client that chose it, and a repeated
// call with it succeeds.
func (s *Service) Settle(
	ctx context.Context, caller authz.Caller, h Handle, used client.Cost,
) Decision {
	began := s.now()
	if h.isLocal() {
		if d := s.settleLocally(ctx, caller, h, used); !s.mayBeStored(h, d) {
			return s.observe(OpSettle, began, d)
		}
	}
	return s.observe(OpSettle, began, s.settleDurably(ctx, caller, h, used))
}

// mayBeStored reports whether the cluster may have a local handle that this service has answered
// with d: another service has issued it, or this one before a restart.
func (s *Service) mayBeStored(h Handle, d Decision) bool {
	return errors.Is(d.Err, ErrUnknownHandle) && len(h) <= len(localPrefix)+MaxIDLen
}

func (s *Service) settleLocally(
	ctx context.Context, caller authz.Caller, h Handle, used client.Cost,
) Decision {
	end := ending{state: settled, usage: hashMap(used)}
	return s.closeLocally(ctx, caller, h, end, func(held *holding) error {
		if held.reservation == nil {
			return invalidf("id: belongs to a slot, must belong to a reservation")
		}
		l := held.entry.limiterFor(Request{Labels: held.labels, amount: held.amount})
		layout := layoutOf(l)
		used, err := namedUsage(used, held.reservation.Cost(), layout)
		if err != nil {
			return err
		}
		return held.reservation.Settle(used)
	})
}

// closeLocally calls apply with the holding of a local handle, and closes the handle unless apply
// rejects the request as invalid.
func (s *Service) closeLocally(
	ctx context.Context, caller authz.Caller, h Handle, end ending, apply func(*holding) error,
) Decision {
	if h == shadowHandle {
		return Decision{Outcome: Allowed}
	}
	for {
		held, err := s.find(ctx, caller, h, end)
		if err != nil {
			return rejection(err)
		}
		if held == nil {
			return Decision{Outcome: Allowed}
		}
		if d, wasOpen := s.closeHolding(held, end, apply); wasOpen {
			return d
		}
		// A concurrent request has closed the handle, so find now returns how it ended.
	}
}

// find returns the holding of a local handle that a request wants to close: see findNamed.
func (s *Service) find(
	ctx context.Context, caller authz.Caller, h Handle, end ending,
) (*holding, error) {
	if held := s.handles.get(handleKey{handle: h}); held != nil {
		return held, nil
	}
	if len(h) > len(localPrefix)+MaxIDLen {
		return nil, ErrUnknownHandle
	}
	grants, err := s.authorizer.Authenticate(ctx, caller)
	if err != nil && !s.servesOffline(err) {
		return nil, err
	}
	owner := caller.Owner(grants)
	if err != nil {
		owner = caller.UnverifiedOwner()
	}
	return s.handles.findNamed(s.handles.namedKey(h, owner, caller.UnverifiedOwner()), end)
}

func (s *Service) closeHolding(
	held *holding, end ending, apply func(*holding) error,
) (d Decision, wasOpen bool) {
	held.closing.Lock()
	defer held.closing.Unlock()
	if s.handles.get(held.key) != held {
		return d, false
	}
	err := apply(held)
	if errors.Is(err, client.ErrCost) || errors.Is(err, client.ErrInvalid) {
		return rejection(err), true
	}
	if d = (Decision{Outcome: Allowed, Quota: held.quota()}); err != nil {
		d, end = rejection(err), ending{state: expired}
	}
	if s.handles.remove(held, end) {
		held.entry.release()
	}
	return d, true
}

// namedUsage replaces OnlyMetric in used by the only name in reserved, apart from the slots and the
// one request that a default cost adds.
func namedUsage(used, reserved client.Cost, layout *cost.Layout) (client.Cost, error) {
	n, unnamed := used[OnlyMetric]
	if !unnamed || len(used) > 1 {
		return used, nil
	}
	names := slices.Sorted(maps.Keys(reserved))
	if rates := slices.DeleteFunc(slices.Clone(names), layout.OnlySlots); len(rates) > 0 {
		names = rates
	}
	if len(names) == 2 && reserved[cost.Requests] == 1 {
		names = slices.DeleteFunc(names, func(name string) bool { return name == cost.Requests })
	}
	if len(names) != 1 {
		return nil, invalidf("used: must name metrics of the reservation: %s", strings.Join(names, ", "))
	}
	return client.Cost{names[0]: n}, nil
}

// Release returns the slots of a handle, or cancels its reservation, and closes the handle. For
// a local reservation with an ID, it also cancels a request that is waiting or arrives later.
func (s *Service) Release(ctx context.Context, caller authz.Caller, h Handle) Decision {
	began := s.now()
	if h.isLocal() {
		if d := s.releaseLocally(ctx, caller, h); !s.mayBeStored(h, d) {
			return s.observe(OpRelease, began, d)
		}
	}
	return s.observe(OpRelease, began, s.cancelDurably(ctx, caller, h))
}

func (s *Service) releaseLocally(ctx context.Context, caller authz.Caller, h Handle) Decision {
	return s.closeLocally(ctx, caller, h, ending{state: canceled}, func(held *holding) error {
		held.release()
		return nil
	})
}

// Renew restarts the TTL of a slot's handle. The caller must still have permission for the slot's
// account. After the outcome Invalid, the caller no longer holds the slot and must stop its work.
func (s *Service) Renew(ctx context.Context, caller authz.Caller, h Handle) Decision {
	began := s.now()
	return s.observe(OpRenew, began, s.renew(ctx, caller, h))
}

func (s *Service) renew(ctx context.Context, caller authz.Caller, h Handle) Decision {
	if h == shadowHandle {
		return Decision{Outcome: Allowed, Shadowed: true, Handle: h, TTL: DefaultSlotTTL}
	}
	held := s.handles.get(handleKey{handle: h})
	if held == nil {
		return rejection(ErrUnknownHandle)
	}
	if held.slot == nil {
		return rejection(invalidf("id: belongs to a reservation, must belong to a slot"))
	}
	_, err := s.authorizer.AuthorizeLease(ctx, caller, held.budget, held.labels)
	if err != nil && !s.servesOffline(err) {
		return rejection(err)
	}
	if err := held.slot.Err(); err != nil {
		s.handles.expireNow(held)
		return rejection(err)
	}
	if !s.handles.renew(held) {
		return rejection(ErrUnknownHandle)
	}
	return Decision{Outcome: Allowed, Quota: held.quota(), Handle: h, TTL: held.ttl}
}
