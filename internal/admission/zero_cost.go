package admission

import (
	"context"
	"errors"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/admission/errs"
	"github.com/leased-io/leased/internal/admission/overload"
)

// A cost of 0 draws on no limit, so a limiter admits it without asking the cluster. The service
// reads the account instead, so that a blocked key cannot reserve 0 and settle any amount.

// hasZeroCost reports whether a request names a cost, and all of its amounts are 0.
func (r Request) hasZeroCost() bool {
	for _, n := range r.Cost {
		if n != 0 {
			return false
		}
	}
	return len(r.Cost) > 0
}

// unlessKeyBlocked calls h, except for a cost of 0 of a key that is still blocked at the end of
// the request's wait. It leaves an invalid request, and an account that it cannot read, to h.
func (s *Service) unlessKeyBlocked(ctx context.Context, r Request, h handler) Decision {
	if len(r.Labels) == 0 || !r.hasZeroCost() {
		return h(ctx, r)
	}
	r = r.startWait()
	u, _ := s.readUntilOutage(ctx, r)
	if u.blockedLimit() < 0 {
		return h(ctx, r)
	}
	if _, err := u.needs(r); err != nil || s.repeatsReservation(ctx, r) {
		return h(ctx, r)
	}
	for !u.shadow && s.pause(ctx, r) { // shadow mode delays no request
		next, err := s.readUntilOutage(ctx, r)
		if outcome, _ := Classify(err); outcome == Unavailable || outcome == Overloaded {
			continue // the last known block stays in effect
		}
		if u = next; u.blockedLimit() < 0 {
			return h(ctx, r)
		}
	}
	if err := ctx.Err(); err != nil {
		return rejection(err)
	}
	d := u.denyBlocked(u.blockedLimit())
	if d.shadowQuota = u.shadow; !r.readOnly {
		d.OnOutage = s.learnOutagePolicy(ctx, r, u)
	}
	return d
}

// readUntilOutage reads a request's account. Like a limiter, it gives up when an outage begins.
func (s *Service) readUntilOutage(ctx context.Context, r Request) (usage, error) {
	switch {
	case s.client == nil:
		return usage{}, errs.ErrNoClient
	case isDown(s.client):
		return usage{}, errs.ErrOutage
	case overload.IsNonBlocking(ctx): // deriving a context would shed the request
		return usage{}, overload.Err
	}
	read := s.readUsage
	if r.readOnly {
		read = s.readAsReader
	}
	ctx, stop := s.client.UntilOutage(ctx)
	defer stop()
	u, err := read(ctx, r)
	if errors.Is(context.Cause(ctx), client.ErrUnavailable) { // the key's settings may be missing
		return usage{}, errs.ErrOutage
	}
	return u, err
}

// blockedLimit returns the first limit of a level in which the key is blocked, or -1.
func (u usage) blockedLimit() int {
	return slices.IndexFunc(u.quotas,
		func(q client.Quota) bool { return slices.Contains(u.blockingBudgets, q.Budget) })
}

// repeatsReservation reports whether a request may be the retry of an admitted reservation, which
// stays idempotent after a block.
func (s *Service) repeatsReservation(ctx context.Context, r Request) bool {
	if r.ID == "" {
		return false
	}
	owner, _, _ := s.checkAccount(ctx, r) // the caller has read the account
	if r.Local {
		return s.handles.get(handleKey{Handle(localPrefix + r.ID), true, owner}) != nil
	}
	id, err := durableID(owner, Handle(r.ID))
	if err == nil {
		err = callCluster(ctx, s.client, callTimeout, func(ctx context.Context) error {
			_, err := s.client.Reservations().Get(ctx, id)
			return err
		})
	}
	return !errors.Is(err, client.ErrUnknownReservation)
}
