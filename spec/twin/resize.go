package twin

import "time"

// From resizesBuckets on, a change of a bucket's burst keeps its usage. A larger burst adds its
// difference to the tokens. A smaller burst only caps them, and the bucket remembers the rest of
// its usage as an excess, which the next larger burst deducts.

// resizesBuckets is the cluster version from which a larger burst adds tokens.
const resizesBuckets = 9

// From the cluster version slowsExcess, a second lowering schedules a slowdown, at most
// latestSlowdown ahead.
const slowsExcess, latestSlowdown = 10, int64(400 * 24 * time.Hour)

// resizing is what a bucket remembers of its earlier sizes.
type resizing struct {
	// If all usage counted, the bucket would hold its tokens less excess. That level refills at rate,
	// the highest since the burst was lowered.
	excess wide
	rate   int64
	// rate falls to slowRate at slowsAt, unless that is 0. An upper bound ignores that.
	slowsAt, slowRate int64
	// guessed says that the burst is an upper bound (growBursts). The nodes may then still have an
	// excess, so the tokens refill at rate too.
	guessed bool
	// inexact says that the tokens are only an upper bound; see markInexact. fullSince is when such a
	// bucket was first found full after its latest grant or part, or 0.
	inexact   bool
	fullSince int64
	// largest is the largest burst that the bucket has had. Its usage is never more, so due credits of
	// a still larger burst are certain to be there, even if the model's tokens are an upper bound.
	largest, due int64
	// networkEdits counts the changes of the key's networks, whose old rates the nodes merge too.
	networkEdits int
}

// resize gives a bucket another size, and returns the tokens that it gains, rounded up.
func (l *bucketLimit) resize(b *bucket, from, to keyAmount) int64 {
	if b.excess == (wide{}) && l.isExact(b) {
		b.rate, b.slowsAt = 0, 0
	}
	l.scheduleSlowdown(b, from, to)
	b.rate, b.largest = max(b.rate, from.amount, to.amount), max(b.largest, from.burst)
	b.due = max(0, to.burst-b.largest)
	b.excess = b.excess.plus(product(from.burst, l.pace())).minus(product(to.burst, l.pace()))
	if b.excess.hi < 0 {
		gain := wide{}.minus(b.excess)
		b.tokens, b.excess = b.tokens.plus(gain), wide{}
		l.m.used.resized++
		return gain.ceil(l.pace())
	}
	// At the upgrade, the nodes may have followed the earlier rule. After a checkpoint, they may
	// refill the excess at a higher rate from before it.
	if l.resumed && b.excess != (wide{}) {
		l.m.report.unchecked("the usage above a burst that was lowered after a checkpoint")
	}
	if l.m.T == l.m.upgradedAt || l.resumed {
		b.excess = wide{}
	}
	return 0
}

// scheduleSlowdown precedes a resize. If that adds to an excess, the higher rate of the old excess
// lasts only until it has made up for all but one of its credits.
func (l *bucketLimit) scheduleSlowdown(b *bucket, from, to keyAmount) {
	rate := max(from.amount, to.amount)
	if l.m.version >= slowsExcess && l.isExact(b) && to.burst < from.burst && b.rate > rate {
		level := b.tokens.minus(b.excess).plus(product(mostCredits, l.pace())) // not negative
		credits := b.tokens.floor(l.pace()) + mostCredits - level.floor(l.pace())
		at := l.m.T + min(product(max(0, credits-1), l.pace()).ceil(b.rate-rate), latestSlowdown) - 1
		if b.slowsAt > 0 {
			at, rate = min(at, b.slowsAt), min(rate, b.slowRate)
		}
		b.slowsAt, b.slowRate = max(1, at), rate
	}
	b.slowRate = max(b.slowRate, to.amount)
}

// hasSettled reports whether the nodes' bucket is certainly as full as b, which is full.
func (l *bucketLimit) hasSettled(b *bucket) bool {
	if !b.inexact {
		return true
	}
	if b.fullSince == 0 {
		b.fullSince = l.m.T
	}
	return l.m.T-b.fullSince >= l.fill(l.leastAmount, l.mostBurst)
}

// resizeAll resizes the buckets of a limit whose keys have no rates of their own.
func (l *bucketLimit) resizeAll(from, to keyAmount) {
	for key := range l.watches {
		l.bucket(key)
	}
	l.resize(&l.untouched, from, to)
	for key, b := range l.buckets {
		gain := l.resize(b, from, to)
		if w := l.watches[key]; w != nil && gain > 0 {
			l.allowTokens(key, gain)
			w.judge.(*bucketJudge).boost(l.m, gain, 0)
		}
	}
}

// refillExcess updates the excess after pour has refilled the bucket for d, from the given tokens.
func (b *bucket) refillExcess(l *bucketLimit, key string, tokens, old wide, d int64) {
	load, amount := l.partsLoad(b.at-d), l.amountOf(key)
	level := tokens.minus(b.excess).plus(product(d, max(0, max(amount, b.rate)-load.amount)))
	room := product(max(0, l.burstOf(key)+l.creditedAfter(key, b.at-d)-load.burst), l.pace())
	if room.less(old) {
		room = old
	}
	if room = room.minus(product(b.out.sum, l.pace())); room.less(level) {
		level = room
	}
	if b.excess = b.tokens.minus(level); b.excess.hi < 0 {
		b.excess = wide{}
	}
}

// leastLeft returns what key certainly has left of a larger burst, or 0 if that is not known.
func (l *limit) leastLeft(key string) int64 {
	k, is := l.kind.(*bucketLimit)
	if !is || k.buckets[key] == nil || k.buckets[key].inexact || k.startedLate || k.changedOften ||
		k.edits+k.buckets[key].networkEdits > exactChanges || l.m.successor.is ||
		l.m.hadParts[grave{l.budget, l.metric}] {
		return 0
	}
	return k.buckets[key].due
}
