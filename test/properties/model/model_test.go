package model

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file is the model: the operator's configuration, and an exact counter for each account. Its
// rules come from docs/concepts/guarantees.md, docs/guides/budgets.md and spec/proof-details.md.

// policy is a budget as the operator defined it.
type policy struct {
	budget.Budget
	limits []*limit // in the order of Budget.Limits
	keys   map[string]keySettings
	// dormant has the overrides of keys whose limits have ended, oldest first.
	dormant []savedOverride
}

// limit is one limit, from its creation until it is replaced or deleted.
type limit struct {
	budget.Limit
	policy     *policy
	overrides  map[string]override // by key; "" applies to all keys without their own
	accounts   map[string]*account
	overridden bool // it has had an override
	inherited  bool // it has taken over the accounts of another limit
	// boundary is the end of some window, if the limit isUnaligned: see resets_test.go.
	boundary time.Time
	// delay is by how much failures have postponed boundary.
	delay time.Duration
	// Until restoredUntil, a restored limit may admit on leases of the lost cluster, in which one of
	// its windows ended at lostBoundary.
	restoredUntil, lostBoundary time.Time
	created                     time.Time
}

type override struct {
	amount, burst budget.Credits // only a token bucket has a burst
	ends          time.Time      // zero: never
	// origins are the settings from which an edit may scale the amount.
	origins []budget.LimitAmount
}

// account counts the admissions of one limit and key.
type account struct {
	charges   []charge // oldest first
	former    []setting
	credits   []credit
	stranded  []credit   // spare credits that limiters may have been unable to return
	cancelled int        // the number of charges before the last reset
	requests  []*request // admitted or not
	// inexactUntil is when the charges are all of its usage again, as instant.earliest.
	inexactUntil time.Time
	// From unrecallableUntil on, any usage beyond the charges is unspent leases that can be recalled.
	unrecallableUntil time.Time
}

// setting is the size of a limit for one key. A former one covers admissions until its leases end.
type setting struct {
	amount, burst budget.Credits // an amount of 0 blocks
	per           time.Duration
	until         time.Time
}

// charge is one admission. Its request knows what was refunded and released since.
type charge struct {
	request     *request
	isSlot      bool // a default cost takes one credit of a concurrency limit's metric
	weight      int64
	windowEnd   time.Time // of a fixed window, as it was at the admission; zero if inherited
	latestEnd   time.Time // of a first-hit window, whose windowEnd is the earliest
	onLostLease bool      // it may have used a lease of the cluster before a restore
}

func (c charge) credits() int64 {
	if c.isSlot {
		return c.weight
	}
	return c.request.spent * c.weight
}

// accountKey returns the account that a caller's key selects in b.
func accountKey(b budget.Budget, key string) string {
	switch {
	case b.Template == templates["template"]:
		return key + "/eu"
	case b.Keyed:
		return key
	}
	return ""
}

func sameLimit(l, m budget.Limit) bool {
	return l.Metric == m.Metric && l.Kind == m.Kind && l.Per == m.Per && l.Align == m.Align &&
		l.FirstHit == m.FirstHit
}

// edit returns the policy that results from putting b, and the limits that are gone. Old may be
// nil. New limits inherit the usage of those that this edit or an earlier one removed.
func edit(old *policy, b budget.Budget, removed []*limit, now instant) (*policy, []*limit) {
	next := &policy{Budget: b, limits: make([]*limit, len(b.Limits)),
		keys: map[string]keySettings{}}
	var replaced, added []*limit
	if old != nil {
		next.keys, next.dormant = old.keys, old.dormant
		for _, l := range old.limits {
			i := slices.IndexFunc(b.Limits, func(m budget.Limit) bool { return sameLimit(l.Limit, m) })
			if i < 0 || !old.SameKeys(b) {
				replaced = append(replaced, l)
				continue
			}
			l.Limit, l.policy, next.limits[i] = b.Limits[i], next, l
		}
	}
	for i, def := range b.Limits {
		if next.limits[i] != nil {
			continue
		}
		l := &limit{Limit: def, policy: next, overrides: map[string]override{},
			accounts: map[string]*account{}, created: now.Time}
		for _, key := range append([]string{address}, parameters["key"]...) {
			l.accounts[accountKey(b, key)] = &account{}
		}
		next.limits[i], added = l, append(added, l)
	}
	for i, j := range budget.Pair(definitions(replaced), definitions(added)) {
		if j >= 0 {
			added[j].inherit(replaced[i], now)
			replaced[i] = nil
		}
	}
	for _, exact := range []bool{true, false} { // the others adopt the latest that was removed before
		for _, l := range added {
			for i, from := range slices.Backward(removed) {
				if !l.inherited && from != nil && from.Metric == l.Metric &&
					(!exact || sameLimit(l.Limit, from.Limit)) {
					l.inherit(from, now)
					removed[i] = nil
				}
			}
		}
	}
	isTaken := func(l *limit) bool { return l == nil }
	return next, slices.DeleteFunc(append(removed, replaced...), isTaken)
}

func definitions(limits []*limit) (all []budget.Limit) {
	for _, l := range limits {
		all = append(all, l.Limit)
	}
	return all
}

// inherit takes over the usage and the credits of a replaced limit, for each key of the same name.
// Slots are held and not used up, so they count only as slots.
func (l *limit) inherit(from *limit, now instant) {
	l.inherited = true
	if l.isSlots() != from.isSlots() {
		return
	}
	for key, a := range l.accounts {
		old := from.accounts[key]
		if old == nil {
			continue
		}
		a.credits = slices.Clone(old.credits)
		var sum int64
		for _, c := range old.charges {
			if !from.counts(c, now) || from.isBucket() && !l.isBucket() && from.hasRefilled(key, c, now) {
				continue
			}
			switch {
			case sameLimit(l.Limit, from.Limit):
			case l.Align != "":
				c.windowEnd = l.alignedWindowEnd(c.request)
			default:
				c.windowEnd = time.Time{}
			}
			a.charges, sum = append(a.charges, c), sum+c.credits()
		}
		switch {
		case sameLimit(l.Limit, from.Limit), l.isBucket() && from.isBucket():
			a.former = slices.Clone(old.former)
		case l.isBucket(): // usage beyond the burst empties the bucket, and is no debt
			a.former = []setting{{amount: 1, burst: budget.Credits(sum), per: budget.MaxPer,
				until: now.Time}}
		}
	}
}

// hasRefilled reports whether a charge is older than the fill time that a token bucket has had.
func (l *limit) hasRefilled(key string, c charge, now instant) bool {
	return slices.ContainsFunc(append(slices.Clone(l.accounts[key].former), l.setting(key)),
		func(s setting) bool {
			return now.Sub(c.request.start).Seconds()*float64(s.amount) >= float64(s.burst)*s.per.Seconds()
		})
}

// setting returns the size of the limit for a key.
func (l *limit) setting(key string) setting {
	o, set := l.overrideOf(key)
	common, hasCommon := l.overrides[""]
	if !set {
		o, set = l.planned(key)
	}
	if !set {
		o, set = common, hasCommon
	}
	switch {
	case l.policy.settingsOf(key).blocked, hasCommon && common.amount == 0, !set && l.Blocked:
		return setting{per: l.Per}
	case set:
		return setting{amount: o.amount, burst: cmp.Or(o.burst, o.amount), per: l.Per}
	}
	return setting{amount: l.Amount, burst: l.maxCost(), per: l.Per}
}

// blocksKey reports whether a key has a block or an override of 0, which holds in every mode.
func (l *limit) blocksKey(key string) bool {
	o, exists := l.overrideOf(key)
	return key != "" && (l.policy.settingsOf(key).blocked || exists && o.amount == 0)
}

// resize precedes a change of the limit's size for a key, or for all keys if it is empty. The
// change may end by itself after some time.
func (l *limit) resize(key string, now instant, leasesLast, lasts time.Duration) {
	if slices.Contains(networks, key) {
		key = address
	}
	if key == "" || l.accounts[key] != nil {
		l.retire(now.Add(leasesLast))
	}
	l.overridden = true
	l.disturbRefill(key, now, lasts)
}

// disturbRefill suspends the exact lower bound of a token bucket whose size changes.
//
// Exemption: credits that were leased before the change refill at either rate, so a caller who has
// emptied the bucket cannot tell to the credit when it has room. judgeServed still applies.
func (l *limit) disturbRefill(key string, now instant, lasts time.Duration) {
	for other, a := range l.accounts {
		if l.isBucket() && (key == "" || key == other) {
			a.disturb(now.earliest().Add(lasts + 3*max(longestUsualPeriod, l.horizon())))
		}
	}
}

// retire precedes a change of the limit: leases of its present size stay valid until a time.
//
// Exemption: a lower limit holds for the whole fleet only from the time that the command prints,
// because limiters may still spend what they have leased.
func (l *limit) retire(until time.Time) {
	for key, a := range l.accounts {
		former := l.setting(key)
		former.until = until
		a.former = append(a.former, former)
	}
}

// peak returns the largest burst and the fastest rate per second that applied since a time.
func (l *limit) peak(key string, since time.Time) (burst int64, rate float64) {
	settings := []setting{l.setting(key)}
	for _, s := range l.accounts[key].former {
		if !s.until.Before(since) {
			settings = append(settings, s)
		}
	}
	isBlock := func(s setting) bool { return s.amount == 0 }
	if l.isBucket() && slices.ContainsFunc(settings, isBlock) {
		// A blocked bucket keeps refilling, so an unblocked caller starts with credits.
		settings = append(settings, l.accounts[key].former...)
	}
	for _, s := range settings {
		burst, rate = max(burst, int64(s.burst)), max(rate, float64(s.amount)/s.per.Seconds())
	}
	return burst, rate
}

// counts reports whether a charge counts against the limit at an instant.
func (l *limit) counts(c charge, now instant) bool {
	switch {
	case l.Kind == budget.KindBucket:
		return true
	case l.Kind == budget.KindSlots:
		return c.request.holdsSlots(now.Time)
	case l.Kind == budget.KindSliding:
		return now.Sub(c.request.end.Time) < l.Per
	case now.Before(c.windowEnd):
		return true
	case l.Align != "" || l.FirstHit || c.onLostLease || now.Before(l.restoredUntil):
		return false
	}
	return l.windowEnd(c.request.end.Time).After(now.Time) // a failure has delayed the window's end
}

// sharesPacer reports whether one limiter enforces a small burst for both requests.
func (r *request) sharesPacer(q *request) bool {
	return !r.is(durable) && !q.is(durable) && r.process == q.process && r.limiter == q.limiter &&
		r.budget == q.budget
}

func (l *limit) newCharge(key string, r *request, weight int64) charge {
	c := charge{request: r, weight: weight, isSlot: r.cost[l.Metric] < r.n,
		onLostLease: r.end.Before(l.restoredUntil)}
	if l.FirstHit {
		c.windowEnd, c.latestEnd = l.firstHitEnds(key, r)
	} else if l.Kind == budget.KindWindow {
		c.windowEnd = l.windowEnd(r.end.Time)
	}
	if l.Align != "" {
		c.windowEnd = l.alignedWindowEnd(r)
	}
	if l.isUnaligned() && c.onLostLease {
		if lost := endOfWindow(l.lostBoundary, l.Per, r.end.Time); lost.Before(c.windowEnd) {
			c.windowEnd = lost
		}
	}
	return c
}

func (l *limit) alignedWindowEnd(r *request) time.Time {
	return l.windowEnd(r.end.Add(-min(r.end.delay, calendarTolerance)))
}

// admit counts an admission, and returns an error if it exceeds the limit.
func (l *limit) admit(key string, r *request, weight int64) error {
	now, a := r.end, l.accounts[key]
	a.charges = append(a.charges, l.newCharge(key, r, weight))
	var sum int64
	first := r.start
	paced := true // one limiter has admitted all of sum
	for _, c := range slices.Backward(a.charges) {
		if !l.counts(c, now) {
			continue
		}
		sum += c.credits()
		if c.request.start.Before(first) {
			first = c.request.start
		}
		bound, _ := l.peak(key, now.Time)
		since := now.Add(-l.Per)
		if l.Kind == budget.KindBucket {
			if since = c.request.end.Time; c.request.is(joined) {
				since = c.request.start // a part takes its credits before the call returns
			}
			burst, rate := l.peak(key, since)
			if paced = paced && r.sharesPacer(c.request); !paced {
				burst = max(burst, int64(math.Ceil(rate*minFleetFill.Seconds())))
			}
			const roundingError = 1e-9 // an exact refill of 1 may compute as 0.999...
			bound = burst + int64(rate*now.Sub(since).Seconds()+roundingError)
		}
		bound += l.credited(key, since, first, now)
		if sum > bound {
			return fmt.Errorf("%s limit of %s per %s, key %q: %d admitted, at most %d allowed",
				l.Kind, l.Metric, l.Per, key, sum, bound)
		}
	}
	return nil
}

// hierarchy lists the budgets that a request is charged to, from its own up to the root.
type hierarchy []*policy

func (h hierarchy) has(match func(budget.Limit) bool) bool {
	return slices.ContainsFunc(h, func(p *policy) bool { return slices.ContainsFunc(p.Limits, match) })
}

func (h hierarchy) hasMetric(metric string) bool {
	return h.has(func(l budget.Limit) bool { return l.Metric == metric })
}

// each calls visit for every limit that a request draws on.
func (h hierarchy) each(r *request, visit func(l *limit, key string, weight int64)) {
	weights := map[string]int64{} // the levels agree, since there is one value besides 1
	for _, p := range h {
		for _, w := range p.Weights {
			weights[w.Metric] = w.Times
		}
	}
	for _, p := range h {
		for _, l := range p.limits {
			if r.cost[l.Metric] > 0 && (!l.isSlots() || r.is(reserves|takesSlot)) {
				visit(l, accountKey(p.Budget, r.step.get("key")), max(1, weights[l.Metric]))
			}
		}
	}
}

// blocksSlots reports whether a concurrency limit blocks a caller's key. That also denies a durable
// reservation, which takes no slot.
func (h hierarchy) blocksSlots(key string) bool {
	return slices.ContainsFunc(h, func(p *policy) bool {
		return slices.ContainsFunc(p.limits, func(l *limit) bool {
			return l.isSlots() && l.blocksKey(accountKey(p.Budget, key))
		})
	})
}

// blocksAll reports whether a caller's key is itself blocked in all limits of some level.
func (h hierarchy) blocksAll(caller string) bool {
	return slices.ContainsFunc(h, func(p *policy) bool {
		return !slices.ContainsFunc(p.limits,
			func(l *limit) bool { return !l.blocksKey(accountKey(p.Budget, caller)) })
	})
}

// blocksEveryMetric reports whether each metric has a limit that enforces 0 on a caller.
func (h hierarchy) blocksEveryMetric(caller string) bool {
	isBlocked := map[string]bool{}
	for _, p := range h {
		key := accountKey(p.Budget, caller)
		for _, l := range p.limits {
			isBlocked[l.Metric] = isBlocked[l.Metric] || l.blocksKey(key) ||
				!l.isShadow() && l.setting(key).amount == 0
		}
	}
	return !h.has(func(l budget.Limit) bool { return !isBlocked[l.Metric] })
}

// A refusal is why a request cannot be admitted under the present configuration.
type refusal string

const (
	unknownBudget refusal = "the budget does not exist"
	invalidCost   refusal = "the cost is invalid"
	tooLarge      refusal = "the cost exceeds a limit"
	blocked       refusal = "a limit is blocked"
	notAllowed    refusal = "the client has no permission"
)

// refusal returns why a request can never be admitted, or "" if it can.
func (h hierarchy) refusal(r *request) (reason refusal) {
	switch {
	case len(h) == 0:
		return unknownBudget
	case h.isInvalid(r):
		return invalidCost
	case r.is(durable) && h.blocksSlots(r.step.get("key")):
		return blocked
	}
	isFree := true
	h.each(r, func(l *limit, key string, weight int64) {
		isFree = false
		switch s := l.setting(key); {
		case l.isShadow() && !l.blocksKey(key):
		case s.amount == 0:
			reason = blocked
		case r.cost[l.Metric]*weight > int64(s.burst) && reason == "":
			reason = tooLarge
		}
	})
	caller := r.step.get("key")
	if !r.is(records|metered) && (h.blocksAll(caller) || isFree && h.blocksEveryMetric(caller)) {
		return blocked
	}
	return reason
}
