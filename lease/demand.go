package lease

import (
	"cmp"
	"math"
	"math/bits"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file estimates demand, so that callers are served at once and few credits are stranded. No
// safety depends on it: whatever these functions return, only granted credits are admitted.

// A holder asks for the demand of a horizon: an eighth of the limit's MaxTTL, within these bounds.
// The shortest one covers a round trip or two. The longest one keeps a limit of days from hoarding
// hours of demand, at the price of a request every few seconds.
const (
	MinHorizon = 20 * time.Millisecond
	MaxHorizon = 10 * time.Second
)

// IdleAfter is how long a limit must go without an offer before the holder returns its credits, or
// a quarter of its MaxTTL if that is shorter. Callers that come seldom but steadily do not make a
// limit idle: gapsToIdle times the usual gap between offers must have passed as well.
const IdleAfter = 2 * time.Second

const (
	gapsToIdle = 6
	// busyOffers is how many offers within a horizon make a limit busy.
	busyOffers = 3
	// gapWeight smooths the usual gap: the latest gap counts for one gapWeight-th.
	gapWeight = 4
	// maxGap bounds how much one long gap counts.
	maxGap = 10 * time.Minute
	// gapsLearned is the number of equal gaps after which the usual gap is practically the same.
	gapsLearned = 16
	// minIdle keeps a limit with short windows from returning credits within a round trip or two.
	minIdle = 20 * time.Millisecond
)

const (
	// levelScale is the number of parts that a credit has in demand.level.
	levelScale = 256
	// decaysPerHorizon bounds how often the level decays, since each time it is rounded down.
	decaysPerHorizon = 64
)

// demand estimates how many credits of a limit callers will want, from the offers so far, whether
// they were admitted or not.
type demand struct {
	horizon time.Duration
	// level estimates the demand of one horizon, in parts of a credit. It is a sum of offers that
	// decays with the horizon as its time constant, and so settles at the rate of offers times the
	// horizon. In the beginning it is what was offered so far, so that leases double until they
	// suffice.
	level     uint64
	fresh     budget.Credits // offered since the level last decayed, at most MaxAmount
	decayedAt int64          // Reading.Mono of that
	offers    uint64         // counts the offers as level sums them up, in parts of one

	unit budget.Credits // the size of the last offer: while callers come, one more is expected
	last int64          // Reading.Mono of the last offer
	gap  time.Duration  // the usual time between offers; 0 after the first one
	seen bool           // whether there was any offer
}

func horizon(per time.Duration) time.Duration {
	return min(max(per/8, MinHorizon), MaxHorizon)
}

// record counts an offer of n credits at the monotonic reading now.
func (d *demand) record(now int64, n budget.Credits) {
	if d.seen {
		d.learnGap(d.sinceLast(now))
	} else {
		d.seen, d.decayedAt = true, now
	}
	if d.decayDue(now) {
		d.decay(now)
	}
	d.unit, d.last = min(n, budget.MaxAmount), now
	d.fresh = min(d.fresh+d.unit, budget.MaxAmount)
	d.offers += levelScale
}

// recordMany counts several offers, of n credits in sum, that came since the last recorded one. The
// last of them came at the monotonic reading now.
func (d *demand) recordMany(now int64, n budget.Credits, count int64) {
	if d.seen {
		gap := d.sinceLast(now) / time.Duration(count)
		for range min(count, gapsLearned) - 1 {
			d.learnGap(gap)
		}
		d.last = now - int64(gap) // so that record learns the last gap like the others
	}
	d.record(now, n)
	d.offers += uint64(count-1) * levelScale
	d.unit = (d.unit + budget.Credits(count) - 1) / budget.Credits(count)
}

// sinceLast returns the time since the last offer, at most maxGap.
func (d *demand) sinceLast(now int64) time.Duration { return min(elapsed(d.last, now), maxGap) }

// learnGap moves the usual gap towards gap.
func (d *demand) learnGap(gap time.Duration) {
	if d.gap == 0 {
		d.gap = gap
	}
	d.gap += (gap - d.gap) / gapWeight
}

// touch notes that a waiting caller tries again. That keeps the limit from being idle, but it is no
// new demand.
func (d *demand) touch(now int64) { d.last = now }

// decayDue reports whether it is time to let the level decay. It seldom is, so that most offers
// cost one comparison.
func (d *demand) decayDue(now int64) bool {
	return elapsed(d.decayedAt, now) >= d.horizon/decaysPerHorizon
}

// decay lets the level decay until now if that is due.
func (d *demand) decay(now int64) {
	if !d.decayDue(now) {
		return
	}
	dt := elapsed(d.decayedAt, now)
	d.level = mulDiv(d.parts(), uint64(d.horizon), uint64(d.horizon)+uint64(dt))
	d.offers = mulDiv(d.offers, uint64(d.horizon), uint64(d.horizon)+uint64(dt))
	d.fresh, d.decayedAt = 0, now
}

// parts returns the level with the fresh offers added, in parts of a credit.
func (d *demand) parts() uint64 {
	return min(d.level+uint64(d.fresh)*levelScale, uint64(budget.MaxAmount)*levelScale)
}

// expected returns how many credits callers are expected to want within the next t, rounded up and
// at most MaxAmount.
func (d *demand) expected(t time.Duration) budget.Credits {
	parts := mulDiv(d.parts(), uint64(max(0, t)), uint64(d.horizon))
	parts = min(parts, uint64(budget.MaxAmount)*levelScale)
	return budget.Credits((parts + levelScale - 1) / levelScale)
}

// mean returns the usual size of an offer: at least 1.
func (d *demand) mean() budget.Credits {
	return budget.Credits(max(1, (d.parts()+d.offers/2)/max(levelScale, d.offers)))
}

// idleAfter returns how long the limit must go without an offer to be idle.
func (l *limitState) idleAfter() time.Duration {
	if l.reserves {
		return max(minIdle, min(RefundWithin, l.maxTTL/4))
	}
	p := &l.policy
	most := gapsToIdle * p.demand.horizon / 2
	if p.sawNonBlocking && !l.concurrent { // their standby credit would be leased again at once
		most = max(most, min(l.maxTTL, maxStandby))
	}
	usual := min(gapsToIdle*p.demand.gap, most)
	return max(minIdle, min(IdleAfter, l.maxTTL/4), usual)
}

// idle reports whether no further callers are expected soon.
func (l *limitState) idle(now Reading) bool {
	return l.policy.unused || elapsed(l.policy.demand.last, now.Mono) >= l.idleAfter()
}

// busy reports whether several further callers are expected within the horizon.
func (l *limitState) busy(now Reading) bool {
	d := &l.policy.demand
	return d.offers >= busyOffers*levelScale && d.gap <= min(d.horizon, l.idleAfter()) && !l.idle(now)
}

// lookahead returns for how long it is of use to hold credits: the horizon or several round trips,
// but not past the end of the window that they are leased in.
func (l *limitState) lookahead(now Reading, rtt time.Duration) time.Duration {
	left := cmp.Or(l.windowLeft(now), l.maxTTL)
	return min(max(l.policy.demand.horizon, min(8*rtt, l.maxTTL/2)), left)
}

// mulDiv returns a*b/c, rounded down and saturated. c is positive.
func mulDiv(a, b, c uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	if hi >= c {
		return math.MaxUint64
	}
	q, _ := bits.Div64(hi, lo, c)
	return q
}
