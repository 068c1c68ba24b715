package metering

import (
	"math"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/llm/dialect"
)

// DirectCall is a request that its caller sends to the provider and settles by itself.
type DirectCall struct {
	Provider *dialect.Provider
	Request  dialect.Request
	// OutputWeight is how many dialect.Tokens one output token counts as.
	OutputWeight float64
	// Input and Output replace the estimated token counts, unless they are nil.
	Input, Output *int64
}

// Estimate returns the usage and the cost that an Engine would reserve for the call before it has
// seen any response. The cost has every metric of the account, so that each can be settled. Money
// and unknown metrics cost 0.
func (c DirectCall) Estimate(capacity *admission.Capacity) (dialect.Usage, client.Cost) {
	provider := *c.Provider
	provider.Charge.OutputWeights = map[string]int64{"*": int64(math.Ceil(c.OutputWeight))}
	m := &meter{call: &Call{Config: Config{Provider: &provider}}, request: c.Request,
		estimate: new(dialect.Estimator).Estimate("", c.Request)}
	a := &account{status: capacity.Status}

	u := m.reservedUsage(a)
	if c.Input != nil {
		u.Input, u.CacheWrite = *c.Input, 0
	}
	if c.Output != nil {
		u.Output = *c.Output
	}
	a.cost = m.cost(a, u)
	if _, limited := a.cost[dialect.Tokens]; limited {
		const epsilon = 1e-6 // without it, 100 tokens at a weight of 1.1 would be 111
		output := math.Ceil(c.OutputWeight*float64(u.Output) - epsilon)
		a.cost[dialect.Tokens] = u.InputTokens() + int64(output)
	}
	for range maxAdjustments {
		if excess := capacity.Excess(a.cost); excess == nil || !a.clamp(excess) {
			break
		}
	}
	return u, a.cost
}
