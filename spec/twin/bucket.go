package twin

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/trace"
)

// bucketLimit is the kind of a limit of which each account is a bucket: full at first, and refilled
// at a rate. It counts in parts of a credit: a credit is as many as its period has nanoseconds, and
// in one of these as many parts are refilled as the amount has credits.
type bucketLimit struct {
	windowLimit
	buckets   map[string]*bucket
	untouched bucket // one that was never asked
	// changed are the instants of the latest changes; leastAmount and mostBurst what the limit ever
	// had; changedOften: there were too many changes at a time for what is left to be known exactly.
	changed                []int64
	leastAmount, mostBurst int64
	changedOften           bool
	someInexact            bool // see markInexact
	edits                  int  // counts the changes that may concern all keys
	startedLate            bool // it may have begun with less than it must
	resumed                bool // it was loaded from a checkpoint
	// perKey: plans or keys have had rates of their own. The model's buckets are upper bounds then.
	perKey bool
	// outUntil is when the timed leases expire that were granted before the latest change.
	outUntil int64
	rates    rates // on the time axis
	watches  watches
}

// bucket is an account at an instant.
type bucket struct {
	tokens wide // in parts, with what it is charged for limits before: that may come back
	at     int64
	out    accountCharges // granted, and neither taken back nor expired
	// untimed is the part of out that ends with its window, or was when that window ended.
	untimed expiry
	// refundable bounds what a checkpoint's tokens lack for leases of replaced limits, beyond the
	// minimum that the model charges. Only a return of such a lease gives it back.
	refundable int64
	resizing
}

func newBucketLimit(w windowLimit) *bucketLimit {
	return &bucketLimit{windowLimit: w, buckets: make(map[string]*bucket),
		leastAmount: w.amount, mostBurst: w.burst}
}

func (l *bucketLimit) rules() kindRules { return kindRules{Whole, "Refill", "Refills", true} }

func (l *bucketLimit) wrong(e *trace.Event) string {
	switch {
	case l.pace() == 0 || e.Amount > mostCredits || e.Burst > mostCredits || e.Span > 2*mostPer:
		return "its numbers are too large"
	case e.Burst < 1 || e.Slots != 0 || e.Span < 1 || l.align != "" || l.zoneName != "":
		return "a bucket has a burst and windows, no slots and no calendar"
	}
	return ""
}

// fill returns how long the limit's buckets take to fill at most, with such amounts and bursts.
func (l *bucketLimit) fill(amount, burst int64) int64 {
	return min(never, product(burst, l.pace()).ceil(amount))
}

func (l *bucketLimit) memory(amount int64) int64 { return l.fill(amount, l.burst) }

// longest is more than a window, since another cluster may have had longer ones: a window is a
// quarter of the time in which a bucket fills at most (docs/internals/decisions/0010).
func (l *bucketLimit) longest(amount int64) int64 { return max(l.span, l.memory(amount)/4) }

func (l *bucketLimit) since() int64 { return l.m.T }

func (l *bucketLimit) begin(m *model) {
	l.startedLate = l.late > m.T ||
		m.version >= keepsUsage && l.late > 0 && l.late+l.memory(l.amount) > m.T
	l.untouched = bucket{tokens: product(l.burst, l.pace()), at: m.T}
	load := l.notePartsLoad() // older parts and leases may be spent, too
	l.rates.set(max(l.amount, load.amount), max(l.burst, l.chargedAfter("", m.T)+load.burst), 0, 0)
}

// refill lets time pass to t (BucketLease!Refill). Refill stops where tokens and what is out fill
// the bucket, and at each lease's end, since what is out then never comes back.
func (b *bucket) refill(l *bucketLimit, key string, t int64) (capped, over bool) {
	old := func(after int64) wide { return product(l.chargedAfter(key, after), l.pace()) }
	ends := append(append(make([]int64, 0, 4), t), l.endsBefore(key, b.at, t)...)
	ends = l.parts.appendEnds(ends, b.at, t)
	if x := l.offsets[key]; x != nil {
		for _, c := range x.list {
			if b.at < c.at && c.at < t {
				ends = append(ends, c.at)
			}
		}
	}
	slices.Sort(ends)
	for _, end := range ends {
		was := old(b.at)
		if end == b.at+1 { // a charge that ends at the next instant is spent by b.at
			b.pour(l, key, was, b.at)
			b.tokens, was = b.tokens.minus(was).plus(old(end)), old(end)
		}
		for b.out.due(end) {
			capped = b.pour(l, key, was, b.out.list[0].at) || capped
			b.out.drop(b.at)
			over = true
		}
		capped = b.pour(l, key, was, end) || capped
		b.tokens = b.tokens.minus(was).plus(old(end))
	}
	return capped, over
}

// pour is refill while no lease ends. What a limit was for no time at all leaves no mark: a bucket
// that was smaller for an instant is as full as before. It holds at least what is charged for
// limits before, even if that is more than its size.
func (b *bucket) pour(l *bucketLimit, key string, old wide, t int64) (capped bool) {
	if b.tokens.less(old) {
		b.tokens = old
	}
	if t == b.at {
		return false
	}
	if at := b.slowsAt; at > 0 && at < t && l.isExact(b) {
		b.slowsAt = 0
		capped = b.pour(l, key, old, max(at, b.at))
		b.rate = min(b.rate, b.slowRate)
		return b.pour(l, key, old, t) || capped
	}
	if b.excess != (wide{}) {
		defer b.refillExcess(l, key, b.tokens, old, t-b.at)
	}
	amount := l.amountOf(key)
	if b.guessed {
		amount = max(amount, b.rate)
	}
	load := l.partsLoad(b.at).amount
	if load > 0 { // parts slow the nodes' refill too
		b.fullSince = 0
	}
	b.tokens = b.tokens.plus(product(t-b.at, max(0, amount-load)))
	room := product(max(0, l.room(b, key)), l.pace())
	b.at = t
	if room.less(old) {
		room = old
	}
	if room.less(b.tokens) {
		b.tokens = room
		return b.out.sum > 0
	}
	return false
}

// room returns how many tokens key's bucket b can hold beside what is leased.
func (l *bucketLimit) room(b *bucket, key string) int64 {
	return l.burstOf(key) + l.creditedAfter(key, b.at) - b.out.sum - l.partsLoad(b.at).burst
}

// unused returns the bucket of a key that was never asked.
func (l *bucketLimit) unused(key string) bucket {
	if l.perKey {
		return bucket{tokens: product(l.burstOf(key), l.pace()), at: l.m.T}
	}
	return l.untouched
}

// refillAll lets time pass for all buckets, and returns what any of them met.
func (l *bucketLimit) refillAll(t int64) (capped, over bool) {
	for _, key := range l.keysBefore() {
		l.bucket(key)
	}
	l.untouched.refill(l, nobody, t)
	for key, b := range l.buckets {
		c, o := b.refill(l, key, t)
		capped, over = capped || c, over || o
	}
	return capped, over
}

func (l *bucketLimit) touch(m *model) { m.countRefill(l.refillAll(m.T)) }

func (l *bucketLimit) present(m *model, key string) *Violation {
	m.countRefill(l.bucket(key).refill(l, key, m.T))
	return nil
}

// nobody is no key: those have no control characters.
const nobody = "\x00"

// bucket returns the bucket of a key.
func (l *bucketLimit) bucket(key string) *bucket {
	b := l.buckets[key]
	if b == nil {
		untouched := l.unused(key)
		b = &untouched
		l.buckets[key] = b
	}
	return b
}

func (m *model) countRefill(capped, over bool) {
	if over {
		m.counts.step(refillsOver)
	}
	if capped {
		m.counts.step(refillsCapped)
	}
}

func (l *bucketLimit) left(key string) int64 {
	return max(0, l.available(l.buckets[key], key)-l.inherited(key))
}

func (l *bucketLimit) available(b *bucket, key string) int64 {
	return min(b.tokens.floor(l.pace()), l.room(b, key))
}

func (l *bucketLimit) maxTTL(amount int64) int64 { return l.fill(amount, l.burst) }

func (l *bucketLimit) move(key string, from, to, n int64) {
	b := l.bucket(key)
	b.refill(l, key, l.m.T)
	b.out.addTimed(from, -n)
	if to > b.at {
		b.out.addTimed(to, n)
	}
}

// frees: the bucket gains a credit at now+d.
func (l *bucketLimit) frees(key string, now, d int64) (bool, step) {
	if d < 1 || d > never {
		return false, deniesRefills
	}
	b := *l.buckets[key]
	b.refill(l, key, now+d-1) // it does not write to the list of expiries
	before := l.available(&b, key)
	b.refill(l, key, now+d)
	return l.loose() || l.available(&b, key) > max(0, before), deniesRefills
}

func (l *bucketLimit) full(key string) int64 { return l.burstOf(key) }

func (l *bucketLimit) charge(m *model, g, _ *lease) step {
	m.watch(g, &l.watches)
	b := l.buckets[g.key]
	b.tokens = b.tokens.minus(product(g.amount, l.pace()))
	b.addOut(g.ends, g.amount, g.timed != nil)
	b.due, b.fullSince = max(0, b.due-g.amount), 0
	return grants
}

func (l *bucketLimit) takeBack(g *lease, n int64) {
	b := l.buckets[g.key]
	b.addOut(g.ends, -n, g.timed != nil)
	// The nodes keep the excess while they store an offset, and the trace does not show how long.
	if b.excess != (wide{}) && l.offsets != nil {
		l.markInexact(b)
	}
	// The burst may have been lowered since the grant. As on the nodes, parts do not reduce the
	// refund: the next refill caps the tokens, and deducts the difference from the excess.
	if g.timed != nil && l.isExact(b) {
		fits := max(0, min(n, l.room(b, g.key)+l.partsLoad(b.at).burst-b.tokens.floor(l.pace())))
		// Returned credits that do not fit are no longer usage.
		if b.excess = b.excess.minus(product(n-fits, l.pace())); b.excess.hi < 0 {
			b.excess = wide{}
		}
		n = fits
	}
	b.tokens = b.tokens.plus(product(n, l.pace()))
}

// waits: there is one credit more after d, if the request needs that one; or the window is over, if
// it may need one that is not there by then.
func (l *bucketLimit) waits(key string, now, d int64) (bool, step) {
	if l.empty() {
		return l.windowLimit.waits(key, now, d)
	}
	b, rest := l.buckets[key], l.end()-now
	after := func(d int64) wide { return b.tokens.plus(product(d, l.amount)) }
	switch {
	case d < 1 || d > rest:
		return false, denies
	case d == rest:
		return l.loose() || b.out.sum > 0 || after(d-1).less(product(l.burst, l.pace())), denies
	}
	n := min(after(d).floor(l.pace()), l.burst-b.out.sum)
	more := n > l.left(key) && after(d-1).less(product(n, l.pace()))
	return l.loose() || more, deniesRefills
}

// exactChanges is how many changes of a bucket the nodes remember for sure, of those that its
// tokens may still show. With more the nodes may refill less than the model.
const exactChanges = 15

func (l *bucketLimit) loose() bool { return l.someInexact || l.allInexact() }

// allInexact reports whether the tokens of every bucket are only an upper bound.
func (l *bucketLimit) allInexact() bool { return l.changedOften || l.startedLate || l.perKey }

// isExact reports whether b has exactly the tokens and the excess that the nodes have.
func (l *bucketLimit) isExact(b *bucket) bool { return !b.inexact && !l.allInexact() }

// markInexact makes b's tokens an upper bound. A denial of any key may then report fewer credits
// than the model has, but the grants of the other keys are still checked exactly.
func (l *bucketLimit) markInexact(b *bucket) {
	b.inexact, l.someInexact = true, true
	l.m.report.unchecked("the usage above a lowered burst on a token bucket that an operator credited")
}

// change gives the limit another amount or burst: what time has refilled until now it has refilled
// at the old ones. What a window may admit is the most that it might between two of its grants.
func (l *bucketLimit) change(m *model, amount, burst int64) {
	m.countRefill(l.refillAll(m.T))
	if l.perKey {
		defer m.changeRates(l.limit, "")()
	} else if m.version >= resizesBuckets {
		// Of two changes at one instant, the nodes may apply only the result.
		l.changedOften = l.changedOften || slices.Contains(l.changed, m.T)
		l.resizeAll(keyAmount{l.amount, l.burst}, keyAmount{amount, burst})
	}
	l.changedOften = l.changedOften || m.version >= resizesBuckets && m.T == m.upgradedAt
	l.amount, l.burst, l.outUntil = amount, burst, l.lastExpiry
	l.growBursts()
	l.mostBurst, l.leastAmount = max(l.mostBurst, burst), min(l.leastAmount, amount)
	since := m.T - l.fill(l.leastAmount, l.mostBurst) - 4*l.span
	l.changed = slices.DeleteFunc(l.changed, func(at int64) bool { return at < since || at == m.T })
	if l.changed = append(l.changed, m.T); len(l.changed) > exactChanges {
		l.changedOften, l.changed = true, nil
	}
	if l.current != nil {
		for _, a := range l.current.accounts {
			a.allowRefill(l.limit)
			a.most = max(a.most, l.most(amount))
		}
	}
	// If the burst is smaller, more may be outstanding until the window is over.
	from, to := m.stampedBetween()
	l.rates.set(max(amount, l.partsLoad(m.T).amount), max(burst, l.rates.last().burst), from, to)
}

// roll forgets the buckets that are as if they had never been asked.
func (l *bucketLimit) roll(m *model, _ *window) *Violation {
	m.countRefill(l.refillAll(m.T))
	maps.DeleteFunc(l.buckets, func(key string, b *bucket) bool {
		// The nodes may remember the usage of a larger burst for longer than the model does.
		unused := l.unused(key)
		return b.tokens == unused.tokens && b.out.sum == 0 && l.before == nil &&
			b.excess == unused.excess && b.largest <= max(unused.largest, l.burstOf(key)) &&
			l.hasSettled(b)
	})
	// A lower amount or burst binds once the older leases and parts that exceed it have ended.
	was, load := l.rates.last(), l.partsLoad(m.T)
	amount, burst := max(l.amount, load.amount), was.burst
	if max(l.lastBefore(), l.outUntil) <= m.T {
		burst = max(l.burst, load.burst)
	}
	if amount < was.amount || burst < was.burst {
		from, to := m.stampedBetween()
		l.rates.set(amount, burst, from, to)
	}
	l.watches.recycle(l.limit)
	return nil
}

func (l *bucketLimit) judge(m *model, key string) judge {
	j := &bucketJudge{rates: &l.rates, per: m.bucketPeriod(l.limit), slack: m.axisSlack()}
	if l.perKey {
		j.rates = &rates{}
		j.rates.set(max(l.amountOf(key), l.parts.peak.amount),
			max(l.burstOf(key), l.chargedAfter(key, l.began)+l.parts.peak.burst), 0, 0)
	}
	return j
}
