package admission

import (
	"context"
	"errors"
	"slices"

	"github.com/leased-io/leased/client"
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
	if !r.hasZeroCost() {
		return h(ctx, r)
	}
	read := s.readUsage
	if r.readOnly {
		read = s.readAsReader
	}
	for r = r.startWait(); ; {
		u, _ := read(ctx, r)
		i := slices.IndexFunc(u.quotas,
			func(q client.Quota) bool { return slices.Contains(u.blockingBudgets, q.Budget) })
		if i < 0 {
			return h(ctx, r)
		}
		if _, err := u.needs(r); err != nil || s.repeatsReservation(ctx, r) {
			return h(ctx, r)
		}
		if s.pause(ctx, r) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return rejection(err)
		}
		d := u.denyBlocked(i)
		if d.shadowQuota = u.shadow; !r.readOnly {
			d.OnOutage = s.learnOutagePolicy(ctx, r, u)
		}
		return d
	}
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
