package admission

import (
	"context"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/wallet"
)

// Account is one caller's view of one account, for a front end that keeps reservations and slots in
// its own process. It implements llm.Limiter. Each method authorizes the caller and finds the
// limiter as the service's methods do, and Classify gives the outcome of its error.
//
// The service cannot see when these reservations end, so it never evicts a limiter that has served
// an Account. The budget's name must therefore come from configuration, not from a request.
type Account struct {
	service *Service
	request Request
}

// Account returns a caller's account. It does not block. The labels must not be modified while the
// account is in use.
func (s *Service) Account(caller authz.Caller, budget string, labels map[string]string) *Account {
	return &Account{s, Request{Caller: caller, Budget: budget, Labels: labels}}
}

// Reserve waits until cost is admitted or ctx ends, as client.Limiter.Reserve does. An outage ends
// the wait too: see client.WaitWhileAvailable.
func (a *Account) Reserve(ctx context.Context, cost client.Cost) (*client.Reservation, error) {
	held, err := a.admit(ctx, cost, client.WaitWhileAvailable)
	return held.reservation, err
}

// TryReserve decides within about one round trip, as client.Limiter.TryReserve does.
func (a *Account) TryReserve(ctx context.Context, cost client.Cost) (*client.Reservation, error) {
	held, err := a.admit(ctx, cost, client.WaitForDecision)
	return held.reservation, err
}

// admit reports a rejection as an error.
func (a *Account) admit(
	ctx context.Context, cost client.Cost, wait client.WaitPolicy,
) (resource, error) {
	l, err := a.limiter(ctx)
	if err != nil {
		return resource{}, err
	}
	if cost == nil {
		cost = client.Cost{} // for the error that the limiter's own methods return
	}
	a.service.waiting.Add(1)
	defer a.service.waiting.Add(-1)
	res, err := l.Admit(ctx, client.Request{Cost: cost, Wait: wait, Hold: client.HoldReservation})
	if err == nil {
		err = res.Err()
	}
	if err != nil {
		return resource{}, err
	}
	return a.service.reauthorize(ctx, a.request, resource{res.Reservation, res.Slot})
}

// Status returns the status of the account's limiter. If the caller cannot use the limiter, only
// Budget and Reason are set. It may block until the limiter is open.
func (a *Account) Status() client.Status {
	l, err := a.limiter(context.Background())
	if err != nil {
		return client.Status{Budget: a.request.Budget, Reason: err}
	}
	return l.Status()
}

// Quotas returns the quota of each limit of the account and its ancestors, as of the limiter's
// latest decision. It returns nil if they are unknown. It blocks as Status does.
func (a *Account) Quotas() []client.Quota {
	l, err := a.limiter(context.Background())
	if err != nil {
		return nil
	}
	return quotasOf(l)
}

// EnforcedQuotas is Quotas for response headers. It returns nil in shadow mode, because callers
// that obey the headers would slow down.
func (a *Account) EnforcedQuotas() []client.Quota {
	l, err := a.limiter(context.Background())
	if err != nil {
		return nil
	}
	if policy := l.OutagePolicy(); policy != nil && policy.Shadow {
		return nil
	}
	return quotasOf(l)
}

func quotasOf(l limiter) []client.Quota {
	quotas, w := l.Quotas(), l.Internal().Wallet()
	if w == nil {
		return quotas
	}
	for _, b := range w.Balances() { // the limiter does not see the money in the spend ledger
		q := client.Quota{Budget: b.Budget, Metric: b.Limit.Metric, Kind: b.Limit.Kind,
			Per: b.Limit.Per, Zone: b.Limit.Zone, Reset: b.Reset}
		if !b.Limit.Blocked {
			q.Limit, q.Remaining = b.Limit.Bound(), min(b.Left, b.Limit.Bound())
		}
		quotas = append(slices.DeleteFunc(quotas, func(o client.Quota) bool {
			return o.Budget == q.Budget && o.LimitID() == q.LimitID()
		}), q)
	}
	return quotas
}

// Internal implements internalapi.Accessor. If the caller may not use the account, the result is
// that of a limiter that was never opened. It blocks as Status does.
func (a *Account) Internal() internalapi.Limiter {
	l, err := a.limiter(context.Background())
	if err != nil {
		return client.Key{}.Internal()
	}
	return accountInternals{l.Internal(), a.service}
}

// accountInternals counts the requests that wait for money among the service's waiting ones.
type accountInternals struct {
	internalapi.Limiter
	service *Service
}

func (in accountInternals) Wallet() *wallet.Wallet {
	w := in.Limiter.Wallet()
	if w != nil {
		w.Waiting = &in.service.waiting
	}
	return w
}

// Reservations returns the client for reservations that the cluster stores. It has the permissions
// of the service's client, so it is closed for a caller that may not use the account.
func (a *Account) Reservations() client.Reservations {
	l, err := a.limiter(context.Background())
	if err != nil {
		return client.Reservations{}
	}
	return l.Reservations()
}

// limiter authorizes the caller and returns the account's limiter, which it pins in the cache.
func (a *Account) limiter(ctx context.Context) (limiter, error) {
	_, entry, err := a.service.prepare(ctx, a.request)
	if err != nil {
		return nil, err
	}
	defer entry.release()
	if !entry.pinned.Load() {
		entry.pinned.Store(true)
	}
	return entry.limiterFor(a.request), nil
}
