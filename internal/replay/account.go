package replay

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/impact"
)

// account is the state of one limit for one key. It stores only the fields of a budget.Account that
// are needed without leases.
type account struct {
	tier *tier // nil before the first request
	// charges has the admitted costs that still count. A token bucket has none.
	charges budget.Charges
	// tokens, parts and at are the state of a token bucket, as in budget.Account.
	tokens budget.Credits
	parts  uint64
	at     budget.Instant
	demand impact.Demand
}

// advance moves the account to a time and a tier, and returns the credits that it has left.
func (a *account) advance(now budget.Instant, t *tier) budget.Credits {
	if t.spec.Kind == budget.KindBucket {
		return a.refill(now, t)
	}
	if a.tier != t {
		a.tier, a.demand.Peak = t, 0
	}
	list := a.charges.List
	if a.charges.Expire(now); a.charges.List == nil {
		a.charges.List = list[:0] // saves an allocation
	}
	state := budget.Account{Used: a.charges.Sum}
	return state.Left(t.spec, 0)
}

// refill is advance for a token bucket. The time since the last request refills at the old rate.
//
// A cluster starts to refill a charge only at the next budget.Limit.RoundExpiry. That step depends
// on the amount, so replaying it would rule out finding the smallest amount in one pass.
func (a *account) refill(now budget.Instant, t *tier) budget.Credits {
	state := budget.Account{Tokens: a.tokens, Parts: a.parts, At: a.at}
	if a.tier == nil {
		state = t.spec.NewAccount(nil, now)
	} else {
		state = a.tier.spec.Advance(state, nil, 0, now)
	}
	if a.tier != t {
		a.tier, a.demand = t, impact.Demand{}
	}
	// The account of a paced bucket holds more than the burst, which the limiter enforces.
	if state.Tokens >= t.spec.Burst {
		state.Tokens, state.Parts = t.spec.Burst, 0
	}
	a.tokens, a.parts, a.at = state.Tokens, state.Parts, now
	return a.tokens
}

// charge takes n of the credits that advance returned.
func (a *account) charge(n budget.Credits, until budget.Instant) {
	if a.tier.spec.Kind == budget.KindBucket {
		a.tokens -= n
	} else if n > 0 {
		a.charges.Add(until, n)
	}
}
