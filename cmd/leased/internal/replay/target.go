package replay

import (
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/impact"
)

// target decides the requests to one budget.
type target struct {
	engine *engine
	levels []*level // the budget and its ancestors
	keys   []*key   // the current request's key in each level
	draws  []draw   // the limits of all levels
	// planLevel is the first level that has plans, or -1. A request's plan applies to it.
	planLevel int
	// confirmAt is when the last request is confirmed, unless the next one is earlier.
	confirmAt budget.Instant

	result       impact.Budget
	denied       map[*tier]int64
	keyless      int64
	unknownPlans tally
}

// draw is a limit of a target, and what the current request takes from it.
type draw struct {
	*limit
	level   int
	weights []weight
	ttl     time.Duration // of a grant, until whose expiry a timed charge lasts

	cost, left  budget.Credits
	tier        *tier
	account     *account
	pacer       *pacer     // nil unless the tier is paced
	unconfirmed budget.Out // the timed charge to account
}

type weight struct {
	budget.Weight
	cost int // an index of request.costs
}

func newTarget(e *engine, levels []*level) *target {
	t := &target{engine: e, levels: levels, keys: make([]*key, len(levels)),
		result: impact.Budget{Name: levels[0].budget.Name}, denied: map[*tier]int64{},
		planLevel: slices.IndexFunc(levels, func(lv *level) bool { return len(lv.plans) > 0 })}
	var layout budget.Levels
	var limits []budget.Limit
	for _, lv := range levels {
		limits = append(limits, lv.budget.Limits...)
		layout = append(layout, budget.Level{Limits: len(lv.limits), Weights: lv.budget.Weights})
	}
	for i, lv := range levels {
		for _, l := range lv.limits {
			d := draw{limit: l, level: i, ttl: direct.MinTTL(limits)}
			for _, w := range layout.Draws(len(t.draws), l.base.spec.Metric) {
				d.weights = append(d.weights, weight{w, intern(&e.costs, w.Cost)})
			}
			t.draws = append(t.draws, d)
		}
	}
	return t
}

// add decides a request. It charges every limit of every level, or none.
func (t *target) add(r *request) {
	for i, lv := range t.levels {
		if t.keys[i] = lv.key(r); t.keys[i] == nil {
			t.keyless++
			t.engine.skip(r, lv)
			return
		}
	}
	t.assignPlan(r.plan)
	blocked := t.collectDraws(r)
	admitted := !blocked && t.check(r)
	if admitted {
		t.charge(r)
	}
	if !r.usageOnly {
		t.count(!admitted, blocked)
	}
}

// assignPlan moves the request's key to the plan that the log names, if it names one.
func (t *target) assignPlan(name []byte) {
	if len(name) == 0 || t.planLevel < 0 {
		return
	}
	lv, k := t.levels[t.planLevel], t.keys[t.planLevel]
	if k.plan = lv.plans[string(name)]; k.plan != nil {
		return
	}
	for _, p := range lv.budget.Plans { // a keys file also ignores letter case
		if strings.EqualFold(p.Name, string(name)) {
			k.plan = lv.plans[p.Name]
			return
		}
	}
	t.unknownPlans.add(name)
}

// collectDraws finds the cost, tier and account of each draw, and reports whether a block
// denies the request.
func (t *target) collectDraws(r *request) (anyBlocked bool) {
	for i := range t.draws {
		d := &t.draws[i]
		k := t.keys[d.level]
		if d.cost = d.weigh(r.costs); d.cost == 0 {
			anyBlocked = anyBlocked || k.isBlocked(&t.engine.clock)
			continue
		}
		var blocked bool
		d.tier, blocked = k.tier(d.limit, &t.engine.clock)
		d.account, anyBlocked = &k.accounts[d.index], anyBlocked || blocked
		if d.pacer = nil; d.tier.spec.Burst > 0 && d.tier.spec.Paced() {
			d.pacer = t.pacer(i)
		}
		if d.tier.spec.Blocked && !r.usageOnly {
			t.denied[d.tier]++
		}
		if d.base.spec.Kind == budget.KindSlots && (!t.engine.hasDurations || r.usageOnly) {
			d.cost = 0
		}
	}
	return anyBlocked
}

// pacer returns the pacer of the current request's key for a draw.
func (t *target) pacer(draw int) *pacer {
	k := t.keys[0]
	if k.pacers == nil {
		k.pacers = make([]pacer, len(t.draws))
	}
	return &k.pacers[draw]
}

func (d *draw) weigh(costs []budget.Credits) (sum budget.Credits) {
	for i := range d.weights {
		n, ok := d.weights[i].Of(costs[d.weights[i].cost])
		if !ok {
			return tooLarge
		}
		sum += n
	}
	return sum
}

// expiry returns when a charge that is made now stops counting. Earlier has the key's charges, and
// held is the duration of the request. A token bucket refills the charge from then on.
func (d *draw) expiry(c *clock, earlier *budget.Charges, held time.Duration) budget.Instant {
	switch spec := &d.base.spec; {
	case spec.Kind == budget.KindSlots:
		return c.now.Add(held)
	case spec.Kind != budget.KindWindow:
		return timedExpiry(spec, c.now, d.ttl)
	case spec.FirstHit && earlier.Last() > c.now:
		return earlier.Last()
	case spec.FirstHit:
		return c.now.Add(spec.Per)
	default:
		return d.windowEnd(c)
	}
}

// timedExpiry is expiry for an unconfirmed charge to a sliding window or a token bucket.
func timedExpiry(l *budget.Limit, now budget.Instant, ttl time.Duration) budget.Instant {
	return roundEnd(l, now.Add(min(ttl, l.MaxTTL()))).Add(l.CountsAfterExpiry())
}

// maxExactAmount is the largest amount for which an account stores each charge apart. A cluster
// merges charges beyond a similar number, and a replay rounds them to a grid.
const maxExactAmount = 1024

// roundEnd rounds the end of a charge up, as a cluster's accounts do.
func roundEnd(l *budget.Limit, end budget.Instant) budget.Instant {
	if l.Capacity() > maxExactAmount {
		return l.RoundExpiry(end)
	}
	step := budget.Instant(time.Millisecond)
	if min(l.Per, l.Memory()) < time.Second {
		step /= 100
	}
	return (end + step - 1) / step * step
}

// check records the request's demand, and reports whether every account has enough.
func (t *target) check(r *request) (enough bool) {
	c := &t.engine.clock
	enough = true
	for i := range t.draws {
		d := &t.draws[i]
		if d.cost == 0 {
			continue
		}
		if d.left = d.account.advance(c.now, d.tier); d.pacer != nil {
			d.left = min(d.left, d.pacer.advance(c.now, d.tier))
		}
		if d.cost > d.left && !r.usageOnly {
			enough = false
			t.denied[d.tier]++
		}
		d.addDemand(c, r.duration)
	}
	return enough
}

func (d *draw) addDemand(c *clock, held time.Duration) {
	spec, demand := &d.tier.spec, &d.account.demand
	if spec.FirstHit { // demand would compute the end of the window again, with rounding
		window := *spec
		window.FirstHit, spec = false, &window
	}
	if d.pacer == nil {
		demand.Add(spec, c.now, d.expiry(c, &demand.Charges, held), d.cost)
	} else {
		demand.AddToCapacity(spec, c.now, d.cost)
		d.pacer.demand.Add(spec, c.now, 0, d.cost)
		d.tier.peak = max(d.tier.peak, d.pacer.demand.Peak)
	}
	d.tier.peak = max(d.tier.peak, demand.Peak)
}

// charge charges every draw. Only late usage can cost more than is left.
func (t *target) charge(r *request) {
	c := &t.engine.clock
	t.confirmAt = never
	for i := range t.draws {
		d := &t.draws[i]
		if d.cost == 0 {
			continue
		}
		n, until := min(d.cost, d.left), d.expiry(c, &d.account.charges, r.duration)
		if d.account.charge(n, until); d.pacer != nil {
			d.pacer.tokens -= n
		}
		if d.base.spec.Timed() && !d.base.spec.FirstHit {
			d.unconfirmed = budget.Out{Until: until, N: n}
			t.confirmAt = min(t.confirmAt, d.confirmBy(c.now))
		}
	}
}

func (t *target) count(denied, blocked bool) {
	var one impact.Counts
	one.Count(denied)
	t.result.Add(one)
	t.keys[0].counts.Add(one)
	t.result.Timeline.Add(t.engine.calendar(t.engine.now).UTC(), one)
	if blocked {
		t.result.Blocked++
		t.keys[0].blocked = true
	}
}
