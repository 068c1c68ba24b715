package replay

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
)

// account is the state of one limit for one key. It stores only the fields of a budget.Account that
// are needed without leases.
type account struct {
	tier *tier // nil before the first request
	// charges has the admitted costs that still count, or that a token bucket cannot refill yet.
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
		a.refill(now, t)
	} else if a.tier != t {
		a.tier, a.demand.Peak = t, 0
	}
	list := a.charges.List
	if a.charges.Expire(now); a.charges.List == nil {
		a.charges.List = list[:0] // saves an allocation
	}
	state := budget.Account{Tokens: a.tokens, Used: a.charges.Sum}
	return state.Left(t.spec, 0)
}

// refill refills a token bucket, at the rate of its old tier.
func (a *account) refill(now budget.Instant, t *tier) {
	state := budget.Account{Tokens: a.tokens, Parts: a.parts, At: a.at, Timed: a.charges}
	if a.tier == nil {
		state = t.spec.NewAccount(nil, now)
	} else {
		state = a.tier.spec.Advance(state, nil, 0, now)
	}
	if a.tier != t {
		a.tier, a.demand = t, impact.Demand{}
	}
	a.tokens, a.parts, a.at = state.Tokens, state.Parts, now
}

// charge takes n of the credits that advance returned.
func (a *account) charge(n budget.Credits, until budget.Instant) {
	if a.tier.spec.Kind == budget.KindBucket {
		a.tokens -= n
	}
	if n > 0 {
		a.charges.Add(until, n)
	}
}

// pacer enforces the burst of a paced token bucket, whose account holds more than that. As in a
// limiter, each key of a target has its own pacer, also for the limit of a parent.
type pacer struct{ account }

// advance is account.advance, up to the burst.
func (p *pacer) advance(now budget.Instant, t *tier) budget.Credits {
	if p.refill(now, t); p.tokens >= t.spec.Burst {
		p.tokens, p.parts = t.spec.Burst, 0
	}
	return p.tokens
}
