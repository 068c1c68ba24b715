package metering

import (
	"cmp"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/client/wallet"
)

// A request reserves its maximum price. If the budget cannot have that much, the request takes what
// is left and is under-reserved, which the cluster allows to one request of an account at a time.
// So the bill exceeds a budget by at most that request.

// minUsefulOutput is the least output that money must be left for.
const minUsefulOutput = 256

// moneyRequest returns what the request reserves in the spend ledger. It returns a priceError if
// the request can incur a charge that has no price.
func (m *meter) moneyRequest() (wallet.Request, error) {
	if err := m.checkPrices(); err != nil {
		return wallet.Request{}, err
	}
	limit := m.lowerableCap()
	m.maximum = m.maxPrice(m.outputCap())
	q := wallet.Request{Exclusive: m.request.Background, Elastic: m.outputCap() == 0,
		Typical: m.likelyPrice(m.estimate.Typical),
		Least:   m.likelyPrice(min(m.estimate.Typical, minUsefulOutput))}
	q.Amount = max(q.Typical, addMoney(m.maximum, m.estimate.Overrun))
	switch m.call.Overshoot {
	case OvershootBounded:
		if m.estimate.Unbounded(&m.request) { // its maximum is far above what it is likely to need
			q.Enough = m.likelyPrice(cmp.Or(limit, m.estimate.Typical))
		}
	case OvershootOptimistic:
		q.Amount = q.Typical
	case OvershootHard: // its cap must be lowered until the money covers it
		q.Least = addMoney(m.maxPrice(m.minCap(limit)), m.estimate.Overrun)
	}
	return q, nil
}

// limits returns the limits of a model, as far as the price file states them.
func (m *meter) limits(model string) dialect.Limits {
	if table, ok := m.call.Prices.(*prices.Table); ok {
		return table.Limits(model)
	}
	return dialect.Limits{}
}

// maxPrice returns the most that the request can be billed with an output cap, or without one for
// 0. Each further model, such as a fallback, can be billed in addition to the first.
func (m *meter) maxPrice(outputCap int64) int64 {
	priceOf := func(model string, modelCap int64) int64 {
		input, output := m.estimate.Bounds(&m.request, m.limits(model), modelCap)
		return m.estimate.MaxPrice(m.request, input, output, func(u dialect.Usage) int64 {
			n, _ := m.priceOf(model, u) // what the request does not ask for need not have a price
			return n
		})
	}
	own, others := priceOf(m.model(), outputCap), m.request.DelegatedModels()
	if m.request.UnnamedFallback {
		fallback := m.model()
		if table, ok := m.call.Prices.(*prices.Table); ok {
			fallback = table.Costliest(fallback)
		}
		others = append(others, fallback)
	}
	total := own
	for _, model := range others {
		total = addMoney(total, cmp.Or(priceOf(model, max(outputCap, m.estimate.FallbackCap)), own))
	}
	return total
}

// likelyPrice returns the price of the request's expected input, and of an output.
func (m *meter) likelyPrice(output int64) int64 {
	return m.estimate.LikelyPrice(m.request, output, m.priceOrZero)
}
