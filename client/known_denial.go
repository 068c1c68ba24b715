package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/amounts"
	"github.com/leased-io/leased/client/internal/denials"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// This file writes the cluster's denials to the client's table, and reads them in an outage or
// under overload.

const (
	// maxKnownDenials bounds the accounts whose denials a client remembers. They take about 5 MB.
	maxKnownDenials = 32_768
	// maxRechecks bounds the blocked keys that one notice makes a KeyedLimiter ask about. The others
	// stay blocked in an outage unless they are used before it.
	maxRechecks = 64
)

// knownDenial is a denial in the client's table, with the Decider of its limit.
type knownDenial = denials.Denial[*Decider]

// id returns the account as a key of a KeyedLimiter would have it.
func (a account) id() string {
	labels := budget.LabelsOf(a.labels)
	if key, plain := labels.Key(); plain {
		return key
	}
	if len(labels) > 0 {
		return direct.EncodeLabels(labels)
	}
	return a.key
}

// rememberDenial stores a denial whose request was sent in an epoch of the table.
func (s *setup) rememberDenial(key string, d knownDenial, epoch uint64) {
	if d.Limit.shadow { // it must not replace the denial of an enforced limit
		return
	}
	d.Amount, d.Blocked = d.Limit.limit.Amount, d.Limit.Blocked
	d.Guess = d.Guess || d.Limit.lacksSlots()
	if s.keys != nil {
		terms := s.keys.terms.Load()
		layout := terms.layout
		if i := layout.indexOf(d.Limit, s.budget); i >= 0 {
			if layout.Limits()[i].Blocked { // for all keys, so the terms have it for as long as it lasts
				return
			}
			amount := layout.Limits()[i].Amount
			if _, own, found := amounts.Split(key); found && takesAmount(terms.Session, i) {
				amount = min(amount, own) // so the denial does not cover a larger amount
			}
			d.Amount = max(d.Amount, amount)
		}
	}
	s.client.denials.Put(s.accountOf(key), d, epoch)
}

// outlivesGrant reports whether a denial still holds after a grant in the named budget, because the
// granted request has carried a larger amount. The amount is 0 if it has carried none.
func outlivesGrant(d knownDenial, name string, amount budget.Credits) bool {
	return amount > d.Amount && !d.Blocked && d.Limit.LimitOf == name && !d.Limit.limit.Lasts()
}

// rememberAnswer takes a direct decision d on a cost, whose response arrived at a Mono.
func (p *directPath) rememberAnswer(
	key string, cost lease.Cost, a *direct.Answer, d Decision, at int64, epoch uint64,
) {
	if p.keys != nil {
		p.keys.rememberLimits(key, p.terms.layout, func(i int) (amount, burst budget.Credits) {
			return a.Balances[i].Amount, a.Balances[i].Burst
		})
	}
	layout, limits := p.terms.layout, func() []budget.Limit { return p.limitsOf(a) }
	switch a.Verdict {
	case direct.Granted:
		p.updateBlock(key, layout, at, limits)
		// The callers of one batch return in any order.
		p.client.denials.EndIf(p.accountOf(key), func(old knownDenial) bool {
			i := layout.indexOf(old.Limit, p.budget)
			_, amount, _ := amounts.Split(key)
			return at > old.At && (i < 0 || cost[i] > 0) && !outlivesGrant(old, p.budget, amount)
		})
	case direct.Denied:
		known := knownDenial{Limit: d.Decider, Need: cost[a.Limit], Left: d.Left,
			At: at, Until: at + int64(min(a.Duration, budget.MaxPer)), Guess: a.Guess}
		if d.Blocked {
			known.Metrics = p.blockedMetrics(layout, limits())
		}
		p.rememberDenial(key, known, epoch)
	}
}

// rememberAnswerLocked takes the response to a request of the holder.
func (l *leaseCache) rememberAnswerLocked(r lease.Request, a lease.Answer, epoch uint64) {
	switch {
	case a.Outcome == lease.Changed && l.keys == nil:
		// The reset of a budget without keys is a revision like any edit. Only a balance tells which.
		now := l.clock.now()
		if old, found := l.client.denials.Get(l.accountOf(""), now.Mono); found && !old.Blocked {
			l.probeLocked(now)
		}
	case a.Outcome == lease.Granted:
		l.client.denials.EndIf(l.accountOf(l.key.id), func(old knownDenial) bool {
			return lifts(a, old, l.layout.indexOf(old.Limit, l.budget)) &&
				!outlivesGrant(old, l.budget, l.account.amount)
		})
	}
	for _, ask := range r.Asks {
		if d := a.Denial; d != nil && d.Limit == ask.Limit && d.Limit < len(l.layout.Limits()) {
			now, wait := l.clock.now().Mono, min(max(d.RetryAfter, d.Refilled), budget.MaxPer)
			known := knownDenial{Limit: l.decider(d.Limit), Need: max(1, ask.Need),
				Left: max(0, d.Left), At: now, Until: now + int64(wait), Guess: d.Guess}
			if known.Limit.Blocked {
				known.Metrics = l.blockedMetrics(l.layout, l.layout.Limits())
			}
			l.rememberDenial(l.key.id, known, epoch)
		}
	}
}

// lifts reports whether a response ends a denial by limit i, which is -1 if that limit is gone: it
// grants credits of the limit, or shows that enough have come back.
func lifts(a lease.Answer, old knownDenial, i int) bool {
	return i < 0 || slices.ContainsFunc(a.Grants, func(g lease.Grant) bool { return g.Limit == i }) ||
		!old.Blocked && i < len(a.Balances) && a.Balances[i].Left >= max(old.Need, old.Left+1)
}

// denialsEpoch returns the epoch of the table, also for a client that is nil or zero.
func (c *Client) denialsEpoch() uint64 {
	if c == nil || c.denials == nil {
		return 0
	}
	return c.denials.Epoch()
}

// rememberAnswer takes the response to a durable reservation. refused is nil if it was granted.
func (r Reservations) rememberAnswer(req *leasedv1.ReserveRequest, refused *refusal, epoch uint64) {
	of := denials.Account{Budget: req.GetBudget(),
		Key: account{key: req.GetKey(), labels: req.GetLabels()}.id()}
	if refused == nil {
		unclear := false
		r.client.denials.EndIf(of, func(old knownDenial) bool {
			lifted := req.GetCost()[old.Limit.Metric] > 0 && !outlivesGrant(old, of.Budget, r.amount)
			unclear = !lifted && old.Blocked && old.Metrics == nil
			return lifted
		})
		if unclear { // the block seems not to cover every cost, but only a session shows what it does
			r.client.recheck(of.Budget, []string{of.Key})
		}
		return
	}
	limit, err := wire.DecodeLimit(refused.GetLimit())
	if err != nil || refused.tooLarge {
		return
	}
	by := &Decider{Budget: of.Budget, LimitOf: cmp.Or(refused.GetBudget(), of.Budget),
		Metric: limit.Metric, Kind: limit.Kind, Per: limit.Per, Zone: limit.Zone, Amount: limit.Bound(),
		Blocked: limit.Blocked, limit: &limit}
	now, need := r.client.clock.now().Mono, budget.Credits(1) // the response does not say how much
	// The budget's own amount is not known here, so raising it does not end the denial.
	r.client.denials.Put(of, knownDenial{Limit: by, Need: need,
		Left: budget.Credits(refused.GetLeft()), Amount: cmp.Or(r.amount, budget.MaxAmount), At: now,
		Until: now + int64(min(refused.wait, budget.MaxPer)), Guess: refused.GetGuess(),
		Blocked: limit.Blocked}, epoch)
}

// recheck calls KeyedLimiter.recheck for each open one of a budget.
func (c *Client) recheck(name string, ids []string) {
	for _, l := range c.limitersOn(name) {
		if k, keyed := l.(*KeyedLimiter); keyed {
			k.recheck(ids)
		}
	}
}

// recheck opens sessions for keys whose settings have changed. Their limits have the new amounts,
// and say whether blocks were lifted.
func (k *KeyedLimiter) recheck(ids []string) {
	for _, id := range ids[:min(len(ids), maxRechecks)] {
		k.handleOf(id).openSession()
	}
}

// knownDenial returns the latest denial of a part's account, if that is not over and covers a cost.
// A nil cost stands for the one that was denied.
func (p *part) knownDenial(now lease.Reading, cost lease.Cost) (Decision, bool) {
	known, found := p.client.denials.Get(p.accountOf(p.id), now.Mono)
	if !found {
		return Decision{}, false
	}
	ceiling, i := budget.MaxAmount, p.layout.indexOf(known.Limit, p.budget)
	if _, own := p.split(); own != 0 && i >= 0 &&
		takesAmount(wire.Session{Limits: p.layout.Limits(), Levels: p.layout.Levels()}, i) {
		ceiling = own
	}
	if !p.covers(known, p.layout, ceiling, cost) {
		return Decision{}, false
	}
	return p.repeatDenial(known, p.layout, now), true
}

// knownKeyBlock returns the denial of a key that was blocked at the cluster's last response. It
// applies to a request that shadow mode would admit without a decision.
func (s *setup) knownKeyBlock(key string) (Decision, bool) {
	now := s.clock.now()
	known, found := s.client.denials.Get(s.accountOf(key), now.Mono)
	if !found {
		return Decision{}, false
	}
	d := decisionOfKnown(known, now)
	return d, d.isKeyBlock()
}

// repeatDenial is decisionOfKnown for a limiter that knows its limits. The denial of a durable
// reservation lacks what follows from the budget's other limits.
func (s *setup) repeatDenial(known knownDenial, y *layout, now lease.Reading) Decision {
	d, i := decisionOfKnown(known, now), y.indexOf(known.Limit, s.budget)
	if i >= 0 {
		d.sharesMetric = y.SharesMetric(i)
	}
	return d
}

func decisionOfKnown(known knownDenial, now lease.Reading) Decision {
	by := *known.Limit
	by.Left = known.Left
	d := Decision{Verdict: Denied, Decider: &by, balance: balance{remaining: known.Left}}
	if !known.Guess {
		d.RetryAfter = time.Duration(known.Until - now.Mono)
		d.balance.reset = d.RetryAfter
	}
	return d
}

// covers reports whether a denial applies to a cost, under the limits of y lowered to a ceiling. An
// edit of the budget ends it only if it removes or raises the limit. Where credits come back
// gradually, a smaller cost than the denied one may fit at any time.
func (s *setup) covers(d knownDenial, y *layout, ceiling budget.Credits, cost lease.Cost) bool {
	if d.Blocked {
		return s.blockCovers(d, y, cost)
	}
	i := y.indexOf(d.Limit, s.budget)
	if i < 0 || min(y.Limits()[i].Amount, ceiling) > d.Amount {
		return false
	}
	return cost == nil || cost[i] >= max(1, d.Need) || !d.Limit.limit.Timed() && cost[i] > d.Left
}
