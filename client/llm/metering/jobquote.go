package metering

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
)

// modelQuote is the cost of a batch job's requests to one model, and the accounts that pay it.
type modelQuote struct {
	deferred.Quote
	model  string
	payers []*account
}

// jobDeniedError carries the denial of one of a job's models.
type jobDeniedError struct{ *dialect.Denial }

func (e jobDeniedError) Error() string { return e.Message }

// jobAccounts returns the accounts of a job's requests to a model. own are the accounts of the
// request that creates the job.
func (c *Call) jobAccounts(model string, own []*account) ([]*account, error) {
	if c.JobLimiters == nil {
		return own, nil
	}
	limiters, denial := c.JobLimiters(model)
	if denial != nil {
		return nil, jobDeniedError{denial}
	}
	return c.accountsOf(limiters), nil
}

// jobPayers returns the accounts that pay for a job's requests to a model. Like admitUnmetered for
// the job's own accounts, it denies the job if one is blocked, or is unknown and fails closed.
func (t *Ticket) jobPayers(model string, own []*account) ([]*account, error) {
	accounts, err := t.call.jobAccounts(model, own)
	m := &meter{engine: t.engine, call: t.call, request: dialect.Request{Model: model},
		family: t.call.Provider.Family(model)}
	for _, a := range accounts {
		if _, checked := slices.BinarySearchFunc(own, a, compareAccounts); !checked {
			m.accounts = append(m.accounts, a)
		}
	}
	if denial := m.checkBlocked(t.request.Context()); denial != nil {
		return nil, jobDeniedError{denial}
	}
	return ledgerAccounts(accounts), err
}

func ledgerAccounts(accounts []*account) []*account {
	return slices.DeleteFunc(slices.Clone(accounts), func(a *account) bool { return !a.usesLedger() })
}

// firstEnforcing returns the first account that rejects what it cannot price, or nil.
func firstEnforcing(payers []*account) *account {
	for _, a := range payers {
		if a.enforcesDollars() {
			return a
		}
	}
	return nil
}

// quoteJob reads the requests of the batch job that the ticket creates, and returns their cost by
// model. With an error it may return the account that needs a price.
func (t *Ticket) quoteJob(own []*account) (quotes []modelQuote, by *account, err error) {
	c := t.call
	err = c.upstream().ReadJob(t.request, func(r dialect.Request) error {
		if c.AuthorizeJobRequest != nil {
			if denial := c.AuthorizeJobRequest(r); denial != nil {
				return jobDeniedError{denial}
			}
		}
		i := slices.IndexFunc(quotes, func(q modelQuote) bool { return q.model == r.Model })
		if i < 0 {
			if i = len(quotes); i == deferred.MaxModels {
				return priceError{fmt.Errorf("a job may use at most %d models", deferred.MaxModels)}
			}
			payers, err := t.jobPayers(r.Model, own)
			if err != nil {
				return err
			}
			quotes = append(quotes, modelQuote{model: r.Model, payers: payers})
		}
		enforcing := firstEnforcing(quotes[i].payers)
		if enforcing != nil {
			by = enforcing
		}
		if err := t.quoteRequest(&quotes[i], r); enforcing != nil {
			return err
		}
		return nil
	})
	return quotes, by, err
}

// quoteRequest adds the maximum and the typical cost of a job's request to a quote.
func (t *Ticket) quoteRequest(q *modelQuote, r dialect.Request) error {
	c := t.call
	if c.Overshoot == OvershootHard && r.Cappable() && r.MaxOutput == 0 {
		return uncappableError{errors.New("overshoot mode hard requires an output cap, such as " +
			"max_tokens, in each request of a batch job")}
	}
	m := &meter{engine: t.engine, call: c, request: r, family: c.Provider.Family(r.Model)}
	m.estimate = t.engine.estimator.Estimate(m.family, r)
	m.estimate.Tier = dialect.TierBatch
	funds, err := m.moneyRequest()
	if err != nil {
		return err
	}
	m.addToQuote(&q.Quote, funds.Amount)
	q.Typical = addMoney(q.Typical, funds.Typical)
	return nil
}

// splitJob returns the payers of a job in acquisition order, and sets the quote of each.
func splitJob(quotes []modelQuote) (payers []*account) {
	var models []string
	for _, q := range quotes {
		models, payers = append(models, q.model), append(payers, q.payers...)
	}
	slices.SortFunc(payers, compareAccounts)
	payers = slices.CompactFunc(payers, func(a, b *account) bool { return compareAccounts(a, b) == 0 })
	for _, a := range payers {
		s := &deferred.Quote{Models: models}
		for i, q := range quotes {
			if _, pays := slices.BinarySearchFunc(q.payers, a, compareAccounts); !pays {
				s.Excluded |= 1 << i
				continue
			}
			s.Requests, s.Partial = s.Requests+q.Requests, s.Partial || q.Partial
			s.Reserved, s.Surcharge = addMoney(s.Reserved, q.Reserved), addMoney(s.Surcharge, q.Surcharge)
			s.Typical = addMoney(s.Typical, q.Typical)
		}
		a.quote = s
	}
	return payers
}
