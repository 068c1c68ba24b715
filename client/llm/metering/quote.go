package metering

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/deferred"
)

func addMoney(a, b int64) int64 { return min(a+b, int64(budget.MaxAmount)) }

// addToQuote adds the request, which reserves an amount, to a quote.
func (m *meter) addToQuote(q *deferred.Quote, reserved int64) {
	// The price of an empty result depends on the request only by what results do not report.
	empty := func(e dialect.Estimate) int64 {
		u := m.call.Provider.Billed(e,
			dialect.Result{Status: http.StatusOK, Reported: true, Complete: true})
		u.Tier = m.estimate.Tier
		price, _ := m.price(u) // the request was admitted with a price, or needs none
		return price
	}
	q.Requests++
	q.Reserved = addMoney(q.Reserved, reserved)
	q.Surcharge = addMoney(q.Surcharge, max(empty(m.estimate)-empty(dialect.Estimate{}), 0))
}

type priceFunc = func(deferred.Quote, dialect.Result) deferred.Charge

// resultPricer returns the function that prices results without their requests, at a service tier
// or else at the one that they report. A result without usage costs a typical response, and one
// without a price the mean reservation.
func (e *Engine) resultPricer(c *Call, tier string) priceFunc {
	return func(q deferred.Quote, r dialect.Result) deferred.Charge {
		model, requests := c.requestedModel(q, r.Model), max(q.Requests, 1)
		m := &meter{engine: e, call: c, request: dialect.Request{Model: model},
			estimate: dialect.Estimate{FreeToolInput: q.FreeToolInput}}
		var u dialect.Usage
		if tier == dialect.TierBatch { // priced once for each share, long after its container has run
			u = c.Provider.Billed(m.estimate, r)
		} else {
			u = m.billed(r)
		}
		if tier != "" {
			u.Tier = tier
		}
		price, err := m.price(u)
		switch {
		case r.Failed && !r.Reported:
			return deferred.Charge{Model: model}
		case !r.Reported:
			return deferred.Charge{Model: model, Usage: u, Microdollars: q.Estimate(1), Estimated: true}
		case err != nil:
			return deferred.Charge{Model: model, Usage: u, Microdollars: q.Reserved / requests,
				Estimated: true}
		}
		return deferred.Charge{Model: model, Usage: u,
			Microdollars: addMoney(price, q.Surcharge/requests),
			Estimated:    !m.pricedExactly(u) || q.Surcharge > 0 && requests > 1}
	}
}

// requestedModel returns the name under which the model of a result was requested and priced.
func (c *Call) requestedModel(q deferred.Quote, reported string) string {
	if len(q.Models) == 1 && !q.Partial {
		return q.Models[0]
	}
	// A reported name extends the requested one by a date. The longest match is the closest.
	var closest string
	for _, model := range q.Models {
		alias := strings.TrimSuffix(strings.TrimSuffix(model, "-latest"), "-0") // claude-opus-4-0
		if model == reported {
			return model
		}
		if strings.HasPrefix(reported, alias) && len(model) > len(closest) &&
			c.Provider.Family(alias) == c.Provider.Family(reported) {
			closest = model
		}
	}
	return cmp.Or(closest, reported)
}
