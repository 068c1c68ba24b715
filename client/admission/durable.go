package admission

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/internal/recorder"
	"github.com/leased-io/leased/internal/accountkey"
	"github.com/leased-io/leased/internal/cost"
)

// shadowHandle is the handle of a durable reservation that only shadow mode has allowed. Nothing
// is stored for it, so settling it has no effect.
const shadowHandle Handle = localPrefix + "shadow"

// durableID returns the cluster's ID for a caller's ID, which is unique per client.
func durableID(owner string, h Handle) (client.ReservationID, error) {
	if h == "" || len(h) > MaxIDLen || h.isLocal() {
		return "", invalidf("id: has %d bytes, must have 1..%d and must not start with %q",
			len(h), MaxIDLen, localPrefix)
	}
	return clusterID(owner, h), nil
}

// clusterID is durableID for any handle.
func clusterID(owner string, h Handle) client.ReservationID {
	return client.ReservationID(accountkey.Hash(owner + "\x00" + string(h))[1:])
}

// reserveDurably is Reserve for a reservation that the cluster stores.
func (s *Service) reserveDurably(ctx context.Context, r Request) Decision {
	h := Handle(cmp.Or(r.ID, rand.Text()))
	for r = r.startWait(); ; {
		d := s.admitIfShadow(ctx, r, s.reserveOnce(ctx, r, h), shadowHandle)
		if !errs.IsTransient(d.Err) {
			return d
		}
		retry := r
		if errors.Is(d.Err, errs.ErrOutage) {
			d = s.reserveInOutage(ctx, r)
			retry.EndOnOutage = r.EndOnOutage && d.Outcome != Denied
		}
		waits := d.Outcome == Unavailable || d.Outcome == Overloaded || errors.Is(d.Err, client.ErrDenied)
		if !waits || !s.pause(ctx, retry) {
			return d
		}
	}
}

// reserveOnce is reserveDurably until the cluster does not respond.
func (s *Service) reserveOnce(ctx context.Context, r Request, h Handle) Decision {
	prepared, owner, err := s.prepareDurable(ctx, r)
	if err != nil {
		return rejection(err)
	}
	if s.hasLocalFallback(owner, r) {
		return s.reserveLocally(ctx, r.localFallback())
	}
	id, err := durableID(owner, h)
	if err != nil {
		return rejection(err)
	}
	return s.reserveInCluster(ctx, prepared, h, id)
}

// reserveInCluster has the cluster store a prepared request under id.
func (s *Service) reserveInCluster(
	ctx context.Context, r Request, h Handle, id client.ReservationID,
) Decision {
	read := func() (usage, error) { return s.readUsage(ctx, r) }
	if r.hasKeyedZeroCost() {
		u, err := read()
		if d, blocked := s.durableBlock(ctx, r, id, u); blocked {
			return d
		}
		if err == nil && !u.denies(r) { // a cost of 0 does not change the account
			read = func() (usage, error) { return u, nil }
		}
	}
	held, err := s.storeReservation(ctx, id, r, 0)
	if errors.Is(err, client.ErrDenied) && r.waitLeft() > 0 {
		if u, _ := s.readUsage(ctx, r); !u.shadow {
			held, err = s.awaitReservation(ctx, id, r)
		}
	}
	if denied, ok := errors.AsType[*client.DeniedError](err); ok && denied.StillReserved &&
		r.ID == "" { // with the caller's own ID, an earlier request may have started the work
		s.abandon(ctx, id)
	}
	if outcome, _ := Classify(err); outcome != Allowed && outcome != Denied && outcome != Invalid {
		if ctx.Err() != nil && r.ID == "" {
			s.abandon(ctx, id)
		}
		return rejection(err)
	}
	// The cluster's response has no quota. Reading it also authorizes a caller that has waited again.
	u, readErr := read()
	policy := s.learnOutagePolicy(ctx, r, u)
	if err != nil {
		d := u.refuseReservation(r, err)
		if d.OnOutage = policy; d.Shadowed {
			s.recordShadow(ctx, r, u, err)
		}
		return d
	}
	if outcome, _ := Classify(readErr); outcome == Forbidden {
		s.abandon(ctx, id)
		return rejection(readErr)
	}
	needs, _ := u.needs(r) // without them, as after a failed read, the quota is unknown
	u.layout.DropShadow(needs)
	if err := s.pacer.wait(ctx, r, u, needs, held.BeginWithin()); err != nil {
		if r.ID == "" {
			s.abandon(ctx, id)
		}
		return rejection(err)
	}
	if u.shadow {
		s.recordShadow(ctx, r, u, nil)
	}
	return Decision{Outcome: Allowed, Quota: u.tightest(needs), Handle: h, TTL: held.EndsIn,
		BeginWithin: held.BeginWithin(), OnOutage: policy, Shadowed: held.Shadowed}
}

// learnOutagePolicy returns the policy for an authorized request. It opens a limiter, so that the
// client knows the policy during an outage. A budget that fails closed needs none.
func (s *Service) learnOutagePolicy(ctx context.Context, r Request, u usage) *client.OutagePolicy {
	if !u.hasPolicy {
		return nil
	}
	entry := s.idleLimiter(ctx, r, u)
	if entry == nil {
		return nil
	}
	defer entry.release()
	return entry.limiterFor(r).OutagePolicy()
}

// recordShadow adds a durable reservation to the shadow report. It counts as reserved, because any
// process may settle it. Denial is the cluster's, or nil.
func (s *Service) recordShadow(ctx context.Context, r Request, u usage, denial error) {
	if entry := s.idleLimiter(ctx, r, u); entry != nil {
		defer entry.release()
		entry.limiterFor(r).Internal().RecordShadow(r.Cost, denial,
			recorder.Outcome{Unmetered: denial != nil})
	}
}

// idleLimiter returns a limiter of the request's budget without leasing credits, or nil. The caller
// must release it.
func (s *Service) idleLimiter(ctx context.Context, r Request, u usage) *cacheEntry {
	entry := s.limiters.cached(r.Budget, r.Labels)
	if entry == nil {
		var err error
		// The policy is the same for all labels, but the client may be permitted only some.
		id := limiterID{budget: r.Budget, keyed: u.keyed, idle: !u.keyed}
		if entry, err = s.limiters.open(ctx, id, maps.Clone(r.Labels)); err != nil {
			return nil
		}
	}
	return entry
}

// prepareDurable validates and authorizes a request. It returns the request with a cost by name,
// and the caller's name.
func (s *Service) prepareDurable(ctx context.Context, r Request) (Request, string, error) {
	if r.TTL < time.Second || r.TTL > MaxDurableTTL {
		return r, "", invalidf("ttl: is %s, must be in 1s..%s", budget.FormatPer(r.TTL),
			budget.FormatPer(MaxDurableTTL))
	}
	if r.Hold {
		return r, "", invalidf("hold: is true, must be false unless the reservation is local")
	}
	owner, _, err := s.checkAccount(ctx, r)
	if err != nil {
		return r, "", err
	}
	if _, unnamed := r.count(); unnamed || r.CompleteCost {
		var u usage
		if u, err = s.readUsage(ctx, r); err == nil {
			err = r.checkComplete(u.names)
		}
		if err == nil {
			r.Cost, err = r.namedCost(&u.layout)
		}
		if r.Count = 0; err != nil {
			return r, "", err
		}
	}
	return r, owner, nil
}

// storeReservation asks the cluster for a reservation, and retries a denial for up to wait.
func (s *Service) storeReservation(
	ctx context.Context, id client.ReservationID, r Request, wait time.Duration,
) (held *client.HeldReservation, err error) {
	err = callCluster(ctx, s.client, cmp.Or(wait, callTimeout), func(ctx context.Context) error {
		reservations := s.client.Reservations().WithAmount(int64(r.amount))
		reserve := reservations.TryReserve
		if wait > 0 {
			var stop context.CancelFunc
			ctx, stop = s.client.UntilOutage(ctx)
			defer stop()
			reserve = reservations.Reserve
		}
		held, err = reserve(recorder.HonorShadowMode(ctx), id, r.Budget, r.Cost,
			client.WithLabels(r.Labels), client.ReservationLifetime(r.TTL))
		return err
	})
	return held, err
}

func (s *Service) awaitReservation(
	ctx context.Context, id client.ReservationID, r Request,
) (*client.HeldReservation, error) {
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	held, err := s.storeReservation(ctx, id, r, max(0, r.waitLeft()))
	if ctx.Err() == nil && (errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, context.Canceled) || errors.Is(err, errs.ErrSlow)) {
		return s.storeReservation(ctx, id, r, 0) // the last attempt may have succeeded
	}
	return held, err
}

// abandon cancels a reservation that its caller will never learn of.
func (s *Service) abandon(ctx context.Context, id client.ReservationID) {
	cancel := func(ctx context.Context) error { return s.client.Reservations().Cancel(ctx, id) }
	_ = callCluster(context.WithoutCancel(ctx), s.client, callTimeout, cancel) // otherwise it expires
}

func (s *Service) settleDurably(
	ctx context.Context, caller authz.Caller, h Handle, used client.Cost,
) Decision {
	return s.closeDurably(ctx, caller, h, func(ctx context.Context, id client.ReservationID) error {
		if _, unnamed := used[OnlyMetric]; unnamed {
			held, err := s.client.Reservations().Get(ctx, id)
			if err == nil {
				used, err = namedUsage(used, held.Cost, s.layoutOfHandle(ctx, caller, h, held.Budget))
			}
			if err != nil {
				return err
			}
		}
		_, err := s.client.Reservations().Settle(ctx, id, used)
		return err
	})
}

// layoutOfHandle returns a layout that tells a stored reservation's slots from its other costs.
// It is empty if the reservation cannot have slots, or the budget is not known.
func (s *Service) layoutOfHandle(
	ctx context.Context, caller authz.Caller, h Handle, name string,
) *cost.Layout {
	if h.isLocal() {
		if entry, err := s.openBudget(ctx, caller, name); err == nil {
			defer entry.release()
			return layoutOf(entry.limiterFor(Request{}))
		}
	}
	return &cost.Layout{}
}

func (s *Service) cancelDurably(ctx context.Context, caller authz.Caller, h Handle) Decision {
	return s.closeDurably(ctx, caller, h, func(ctx context.Context, id client.ReservationID) error {
		return s.client.Reservations().Cancel(ctx, id)
	})
}

// closeDurably authenticates the caller, and calls end with the cluster's ID for a handle.
func (s *Service) closeDurably(
	ctx context.Context, caller authz.Caller, h Handle,
	end func(context.Context, client.ReservationID) error,
) Decision {
	grants, err := s.authorizer.Authenticate(ctx, caller)
	if err != nil {
		return rejection(err)
	}
	id := clusterID(caller.Owner(grants), h)
	if !h.isLocal() {
		_, err = durableID("", h)
	}
	if err == nil {
		err = callCluster(ctx, s.client, callTimeout,
			func(ctx context.Context) error { return end(ctx, id) })
	}
	if h.isLocal() && errors.Is(err, client.ErrUnknownReservation) {
		err = ErrUnknownHandle
	}
	if err != nil {
		return rejection(err)
	}
	return Decision{Outcome: Allowed}
}

// refuseReservation returns the decision for a reservation that the cluster has not made.
func (u usage) refuseReservation(r Request, err error) Decision {
	if outcome, _ := Classify(err); outcome == Invalid && u.enforcesConcurrency() {
		err = invalidf("budget %q has a concurrency limit, so its reservations must be local", u.budget)
	}
	d := rejection(err)
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		d.KeyBlocked = denied.Blocked && (len(u.quotas) == 0 || u.isKeyBlocked())
		for _, q := range u.quotas {
			if q.Budget == deniedBy(err) && q.LimitID() == denied.LimitID() {
				d.Quota = q
				d.Remaining, d.Reset = denied.Left, max(q.Reset, denied.RetryAfter)
			}
		}
	}
	for _, q := range u.quotas { // the error of a cost that is too large describes only its limit
		if q.Budget == d.Budget && q.Metric == d.Metric {
			d.SharesMetric = q.SharesMetric
		}
	}
	return d.final(u.shadow, false).withHandle(shadowHandle, r)
}

// deniedBy returns the budget whose limit has caused err, or "".
func deniedBy(err error) string {
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		return cmp.Or(denied.LimitOf, denied.Budget)
	}
	if tooLarge, ok := errors.AsType[*client.TooLargeError](err); ok {
		return cmp.Or(tooLarge.LimitOf, tooLarge.Budget)
	}
	return ""
}

// enforcesConcurrency reports whether an enforced level has a concurrency limit.
func (u usage) enforcesConcurrency() bool {
	for i, limit := range u.layout.Limits() {
		if limit.Concurrent() && !u.shadow && !u.layout.IsShadow(i) {
			return true
		}
	}
	return false
}
