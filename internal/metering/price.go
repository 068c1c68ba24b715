package metering

import (
	"errors"
	"fmt"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// priceError means that a budget limits money and a model has no price.
type priceError struct{ error }

// price returns the price of a usage in microdollars.
func (m *meter) price(u dialect.Usage) (int64, error) {
	switch {
	case u.Counts > 0:
		return 0, nil
	case m.call.Prices == nil:
		return 0, priceError{errNoPrices}
	}
	n, err := m.call.Prices.Microdollars(m.request.Model, u)
	if err != nil {
		return 0, priceError{err}
	}
	return min(n, int64(budget.MaxAmount)), nil
}

var errNoPrices = errors.New("no prices are configured")

// largeUsage has a price for every model that is not free.
var largeUsage = dialect.Usage{Requests: 1, Input: 1e6, Output: 1e6, Seconds: 1e3}

// maxPrice returns the most that the request can be billed if its token counts are at most u. It
// returns a priceError if the request can incur a charge that has no price.
func (m *meter) maxPrice(u dialect.Usage) (int64, error) {
	n, err := m.price(u)
	if errors.Is(err, priceError{errNoPrices}) {
		return 0, fmt.Errorf("model %.200q has no price: %w", m.request.Model, err)
	}
	return n, err
}

// batchPrice returns the price of the usage of one request of a batch job.
func (c *Call) batchPrice(model string, u dialect.Usage) (int64, error) {
	u.Tier = dialect.TierBatch
	return (&meter{call: c, request: dialect.Request{Model: model}}).price(u)
}

// maxBatchPrice is maxPrice for one request of a batch job.
func (c *Call) maxBatchPrice(r dialect.Request, u dialect.Usage) (int64, error) {
	u.Tier = dialect.TierBatch
	return (&meter{call: c, request: r}).maxPrice(u)
}
