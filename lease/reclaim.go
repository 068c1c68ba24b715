package lease

import "github.com/leased-io/leased/budget"

// This file takes back a token pool, and records what its callers have done.

// Reclaim takes back what is in the token pool, and returns what all pools have decided so far.
func (h *Holder) Reclaim(now Reading) PoolTally {
	h.observe(now) // which reclaims
	if h.checkout == nil {
		return PoolTally{}
	}
	return h.checkout.tally
}

// reclaim empties the token pool, if one is checked out, and records what was spent or refused. The
// credits that are left need no move: the leases still count them.
func (h *Holder) reclaim(now Reading) {
	c := h.checkout
	if c.pool == nil {
		return
	}
	p := c.pool
	c.pool = nil
	var spent amounts
	var counts [MaxPoolLimits]int64
	var all, used int64
	for s := range p.shards {
		shard := &p.shards[s]
		first := shard.drain()
		c.spent[s] = c.dealt[s][0] - first.credits()
		spent[0] += c.spent[s]
		counts[0] += first.count() - shard.skipped
		for i, b := range shard.others[:p.limits-1] {
			spent[i+1] += c.dealt[s][i+1] - b.credits()
			counts[i+1] += b.count()
		}
		all += first.count()
		used += min(1, first.count())
	}
	c.adapt(p, int(used))
	if p.refuses {
		c.tally.Refused += uint64(all)
	} else {
		c.tally.Admitted += uint64(all)
	}
	if all == 0 {
		return
	}
	// Every decision was made before the pool's end.
	last := max(p.start, min(now.Mono, p.end.Mono-1))
	c.tally.Last = last
	for i := range p.limits {
		if counts[i] > 0 {
			h.recordSpent(p, i, spent[i], counts[i], last)
		}
	}
}

// adapt chooses the number of shards of the next pool: more if callers met in p, and fewer if most
// shards were not used.
func (c *checkout) adapt(p *TokenPool, used int) {
	shards := len(p.shards)
	switch {
	case p.contended.Load():
		c.shards = min(2*shards, MaxPoolShards)
		c.salt++
		clear(c.spent[:])
	case used > 0 && used <= shards/4:
		c.shards = shards / 2
		clear(c.spent[:])
	}
}

// recordSpent records that count callers took n credits of limit i from p, or were refused them.
// The last one came at last, a Reading.Mono.
func (h *Holder) recordSpent(p *TokenPool, i int, n budget.Credits, count, last int64) {
	l := &h.states[i]
	l.policy.demand.recordMany(last, n, count)
	l.policy.bursts.record(last, n)
	if l.stock != nil {
		l.stock.demand.record(last, sampleOf(n, count))
	}
	if p.refuses {
		h.deniedBy, h.deniedCost = i, l.policy.demand.unit
		return
	}
	d := &l.leases[0]
	l.live -= n
	l.tally.Spent += n
	l.forgetSpent()
	d.left -= n
	l.noteInTick(d, n, last)
	l.noteOwnSpend(last, n)
	if d.unreported.count == 0 {
		d.unreported.first = p.start
	}
	d.unreported.n += n
	d.unreported.count += count
	d.unreported.last = last
	h.rec.admissionMade()
	if d.left == 0 {
		l.endSpent(&h.rec)
	}
}
