package metering

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
)

func (c *Call) upstream() deferred.Upstream {
	return deferred.Upstream{Provider: c.Provider, Base: c.Base, Poller: c.Poller, Logger: c.Logger}
}

// forTracker converts the account for package deferred.
func (a *account) forTracker() deferred.Account {
	l, _ := a.limiter.(deferred.Limiter)
	return deferred.Account{Limiter: l, Status: a.status, Reservation: a.reservation, Hold: a.hold,
		Funds: a.funds, Quote: *cmp.Or(a.quote, &deferred.Quote{})}
}

// billing returns how deferred work is charged at a service tier, or else at the reported one.
func (e *Engine) billing(c *Call, tier string, accounts []*account) deferred.Billing {
	b := deferred.Billing{Upstream: c.upstream(), Price: e.resultPricer(c, tier), Cost: c.holdCost}
	for _, a := range accounts {
		b.Accounts = append(b.Accounts, a.forTracker())
	}
	return b
}

// observerBilling is billing for a request that may show the end of deferred work. It has no model,
// so the cluster may be reachable only through a limit that does not apply to it.
func (e *Engine) observerBilling(
	ctx context.Context, c *Call, tier, family string,
) deferred.Billing {
	b := e.billing(c, tier, c.accounts(ctx, family))
	if len(b.Accounts) == 0 {
		others, _ := c.jobAccounts("", nil) // the empty model is never denied
		for _, a := range others {
			b.Accounts = append(b.Accounts, deferred.Account{Limiter: a.forTracker().Limiter})
		}
	}
	return b
}

// holdCost implements deferred.Billing.Cost. Without a reported usage, all of the hold is used.
func (c *Call) holdCost(held *client.HeldReservation, r dialect.Result) client.Cost {
	if !r.Reported {
		return nil
	}
	m := &meter{call: c, family: c.Provider.Family(r.Model)}
	cost := m.cost(&account{status: client.Status{Names: slices.Collect(maps.Keys(held.Cost))}},
		c.Provider.Billed(dialect.Estimate{}, r))
	if c.Provider.Charge.Keeps && (c.SingleLimiter || held.Budget == c.UpstreamBudget) {
		for name, reserved := range held.Cost {
			cost[name] = max(cost[name], reserved)
		}
	}
	return cost
}

// recordBackground writes the record of a background response in the cluster, as soon as a result
// shows that the provider is generating it. The tracker must then settle the response.
func (m *meter) recordBackground(r dialect.Result) {
	if m.background == nil || m.work != nil || r.ID == "" || deferred.IsFinal(r) ||
		r.Status >= http.StatusMultipleChoices {
		return
	}
	if m.engine.deferred.Full() {
		m.call.Logger.Warn("background response is not tracked: too many are open", "response", r.ID)
		m.background = nil
		return
	}
	q := deferred.Quote{Models: []string{m.request.Model}, FreeToolInput: m.estimate.FreeToolInput}
	var reserved int64
	for _, a := range m.accounts {
		if a.funds != nil {
			a.quote = &q
			reserved, q.Typical = max(reserved, a.funds.Amount()), max(q.Typical, a.money.Typical)
		}
	}
	m.addToQuote(&q, reserved)
	// This process has the request, so it prices the result as that of any other request.
	var charge deferred.Charge
	b := m.engine.billing(m.call, "", m.accounts)
	b.OnEnd = func(final dialect.Result) { charge = m.settle(final) }
	b.Price = func(deferred.Quote, dialect.Result) deferred.Charge { return charge }
	b.Cost = func(held *client.HeldReservation, _ dialect.Result) (used client.Cost) {
		for _, a := range m.accounts {
			if a.status.Budget == held.Budget {
				used = a.cost
			}
		}
		return used
	}
	m.work = deferred.StoreResponse(b, m.background, r.ID)
}
