package account

import (
	"cmp"
	"math/big"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// oracle is an exact log of what holders spend. It never merges an entry, and shares no arithmetic
// with the account. It judges Left from both sides: by atMost, which is the limit's promise, and by
// atLeast, which is what a key may expect.
type oracle struct {
	now    Instant
	limit  Limit
	window Window
	// drift is by how many thousandths cluster time runs fast. Promises hold in true time.
	drift int64

	log     []*entry
	credits []*credit
	terms   []term // since the last reset
}

// entry is credits that are spent together. Holders spend at the last instant that their lease and
// their reports allow, which is the worst case for every bound.
type entry struct {
	lease uint64 // 0 once it is reported
	n     Credits
	end   Instant // the credits are really spent just before

	memory    time.Duration // the longest reach of a limit since the grant
	forgotten bool          // an edit need not count the entry any more

	// latest is the end after rounding and merging. For atLeast, a window counts charged credits
	// until then. A token bucket counts gauged credits, and refills them from latest or known on.
	latest, known   Instant
	charged, gauged Credits
}

// credit raises the bound of every interval that begins before end.
type credit struct {
	n       Credits
	at, end Instant
	// extra is the part that a key surely has until lapses, and may have until lapsesAtLatest.
	extra                  Credits
	lapses, lapsesAtLatest Instant
	windowStart            Instant
}

// term is a time during which one limit is in force.
type term struct {
	Limit
	from Instant
	// anchor is the latest term whose burst covered the open leases. See Safe in Gauges.v.
	anchor int
	// folded is the largest burst that an edit may have folded. See Fold_raises_the_bound.
	folded Credits
}

// margin is by how many thousandths the caller stretches the periods of these kinds.
const margin = 5

func isStretched(k Kind) bool { return k == Sliding || k == Bucket }

// periods has the periods of the tests in true time. One is no multiple of a rounding step.
var periods = []time.Duration{budget.MinPer, 70 * time.Millisecond, time.Second,
	1500300 * time.Microsecond, time.Minute, time.Hour, 24 * time.Hour, 30 * 24 * time.Hour,
	budget.MaxPer}

// scale is a multiple of every period at every drift, so that rates are whole numbers.
var scale = func() *big.Int {
	s := big.NewInt(1)
	for _, p := range periods {
		s = mul(s, int64(p)/new(big.Int).GCD(nil, nil, s, big.NewInt(int64(p))).Int64())
	}
	return mul(s, int64(1002*1005))
}()

func mul[T ~int64](x *big.Int, y T) *big.Int { return new(big.Int).Mul(x, big.NewInt(int64(y))) }

// perNanosecond returns the rate of n credits in a period, times scale.
func perNanosecond(n Credits, per time.Duration) *big.Int {
	return mul(new(big.Int).Div(scale, big.NewInt(int64(per))), max(0, n))
}

// whole returns x/scale, rounded down. It saturates far beyond every amount.
func whole(x *big.Int) Credits {
	q := new(big.Int).Div(x, scale)
	if q.BitLen() > 61 {
		return Credits(q.Sign()) << 61
	}
	return Credits(q.Int64())
}

// truePeriod returns how much cluster time passes during the period that the user has configured.
func (o *oracle) truePeriod(l Limit) time.Duration {
	return l.Per / (1000 + margin) * time.Duration(1000+o.drift)
}

// reachOf returns the period of a limit, or the time in which its bucket fills.
func reachOf(l Limit) time.Duration {
	if l.Kind != Bucket {
		return l.Per
	}
	fill := mul(big.NewInt(int64(l.Burst)), l.Per)
	fill.Add(fill, big.NewInt(int64(l.Amount-1))).Div(fill, big.NewInt(int64(l.Amount)))
	if !fill.IsInt64() {
		return budget.MaxWait
	}
	return min(time.Duration(fill.Int64()), budget.MaxWait)
}

// since returns the start of the interval that a limit other than a token bucket counts.
func (o *oracle) since() Instant {
	if o.limit.Kind == Sliding {
		return o.now.Add(-o.limit.Per)
	}
	if o.window != (Window{}) {
		return o.window.Start
	}
	return o.now
}

// rounded states the rounding: up to the next millisecond, or the next 10 µs for a limit that
// passes within a second, but never across a bound of the window or the present.
func (o *oracle) rounded(end Instant) Instant {
	step, l := Instant(time.Millisecond), o.limit
	if l.Per < time.Second || l.Burst < l.Amount && reachOf(l) < time.Second {
		step /= 100
	}
	latest := end + (step-end%step)%step
	for _, bound := range []Instant{o.window.Start, o.now, o.window.End} {
		if end <= bound && bound < latest {
			latest = bound
		}
	}
	return latest
}

// add logs n credits that are spent before end.
func (o *oracle) add(lease uint64, n Credits, end Instant) *entry {
	e := &entry{lease: lease, n: n, charged: n, gauged: n, end: end, latest: o.rounded(end),
		known: o.now, memory: reachOf(o.limit)}
	o.log = append(o.log, e)
	return e
}

// forget marks the entries that are older than every limit that was in force since their grant.
func (o *oracle) forget() {
	for _, e := range o.log {
		e.forgotten = e.forgotten || e.end <= min(o.since(), o.now.Add(-e.memory))
	}
}

// edit puts a limit in force.
func (o *oracle) edit(l Limit, folded Credits) {
	o.limit = l
	reach, open := reachOf(l), l.Held
	for _, e := range o.log {
		e.memory = max(e.memory, reach)
		if e.latest > o.now {
			open += e.gauged
		}
	}
	t := term{Limit: l, from: o.now, anchor: len(o.terms), folded: folded}
	if open > l.Burst && len(o.terms) > 0 {
		t.anchor = o.terms[len(o.terms)-1].anchor
	} else if open > l.Burst { // a reset has forgotten the bucket that granted the regions' parts
		t.folded = 2 * maxCharge
	}
	o.terms = append(o.terms, t)
}

// credited returns by how much credits raise the bound of an interval that begins at s.
func (o *oracle) credited(s Instant) (n Credits) {
	for _, c := range o.credits {
		if c.end > s {
			n += c.n
		}
	}
	return n
}

// atMost returns the most that holders may still get without breaking the limit. Regions spend all
// that they hold.
func (o *oracle) atMost() Credits {
	l := o.limit
	most := l.Capacity() - l.Held
	for _, c := range o.credits {
		if c.lapsesAtLatest > o.now && l.Kind != Slots {
			most += c.n
		}
	}
	if l.Kind == Bucket {
		return min(most, o.bucketAtMost()-l.Held)
	}
	s := o.since()
	if l.Kind == Sliding {
		s = o.now.Add(-o.truePeriod(l))
	}
	left := l.Amount - l.Held + o.credited(s)
	for _, e := range o.log {
		if e.end > s && !e.forgotten {
			left -= e.n
		}
	}
	return min(most, left)
}

// bucketAtMost checks every interval that begins just before a spend, or now.
func (o *oracle) bucketAtMost() Credits {
	log := slices.SortedFunc(slices.Values(o.log), func(a, b *entry) int {
		return cmp.Compare(b.end, a.end)
	})
	log = slices.Insert(log, 0, &entry{end: Never})
	most, spent, i := Credits(1<<61), Credits(0), len(o.terms)-1
	bound := o.bucketBound(i)
	for _, e := range log {
		spent += e.n
		s := min(e.end-1, o.now)
		for ; i > 0 && o.terms[i].from > s; i-- {
			bound = o.bucketBound(i - 1)
		}
		if bound == nil || s < o.terms[i].from {
			break
		}
		most = min(most, bound(s)+o.credited(s)-spent)
	}
	return most
}

// bucketBound returns the bound of intervals that begin in term i and end now, or nil if a limit is
// of another kind. It is the largest burst since the anchor, plus the refill at the largest rate so
// far. If the burst never changes, the refill is exactly what regions leave of each rate.
func (o *oracle) bucketBound(i int) func(s Instant) Credits {
	anchor := o.terms[i].anchor
	resized := slices.ContainsFunc(o.terms[anchor:], func(t term) bool {
		return t.Burst != o.limit.Burst
	})
	burst, rate, firstRate, refill := Credits(0), new(big.Int), new(big.Int), new(big.Int)
	for j := anchor; j < len(o.terms); j++ {
		t, until := o.terms[j], o.now
		if t.Kind != Bucket {
			return nil
		}
		burst = max(burst, t.Burst, t.folded)
		if !resized {
			rate = perNanosecond(t.Amount-t.HeldRate, o.truePeriod(t.Limit))
		} else if r := perNanosecond(t.Amount, o.truePeriod(t.Limit)); r.Cmp(rate) > 0 {
			rate = r
		}
		if j+1 < len(o.terms) {
			until = o.terms[j+1].from
		}
		if j == i {
			firstRate = rate
		}
		if j >= i {
			refill.Add(refill, mul(rate, until-t.from))
		}
	}
	return func(s Instant) Credits {
		return burst + whole(new(big.Int).Sub(refill, mul(firstRate, s-o.terms[i].from)))
	}
}

// replayedAtMost bounds a token bucket that has just replaced another kind. It must count what is
// remembered, up to its burst.
func (o *oracle) replayedAtMost() Credits {
	l, most := o.limit, Credits(1<<61)
	for _, first := range o.log {
		s, spent := min(first.end-1, o.now), Credits(0)
		for _, e := range o.log {
			if e.end > s && !e.forgotten {
				spent += e.n
			}
		}
		refill := whole(mul(perNanosecond(l.Amount, o.truePeriod(l)), o.now-s))
		most = min(most, max(0, l.Burst-spent)+refill+o.credited(s))
	}
	return most
}

// atLeast returns what a key without debt may expect. It may be negative.
func (o *oracle) atLeast() Credits {
	left, s := o.limit.Amount-o.limit.Held, o.since()
	if o.limit.Kind == Bucket {
		left, s = o.bucketAtLeast()-o.limit.Held, Never
	}
	for _, e := range o.log {
		if e.latest > s {
			left -= e.charged
		}
	}
	extra := Credits(0)
	for _, c := range o.credits {
		if c.lapses > o.now && o.limit.Kind != Slots {
			extra = max(extra, o.unspentExtra(c, s))
		}
	}
	return left + extra
}

// unspentExtra returns the extra credits of c that are surely left. Any entry that has ended since
// the credit's window began may have used them, unless the limit still counts it, being after s.
func (o *oracle) unspentExtra(c *credit, s Instant) Credits {
	n := c.extra
	for _, e := range o.log {
		if max(e.latest, e.known) >= c.windowStart {
			n -= max(e.gauged, e.charged)
			if e.latest > s {
				n += e.charged
			}
		}
	}
	return n
}

// bucketAtLeast returns the tokens of the strictest bucket since the reset, had it always been in
// force, because an edit refills nothing. A fold can combine the smallest burst and slowest rate.
func (o *oracle) bucketAtLeast() Credits {
	refillsFrom := func(e *entry) Instant { return min(max(e.latest, e.known), o.now) }
	log := slices.SortedFunc(slices.Values(o.log), func(a, b *entry) int {
		return cmp.Compare(refillsFrom(a), refillsFrom(b))
	})
	log = append(log, &entry{latest: o.now})
	folded := slices.ContainsFunc(o.terms, func(t term) bool { return t.folded > 0 })
	least, seen := o.limit.Burst, map[Limit]bool{}
	for _, t := range o.terms {
		if t.Kind != Bucket || seen[t.Limit] {
			continue
		}
		seen[t.Limit] = true
		rate, at := perNanosecond(t.Amount-t.HeldRate, t.Per), Instant(0)
		level, x := new(big.Int), new(big.Int)
		for _, e := range log {
			level.Sub(level, x.Mul(rate, x.SetInt64(int64(refillsFrom(e)-at))))
			if level.Sign() < 0 {
				level.SetInt64(0)
			}
			level.Add(level, x.Mul(scale, x.SetInt64(int64(e.gauged))))
			at = refillsFrom(e)
		}
		burst := t.Burst
		if folded || t.HeldRate > 0 {
			burst = min(burst, o.limit.Burst)
		}
		least = min(least, burst+whole(level.Neg(level)))
	}
	return least
}

// mayMerge notes that the charges that end after from, and by to, may have moved to the last one.
func (o *oracle) mayMerge(from, to Instant) {
	for _, e := range o.log {
		if e.latest > from && e.latest < to {
			e.latest = to
		}
	}
}
