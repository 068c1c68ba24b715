package metering

import (
	"cmp"
	"fmt"
	"math"
	"sort"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/llm/prices"
	"github.com/leased-io/leased/client/wallet"
)

// A request reserves its maximum price. If the budget cannot have that much, the request takes what
// is left, provided that this pays for its likely input, the margin of its text, and a short
// response.

// OutputCapHeader is set on a response whose output cap was lowered to what a budget has left.
const OutputCapHeader = "X-Leased-Output-Cap"

const (
	// uncappedOutput is the output that a request without a cap reserves money for, unless its model
	// generates less. It bounds the overspend: see docs/reference/llm-charges.md.
	uncappedOutput = 32_768
	// minUsefulOutput is the least output that money must be left for.
	minUsefulOutput = 256
	// knownInputOnly is a context window that leaves no room for input of unknown size.
	knownInputOnly = 1
)

// outputCap returns the cap that the request is sent with, or 0 if money does not go by one.
func (m *meter) outputCap() int64 {
	if m.call.Overshoot == OvershootOptimistic || !m.request.Cappable() {
		return 0
	}
	return cmp.Or(m.request.MaxOutput, m.addedCap.tokens)
}

// tokenBounds returns the input and output tokens that the request reserves money for.
func (m *meter) tokenBounds() (input, output int64) {
	var contextWindow, maxOutput int64
	if table, ok := m.call.Prices.(*prices.Table); ok {
		contextWindow, maxOutput = table.Limits(m.model())
	}
	input, choices := m.estimate.InputBound(contextWindow), m.request.Choices()
	if m.call.Overshoot == OvershootHard {
		input += m.estimate.TextHeadroom()
	}
	switch output = m.outputCap(); {
	case !m.request.Cappable():
		return input, m.estimate.Output
	case output > 0:
		return input, output // price lists can understate a model's limit
	case m.call.Route.Converses():
		output = max(m.estimate.Typical, longOutput) // the largest cap of a realtime response
	default:
		output = max(m.estimate.Typical, uncappedOutput*choices)
	}
	return input, min(output, cmp.Or(maxOutput*choices, output))
}

// leastOutput returns the output of the shortest response that the request may be cut to.
func (m *meter) leastOutput(most int64) int64 {
	switch limit := m.outputCap(); {
	case !m.request.Cappable():
		return most
	case limit == 0:
		return min(m.estimate.Typical, minUsefulOutput)
	case m.request.MaxOutput > 0:
		return min(most, m.request.MinCap())
	}
	return min(most, minUsefulOutput)
}

// leastPrice returns the money that must be left for the request with an output. Hard mode does not
// rely on the prompt cache.
func (m *meter) leastPrice(output int64) int64 {
	switch m.call.Overshoot {
	case OvershootHard:
		return m.maxPrice(m.estimate.InputBound(knownInputOnly), output)
	case OvershootOptimistic:
		return m.likelyPrice(output)
	}
	return m.estimate.LeastPrice(m.request, output, m.priceOrZero)
}

// textMargin returns the part of leastPrice that covers the error of the text's token count.
func (m *meter) textMargin(output int64) int64 {
	if m.call.Overshoot != OvershootBounded {
		return 0
	}
	return m.leastPrice(output) - m.likelyPrice(output)
}

// moneyRequest returns what the request reserves in the spend ledger. It returns a priceError if
// the request can incur a charge that has no price.
func (m *meter) moneyRequest() (wallet.Request, error) {
	if err := m.checkPrices(); err != nil {
		return wallet.Request{}, err
	}
	input, output := m.tokenBounds()
	least := m.leastOutput(output)
	q := wallet.Request{Exclusive: m.request.Background, Elastic: m.outputCap() == 0,
		Typical: m.likelyPrice(min(m.estimate.Typical, output)),
		Least:   m.leastPrice(least), Margin: m.textMargin(least)}
	if q.Amount = q.Typical; m.call.Overshoot != OvershootOptimistic {
		q.Amount = max(q.Typical, m.maxPrice(input, output))
	}
	return q, nil
}

// lowerCap lowers the request's output cap if an account has reserved less than it can cost.
func (m *meter) lowerCap() error {
	funds := int64(0)
	for _, a := range m.accounts {
		if a.funds != nil && a.funds.Amount() < a.money.Amount {
			funds = min(cmp.Or(funds, a.funds.Amount()), a.funds.Amount())
		}
	}
	if funds == 0 || m.outputCap() == 0 {
		return nil
	}
	input, limit := m.tokenBounds()
	affordable := func(price func(output int64) int64) int64 {
		return int64(sort.Search(int(min(limit, math.MaxInt32)),
			func(n int) bool { return price(int64(n)+1) > funds }))
	}
	// The cap relies on the safest assumption about the input that costs at most half of the output.
	total := affordable(m.leastPrice)
	if total < m.leastOutput(limit) { // the whole limit is too small for the text's margin
		total = max(m.leastOutput(limit), min(affordable(m.likelyPrice), m.estimate.Typical))
	}
	for _, tokens := range [...]int64{input, m.estimate.InputBound(knownInputOnly)} {
		safe := affordable(func(output int64) int64 { return m.maxPrice(tokens, output) })
		if safe >= max(total/2, m.leastOutput(limit)) {
			total = safe
			break
		}
	}
	if total >= limit {
		return nil
	}
	edit, tokens, err := m.request.LowerCap(total)
	if m.request.MaxOutput == 0 {
		edit, tokens, err = m.request.CapOutput(total, total)
	}
	if err != nil {
		return uncappableError{fmt.Errorf("the request can cost more than the %s that its budget has "+
			"left, and its output cap cannot be lowered: %w", money.Format(funds), err)}
	}
	m.addedCap = addedCap{tokens: tokens, edit: edit, lowered: true}
	m.estimate.Typical = min(m.estimate.Typical, tokens)
	m.estimate.Output = min(m.estimate.Output, tokens)
	return nil
}
