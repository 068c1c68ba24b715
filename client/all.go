package client

import (
	"context"
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
)

// MaxParts is the maximum number of parts of AdmitAll.
const MaxParts = direct.MaxParts

// Part is one of the limits of AdmitAll: a request, and the Limiter or the Key that decides on it.
type Part struct {
	// Limiter decides on the request. If it is nil, Key does.
	Limiter *Limiter
	Key     Key
	// Request is as for Admit, except that Wait must not be NoWait.
	Request Request
}

// AdmitAll admits a request under 1..MaxParts limits, such as one per address and one per API key.
// It charges all parts or none. Parts that share an account or an ancestor count together there.
//
// The error is nil only if the request is admitted. Otherwise it matches the error of each part
// that has rejected the request, such as a *DeniedError, or is an error of Admit.
//
// There is one result for each part, unless their number is out of range. After a rejection, a
// result says how that part alone would have been decided, and holds nothing. If the cluster was
// not asked about the part, its latest responses stand in. After an error of Admit, the verdicts
// are zero. Counters has a part's decision if the request is admitted or that part has rejected it.
//
// AdmitAll is local if leases cover all parts, and otherwise takes one round trip. A request that
// waits for credits has one place in the queues of all its accounts, so it is served in FIFO order.
func AdmitAll(ctx context.Context, parts ...Part) ([]Result, error) {
	if n := len(parts); n < 1 || n > MaxParts {
		return nil, rpc.Invalidf("checks: has %d entries, must have 1..%d", n, MaxParts)
	}
	results, r := make([]Result, len(parts)), newRequest()
	defer r.release()
	for i, p := range parts {
		if invalid := p.validate(); invalid != nil {
			return results, rpc.Invalidf("checks[%d]: %w", i, invalid)
		}
		r.add(p.handle(), p.Request)
	}
	if err := ctx.Err(); err != nil {
		return results, rpc.Errorf("%w", err)
	}
	if err := r.admit(ctx, results); err != nil {
		return results, err
	}
	var rejections []error
	for i := range results {
		if r.parts[i].rejected {
			rejections = append(rejections, results[i].Err())
		}
	}
	return results, errors.Join(rejections...)
}

func (p Part) validate() *budget.FieldError {
	if p.Request.Wait == NoWait {
		return &budget.FieldError{Field: "Request.Wait", Value: "NoWait",
			Allowed: "any other WaitPolicy with AdmitAll"}
	}
	return p.Request.validate()
}

func (p Part) handle() handle {
	if p.Limiter != nil {
		return p.Limiter.handle
	}
	return p.Key.handle
}

// estimate returns the decision that the cluster's latest responses suggest for a part, without
// shadow mode. It charges nothing and sends no request. If nothing is known, the part is allowed.
func (p *part) estimate() Decision {
	if p.cost == nil {
		if invalid := p.resolve(p.terms.Load().layout, false); invalid.Verdict != 0 {
			return invalid
		}
	}
	if path := p.currentPath(); path != nil && len(path.exhausted) == len(p.cost) {
		if balances := p.balances(path); balances != nil {
			cost := append(p.amounts[:0], p.cost...)
			p.layout.DropShadow(cost)
			a := path.answerFrom(balances, cost)
			return path.answered(&a, cost)
		}
	}
	return Decision{Verdict: Allowed, Decider: p.by}
}
