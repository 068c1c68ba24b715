package client

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// This file has what a limiter admits without credits while the cluster does not respond.
// docs/operations/outages.md describes the policy.

// reportAfterOutage is how often a limiter with unreported admissions checks whether the cluster
// responds again.
const reportAfterOutage = 250 * time.Millisecond

// outside has what the accounts of a limiter have admitted outside the budget's bound: how much of
// their shares they have used, and the usage that the cluster does not know yet.
type outside struct {
	capacity int

	mu       sync.Mutex
	accounts map[string]*outsideAccount // by handle.id; at most capacity
	purgeAt  int64                      // Mono before which no further purge is worth its time
	timer    *time.Timer                // calls report; nil while no usage is unreported
}

// outsideAccount is what one account has admitted.
type outsideAccount struct {
	shares []share
	// unreported is the usage by name from the Mono first to last. A cost without names is counted
	// under the empty name, in calls calls.
	unreported  Cost
	calls       int64
	first, last int64
}

// share is what an account has admitted of one limit: in the period that began with the first
// admission, or, of slots, those that are in use.
type share struct {
	owner string // the budget that defines the limit; empty for one of FailOpenWithin
	id    budget.LimitID
	used  budget.Credits
	since int64 // Mono of the period's first admission
}

// draw is a cost that counts against a share of most credits.
type draw struct {
	owner   string
	id      budget.LimitID
	n, most budget.Credits
}

// remaining returns how long the share's usage still counts.
func (s *share) remaining(now int64) time.Duration {
	switch {
	case s.used == 0:
		return 0
	case s.id.Kind == budget.KindSlots:
		return noDeadline
	}
	return max(0, s.id.Per-time.Duration(now-s.since))
}

func (a *outsideAccount) shareOf(d draw) *share {
	i := slices.IndexFunc(a.shares, func(s share) bool { return s.owner == d.owner && s.id == d.id })
	if i < 0 {
		i, a.shares = len(a.shares), append(a.shares, share{owner: d.owner, id: d.id})
	}
	return &a.shares[i]
}

// accountLocked returns the entry of an account, or nil if there is no room for it.
func (t *outside) accountLocked(id string, now int64) *outsideAccount {
	if a := t.accounts[id]; a != nil {
		return a
	}
	if len(t.accounts) >= t.capacity && now >= t.purgeAt {
		t.purgeLocked(now)
	}
	if len(t.accounts) >= t.capacity {
		return nil
	}
	if t.accounts == nil {
		t.accounts = map[string]*outsideAccount{}
	}
	a := &outsideAccount{}
	t.accounts[strings.Clone(id)] = a // the caller's string may be part of a large one
	return a
}

// purgeLocked removes the accounts that have nothing to remember.
func (t *outside) purgeLocked(now int64) {
	maps.DeleteFunc(t.accounts, func(_ string, a *outsideAccount) bool {
		return a.unreported == nil &&
			!slices.ContainsFunc(a.shares, func(s share) bool { return s.remaining(now) > 0 })
	})
	t.purgeAt = now + int64(time.Second)
}

// spend takes all draws from an account's shares, or reports false if one does not fit.
func (t *outside) spend(id string, now lease.Reading, draws []draw) bool {
	if len(draws) == 0 {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.accountLocked(id, now.Mono)
	if a == nil {
		return false
	}
	for _, d := range draws {
		s := a.shareOf(d)
		if s.remaining(now.Mono) == 0 {
			s.used, s.since = 0, now.Mono
		}
		if s.used+d.n > d.most {
			return false
		}
	}
	for _, d := range draws {
		a.shareOf(d).used += d.n
	}
	return true
}

// refund gives back draws that were spent at a Mono, as far as their periods last. A negative draw
// takes more.
func (t *outside) refund(id string, at int64, draws []draw) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range draws {
		if a := t.accounts[id]; a != nil && a.shareOf(d).since <= at {
			a.shareOf(d).used = max(0, a.shareOf(d).used-d.n)
		}
	}
}

// untilRefill returns the time until a share of an account is there again, or 0.
func (t *outside) untilRefill(id string, now lease.Reading) (wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a := t.accounts[id]; a != nil {
		for i := range a.shares {
			wait = shortest(wait, min(a.shares[i].remaining(now.Mono), maxTickInterval))
		}
	}
	return wait
}

// addUsage notes an admission that has failed open, of n credits if cost is nil. The cluster gets
// it after the outage.
func (t *outside) addUsage(h handle, n int64, cost Cost) {
	now := h.clock.now().Mono
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.accountLocked(h.id, now)
	if a == nil {
		a = &outsideAccount{}
		defer h.reportUsage(a, now)
	}
	if a.unreported == nil {
		a.unreported, a.first = Cost{}, now
	}
	if a.last = now; cost == nil {
		cost, a.calls = Cost{"": n}, a.calls+min(n, 1)
	}
	for name, n := range cost {
		a.unreported[name] = min(a.unreported[name]+n, int64(budget.MaxAmount))
	}
	if t.timer == nil {
		t.timer = time.AfterFunc(reportAfterOutage, func() { t.report(h.setup, false) })
	}
}

// report sends the unreported usage of a limiter, once the cluster responds or if it is closing.
func (t *outside) report(s *setup, closing bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.timer == nil:
		return
	case !closing && (s.knowsOutage() || !knows(s.terms.Load().Session)):
		t.timer.Reset(reportAfterOutage)
		return
	}
	t.timer.Stop()
	t.timer = nil
	now := s.clock.now().Mono
	for id, a := range t.accounts {
		if a.unreported != nil {
			s.handleOf(id).reportUsage(a, now)
		}
	}
	t.purgeLocked(now)
}

// reportUsage sends the unreported usage of an account, and forgets it.
func (h handle) reportUsage(a *outsideAccount, now int64) {
	used, lay := a.unreported, h.terms.Load().layout
	total := used[""]
	delete(used, "")
	for name := range lay.Named(1) { // each call also costs a request
		n := a.calls
		if name == lay.DefaultName() {
			n = total
		}
		used[name] = min(used[name]+n, int64(budget.MaxAmount))
	}
	h.postRecord(nil, used, time.Duration(now-a.last), time.Duration(a.last-a.first))
	a.unreported, a.calls = nil, 0
}

// decideInOutage decides on a part during an outage. A block or a denial that is not over still
// applies, so that an outage does not open an exhausted limit.
func (p *part) decideInOutage(now lease.Reading, mayFailOpen bool) Decision {
	if d, denied := p.knownDenial(now, p.cost); denied {
		return d
	}
	limits, block := p.outageLimits(now, p.cost)
	rules, known := p.rules(), knows(p.terms.Load().Session)
	switch {
	case block.Verdict != 0:
		return block
	case known && p.cost != nil && isFree(p.cost): // it needs no credits, whatever the outage policy
		return p.estimate()
	case !mayFailOpen || p.cost == nil ||
		!p.failOpen && (!known || rules.Degraded == budget.DegradedClosed):
		return Decision{Verdict: Unavailable, Decider: p.by}
	}
	var draws []draw
	for _, own := range p.own {
		if n := p.amountOf(own.Metric); n > 0 {
			draws = append(draws, draw{id: own.ID(), n: n, most: own.Amount})
		}
	}
	for i, n := range p.cost {
		if most, bounded := rules.Extra(limits[i]); n > 0 && bounded && !p.failOpen {
			draws = append(draws, draw{p.layout.Owner(i, p.budget), limits[i].ID(), n, most})
		}
	}
	if !p.outside.spend(p.id, now, draws) {
		return Decision{Verdict: Unavailable, Decider: p.by}
	}
	p.grant.failedOpen, p.grant.draws, p.grant.at = true, draws, now.Mono
	return Decision{Verdict: FailedOpen, Decider: p.by}
}

// amountOf returns the most that the part draws on one limit of a metric. While the budget is not
// known, a number applies to every metric.
func (p *part) amountOf(metric string) (most budget.Credits) {
	if !knows(p.terms.Load().Session) {
		return budget.Credits(p.N + p.Cost[metric])
	}
	for i, n := range p.cost {
		if p.layout.Limits()[i].Metric == metric {
			most = max(most, n)
		}
	}
	return most
}

// asFailOpen returns an event as that of an admission which has just failed open.
func (s *setup) asFailOpen(e trace.Event) trace.Event {
	switch e.Kind = trace.KindFailOpen; {
	case s.failOpen:
		e.Policy = trace.PolicyCaller
	case s.rules().Degraded == budget.DegradedShare:
		e.Policy = trace.PolicyShare
	default:
		e.Policy = trace.PolicyOpen
	}
	since := s.outageSince.Load()
	if e.After, e.OK = int64(s.unavailableAfter), since == 0; !e.OK {
		e.Elapsed = max(1, e.First-since) // 0 would omit the field
	}
	return e
}
