package client

import (
	"cmp"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// Quota is the state of one limit, as reported in RateLimit headers. The zero Quota is unknown.
//
// Remaining and Reset are computed from the cluster's latest response and from what the limiter has
// spent since. No admission depends on them. If one process uses the account, they are exact for a
// fixed window. For a token bucket or a sliding window, they can omit 1/128 of the limit, and what
// was just freed if the limiter is busy. With several processes, Remaining is off in two ways:
//
//   - It is too low by the others' unspent leases: once each process has heard of the others, at
//     most an eighth of the limit, or 12 credits per process if that is more. A process with steady
//     traffic can also hold its demand of the last 10 s, up to what the limit allows per minute.
//     Processes that call Allow also hold credits for their bursts. Until it has heard of another
//     process, the only holder of a token bucket can hold three quarters of the burst, up to 128.
//   - It is too high by at most what the others have admitted since the latest response, which is
//     at most four minutes old.
type Quota struct {
	// Limit is the most that the limit allows at once: its amount, or the burst of a token bucket. It
	// is 0 if the limit is blocked.
	Limit budget.Credits
	// Remaining is the number of credits or slots that are still available, in 0..Limit.
	Remaining budget.Credits
	// Reset is the time until the whole limit is available again if nothing more is admitted. It is 0
	// if that time has passed or is unknown, as for slots.
	Reset time.Duration
	// Next is the time until there is at least one more credit, if that is earlier than Reset, and
	// otherwise 0. It is known for a token bucket, and for a sliding window in the decision that has
	// admitted its last credit.
	Next time.Duration

	Budget string // the budget that defines the limit, possibly an ancestor
	Metric string
	Kind   budget.Kind
	Per    time.Duration
	Zone   string // the time zone of an aligned window; otherwise empty
	// SharesMetric reports that Budget has another limit of Metric, so the two do not identify this
	// one.
	SharesMetric bool
}

// LimitID returns the identity of the limit within its budget.
func (q Quota) LimitID() budget.LimitID {
	return budget.LimitID{Metric: q.Metric, Kind: q.Kind, Per: q.Per, Zone: q.Zone}
}

// Known reports whether q describes a limit.
func (q Quota) Known() bool { return q.Metric != "" }

// Quota returns the state of the deciding limit just after the decision. With Denied and TooLarge,
// that is the limit that rejected the cost. With Allowed, it is the limit that allows the fewest
// further requests of this cost or, on the lock-free path, of the limiter's average cost. With
// Shadowed, the quota is that of Would. With all other verdicts, and for a budget without limits,
// it is unknown. The admin client's GetBudget reads any key's account.
func (d Decision) Quota() Quota { return d.balance.quota(d.Decider) }

// Quota returns the state of the limit with the smallest fraction remaining. It spends nothing and
// does not use the network, so it reflects the cluster's latest response about the account. For a
// Key it is the zero Quota if that is not remembered: a KeyedLimiter keeps those of about 16,000
// keys. Decision.Quota does not depend on that memory.
func (h handle) Quota() Quota {
	tightest, least := Quota{}, budget.Headroom{}
	lay, quotas := h.quotas()
	for i, q := range quotas {
		room := budget.Headroom{Remaining: q.Remaining, Cost: max(1, q.Limit), Per: q.Per}
		if !lay.IsShadow(i) && (!tightest.Known() || room.Less(least)) {
			tightest, least = q, room
		}
	}
	return tightest
}

// Quotas is like Quota, but returns the state of every limit, in the order of Status.Limits. It
// returns nil while that is unknown, and after Close.
func (h handle) Quotas() []Quota {
	_, quotas := h.quotas()
	return quotas
}

func (h handle) quotas() (lay *layout, quotas []Quota) {
	if h.setup == nil || h.isClosed.Load() || h.isAmbiguous() {
		return nil, nil
	}
	if l := h.lookup(); l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		for i, now := 0, l.clock.now(); l.hasQuotaLocked() && i < len(l.layout.Limits()); i++ {
			quotas = append(quotas, l.balanceLocked(now, i).quota(l.sharedDecider(i)))
		}
		if quotas != nil {
			return l.layout, quotas
		}
	}
	p := h.currentPath()
	if p == nil {
		return nil, nil
	}
	for i, b := range p.recentBalances(h.id, h.clock.now()) {
		by := p.deciderOf(i, &b)
		quotas = append(quotas, directBalance(by, &b).quota(by))
	}
	return p.terms.layout, quotas
}

// balances returns the account's quotas as the balances of a direct decision, or nil.
func (h handle) balances(p *directPath) []direct.Balance {
	_, quotas := h.quotas()
	if len(quotas) != len(p.exhausted) {
		return nil
	}
	balances := p.recentBalances(h.id, h.clock.now())
	if balances == nil {
		balances = make([]direct.Balance, len(quotas))
	}
	for i, q := range quotas {
		balances[i].Left, balances[i].Reset, balances[i].Blocked = q.Remaining, q.Reset, q.Limit == 0
	}
	return balances
}

// currentLayout returns the layout of the account's cache, or else that for all keys.
func (h handle) currentLayout() *layout {
	if l := h.lookup(); l != nil && h.keys != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.layout
	}
	return h.terms.Load().layout
}

// balance is the part of a Quota that changes with each decision. A Decider has the rest. The
// fields are not clamped, because the fast path sets them.
type balance struct {
	remaining budget.Credits
	reset     time.Duration
}

func balanceOf(now lease.Reading, q lease.Quota) balance {
	if q.ResetAt == 0 {
		return balance{remaining: q.Remaining}
	}
	return balance{remaining: q.Remaining, reset: time.Duration(q.ResetAt - now.Mono)}
}

// quota returns the Quota of the limit that by describes. by may be nil.
func (b balance) quota(by *Decider) Quota {
	if by == nil || by.limit == nil {
		return Quota{}
	}
	q := Quota{Reset: max(0, b.reset), Budget: by.LimitOf, Metric: by.Metric, Kind: by.Kind,
		Per: by.Per, Zone: by.Zone, SharesMetric: by.sharesMetric}
	if by.Blocked {
		return q
	}
	q.Limit, q.Remaining = by.Amount, min(max(0, b.remaining), by.Amount)
	next := by.next
	if by.limit.Refills() {
		// A known reset time tells how much of the next credit is refilled already.
		missing, first := q.Limit-q.Remaining, by.limit.RefillTime(1)
		if rest := by.limit.RefillTime(max(0, missing-1)); !by.pooled && q.Reset > rest {
			first = min(first, q.Reset-rest)
		} else {
			q.Reset = max(q.Reset, by.limit.RefillTime(missing))
		}
		q.Reset, next = max(q.Reset, next), cmp.Or(next, first)
	}
	if next < q.Reset {
		q.Next = next
	}
	return q
}

// hasQuotaLocked reports whether the limiter has limits and knows their amounts for its account.
func (l *leaseCache) hasQuotaLocked() bool {
	return len(l.layout.Limits()) > 0 && l.holder.LimitsKnown()
}

func (l *leaseCache) balanceLocked(now lease.Reading, limit int) balance {
	return balanceOf(now, l.holder.QuotaOf(now, limit))
}

// allowedLocked returns the decision for a cost that was just spent. A nil cost stands for one that
// draws on no limit.
func (l *leaseCache) allowedLocked(now lease.Reading, cost lease.Cost) Decision {
	if !l.hasQuotaLocked() {
		return Decision{Verdict: Allowed, Decider: l.by}
	}
	if l.layout.Mixed() && cost != nil { // callers must obey only the enforced limits
		cost = append(l.scratch[:0], cost...)
		if l.layout.DropShadow(cost); isFree(cost) {
			return Decision{Verdict: Allowed, Decider: l.by}
		}
	}
	q := l.holder.Quota(now, cost)
	by := l.sharedDecider(q.Limit)
	if q.Remaining == 0 {
		by = by.withNext(time.Duration(l.holder.NextAt(q.Limit) - now.Mono))
	}
	return Decision{Verdict: Allowed, Decider: by, balance: balanceOf(now, q)}
}

// withNext returns a Decider whose Quota has a Next. It allocates only if next is positive.
func (by *Decider) withNext(next time.Duration) *Decider {
	if next <= 0 {
		return by
	}
	own := *by
	own.next = next
	return &own
}

// sharedDecider returns the Decider that all admissions by a limit share, so that they do not
// allocate.
func (l *leaseCache) sharedDecider(limit int) *Decider {
	return l.layout.sharedDecider(limit, l.budget)
}

func (lay *layout) sharedDecider(limit int, own string) *Decider {
	lay.decidersOnce.Do(func() {
		lay.deciders = make([]Decider, len(lay.Limits()))
		for i := range lay.deciders {
			lay.deciders[i] = lay.describe(i, own)
		}
	})
	return &lay.deciders[limit]
}

// describe returns the Decider of a limit. own is the limiter's budget.
func (lay *layout) describe(i int, own string) Decider {
	limit := &lay.Limits()[i]
	return Decider{Budget: own, LimitOf: lay.Owner(i, own), Metric: limit.Metric, Kind: limit.Kind,
		Per: limit.Per, Zone: limit.Zone, Amount: limit.Bound(), Blocked: limit.Blocked, limit: limit,
		shadow: lay.IsShadow(i), sharesMetric: lay.SharesMetric(i)}
}
