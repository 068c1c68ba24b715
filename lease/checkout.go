package lease

import (
	"math/bits"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// minShare is the smallest number of credits of the first limit that a shard gets, if there are
// several shards.
const minShare = 8

// checkout is what the holder knows of its token pools.
type checkout struct {
	pool *TokenPool // the one that is checked out, or nil
	// dealt is what each shard of the pool was filled with.
	dealt [MaxPoolShards]amounts
	// spent is what each shard of the last pool spent of the first limit. The next pool is divided in
	// these proportions.
	spent  [MaxPoolShards]budget.Credits
	shards int    // how many the next pool may have: a power of two
	salt   uint64 // of the next pool
	tally  PoolTally
}

// amounts are credits of each limit.
type amounts [MaxPoolLimits]budget.Credits

// PoolTally counts what token pools have decided without the holder.
type PoolTally struct {
	Admitted, Refused uint64
	// Last is the Reading.Mono of the last decision, or a moment later. It is 0 if there was none.
	Last int64
}

// CheckOut moves credits into a new token pool, from which many goroutines may spend for at most
// span from now. The pool has what is left of the first lease of each limit. If the coordinator has
// said that nothing is left, and nothing is held, it has refusals instead.
//
// CheckOut returns nil if there is nothing to put into a pool, if others wait and go first, or if
// the budget's limits or rules need the holder for every decision.
//
// The pool has as many shards as it takes for callers to meet seldom, but at most maxShards, which
// is in 1..MaxPoolShards and is rounded down to a power of two. A pool is allocated, which pays for
// many admissions only.
func (h *Holder) CheckOut(now Reading, span time.Duration, maxShards int) *TokenPool {
	now = h.observe(now)
	n := len(h.states)
	if h.state != 0 || h.concurrent || h.paced || h.hasBacklog || h.rules.Mode != budget.ModeLeased ||
		len(h.rules.Unlimited) > 0 || n == 0 || n > MaxPoolLimits || h.parts != nil ||
		slices.ContainsFunc(h.levels, func(l budget.Level) bool { return l.Shadow }) {
		return nil
	}
	p := &TokenPool{
		start:  now.Mono,
		end:    Reading{Mono: after(now.Mono, span), Wall: after(now.Wall, budget.MaxPer)},
		limits: n,
	}
	if n == 1 {
		p.maxCost = maxPooled
	}
	var total amounts
	empty := true
	for i := range h.states {
		l := &h.states[i]
		l.expire(now, &h.rec)
		if len(l.leases) == 0 {
			continue
		}
		if l.limit.Blocked {
			return nil
		}
		empty = false
		d := &l.leases[0]
		total[i] = min(d.left, maxPooled)
		end := l.poolEnd(d, now)
		p.end.Mono = min(p.end.Mono, end.Mono)
		p.end.Wall = min(p.end.Wall, end.Wall)
	}
	if empty {
		return h.checkOutRefusals(now, p)
	}
	p.quota = h.tightestSoFar(now)
	h.fill(p, total, maxShards)
	return p
}

// checkOutRefusals fills p with refusals, or returns nil if not every cost is refused at present.
func (h *Holder) checkOutRefusals(now Reading, p *TokenPool) *TokenPool {
	l := &h.states[0]
	if len(h.states) > 1 || l.live > 0 || !h.refuses(now, l, 1, Blocking) {
		return nil
	}
	p.refuses, p.maxCost, p.quota = true, min(l.ceiling, maxPooled), h.quotaOf(now, 0)
	if l.timed { // each cost has its own time until it can be met
		if h.deniedCost != 1 {
			return nil
		}
		p.maxCost = 1
	}
	p.end.Mono = min(p.end.Mono, l.denial.until, l.denial.fresh)
	h.fill(p, amounts{maxPooled}, MaxPoolShards)
	return p
}

// fill divides the total among the shards of p, in proportion to what each shard spent before. The
// busiest one gets what rounding leaves over.
func (h *Holder) fill(p *TokenPool, total amounts, maxShards int) {
	if h.checkout == nil {
		h.checkout = &checkout{shards: 1}
	}
	c := h.checkout
	shards := 1
	for 2*shards <= min(c.shards, maxShards, int(min(total[0]/minShare, MaxPoolShards))) {
		shards *= 2
	}
	c.pool = p
	p.shift, p.salt = uint8(63-bits.TrailingZeros(uint(shards))), c.salt
	p.shards = make([]shard, shards)
	sum, busiest := uint64(shards), 0
	for s := range shards {
		sum += uint64(c.spent[s])
		if c.spent[s] > c.spent[busiest] {
			busiest = s
		}
	}
	for i := range p.limits {
		rest := total[i]
		for s := range shards {
			n := budget.Credits(mulDiv(uint64(total[i]), uint64(c.spent[s])+1, sum))
			c.dealt[s][i] = n
			rest -= n
		}
		c.dealt[busiest][i] += rest
	}
	for s := range shards {
		p.shards[s].fill(&c.dealt[s])
		p.shards[s].elsewhere = p.quota.Remaining - c.dealt[s][p.quota.Limit]
	}
}
