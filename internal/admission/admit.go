package admission

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
)

// Check decides on a request within about one round trip, and charges its cost if it is allowed.
func (s *Service) Check(ctx context.Context, r Request) Decision {
	r.MaxWait = 0
	return s.run(ctx, OpCheck, r, s.charge)
}

// Wait is like Check, but waits up to r.MaxWait for credits, in the order of arrival across the
// fleet.
func (s *Service) Wait(ctx context.Context, r Request) Decision {
	return s.run(ctx, OpWait, r, s.charge)
}

func (s *Service) charge(ctx context.Context, r Request) Decision {
	_, entry, err := s.prepare(ctx, r)
	if err != nil {
		return rejection(err)
	}
	defer entry.release()
	l := entry.limiter(r.Labels)
	_, d := s.admit(ctx, l, r, spend)
	if needsSlot(l, d) {
		return rejection(errorf(client.ErrCost,
			"budget %q has a concurrency limit: use acquire and release", r.Budget))
	}
	return d
}

// Enter is Wait for work that runs in this process. If the budget has a concurrency limit, the work
// also holds a slot until the caller calls exit. exit is never nil.
func (s *Service) Enter(ctx context.Context, r Request) (d Decision, exit func()) {
	_, entry, err := s.prepare(ctx, r)
	if err != nil {
		return rejection(err), func() {}
	}
	l := entry.limiter(r.Labels)
	held, d := s.admit(ctx, l, r, spend)
	if needsSlot(l, d) {
		held, d = s.admit(ctx, l, r, acquire)
	}
	if held.slot == nil {
		entry.release()
		return d, func() {}
	}
	return d, sync.OnceFunc(func() {
		held.release()
		entry.release()
	})
}

// needsSlot reports whether spend has failed because the budget has a concurrency limit.
func needsSlot(l limiter, d Decision) bool {
	isSlots := func(s client.LimitStatus) bool { return s.Kind == budget.KindSlots }
	return errors.Is(d.Err, client.ErrCost) && slices.ContainsFunc(l.Status().Limits, isSlots)
}

// prepare validates and authorizes a request. It returns the caller's name and the cache entry of
// the limiter, which must be released.
func (s *Service) prepare(ctx context.Context, r Request) (string, *cacheEntry, error) {
	if err := r.validate(); err != nil {
		return "", nil, err
	}
	name, err := s.authorizer.authorize(ctx, r.Caller, r.Budget, r.Labels)
	if err != nil {
		return "", nil, err
	}
	entry, err := s.limiters.acquire(ctx, r.Budget, r.Labels)
	return name, entry, err
}

// operation performs one kind of admission on a limiter. It waits for credits until ctx ends if
// wait is set, and for one round trip otherwise.
type operation func(ctx context.Context, l limiter, r Request, wait bool) (resource, Decision)

// admit performs op, and waits for credits if the request asks for that.
func (s *Service) admit(
	ctx context.Context, l limiter, r Request, op operation,
) (resource, Decision) {
	if r.MaxWait == 0 {
		return op(ctx, l, r, false)
	}
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	waiting, cancel := context.WithTimeout(ctx, r.MaxWait)
	defer cancel()
	held, d := op(waiting, l, r, true)
	if errors.Is(d.Err, context.DeadlineExceeded) && ctx.Err() == nil {
		// The wait may have ended while a request to the cluster was in flight. Only a decision can
		// tell a denial from an outage, and it has the quota.
		held, d = op(ctx, l, r, false)
	}
	if d.Outcome != Allowed {
		return held, d
	}
	held, err := s.reauthorize(ctx, r, held)
	if err != nil {
		d = rejection(err)
	}
	return held, d
}

// reauthorize returns held, or releases it if the caller has lost its permission while it waited.
func (s *Service) reauthorize(ctx context.Context, r Request, held resource) (resource, error) {
	if _, err := s.authorizer.authorize(ctx, r.Caller, r.Budget, r.Labels); err != nil {
		held.release()
		return resource{}, err
	}
	return held, nil
}

// spend is the operation of Check and Wait.
func spend(ctx context.Context, l limiter, r Request, wait bool) (resource, Decision) {
	var err error
	switch n, unnamed := r.count(); {
	case !wait && unnamed:
		return resource{}, decisionOf(l.Decide(ctx, n))
	case !wait:
		return resource{}, decisionOf(l.DecideCost(ctx, r.Cost))
	case unnamed:
		err = l.Wait(ctx, n)
	default:
		err = l.WaitCost(ctx, r.Cost)
	}
	if err != nil {
		return resource{}, rejection(err)
	}
	return resource{}, Decision{Outcome: Allowed, Quota: l.Quota()}
}

// reserve is the operation of Reserve.
func reserve(ctx context.Context, l limiter, r Request, wait bool) (resource, Decision) {
	cost, err := costFor(l, r)
	if err != nil {
		return resource{}, rejection(err)
	}
	if !wait {
		reservation, verdict, err := l.DecideReserve(ctx, cost)
		return resource{reservation: reservation}, decisionOf(verdict, err)
	}
	reservation, err := l.Reserve(ctx, cost)
	if err != nil {
		return resource{}, rejection(err)
	}
	return resource{reservation: reservation}, Decision{Outcome: Allowed, Quota: reservation.Quota()}
}

// acquire is the operation of Acquire.
func acquire(ctx context.Context, l limiter, r Request, wait bool) (resource, Decision) {
	cost, err := costFor(l, r)
	if err != nil {
		return resource{}, rejection(err)
	}
	if !wait {
		slot, verdict, err := l.DecideSlotCost(ctx, cost)
		return resource{slot: slot}, decisionOf(verdict, err)
	}
	slot, err := l.AcquireSlotCost(ctx, cost)
	if err != nil {
		return resource{}, rejection(err)
	}
	return resource{slot: slot}, Decision{Outcome: Allowed, Quota: slot.Quota()}
}

func costFor(l limiter, r Request) (client.Cost, error) {
	return r.namedCost(func() []string { return l.Status().Names })
}
