package llm

import "github.com/leased-io/leased/client/llm/dialect"

// Prices converts usage to money, for budgets that limit the metric dialect.Microdollars.
type Prices interface {
	// Microdollars returns the price of one request in millionths of a dollar, rounded up. The model
	// is the name in the request, not its family. If the model has no price, it returns an error that
	// names the model, whatever the usage. It is called concurrently and must not block.
	Microdollars(model string, u dialect.Usage) (int64, error)
}
