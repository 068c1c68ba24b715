package llm

import (
	"fmt"

	"github.com/leased-io/leased/client/llm/prices"
)

// LoadPrices reads a price file (see docs/reference/llm-prices.md). With these prices, a budget in
// dollars rejects a request that uses anything without a price. allowUnpriced lists the exceptions,
// among "models", "tiers", "tools", "media" and "paths".
func LoadPrices(path string, allowUnpriced ...string) (Prices, error) {
	table, err := prices.Load(path)
	if err != nil {
		return nil, err
	}
	if table, err = table.Allowing(allowUnpriced...); err != nil {
		return nil, fmt.Errorf("allow unpriced: %w", err)
	}
	return table, nil
}
