package llm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// metered is one request that is charged to accounts.
type metered struct {
	transport *Transport
	accounts  []*account // in acquisition order; empty if the request is not limited
	family    string
	pauseKey  string // see Transport.pauseKey
	request   dialect.Request
	body      *requestBody
	poll      *http.Request // see preparePoll
	estimate  dialect.Estimate
	addedCap  addedCap

	report     func(Report) // nil without Transport.Observe
	waited     time.Duration
	failedOver bool

	mu      sync.Mutex // guards answer and settled: a context may end while its body is read
	answer  *dialect.Answer
	settled bool
}

// metered returns a request to an upstream (see upstreamOf) with its accounts and its estimate.
func (t *Transport) metered(ctx context.Context, r dialect.Request, upstream string) *metered {
	c := &metered{transport: t, request: r, family: t.dialect().Family(r.Model),
		report: t.reporter(ctx)}
	c.accounts = t.accounts(ctx, c.family)
	c.pauseKey = t.pauseKey(c.family, c.accounts, upstream)
	c.estimate = t.estimator.Estimate(c.family, r)
	return c
}

// cost returns what a usage and its price draw on an account. Every metered cost is computed here.
// A request takes one slot of each concurrency limit.
func (c *metered) cost(a *account, u dialect.Usage, microdollars int64) client.Cost {
	cost := c.transport.dialect().Cost(c.family, u, a.status.Names...)
	for _, name := range a.status.Names {
		switch {
		case name == dialect.Microdollars:
			cost[name] = microdollars
		case limitsConcurrency(&a.status, name):
			cost[name] = min(u.Requests, 1)
		default: // a cost needs at least one name, even if the budget has only unknown metrics
			cost[name] = min(cost[name], int64(budget.MaxAmount))
		}
	}
	return cost
}

// priceError means that a budget limits money and a model has no price.
type priceError struct{ error }

// price returns the price of a usage in microdollars.
func (c *metered) price(u dialect.Usage) (int64, error) {
	switch {
	case u.Counts > 0:
		return 0, nil
	case c.transport.Prices == nil:
		return 0, priceError{errNoPrices}
	}
	n, err := c.transport.Prices.Microdollars(c.request.Model, u)
	if err != nil {
		return 0, priceError{err}
	}
	return min(n, int64(budget.MaxAmount)), nil
}

var errNoPrices = errors.New("no prices are configured")

// largeUsage has a price for every model that is not free.
var largeUsage = dialect.Usage{Requests: 1, Input: 1e6, Output: 1e6, Seconds: 1e3}

// estimateCost sets the cost that the request reserves of an account.
func (c *metered) estimateCost(a *account) error {
	var price int64
	usage := c.reservedUsage(a)
	if a.has(dialect.Microdollars) && c.estimate.Requests > 0 {
		var err error
		if price, err = c.price(usage); errors.Is(err, priceError{errNoPrices}) {
			return fmt.Errorf("model %.200q has no price: %w", c.request.Model, err)
		} else if err != nil {
			return err
		}
		if price == 0 { // an exhausted limit would admit a cost of 0
			price, _ = c.price(largeUsage)
			price = min(price, 1)
		}
	}
	a.cost = c.cost(a, usage, price)
	return nil
}

// keepAccountsWith drops the accounts whose budgets do not declare a metric.
func (c *metered) keepAccountsWith(metric string) {
	c.accounts = slices.DeleteFunc(c.accounts, func(a *account) bool { return !a.has(metric) })
}

// settle charges the result of an admitted request to its accounts, and frees its slots. Only the
// upstream's account is charged what the provider counts beyond the usage that it bills.
func (c *metered) settle(result dialect.Result) {
	c.settleWith(result,
		func(a *account, cost client.Cost) error { return a.reservation.Settle(cost) })
}

// settleWith is settle with a function that charges each account its final cost.
func (c *metered) settleWith(result dialect.Result, charge func(*account, client.Cost) error) {
	t := c.transport
	billed := t.dialect().Billed(c.estimate, result)
	price, err := c.price(billed)
	for _, a := range c.accounts {
		used := billed
		if a.upstream {
			used = t.dialect().Settle(c.estimate, result)
		}
		cost := c.cost(a, used, price)
		if err != nil {
			delete(cost, dialect.Microdollars) // the price was removed: charge what was reserved
		}
		if err := charge(a, cost); err != nil {
			t.log().Warn("failed to settle request", "budget", a.status.Budget, "error", err)
		}
	}
	t.estimator.Learn(c.family, c.request, result)
	c.observe(Report{Usage: billed, Microdollars: price})
}

// cancel refunds an admitted request that was not sent.
func (c *metered) cancel() {
	release(c.accounts)
	c.observe(Report{})
}

// chargeUnreserved charges a result that no request was admitted for. It does not wait for
// capacity: what exceeds the available credits becomes debt.
func (c *metered) chargeUnreserved(ctx context.Context, result dialect.Result) {
	c.estimate = dialect.Estimate{}
	c.accounts = slices.DeleteFunc(c.accounts, func(a *account) bool {
		a.cost = c.cost(a, dialect.Usage{}, 0) // every limiter admits a cost of 0
		err := c.reserveOne(ctx, a, a.tryReserve)
		if err != nil {
			c.transport.log().Warn("failed to charge response", "budget", a.status.Budget, "error", err)
		}
		return err != nil
	})
	c.settle(result)
}

// reporter returns the function that gives a request's report to Observe, or nil.
func (t *Transport) reporter(ctx context.Context) func(Report) {
	if t.Observe == nil {
		return nil
	}
	return func(r Report) { t.Observe(ctx, r) }
}

// observe completes the request's report and delivers it.
func (c *metered) observe(r Report) {
	if c.report != nil {
		r.Model, r.Family, r.Waited, r.FailedOver = c.request.Model, c.family, c.waited, c.failedOver
		c.report(r)
	}
}
