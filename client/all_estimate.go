package client

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// estimate returns the decision that the cluster's latest responses suggest for a part, without
// shadow mode. It charges nothing and sends no request. If nothing is known, the part is allowed.
func (p *part) estimate() Decision {
	l := p.Limiter
	if l == nil {
		if l = p.Key.lookup(); l == nil && !p.Key.isValid() {
			_, refusal := p.Key.of.find(p.Key)
			return refusal
		}
	}
	var buf [budget.MaxLimits]budget.Credits
	lay := p.layout()
	cost, invalid := p.resolve(buf[:], lay)
	if invalid != nil {
		return p.owner.invalid(invalid)
	}
	lay.DropShadow(cost)
	if path := p.owner.currentPath(); path != nil && path.terms.layout == lay {
		if balances := path.recentBalances(p.key(), path.clock.now()); balances != nil {
			a := path.answerFrom(balances, cost)
			return path.answered(&a, cost)
		}
	}
	if l == nil {
		return Decision{Verdict: Allowed, Decider: p.owner.by}
	}
	return l.estimate(cost)
}

// estimate is part.estimate for what the limiter's holder knows.
func (l *Limiter) estimate(cost lease.Cost) Decision {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, limits := l.clock.now(), l.layout.Limits()
	switch {
	case l.closed || len(cost) != len(limits) || isFree(cost) || !l.hasQuotaLocked():
		return Decision{Verdict: Allowed, Decider: l.by}
	case l.exceededLocked(cost) >= 0:
		return l.explainLocked(now, lease.Oversized, cost)
	case l.holder.Denies(now, cost):
		return l.explainLocked(now, lease.Refused, cost)
	}
	d := l.allowedLocked(now, cost)
	for i, n := range cost {
		b := l.balanceLocked(now, i)
		if n <= b.remaining {
			continue
		}
		retry := retryTime(limits[i], n-b.remaining, b.reset)
		if d.Allowed() || retry > d.RetryAfter {
			d = Decision{Verdict: Denied, RetryAfter: retry, Decider: l.decider(i), balance: b}
			d.Left = b.remaining
		}
	}
	return d
}
