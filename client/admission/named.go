package admission

import (
	"context"
	"encoding/hex"
	"errors"
	"hash/maphash"
	"maps"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
	"github.com/leased-io/leased/client/internal/internalapi"
)

// This file makes a local reservation idempotent if its caller names it with Request.ID. The table
// of handles recognizes a retry at this service. The cluster stores the reservation under that ID
// too, for a retry or a settlement that reaches another service, or this one after a restart.

// cancelPollInterval is the pause between two reads of a hold whose cancellation is queued.
const cancelPollInterval = 5 * time.Millisecond

// pendingReservation is the request in progress for a named reservation.
type pendingReservation struct {
	request  uint64
	cancel   context.CancelFunc
	done     chan struct{}
	released bool // guarded by the table's mu
}

var (
	hashSeed = maphash.MakeSeed()

	errOtherArguments = invalidf("id: is in use by a request with other arguments")
)

// hashMap returns a hash that does not depend on the order of iteration.
func hashMap[V comparable](m map[string]V) (sum uint64) {
	type entry struct {
		name  string
		value V
	}
	for name, value := range m {
		sum += maphash.Comparable(hashSeed, entry{name, value})
	}
	return sum
}

// hashRequest returns a hash of the arguments that a retry must repeat.
func hashRequest(r Request) uint64 {
	return maphash.Comparable(hashSeed, struct {
		budget       string
		labels, cost uint64
		count        int64
		ttl          time.Duration
		hold         bool
	}{r.Budget, hashMap(r.Labels), hashMap(r.Cost), r.Count, r.TTL, r.Hold})
}

// reserveNamed opens the reservation held, unless an earlier request with its ID has opened it. If
// such a request is in progress, reserveNamed waits for its result.
func (s *Service) reserveNamed(ctx context.Context, r Request, held *holding) Decision {
	ctx, cancel := withCancelIfBlocking(ctx)
	defer cancel()
	own := &pendingReservation{request: held.request, cancel: cancel, done: make(chan struct{})}
	deadline := time.Now().Add(r.MaxWait)
	for {
		first, repeated := s.handles.begin(held.key, own)
		if first == nil {
			return repeated
		}
		if first == own {
			break
		}
		if err := awaitAttempt(ctx, first.done, time.Until(deadline)); err != nil {
			return rejection(err)
		}
		r.MaxWait = max(0, time.Until(deadline))
	}
	d := s.openNamed(ctx, r, held)
	if released := s.handles.finish(held.key, own); released {
		return rejection(errCanceled)
	}
	return d
}

// awaitAttempt waits until an earlier attempt is done, for a retry that may wait for maxWait.
func awaitAttempt(ctx context.Context, done <-chan struct{}, maxWait time.Duration) error {
	select {
	case <-done:
		return nil
	case <-time.After(maxWait + callTimeout):
		return errs.Errorf(client.ErrOverloaded, "an earlier request with this id is waiting")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// openNamed is open for a named reservation that this service does not know.
func (s *Service) openNamed(ctx context.Context, r Request, held *holding) Decision {
	id := clusterID(held.owner, held.key.handle)
	named := newNamedHold(id, r.TTL)
	named.MayUseCache = overload.IsNonBlocking(ctx) // otherwise the request would be shed
	d := s.open(internalapi.WithNamedHold(ctx, named), r, client.HoldReservation, held)
	if !errors.Is(d.Err, internalapi.ErrRepeated) {
		return d
	}
	l, stored := held.entry.limiterFor(r), (*client.HeldReservation)(nil)
	err := callCluster(ctx, s.client, callTimeout, func(ctx context.Context) (err error) {
		stored, err = s.client.Reservations().Get(ctx, id)
		if err != nil || stored.State != client.ReservationOpen || !hasSlots(l, stored.Cost) {
			return err
		}
		// Only the service that took slots renews them, so a new hold replaces the stored one. The
		// cancellation has the same ID, and must not arrive after it.
		l.Internal().CancelHold(named.ID)
		for err == nil && stored.State == client.ReservationOpen {
			<-time.After(cancelPollInterval)
			stored, err = s.client.Reservations().Get(ctx, id)
		}
		return err
	})
	switch {
	case errors.Is(err, client.ErrUnknownReservation): // it was canceled, here or by its service
		return s.open(internalapi.WithNamedHold(ctx, named), r, client.HoldReservation, held)
	case err != nil:
		return rejection(err)
	case stored.State != client.ReservationOpen:
		return rejection(ending{state: endStates[stored.State]}.err())
	}
	return Decision{Outcome: Allowed, Quota: s.quotaOfRetry(ctx, l, r), Handle: held.key.handle,
		TTL: min(stored.EndsIn, r.TTL), OnOutage: l.OutagePolicy()}
}

// hasSlots reports whether a stored cost, which has every name of its budget, takes a slot.
func hasSlots(l limiter, stored client.Cost) bool {
	taken := maps.Clone(stored)
	maps.DeleteFunc(taken, func(_ string, n int64) bool { return n == 0 })
	return layoutOf(l).HasSlots() && !layoutOf(l).OmitsAllSlots(taken)
}

func newNamedHold(id client.ReservationID, lifetime time.Duration) *internalapi.NamedHold {
	h := &internalapi.NamedHold{Lifetime: lifetime}
	_, _ = hex.Decode(h.ID[:], []byte(id)) // clusterID has encoded it
	return h
}

var endStates = map[client.ReservationState]endState{client.ReservationSettled: settled,
	client.ReservationCancelled: canceled, client.ReservationExpired: expired}

// begin returns the request in progress for key, which is own if there was none. If the reservation
// is open or has ended, it returns nil and the decision for the repeated request.
func (t *handleTable) begin(
	key handleKey, own *pendingReservation,
) (*pendingReservation, Decision) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, first, held := time.Now(), t.pending[key], t.open[key]
	if end, found := t.tombstones.get(key, now); found {
		return nil, rejection(end.err())
	}
	switch {
	case first != nil && first.request != own.request, held != nil && held.request != own.request:
		return nil, rejection(errOtherArguments)
	case held != nil:
		held.connections++
		return nil, held.decision(held.reservation.Quota(), max(0, held.expiresAt.Sub(now)))
	case first != nil:
		return first, Decision{}
	}
	t.pending[key] = own
	return own, Decision{}
}

// finish ends the request that begin has registered, and reports whether its ID was released.
func (t *handleTable) finish(key handleKey, own *pendingReservation) (released bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.pending, key)
	close(own.done)
	return own.released
}

// namedKey returns the key of an owner's named holding. If that is known only from a cold start, it
// has the owner that the caller had then.
func (t *handleTable) namedKey(h Handle, owner, unverified string) handleKey {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range []string{owner, unverified} {
		key := handleKey{handle: h, named: true, owner: name}
		if _, ended := t.tombstones.get(key, time.Now()); ended || t.open[key] != nil {
			return key
		}
	}
	return handleKey{handle: h, named: true, owner: owner}
}

// findNamed returns the open reservation that a request wants to close. If there is none, it
// handles the request: the error is nil if the request repeats the one that closed the reservation,
// or cancels a reservation that is waiting.
func (t *handleTable) findNamed(key handleKey, want ending) (*holding, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if held := t.open[key]; held != nil {
		return held, nil
	}
	now, waiting := time.Now(), t.pending[key]
	end, found := t.tombstones.get(key, now)
	switch {
	case found && end == want:
		return nil, nil
	case found && end.state != canceledEarly:
		return nil, end.err()
	case want.state != canceled:
	case waiting != nil:
		waiting.released = true
		waiting.cancel()
		t.tombstones.add(key, want, now)
		return nil, nil
	default:
		t.tombstones.add(key, ending{state: canceledEarly}, now)
	}
	return nil, ErrUnknownHandle
}
