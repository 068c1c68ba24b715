package metering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/client/wallet"
)

// maxFundingWaits bounds how often a job waits for one account and then does not fit another.
const maxFundingWaits = 8

// admitBatch reserves the size of a batch job in the accounts that limit queued work, and its
// maximum cost in those that limit money.
func (t *Ticket) admitBatch() (*dialect.Denial, error) {
	c, ctx := t.call, t.request.Context()
	m := &meter{engine: t.engine, call: c, family: c.Provider.Family(c.Route.Model),
		request: dialect.Request{Model: c.Route.Model}}
	if !c.ModelsOnly || m.family != "" {
		m.accounts = c.accounts(ctx, m.family)
	}
	by, err := t.reserveJob(m)
	if err == nil {
		return nil, nil
	}
	t.job.Cancel()
	if denied, ok := errors.AsType[jobDeniedError](err); ok {
		return denied.Denial, nil
	}
	rejected := rejectionOf(err, by, c.MaxWait)
	_, unread := errors.AsType[unreadJobError](err)
	_, unfunded := errors.AsType[*wallet.Rejection](err)
	switch {
	case ctx.Err() != nil:
		return nil, errors.Join(err, ctx.Err())
	case errors.Is(err, deferred.ErrTooManyJobs):
		rejected = &rejection{reason: RejectedOverloaded,
			Denial: dialect.Denial{Message: err.Error(), Final: true}}
	case unread:
		rejected = &rejection{reason: RejectedUnavailable, Denial: dialect.Denial{
			Reason: dialect.Unavailable, Message: "leased: failed to read the batch job's requests"}}
		c.Logger.Warn("failed to read batch job", "error", err)
	case rejected == nil:
		return nil, err
	case !unfunded && by.has(dialect.QueuedKilotokens): // the next poll may find that a job has ended
		rejected.RetryAfter = min(rejected.RetryAfter, deferred.JobPollInterval)
	}
	m.advise(rejected, err, by)
	m.observe(rejected.report())
	return &rejected.Denial, nil
}

// unreadJobError means that a job's requests could not be read, and that a retry may help.
type unreadJobError struct{ error }

// reserveJob sets t.job, if the job must be tracked. With an error it returns the account that has
// caused it. Money comes last, so that a job that waits for a queue holds none.
func (t *Ticket) reserveJob(m *meter) (by *account, err error) {
	c, ctx := t.call, t.request.Context()
	for _, a := range m.accounts {
		if err := m.checkMetrics(&a.status); err != nil {
			return a, err
		}
	}
	quotes, by, err := t.priceJob(m.accounts)
	if err != nil {
		return by, err
	}
	for _, a := range m.accounts {
		if limitsDollars(a) && (quotes == nil || !a.usesLedger()) {
			if err := c.checkMoneyLeft(ctx, a); err != nil {
				return a, err
			}
		}
	}
	if quotes == nil { // the results may still be readable
		quotes = []modelQuote{{Quote: deferred.Quote{Partial: true}, payers: ledgerAccounts(m.accounts)}}
	}
	payers, shares := splitJob(quotes)
	if c.Route.Format != dialect.OpenAI && c.Route.Format != dialect.Anthropic {
		return nil, nil
	}
	deadline := time.Now().Add(c.MaxWait)
	job, failed, err := t.engine.deferred.ReserveJob(c.upstream(), t.request,
		append(forTracker(m.accounts), withoutQueues(payers)...), c.MaxWait)
	if err != nil {
		return slices.Concat(m.accounts, payers)[failed], err
	}
	if t.job = job; job == nil || len(payers) == 0 {
		return nil, nil
	}
	t.refreshJobsIfHeld(payers)
	if by, err = fundJob(ctx, payers, deadline); err == nil {
		t.notice = m.queueNotice(payers)
		job.Bill(deferred.Billing{Accounts: forTracker(payers), Shares: shares,
			Price: t.engine.resultPricer(c, dialect.TierBatch), Report: c.reportCharge})
	}
	return by, err
}

// priceJob returns the quotes of a job, or nil if it may be submitted without any. With an error it
// returns the account that rejects the job.
func (t *Ticket) priceJob(own []*account) ([]modelQuote, *account, error) {
	c := t.call
	accounts, err := c.jobAccounts(c.Route.Model, own)
	possible := ledgerAccounts(accounts)
	payersUnknown := c.JobLimiters != nil && (c.ModelsOnly ||
		slices.ContainsFunc(accounts, func(a *account) bool { return len(a.status.Names) == 0 }))
	if len(possible) == 0 && !payersUnknown && c.AuthorizeJobRequest == nil {
		return nil, nil, err
	}
	quotes, by, err := t.quoteJob(own)
	if _, denied := errors.AsType[jobDeniedError](err); err == nil || denied {
		return quotes, nil, err
	}
	by = cmp.Or(by, firstEnforcing(possible))
	_, noPrice := errors.AsType[priceError](err)
	_, uncapped := errors.AsType[uncappableError](err)
	table, hasTable := c.Prices.(*prices.Table)
	permanent := noPrice || uncapped || deferred.IsPermanent(err)
	switch {
	case c.AuthorizeJobRequest != nil && !permanent:
		return nil, by, unreadJobError{err}
	case c.AuthorizeJobRequest != nil && (by == nil || deferred.IsPermanent(err)):
		return nil, nil, jobDeniedError{&dialect.Denial{Reason: dialect.Forbidden, Message: fmt.Sprintf(
			"the key has a model list, and the models of the batch job cannot be checked: %v", err)}}
	case by == nil:
		c.Logger.Warn("failed to read batch job", "error", err)
	case errors.Is(err, deferred.ErrUnreadable):
		if c.Prices == nil || hasTable && !table.AllowsUnknownPaths() {
			return nil, by, priceError{fmt.Errorf("the batch job has no price, and unpriced paths are "+
				"not allowed: %w", err)}
		}
	case permanent:
		return nil, by, priceError{fmt.Errorf("the batch job cannot be priced: %w", err)}
	default:
		return nil, by, unreadJobError{err}
	}
	return nil, nil, nil
}

// checkMoneyLeft decides on a job that has no quote, or whose account has no spend ledger. Such a
// job needs only some money to be left.
func (c *Call) checkMoneyLeft(ctx context.Context, a *account) error {
	smallest := *a
	smallest.cost = client.Cost{dialect.Microdollars: 1}
	smallest.money = wallet.Probe()
	err := smallest.reserve(ctx, false)
	if err == nil {
		release([]*account{&smallest})
	} else if denied, ok := errors.AsType[*client.DeniedError](err); ok &&
		denied.Metric == dialect.Microdollars {
		return err
	}
	c.Logger.Warn("batch job is not charged to the limit on money at admission",
		"budget", a.status.Budget, "account", a.name())
	return nil
}

// fundJob reserves the money of all accounts, or of none. It holds no money while it waits.
func fundJob(
	ctx context.Context, accounts []*account, deadline time.Time,
) (by *account, err error) {
	waitCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for waits := 0; ; waits++ {
		awaited := by
		for _, by = range accounts {
			switch {
			case !limitsDollars(by): // the budget is not known yet, and fails open
				by.funds = by.wallet.Unreserved(min(by.money.Typical, by.money.Amount))
			case by != awaited:
				err = by.reserveFunds(ctx, false)
			}
			if err != nil {
				break
			}
		}
		if err == nil {
			return nil, nil
		}
		if release(accounts); waits == maxFundingWaits || waitCtx.Err() != nil {
			return by, err
		}
		if err = by.reserveFunds(waitCtx, true); err != nil {
			return by, err
		}
	}
}

// reportCharge reports the usage of one model in a batch job.
func (c *Call) reportCharge(charge deferred.Charge) {
	m := &meter{call: c, family: c.Provider.Family(charge.Model),
		request: dialect.Request{Model: charge.Model}}
	m.observe(Report{Usage: charge.Usage, Microdollars: charge.Microdollars})
}
