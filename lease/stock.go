package lease

import (
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// A regional holder keeps a safety stock of each limit that does not use parts: ordinary leases
// with the credits for Regional.Survive of demand. A partition may begin at any instant, so:
//
//   - Only fresh leases count, which outlast Survive or their window. The others are stale.
//   - A stale lease is returned only after its replacement has arrived.
//   - The stock stays while the holder is idle, unless its demand lasted only briefly.
//
// While the account cannot afford the stock, the limit follows the rules of prefetch.go. No safety
// depends on this file.

const (
	// restockLead is the time that the holder allows for replacing credits, including retries.
	restockLead = 5 * time.Second
	// restockFraction: the holder orders that fraction above its minimum, to make few requests.
	restockFraction = 8
	// maxFreshLeases is the number of fresh leases at which one lease replaces them all.
	maxFreshLeases = MaxLeasesPerLimit - 3
	// reducedFraction: a stock is not reduced below that fraction of the limit, but given up.
	reducedFraction = 32
	// cheapFraction: a stock above that fraction of the limit needs a credible forecast.
	cheapFraction = 256
	// returnGrace is how long a token bucket's lease outlasts its use, so that the holder can return
	// it after a partition. The cluster forgets a session after that time anyway.
	returnGrace = 10 * time.Minute
	// The leader sends one recall when an account runs low. After that the holder polls the balance:
	// every balancePoll while it holds credits, and otherwise every emptyBalancePoll.
	balancePoll      = 2 * time.Second
	emptyBalancePoll = 10 * time.Second
)

// stock is the state of a limit's safety stock.
type stock struct {
	regional budget.Regional
	demand   peakDemand
	// Leases with an ID up to staleUpTo are stale, however long they last.
	staleUpTo ID
	// reduced caps the stock if, at the last response, it would have taken over half of what was left.
	// Otherwise it is 0. scarce says that the account could not afford the reduced stock either.
	reduced budget.Credits
	scarce  bool
	// recalled says that the leader has reported a low balance since the last request.
	recalled bool
}

// horizon returns for how long the stock must last.
func (s *stock) horizon() time.Duration { return s.regional.Survive + restockLead }

// stockLevels returns the fresh credits below which the holder orders more, and up to which it
// orders. A stock is at most the part of the limit at which the leader recalls it.
func (l *limitState) stockLevels(now Reading) (minimum, target budget.Credits) {
	s := l.stock
	minimum = s.demand.forecast(min(s.horizon(), l.untilReset(now)))
	worthLosing := max(l.bound()/cheapFraction, s.demand.credible(now.Mono, s.horizon()))
	target = min(minimum+minimum/restockFraction, l.bound()/spareShares, worthLosing)
	if s.reduced > 0 && !l.hasReset(now) {
		target = min(target, s.reduced)
	}
	return target - target/(restockFraction+1), target
}

// syncStocks gives a stock to each limit that needs one. The demand for a metric survives edits.
func (h *Holder) syncStocks(old []limitState) {
	if !h.IsRegional() {
		return
	}
	for i := range h.states {
		l := &h.states[i]
		if l.concurrent || l.strict || l.bound() < spareShares ||
			h.rules.Regional.UsesParts(l.limit) {
			continue
		}
		l.stock = &stock{regional: h.rules.Regional}
		l.markStale() // the leases were sized under other settings
		for j := range old {
			if o := &old[j]; o.stock != nil && o.limit.Metric == l.limit.Metric {
				l.stock.demand = o.stock.demand
			}
		}
	}
}

// markStale makes all leases of the limit stale.
func (l *limitState) markStale() {
	for i := range l.leases {
		l.stock.staleUpTo = max(l.stock.staleUpTo, l.leases[i].id)
	}
}

// wantsStock reports whether the limit would keep a stock if its account could afford one.
func (l *limitState) wantsStock() bool {
	return l.stock != nil && l.stock.demand.seen && !l.limit.Blocked
}

// keepsStock reports whether the rules of this file apply to the limit now.
func (l *limitState) keepsStock(now Reading) bool {
	return l.wantsStock() && (!l.stock.scarce || l.hasReset(now)) && !l.yields(now)
}

// untilReset returns the time until a fixed window ends, or the largest duration if that is unknown
// or the limit has another kind.
func (l *limitState) untilReset(now Reading) time.Duration {
	if l.timed || l.balance.resetAt == 0 || l.hasReset(now) {
		return math.MaxInt64
	}
	return elapsed(now.Mono, l.balance.resetAt)
}

// stockLife returns for how long the holder uses a lease of its stock at most.
func (l *limitState) stockLife() time.Duration {
	if l.reserves && l.limit.Refills() { // a refund needs a live lease
		return budget.MaxRegionalLease
	}
	return l.stock.regional.LeaseTTL()
}

// freshFor returns the time until a lease is stale.
func (l *limitState) freshFor(now Reading, d *heldLease, rtt time.Duration) time.Duration {
	// A lease that arrives too short counts briefly, since its replacement may be no longer.
	left, least := d.remaining(now), time.Second+2*rtt
	switch {
	case d.id <= l.stock.staleUpTo:
		return 0
	case d.timed || d.refundsLate || d.life-least > l.stock.horizon():
		return left - max(0, min(l.stock.horizon(), d.life-least))
	case d.ttl-d.life > max(rtt/4, worthLeast):
		// The lease ends with its window, and a replacement has a smaller drift margin.
		return left - d.life/2
	}
	return left
}

// freshStock returns the credits and the number of the limit's fresh leases.
func (l *limitState) freshStock(now Reading, rtt time.Duration) (n budget.Credits, leases int) {
	for i := range l.leases {
		if d := &l.leases[i]; l.freshFor(now, d, rtt) > 0 {
			n, leases = n+d.left, leases+1
		}
	}
	return n, leases
}

// isOverstocked reports whether the fresh leases are too large if no offer arrives until asOf.
func (l *limitState) isOverstocked(now, asOf Reading, rtt time.Duration) bool {
	fresh, _ := l.freshStock(now, rtt)
	_, target := l.stockLevels(asOf)
	return l.stock.demand.hasStopped(asOf.Mono) &&
		fresh-fresh/5 > max(target, l.ahead(now, rtt))
}

// stockOrder returns how many credits the limit should request for its stock now.
func (l *limitState) stockOrder(now Reading, rtt time.Duration) budget.Credits {
	if !l.keepsStock(now) || l.denial.paused(now) || len(l.leases) >= l.mostLeases() ||
		l.untilReset(now) <= 2*rtt {
		return 0
	}
	minimum, target := l.stockLevels(now)
	if fresh, _ := l.freshStock(now, rtt); fresh < minimum {
		return target - fresh
	}
	return 0
}

// planStocks adds the orders of all stocks to the plan, and reports whether a balance is due. An
// order is also sent while another limit denies, since its parts may still admit callers.
func (h *Holder) planStocks(now Reading) (due bool) {
	for i := range h.states {
		l := &h.states[i]
		if l.stock == nil || h.state == NoBudget {
			continue
		}
		due = due || h.balanceDueAt(now, l) <= now.Mono
		order := l.stockOrder(now, h.request.rtt.Smoothed)
		at := slices.IndexFunc(h.plan.asks, func(a Ask) bool { return a.Limit == i })
		if at < 0 && order > 0 {
			at, h.plan.asks = len(h.plan.asks), append(h.plan.asks, Ask{Limit: i})
		}
		if at < 0 || !l.keepsStock(now) {
			continue
		}
		// The order is Due, because an equal share among all sessions of a long window may be tiny.
		a := &h.plan.asks[at]
		a.Want, a.Due = max(a.Want, order), max(a.Due, order)
		a.TTL, a.Spare = l.stockLife(), true
		if l.limit.Refills() {
			a.TTL += returnGrace
		}
	}
	return due
}

// planStockReturns plans to return the stale leases of limit i once they are replaced, and reports
// whether there are any.
func (h *Holder) planStockReturns(now Reading, i int) (due bool) {
	l, rtt := &h.states[i], h.request.rtt.Smoothed
	minimum, _ := l.stockLevels(now)
	fresh, _ := l.freshStock(now, rtt)
	replaced := fresh >= max(minimum, h.backlog[i])
	evicted := -1
	if fresh < minimum && len(l.leases) >= l.mostLeases() { // the replacement needs room
		evicted = l.smallestStale(now, rtt)
	}
	for j := range l.leases {
		d := &l.leases[j]
		expiring := l.limit.Refills() && !d.returnsLate && d.remaining(now) <= h.returnLead()
		if !d.returned && (expiring || j == evicted || replaced && l.freshFor(now, d, rtt) <= 0) {
			due = h.plan.giveBack(giveBack{limit: i, lease: j, n: d.left}) > 0 || due
		}
	}
	return due && (l.refunded == 0 || elapsed(h.request.answeredAt, now.Mono) >= refundEvery)
}

// smallestStale returns the index of the smallest stale lease that can be returned, or -1.
func (l *limitState) smallestStale(now Reading, rtt time.Duration) int {
	smallest := -1
	for j := range l.leases {
		if d := &l.leases[j]; !d.returned && l.freshFor(now, d, rtt) <= 0 &&
			(smallest < 0 || d.left < l.leases[smallest].left) {
			smallest = j
		}
	}
	return smallest
}

// excessStock returns how many of live credits the holder's own callers are unlikely to spend soon.
// It applies to what is left of a stock once the account is scarce.
func (l *limitState) excessStock(
	now Reading, live budget.Credits, rtt time.Duration,
) budget.Credits {
	expected := l.stock.demand.rate(now.Mono) * l.stock.horizon().Seconds()
	keep := max(l.ahead(now, rtt), budget.Credits(min(expected, float64(live))))
	if live <= 2*keep {
		return 0
	}
	return live - keep
}

// balanceDueAt returns the Reading.Mono at which the holder needs a new balance of the limit.
func (h *Holder) balanceDueAt(now Reading, l *limitState) int64 {
	switch {
	case !l.wantsStock() || h.rec.session == 0:
		return math.MaxInt64
	case l.stock.recalled && l.keepsStock(now):
		return now.Mono
	case l.keepsStock(now) && l.unleased(now) > l.bound()/spareShares &&
		!l.isOverstocked(now, now.plus(sampleWindow), h.request.rtt.Smoothed):
		return math.MaxInt64
	case l.live > 0:
		return after(h.request.answeredAt, balancePoll)
	}
	return after(h.request.answeredAt, emptyBalancePoll)
}

// reviewStocks updates the stocks after a response. Only a response makes an account scarce, so a
// partitioned holder keeps its stock.
func (h *Holder) reviewStocks(now Reading) {
	for i := range h.states {
		l := &h.states[i]
		if l.stock == nil {
			continue
		}
		s, left := l.stock, l.unleased(now)+l.live
		s.reduced, s.scarce = 0, false
		if _, target := l.stockLevels(now); left < 2*target {
			s.reduced = max(1, left/spareShares, l.bound()/reducedFraction)
			s.scarce = left < 2*s.reduced || 2*l.unleased(now) < s.reduced
		}
		_, leases := l.freshStock(now, h.request.rtt.Smoothed)
		if leases >= maxFreshLeases || l.isOverstocked(now, now, h.request.rtt.Smoothed) {
			l.markStale()
		}
	}
}

// settleStock replaces what a reservation took of its limit i with what it used, as demand.
func (h *Holder) settleStock(r *Reservation, i int, used budget.Credits) {
	was, reserved := r.stateOf(i), sampleOf(r.reserved(i), 1)
	change := sampleOf(used, 1).plus(sample{-reserved.sum, -reserved.squares})
	for j := range h.states {
		if l := &h.states[j]; l.stock != nil && change.sum != 0 && l.same(&was) {
			l.stock.demand.record(h.latest.Mono, change)
		}
	}
}

// wakeForStock notes the instants at which the plan for a limit's stock changes.
func (h *Holder) wakeForStock(w *wake, now Reading, l *limitState) {
	w.at(h.balanceDueAt(now, l))
	w.after(l.untilReset(now))
	if l.denial.set {
		w.at(l.denial.retry)
	}
	for j := range l.leases {
		w.after(l.freshFor(now, &l.leases[j], h.request.rtt.Smoothed))
	}
}

// leasedRate returns the current demand for the limit's leases, in credits per second.
func (l *limitState) leasedRate(now Reading) float64 {
	if l.stock != nil {
		return l.stock.demand.rate(now.Mono)
	}
	l.policy.demand.decay(now.Mono)
	return float64(l.policy.demand.expected(time.Minute)) / time.Minute.Seconds()
}

// leasedAutonomy returns how long the limit's leases serve its current demand.
func (l *limitState) leasedAutonomy(now Reading) (served time.Duration) {
	if l.limit.Blocked {
		return 0
	}
	rate := l.leasedRate(now)
	for i := range l.leases {
		d := &l.leases[i]
		lasts := max(0, d.remaining(now)-served)
		if float64(d.left) < rate*lasts.Seconds() {
			lasts = time.Duration(float64(d.left) / rate * float64(time.Second))
		}
		served += lasts
	}
	return served
}
