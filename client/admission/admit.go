package admission

import (
	"context"
	"errors"
	"sync"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/internal/cost"
)

// Check decides on a request within about one round trip, and charges its cost if it is allowed.
func (s *Service) Check(ctx context.Context, r Request) Decision {
	r.MaxWait = 0
	if r.CountDenied {
		r.CallID = "" // it makes several charges
		return s.run(ctx, OpCheck, r, s.chargeEvenIfDenied)
	}
	return s.run(ctx, OpCheck, r, s.charge)
}

// Wait is like Check, but waits up to r.MaxWait for credits, in the order of arrival across the
// fleet.
func (s *Service) Wait(ctx context.Context, r Request) Decision {
	return s.run(ctx, OpWait, r, s.charge)
}

func (s *Service) charge(ctx context.Context, r Request) Decision {
	owner, entry, err := s.prepare(ctx, r)
	if err != nil {
		return rejection(err)
	}
	defer entry.release()
	l := entry.limiterFor(r)
	if r.CallID == "" {
		return s.chargeLimiter(ctx, l, r)
	}
	var d [1]Decision
	s.admitOnce(ctx, []member{{Request: r, owner: owner, limiter: l}}, d[:],
		func(ctx context.Context) { d[0] = s.chargeLimiter(ctx, l, r) })
	return d[0]
}

func (s *Service) chargeLimiter(ctx context.Context, l limiter, r Request) Decision {
	if r.TransientSlots {
		held, d := s.admitWithSlots(ctx, l, r)
		if held.slot != nil {
			held.release()
		}
		return d
	}
	hold := client.HoldNothing
	if r.CanHoldSlots {
		hold = cost.RejectSlots
	}
	_, d := s.admit(ctx, l, r, hold)
	if needsSlot(l, r, d) {
		return rejection(errSlots(r.Budget))
	}
	return d
}

func errSlots(name string) error {
	return errs.Errorf(client.ErrCost,
		"budget %q has a concurrency limit: use acquire and release", name)
}

// Enter is Wait for work that runs in this process. If the budget has a concurrency limit, the work
// also holds a slot until the caller calls exit. exit is never nil.
func (s *Service) Enter(ctx context.Context, r Request) (d Decision, exit func()) {
	d, exit = s.enter(ctx, r)
	return s.finish(ctx, OpWait, r, d), exit
}

func (s *Service) enter(ctx context.Context, r Request) (d Decision, exit func()) {
	r = r.startWait()
	_, entry, err := s.prepare(ctx, r)
	if err != nil {
		return rejection(err), func() {}
	}
	held, d := s.admitWithSlots(ctx, entry.limiterFor(r), r)
	if held.slot == nil {
		entry.release()
		return d, func() {}
	}
	return d, sync.OnceFunc(func() {
		held.release()
		entry.release()
	})
}

// admitWithSlots is admit for a request that takes a slot of each concurrency limit, if the budget
// has any. It tries again if an edit adds or removes them meanwhile.
func (s *Service) admitWithSlots(ctx context.Context, l limiter, r Request) (resource, Decision) {
	hold := slotHold(l)
	r.addsSlots = hold == client.HoldSlot
	held, d := s.admit(ctx, l, r, hold)
	if errors.Is(d.Err, client.ErrCost) && hold != slotHold(l) {
		hold = slotHold(l)
		r.addsSlots = hold == client.HoldSlot
		return s.admit(ctx, l, r, hold)
	}
	return held, d
}

// slotHold returns HoldSlot if the budget has a concurrency limit, and RejectSlots otherwise. The
// limiter rejects either if it does not fit the definition at the time of admission.
func slotHold(l limiter) client.Hold {
	if layoutOf(l).HasSlots() {
		return client.HoldSlot
	}
	return cost.RejectSlots
}

// needsSlot reports whether a request that holds nothing failed because it needs slots.
func needsSlot(l limiter, r Request, d Decision) bool {
	if !errors.Is(d.Err, client.ErrCost) {
		return false
	}
	if _, unnamed := r.count(); unnamed {
		r.Cost = nil
	}
	layout := layoutOf(l)
	return r.CanHoldSlots && layout.HasSlots() || layout.NeedsSlot(r.Cost)
}

// prepare validates and authorizes a request. It returns the caller's name and the cache entry of
// the limiter, which must be released. A waiting request retries while the cluster does not
// respond.
func (s *Service) prepare(ctx context.Context, r Request) (string, *cacheEntry, error) {
	for r = r.startWait(); ; {
		name, entry, err := s.prepareOnce(ctx, r)
		if err == nil || !errs.IsTransient(err) || !s.pause(ctx, r) {
			return name, entry, err
		}
	}
}

func (s *Service) prepareOnce(ctx context.Context, r Request) (string, *cacheEntry, error) {
	if err := r.validate(); err != nil {
		return "", nil, err
	}
	name, err := s.authorizer.AuthorizeLease(ctx, r.Caller, r.Budget, r.Labels)
	if err != nil && r.MaxWait == 0 && s.servesOffline(err) { // waitOffline serves those that wait
		entry, err := s.offline.acquire(ctx, r.Budget, r.Labels)
		return r.Caller.UnverifiedOwner(), entry, err
	}
	if err != nil {
		return "", nil, err
	}
	entry, err := s.limiters.acquire(ctx, r.Budget, r.Labels)
	if err != nil {
		return name, nil, err
	}
	names := func() []string { return entry.limiterFor(r).Status().Names }
	if err := r.checkComplete(names); err != nil {
		entry.release()
		return name, nil, err
	}
	return name, entry, nil
}

// admit decides on a request, and waits up to r.MaxWait for credits.
func (s *Service) admit(
	ctx context.Context, l limiter, r Request, hold client.Hold,
) (resource, Decision) {
	held, d := s.admitByLimiter(ctx, l, r, hold)
	if d.Outcome == Allowed {
		if block, blocked := s.hiddenBlock(ctx, l, r); blocked {
			held.abandon()
			return resource{}, block
		}
	}
	return held, d
}

func (s *Service) admitByLimiter(
	ctx context.Context, l limiter, r Request, hold client.Hold,
) (resource, Decision) {
	if r.MaxWait == 0 {
		return decide(ctx, l, r, client.WaitForDecision, hold)
	}
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	waiting, cancel := context.WithTimeout(ctx, r.waitLeft())
	defer cancel()
	held, d := decide(waiting, l, r, r.waitPolicy(), hold)
	if errors.Is(d.Err, context.DeadlineExceeded) && waiting.Err() != nil && ctx.Err() == nil {
		// The wait may have ended while a request to the cluster was in flight. Only a decision can
		// tell a denial from an outage, and it has the quota.
		held, d = decide(ctx, l, r, client.WaitForDecision, hold)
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
	if _, err := s.authorizer.AuthorizeLease(ctx, r.Caller, r.Budget, r.Labels); err != nil {
		held.abandon()
		return resource{}, err
	}
	return held, nil
}

// decide makes one call to the limiter.
func decide(
	ctx context.Context, l limiter, r Request, wait client.WaitPolicy, hold client.Hold,
) (resource, Decision) {
	request := client.Request{Wait: wait, Hold: hold}
	var err error
	switch n, unnamed := r.count(); {
	case !unnamed && !r.addsSlots:
		request.Cost = r.Cost
	case !unnamed || hold == client.HoldReservation || hold == client.HoldSlot && n == 0:
		if request.Cost, err = r.namedCost(layoutOf(l)); err != nil {
			return resource{}, rejection(err)
		}
	case n == 0:
		d := decideZero(ctx, l, wait)
		d.setPolicy(l)
		return resource{}, d
	default:
		request.N = n
	}
	res, err := l.Admit(ctx, request)
	d := decisionOf(res.Decision, err)
	d.setPolicy(l)
	return resource{reservation: res.Reservation, slot: res.Slot}, d
}

// decideZero decides on zero credits of the default metric, which a client.Request cannot express.
// The request has to wait if the limiter does not know its budget yet.
func decideZero(ctx context.Context, l limiter, wait client.WaitPolicy) Decision {
	if wait == client.WaitForDecision {
		return decisionOf(l.Decide(ctx, 0))
	}
	if err := l.Wait(ctx, 0); err != nil {
		return rejection(err)
	}
	return Decision{Outcome: Allowed, Quota: l.Quota()}
}
