package metering

import (
	"context"
	"maps"
	"slices"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/internal/spend"
)

func (c *Call) upstream() deferred.Upstream {
	return deferred.Upstream{Provider: c.Provider, Base: c.Base, Poller: c.Poller, Logger: c.Logger}
}

// forTracker converts accounts for package deferred, in the same order.
func forTracker(accounts []*account) []deferred.Account {
	converted := make([]deferred.Account, len(accounts))
	for i, a := range accounts {
		converted[i] = deferred.Account{Limiter: a.limiter, Status: a.status,
			Reservation: a.reservation, Cost: a.cost, Funds: a.funds}
		if a.usesLedger() {
			converted[i].Wallet = a.wallet
		}
	}
	return converted
}

// deferSettlement hands an unfinished background response to the tracker. It reports whether it
// has, in which case the caller must not settle.
func (m *meter) deferSettlement(result dialect.Result) bool {
	if m.background == nil {
		return false
	}
	accounts := forTracker(m.accounts)
	for i, a := range m.accounts {
		if a.funds != nil {
			accounts[i].Cost = maps.Clone(a.cost)
			delete(accounts[i].Cost, dialect.Microdollars)
		}
		// Slots, and an estimate that the provider keeps charged, stay reserved in this process.
		if hasSlots(&a.status) || a.upstream && m.call.Provider.Charge.Keeps {
			accounts[i].Cost = nil
		}
	}
	return m.engine.deferred.TrackResponse(m.call.upstream(), deferred.Response{
		Request: m.background, Model: m.request.Model, Initial: result, Accounts: accounts,
		Settle: m.settleWith, Detach: m.detach,
	})
}

// detach implements deferred.Response.Detach.
func (m *meter) detach(id spend.JobID) (q deferred.Quote) {
	var reserved int64
	for _, a := range m.accounts {
		if a.funds != nil {
			a.job, reserved = &id, max(reserved, a.funds.Amount())
			q.Typical = max(q.Typical, a.money.Typical)
		}
	}
	q.Models, q.FreeToolInput = []string{m.request.Model}, m.estimate.FreeToolInput
	m.addToQuote(&q, reserved)
	return q
}

// charge settles the account's funds, whether this process or the cluster has them.
func (a *account) charge(microdollars int64, estimated bool) {
	if a.job != nil && a.wallet != nil {
		a.wallet.SettleJob(*a.job, microdollars, estimated)
	} else {
		a.funds.Settle(microdollars, estimated)
	}
}

// withoutQueues is forTracker for accounts that only pay for work.
func withoutQueues(accounts []*account) []deferred.Account {
	converted := forTracker(accounts)
	for i := range converted {
		converted[i].Status = client.Status{}
	}
	return converted
}

// trackerAccounts returns the accounts of a request that may show the end of deferred work. It has
// no model, so the ledger may be reachable only through a limit that does not apply to it.
func (c *Call) trackerAccounts(ctx context.Context, family string) []deferred.Account {
	accounts := c.accounts(ctx, family)
	if slices.ContainsFunc(accounts, (*account).usesLedger) {
		return forTracker(accounts)
	}
	others, _ := c.jobAccounts("", nil) // the empty model is never denied
	return append(forTracker(accounts), withoutQueues(ledgerAccounts(others))...)
}

// refreshJobsIfHeld has the tracker look for finished jobs if an account's money is held by others.
func (t *Ticket) refreshJobsIfHeld(accounts []*account) {
	for _, a := range accounts {
		if a.wallet == nil {
			continue
		}
		a.onHeld = func() {
			t.engine.deferred.RefreshJobs(t.call.upstream(), t.request, t.call.Route, deferred.Billing{
				Accounts: []deferred.Account{{Limiter: a.limiter, Wallet: a.wallet}},
				Price:    t.engine.resultPricer(t.call, dialect.TierBatch)})
		}
	}
}

// finalCost implements deferred.Retrieval.FinalCost.
func (c *Call) finalCost(
	model, family string, u dialect.Usage, reserved client.Cost,
) (client.Cost, error) {
	m := &meter{call: c, request: dialect.Request{Model: model}, family: family}
	return m.cost(&account{status: client.Status{Names: slices.Collect(maps.Keys(reserved))}}, u), nil
}
