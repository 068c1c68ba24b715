package llm

import (
	"cmp"
	"fmt"
	"math"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// Exposure is the output that requests in flight can generate beyond their reservations.
// OvershootBounded limits it with a safety margin: the least output that an uncapped request
// reserves. The margin is part of an ordinary reservation, so it holds for any number of processes,
// and it is refunded at settlement.
const (
	// longOutput is the response length, in tokens, that the margins are sized for. It is also the cap
	// that OvershootHard adds, which every current model accepts.
	longOutput = 4096
	// warmSamples is how many responses end a cold start. The first to finish are the shortest.
	warmSamples = 8
	// During a cold start the margin is longOutput. Under a large limit it grows, up to maxColdMargin,
	// as long as coldConcurrency requests still fit.
	maxColdMargin, coldConcurrency = 4 * longOutput, 16
	// minAddedCap is the smallest cap that all APIs accept.
	minAddedCap = 16
	// probeOutput is the output whose cost gives the cost of one token, despite rounding.
	probeOutput = 1_000_000
)

// choosePlan returns the request's plan. Its only error is an uncappableError.
func (c *metered) choosePlan() (plan, error) {
	u, limit, charge := c.estimate.Usage, c.request.MaxOutput, &c.transport.dialect().Charge
	switch {
	case !c.request.Cappable(), len(c.accounts) == 0:
	case c.transport.Overshoot == OvershootHard && limit == 0:
		return c.addCap()
	case c.transport.Overshoot == OvershootHard:
		u.Output = limit
	case charge.Keeps && charge.CapAhead && limit > 0: // the estimate is the cap
	case c.transport.Overshoot == OvershootOptimistic:
		u.Output = c.estimate.Typical
	default:
		u.Output = c.boundedOutput()
	}
	return plan{usage: u}, nil
}

// boundedOutput returns the output that OvershootBounded reserves.
func (c *metered) boundedOutput() int64 {
	capacity, _ := c.outputCapacity()
	output := c.estimate.Typical
	if padded := max(output, c.margin(capacity)); !c.onlyTypicalFits(padded) {
		output = padded
	}
	limit := c.request.MaxOutput
	if limit == 0 {
		return output
	}
	provider := c.transport.dialect()
	weight := max(provider.OutputWeight(c.family), 1)
	// Providers that weight output count the unweighted cap at admission. A cap that no limit could
	// hold says nothing about the response, and reserving the whole limit for it would admit one
	// request per period.
	if counted := (limit + weight - 1) / weight; provider.Charge.CapAhead && counted <= capacity {
		output = max(output, counted)
	}
	return min(output, limit)
}

// margin returns the safety margin under limits that hold capacity output tokens. It is a fraction
// of a small limit, so that several requests fit.
func (c *metered) margin(capacity int64) int64 {
	if c.estimate.Samples >= warmSamples {
		return min(longOutput/2, capacity/4) // a long response uses twice its reservation
	}
	assumed := min(max(capacity/coldConcurrency, longOutput), maxColdMargin)
	return min(cmp.Or(c.transport.dialect().Charge.Output, assumed), capacity/5*2)
}

// onlyTypicalFits reports whether the margin alone would delay a request at a limiter that has no
// other requests. Such a request is sent without it, so that the end of a limit can be used.
func (c *metered) onlyTypicalFits(padded int64) bool {
	typical, withMargin := c.estimate.Usage, c.estimate.Usage
	typical.Output, withMargin.Output = c.estimate.Typical, padded
	delayed := false
	for _, a := range c.accounts {
		cost := c.costOf(a, withMargin)
		for _, l := range a.status.Limits {
			if l.Kind == budget.KindSlots || cost[l.Metric] <= int64(l.Remaining) {
				continue
			}
			busy := a.status.Reservations+a.status.Waiting > 0
			if busy || c.costOf(a, typical)[l.Metric] > int64(l.Remaining) {
				return false
			}
			delayed = true
		}
	}
	return delayed
}

// addCap plans an uncapped request in OvershootHard.
func (c *metered) addCap() (plan, error) {
	capacity, afterInput := c.outputCapacity()
	// Half of what the input leaves, so that the request does not need an unused limit. The input is
	// only an estimate, so it cannot reduce the cap to nothing.
	total := min(max(afterInput/2, capacity/8, minAddedCap), capacity)
	perChoice := cmp.Or(c.transport.dialect().Charge.Output, longOutput)
	edit, added, err := c.request.CapOutput(perChoice, total)
	if err != nil {
		return plan{}, uncappableError{fmt.Errorf("overshoot mode hard requires an output cap, such "+
			"as max_tokens, and cannot add one to this request: %w", err)}
	}
	u := c.estimate.Usage
	u.Output = added
	return plan{usage: u, capEdit: edit}, nil
}

// outputCapacity returns the most output tokens that every known limit admits at once: on their own, and
// after the request's input.
func (c *metered) outputCapacity() (alone, afterInput int64) {
	input := c.estimate.Usage
	input.Output = 0
	least, leastAfter := float64(math.MaxInt32), float64(math.MaxInt32)
	for _, a := range c.accounts {
		probe, inputCost := c.costOf(a, dialect.Usage{Output: probeOutput}), c.costOf(a, input)
		for _, l := range a.status.Limits {
			cost, most := float64(probe[l.Metric]), float64(l.Amount)
			if l.Kind == budget.KindBucket {
				most = float64(l.Burst)
			}
			if cost > 0 && most > 0 && l.Kind != budget.KindSlots {
				least = min(least, most*probeOutput/cost)
				leastAfter = min(leastAfter, (most-float64(inputCost[l.Metric]))*probeOutput/cost)
			}
		}
	}
	return int64(least), int64(max(leastAfter, 0))
}
