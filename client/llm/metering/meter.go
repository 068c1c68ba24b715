package metering

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/cost"
)

// meter holds the estimate and the reservations of one HTTP request, or of one response on a
// WebSocket.
type meter struct {
	engine   *Engine
	call     *Call
	accounts []*account // in acquisition order; empty if the request is not limited
	family   string
	pauseKey string // see Call.pauseKey
	request  dialect.Request
	estimate dialect.Estimate
	addedCap addedCap
	// background has the URL and the credentials of a request for a background response, once that
	// is sent. It is nil for other requests.
	background *http.Request
	work       *deferred.Work // see recordBackground; guarded by mu

	// maximum is the request's maximum price without Estimate.Overrun; 0 if no account limits money.
	maximum int64
	// standby means that the reservation is for a response that the provider may start by itself.
	standby bool

	turn       turn      // see waitTurn
	probeUntil time.Time // the timeout of the request as a probe; zero if it is none

	waited     time.Duration
	sent       time.Time // zero until the request is sent
	failedOver bool
	refunded   []*account // no longer in accounts, but charged the money that the provider bills

	mu        sync.Mutex // guards these fields: a context may end while its body is read
	answer    *dialect.Answer
	generated time.Time // when the model finished; zero before
	settled   bool
}

// newMeter finds the accounts of a request to an upstream (see upstreamOf), and estimates it.
func (e *Engine) newMeter(ctx context.Context, c *Call, r dialect.Request, upstream string) *meter {
	m := &meter{engine: e, call: c, request: r, family: c.Provider.Family(r.Model)}
	m.accounts = c.accounts(ctx, m.family)
	m.pauseKey = c.pauseKey(m.family, r.LimitTier(), m.accounts, upstream)
	m.estimate = e.estimator.Estimate(m.family, r)
	m.fetchSizes(ctx)
	return m
}

// cost returns what a usage draws on an account's limiter, which does not get its money. Every
// metered cost is computed here. A request takes one slot of each concurrency limit.
func (m *meter) cost(a *account, u dialect.Usage) client.Cost {
	cost := m.call.Provider.Cost(m.family, u, a.status.Names...)
	for _, name := range a.status.Names {
		if limitsConcurrency(&a.status, name) {
			cost[name] = min(u.Requests, 1)
		} else { // a cost needs at least one name, even if the budget has only unknown metrics
			cost[name] = min(cost[name], int64(budget.MaxAmount))
		}
	}
	return cost
}

// estimateCost sets the cost and the money that the request reserves of an account.
func (m *meter) estimateCost(a *account) (err error) {
	a.cost, a.money = m.cost(a, m.reservedUsage(a)), wallet.Request{}
	if q := a.quote; q != nil && limitsDollars(a) {
		// A job is never under-reserved, because all of its requests would be at once.
		a.money = wallet.Request{Amount: q.Reserved, Typical: q.Typical, Exclusive: true}
	}
	if !limitsDollars(a) || m.estimate.Requests == 0 {
		return nil
	}
	if a.money, err = m.moneyRequest(); err == nil {
		err = CheckLimiter(a.limiter, &a.status)
	}
	if err != nil && a.enforcesDollars() { // shadow mode needs no price
		return err
	}
	if a.upstream && m.call.HasFallback && m.lowerableCap() > 0 {
		a.money.Least = a.money.Amount
	}
	return nil
}

// keepAccountsWith drops the accounts whose budgets do not declare a metric.
func (m *meter) keepAccountsWith(metric string) {
	m.accounts = slices.DeleteFunc(m.accounts, func(a *account) bool { return !a.has(metric) })
}

// checkFailover refunds the caller's rate limits if the request is going to be sent elsewhere.
func (m *meter) checkFailover(resp *http.Response, err error) {
	if m.call.WillRetry == nil || !m.call.WillRetry(resp, err) {
		return
	}
	m.failedOver = true
	m.accounts = slices.DeleteFunc(m.accounts, func(a *account) bool {
		if !a.upstream {
			a.reservation.Cancel()
			m.refunded = append(m.refunded, a)
		}
		return !a.upstream
	})
}

// end settles with what has been read of the response. Only the first call counts.
func (m *meter) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.settled {
		return
	}
	m.settled = true
	result := m.answer.Result()
	if m.recordBackground(result); m.work != nil {
		m.engine.deferred.TrackResponse(m.work, result)
	} else {
		m.settle(result)
	}
}

// settle charges the result of an admitted request to its accounts, and frees its slots. Only the
// upstream's account is charged what the provider counts beyond the usage that it bills.
func (m *meter) settle(result dialect.Result) deferred.Charge {
	if m.request.Model == "" && strings.HasPrefix(m.call.Route.Path, "videos") {
		m.request.Model = result.Model // an edit uses the model of the original video
	}
	if !m.sent.IsZero() {
		result.Elapsed = cmp.Or(m.generated, time.Now()).Sub(m.sent)
	}
	estimated := m.call.Provider.Estimated(m.estimate, result)
	if estimated {
		_, longest := m.estimate.Bounds(&m.request, m.limits(m.model()), 0)
		m.estimate.MaxOutput = cmp.Or(m.outputCap(), longest)
	}
	billed := m.billed(result)
	price, err := m.price(billed)
	if m.unbilled() {
		price, err = 0, nil
	}
	if 0 < m.maximum && m.maximum < price && !estimated { // before its refund admits others
		m.engine.estimator.LearnOverrun(m.family, m.request, price-m.maximum)
	}
	m.shareSizes(m.engine.estimator.Learn(m.family, m.request, result))
	charge := m.settleFunds(price, err == nil, estimated || err != nil || !m.pricedExactly(billed))
	for _, a := range m.accounts {
		if a.onlyFunds() {
			continue
		}
		used := billed
		if a.upstream {
			used = m.call.Provider.Settle(m.estimate, result)
		}
		a.cost = m.cost(a, used)
		// The reservation of a background response is settled if it has been moved to the cluster.
		err := a.reservation.Settle(a.cost)
		if err != nil && !errors.Is(err, client.ErrSettled) {
			m.call.Logger.Warn("failed to settle request", "budget", a.status.Budget, "error", err)
		}
	}
	m.observe(Report{Usage: billed, Microdollars: price})
	return charge
}

// cancel refunds an admitted request that was not sent.
func (m *meter) cancel() {
	release(m.accounts)
	release(m.refunded)
	m.observe(Report{})
}

// chargeUnreserved charges a result that no request was admitted for. It does not wait for
// capacity: what exceeds the available credits becomes debt.
func (m *meter) chargeUnreserved(ctx context.Context, result dialect.Result) {
	m.estimate = dialect.Estimate{}
	m.accounts = slices.DeleteFunc(m.accounts, func(a *account) bool {
		a.cost = m.cost(a, dialect.Usage{})
		err := m.reserveOne(cost.AlreadyAdmitted(ctx), a, false)
		if err != nil {
			_ = a.reserveFunds(ctx, false) // of 0, which cannot fail
			m.refunded = append(m.refunded, a)
			m.call.Logger.Warn("failed to charge response", "budget", a.status.Budget, "error", err)
		}
		return err != nil
	})
	m.settle(result)
}

// observe completes the request's report and delivers it.
func (m *meter) observe(r Report) {
	if m.call.Observe != nil {
		r.Model, r.Family, r.Waited, r.FailedOver = m.request.Model, m.family, m.waited, m.failedOver
		m.call.Observe(r)
	}
}
