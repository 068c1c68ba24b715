package metering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/client/llm/prices"
)

// admitBatch reserves the size of a batch job in the accounts that limit queued work, and its
// maximum cost in those that limit money. Money comes last, so that a job that waits for a queue
// holds none.
func (t *Ticket) admitBatch() (*dialect.Denial, error) {
	c, ctx, start := t.call, t.request.Context(), time.Now()
	t.request = t.request.WithContext(ctx) // a copy, whose body can be replaced
	m := &meter{engine: t.engine, call: c, family: c.Provider.Family(c.Route.Model),
		request: dialect.Request{Model: c.Route.Model}}
	var own []*account
	if !c.ModelsOnly || m.family != "" {
		own = c.accounts(ctx, m.family)
	}
	for _, a := range own {
		if err := m.checkMetrics(&a.status); err != nil {
			return m.reject(err, a), nil
		}
		if err := CheckLimiter(a.limiter, &a.status); err != nil && a.enforcesDollars() {
			return m.reject(err, a), nil
		}
	}
	quotes, by, err := t.priceJob(own)
	if err != nil {
		return m.rejectJob(ctx, err, by)
	}
	if quotes == nil { // it needs some money to be left, and its results may be readable
		quotes = []modelQuote{{Quote: deferred.Quote{Reserved: 1, Partial: true},
			payers: ledgerAccounts(own)}}
	}
	m.accounts = splitJob(quotes)
	if len(m.accounts) > 0 && m.accounts[0].quote.Partial {
		c.Logger.Warn("batch job is not charged to the limit on money at admission",
			"budget", m.accounts[0].status.Budget, "account", m.accounts[0].name())
	}
	if c.Route.Format != dialect.OpenAI && c.Route.Format != dialect.Anthropic { // it is not tracked
		defer func() { release(m.accounts) }()
		return m.reserve(ctx, 0)
	}
	own = slices.DeleteFunc(own, func(a *account) bool { return !a.forTracker().IsQueue() })
	if len(own)+len(m.accounts) == 0 {
		return nil, nil
	}
	job := &deferred.Job{Billing: t.engine.billing(c, dialect.TierBatch, own)}
	denial, err := t.reserveJob(m, job, own, start)
	if denial != nil || err != nil {
		t.engine.deferred.Cancel(job, t.request)
	}
	return denial, err
}

// reserveJob reserves the queues of a job, and then the money of m. The wait counts from start.
func (t *Ticket) reserveJob(
	m *meter, job *deferred.Job, queues []*account, start time.Time,
) (*dialect.Denial, error) {
	c, ctx, tracker := t.call, t.request.Context(), &t.engine.deferred
	if tracker.Full() {
		m.observe(Report{Rejected: RejectedOverloaded})
		return &dialect.Denial{Message: "too many batch jobs are open", Final: true}, nil
	}
	for i, a := range queues {
		if err := tracker.Enqueue(job, &job.Accounts[i], t.request, start.Add(c.MaxWait)); err != nil {
			return m.rejectJob(ctx, err, a)
		}
	}
	denial, err := m.reserve(ctx, c.MaxWait-time.Since(start).Truncate(time.Second))
	if denial != nil || err != nil {
		return denial, err
	}
	for _, a := range m.accounts {
		job.Accounts = append(job.Accounts, a.forTracker())
	}
	job.Report, t.job, t.notice = c.reportCharge, job, m.queueNotice(m.accounts)
	return nil, nil
}

// unreadJobError means that a job's requests could not be read, and that a retry may help.
type unreadJobError struct{ error }

// rejectJob explains why a job cannot be priced or queued. by is the account that has caused err.
func (m *meter) rejectJob(ctx context.Context, err error, by *account) (*dialect.Denial, error) {
	if denied, ok := errors.AsType[jobDeniedError](err); ok {
		return denied.Denial, nil
	}
	rejected := rejectionOf(err, by, m.call.MaxWait)
	switch _, unread := errors.AsType[unreadJobError](err); {
	case ctx.Err() != nil:
		return nil, errors.Join(err, ctx.Err())
	case unread:
		rejected = &rejection{reason: RejectedUnavailable, Denial: dialect.Denial{
			Reason: dialect.Unavailable, Message: "leased: failed to read the batch job's requests"}}
		m.call.Logger.Warn("failed to read batch job", "error", err)
	case rejected == nil:
		return nil, err
	}
	rejected.RetryAfter = min(rejected.RetryAfter, deferred.JobPollInterval) // a job may end by then
	m.observe(rejected.report())
	return &rejected.Denial, nil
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

// reportCharge reports the usage of one model in a batch job.
func (c *Call) reportCharge(charge deferred.Charge) {
	m := &meter{call: c, family: c.Provider.Family(charge.Model),
		request: dialect.Request{Model: charge.Model}}
	m.observe(Report{Usage: charge.Usage, Microdollars: charge.Microdollars})
}
