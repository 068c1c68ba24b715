package metering

import (
	"context"
	"errors"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/wallet"
)

// admitUnmetered returns a denial if the sender of a request that is not metered itself is blocked:
// one for a file, a batch job or a WebSocket, for example.
func (e *Engine) admitUnmetered(ctx context.Context, c *Call) *dialect.Denial {
	family := c.Provider.Family(c.Route.Model)
	if family == "" && c.ModelsOnly {
		return nil
	}
	m := &meter{engine: e, call: c, family: family, request: dialect.Request{Model: c.Route.Model},
		accounts: c.accounts(ctx, family)}
	return m.checkBlocked(ctx)
}

// checkBlocked returns a denial if an account admits no generation request at all, or if that
// cannot be determined.
func (m *meter) checkBlocked(ctx context.Context) *dialect.Denial {
	for _, a := range m.accounts {
		if err := m.probe(ctx, a); err != nil {
			return m.reject(err, a)
		}
	}
	return nil
}

// reject reports and returns an account's rejection of a request that does not wait.
func (m *meter) reject(err error, a *account) *dialect.Denial {
	rejected := rejectionOf(err, a, 0)
	m.observe(rejected.report())
	return &rejected.Denial
}

// quotaReader is a Limiter that reports its account's quotas, or nil while they are unknown.
type quotaReader interface{ Quotas() []client.Quota }

// probe returns a rejection if an account is blocked, or may be. It reserves the smallest request
// and cancels it, because only the cluster knows the overrides of a key that is not open.
func (m *meter) probe(ctx context.Context, a *account) error {
	cost := m.cost(a, dialect.Usage{Requests: 1, Input: 1, Output: 1})
	smallest := *a
	if smallest.cost = cost; a.has(dialect.Microdollars) {
		smallest.money = wallet.Probe()
	}
	switch err := smallest.reserve(ctx, false); {
	case err == nil:
		release([]*account{&smallest})
		return nil
	case errors.Is(err, client.ErrBlocked), errors.Is(err, client.ErrTooManyKeys):
		return err
	case errors.Is(err, client.ErrUnavailable):
		known := a.wallet != nil && len(a.wallet.Balances()) > 0
		if l, ok := a.limiter.(quotaReader); ok && l.Quotas() == nil && !known {
			return err
		}
	}
	// An exhausted limit may have hidden a blocked one.
	status := a.limiter.Status()
	for _, l := range status.Limits {
		if l.Blocked && (cost[l.Metric] > 0 || l.Metric == dialect.Microdollars) && !l.Shadow {
			return &client.DeniedError{Budget: status.Budget, LimitOf: l.Budget, Metric: l.Metric,
				Kind: l.Kind, Per: l.Per, Zone: l.Zone, Blocked: true}
		}
	}
	return nil
}
