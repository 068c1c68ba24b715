package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/client/internal/recent"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// This file turns the cluster's answers, and the table of recent ones, into decisions and quotas.

// answered returns the decision for an answer with balances.
func (p *directPath) answered(a *direct.Answer, cost lease.Cost) Decision {
	switch a.Verdict {
	case direct.Granted:
		if isFree(cost) {
			cost = nil
		}
		return p.allowed(a.Balances, cost)
	case direct.TooLarge:
		by := p.newDecider(a.Limit, &a.Balances[a.Limit])
		by.Cost = cost[a.Limit]
		return Decision{Verdict: TooLarge, Decider: by, balance: directBalance(by, &a.Balances[a.Limit])}
	}
	denial := recent.Denial{Limit: a.Limit, Balance: a.Balances[a.Limit]}
	if !a.Guess {
		denial.RetryAfter = max(a.Duration, minRetryAfter)
	}
	return p.denied(denial)
}

// allowed returns the decision for an admitted cost, with the limit that allows the fewest further
// requests of that cost. For a nil cost, it is the limit with the smallest fraction left.
func (p *directPath) allowed(balances []direct.Balance, cost lease.Cost) Decision {
	tightest, least := -1, budget.Headroom{}
	for i := range balances {
		if p.exhausted[i].shadow {
			continue
		}
		b := &balances[i]
		room := budget.Headroom{Remaining: b.Left, Per: p.exhausted[i].Per,
			Cost: cmp.Or(b.Burst, b.Amount, p.exhausted[i].Amount)}
		if cost != nil {
			room.Cost = cost[i]
		}
		if (cost == nil || cost[i] > 0) && (tightest < 0 || room.Less(least)) {
			tightest, least = i, room
		}
	}
	if tightest < 0 {
		return Decision{Verdict: Allowed, Decider: p.by}
	}
	b := &balances[tightest]
	by := p.deciderOf(tightest, b).withNext(b.Next)
	return Decision{Verdict: Allowed, Decider: by, balance: directBalance(by, b)}
}

// allowedFree returns the decision for a cost that draws on no limit.
func (p *directPath) allowedFree(key string, now lease.Reading) Decision {
	return p.allowed(p.recentBalances(key, now), nil)
}

func (p *directPath) denied(denial recent.Denial) Decision {
	b, by := &denial.Balance, &p.exhausted[denial.Limit]
	if b.Left != 0 || b.Amount != 0 || b.Blocked != by.Blocked || b.KeyBlocked {
		if by = p.newDecider(denial.Limit, b); !b.Blocked {
			by.Left = b.Left
		}
	}
	d := Decision{Verdict: Denied, RetryAfter: denial.RetryAfter, Decider: by,
		balance: directBalance(by, b)}
	d.balance.reset = max(d.balance.reset, d.RetryAfter)
	return d
}

// refusal returns the decision for the verdicts Invalid and Forbidden.
func (p *directPath) refusal(a *direct.Answer) Decision {
	if a.Verdict == direct.Repeated {
		return p.invalid(rpc.Invalidf("id: %w", internalapi.ErrRepeated))
	}
	if a.Verdict == direct.Invalid {
		d := p.invalid(&rpc.Refusal{Err: ErrInvalid, Message: a.Detail})
		d.noIdentity = true // the client has checked the cost
		return d
	}
	return p.notAllowed(&rpc.Refusal{Err: ErrNotAllowed,
		Message: cmp.Or(a.Detail, "the client lacks the lease permission on this key")})
}

// deciderOf returns the Decider of limit i for the key of a balance. It allocates only if the key
// has its own amount.
func (p *directPath) deciderOf(i int, b *direct.Balance) *Decider {
	if b.Amount == 0 && b.Blocked == p.exhausted[i].Blocked {
		return p.terms.layout.sharedDecider(i, p.budget)
	}
	return p.newDecider(i, b)
}

// newDecider is like deciderOf, but the caller may modify the result.
func (p *directPath) newDecider(i int, b *direct.Balance) *Decider {
	own := &struct {
		Decider
		of budget.Limit
	}{p.exhausted[i], recent.Apply(*p.exhausted[i].limit, b)}
	own.limit, own.Amount, own.Blocked = &own.of, own.of.Bound(), own.of.Blocked
	own.shadow = own.shadow && !b.KeyBlocked
	return &own.Decider
}

// directBalance converts a balance. A token bucket resets at the latest when it has refilled what
// it lacks, although the cluster counts leases until they end. The reset time of a blocked limit is
// the denial's retry time, and slots have none.
func directBalance(by *Decider, b *direct.Balance) balance {
	switch {
	case b.Blocked || by.limit.Concurrent():
		return balance{remaining: b.Left}
	case by.limit.Refills():
		return balance{b.Left, min(b.Reset, by.limit.RefillTime(max(0, by.Amount-b.Left)))}
	}
	return balance{b.Left, b.Reset}
}

// recentBalances estimates the current balances of a key from its latest direct decision. It
// returns nil if there is none, or if a Limiter for the key would have been forgotten by now.
func (p *directPath) recentBalances(key string, now lease.Reading) []direct.Balance {
	balances, age := p.recent.Balances(nil, key, now.Mono)
	if p.keys != nil && age >= p.keys.options.forgetAfter {
		return nil
	}
	for i := range balances {
		b := &balances[i]
		limit := recent.Apply(p.terms.layout.Limits()[i], b)
		switch {
		case b.Blocked:
		case limit.Refills():
			refilled := float64(limit.Amount) * float64(age) / float64(limit.Per)
			b.Left = min(b.Left+budget.Credits(min(refilled, float64(limit.Bound()))), limit.Bound())
		case b.Reset > 0 && age >= b.Reset:
			b.Left = limit.Bound()
		}
		b.Reset, b.Next = max(0, b.Reset-age), max(0, b.Next-age)
	}
	return balances
}

// currentPath returns the path whose table describes the budget as it is now, or nil.
func (s *setup) currentPath() *directPath {
	p := s.direct.path.Load()
	if p != nil && s.keys != nil && p.terms != s.terms.Load() {
		return nil
	}
	return p
}

// answerFrom returns the answer that the balances of a key suggest for a cost. The retry time of a
// sliding window is unknown.
func (p *directPath) answerFrom(balances []direct.Balance, cost lease.Cost) direct.Answer {
	a := direct.Answer{Verdict: direct.Granted, Balances: balances}
	limits := make([]budget.Limit, len(balances))
	for i := range balances {
		limits[i] = recent.Apply(p.terms.layout.Limits()[i], &balances[i])
	}
	cost = slices.Clone(cost)
	p.terms.layout.DrawOnBlock(cost, limits, p.terms.Rules.Mode == budget.ModeShadow)
	if i := blocks.KeyBlock(limits, cost); i >= 0 {
		return direct.Answer{Verdict: direct.Denied, Limit: i, Duration: balances[i].Reset,
			Guess: balances[i].Reset == 0, Balances: balances}
	}
	for i, n := range cost {
		b := &balances[i]
		if n == 0 || n <= b.Left && !b.Blocked {
			continue
		}
		if n > limits[i].Bound() && !b.Blocked {
			return direct.Answer{Verdict: direct.TooLarge, Limit: i, Balances: balances}
		}
		if retry := retryTime(limits[i], n-b.Left, b.Reset); a.Verdict == direct.Granted ||
			retry > a.Duration {
			a.Verdict, a.Limit, a.Duration, a.Guess = direct.Denied, i, retry, retry == 0
		}
	}
	return a
}

// retryTime estimates the time until a limit has more credits, or returns 0 if that is unknown.
// reset is the time until the whole limit is available.
func retryTime(limit budget.Limit, missing budget.Credits, reset time.Duration) time.Duration {
	switch {
	case limit.Blocked:
	case limit.Refills():
		return limit.RefillTime(missing)
	case limit.Kind == budget.KindSliding, limit.Concurrent():
		return 0
	}
	return max(0, reset)
}

// limitsOf returns the limits of the key that a direct decision was made for.
func (p *directPath) limitsOf(a *direct.Answer) []budget.Limit {
	limits := slices.Clone(p.terms.layout.Limits())
	for i := range a.Balances {
		limits[i] = recent.Apply(limits[i], &a.Balances[i])
	}
	return limits
}
