package lease

import (
	"math"
	"time"

	"github.com/leased-io/leased/budget"
)

// ProbeEvery is the longest time for which a cached denial keeps the holder from asking again. In a
// window of hours, others may return credits or the budget may be raised.
const ProbeEvery = time.Minute

// A sliding limit has more at each of many instants. The holder's clock may be this much ahead of
// them.
const (
	lateFraction = 100
	maxLate      = 5 * time.Millisecond
)

// denial caches the coordinator's latest denial by one limit. Each limit has its own. With a common
// one, two exhausted limits would be asked in turn for ever, each answer replacing the other's.
//
// Times are on the monotonic clock and count from the receipt of the answer. Those of leases count
// from the send, but these here only decide when to ask, never what to admit.
type denial struct {
	set bool
	// followsLarger says that the denial has replaced a long one of a larger need: see needsRecall.
	followsLarger bool
	// awaited says that a caller awaited this denial's recall when it arrived, so retry is within
	// recallPatience. Otherwise retry may be a distant turn in the leader's queue.
	awaited bool
	// left is what was left and need what was denied, each with what the holder has returned since.
	left, need budget.Credits
	// until is when the limit has enough. Non-blocking callers are refused until then. Blocking ones
	// are until fresh; after that, a caller makes the holder ask again. Without a new caller, the
	// holder asks again at retry if it still waits or prefetches.
	until, fresh, retry int64
	since               int64 // the first of the denials that followed each other without a gap
	// partial says that a bucket may not have enough at until: the response has no time of refill.
	partial bool
	// local says that the holder has paused its own requests, for waiters too.
	local bool
	// guess says that nobody knows when the limit has enough.
	guess bool
	// repeated says that the denial answers the retry after an imminent one: see isImminent.
	repeated bool
	// unspent, recalling and shortened are as in Denial. standby says that a blocking caller could
	// recall more than the non-blocking one that was denied.
	unspent, recalling, shortened, standby bool
}

// stands reports whether the limit has no more than when it denied.
func (d *denial) stands(now Reading) bool { return d.set && now.Mono < d.until }

// skippedRecall reports whether the denied ask recalled nothing, although a recall might help.
// acceptDenial marks such a denial with the largest need.
func (d *denial) skippedRecall() bool {
	return d.unspent && d.need >= budget.MaxAmount
}

// paused reports whether it is too early to ask again without a new caller.
func (d *denial) paused(now Reading) bool { return d.set && now.Mono < d.retry }

// granted notes that the limit has granted n credits after it denied. If it had not as many left by
// the denial, that is not true any more, and is forgotten. So is one that is over.
func (d *denial) granted(now Reading, n budget.Credits) {
	if n > d.left || !d.stands(now) {
		*d = denial{}
		return
	}
	d.left -= n
}

// dropDenials drops the cached denials and balances after a suspend. Their times are on the
// monotonic clock, which has missed it, so the limits may have reset.
func (h *Holder) dropDenials() {
	for i := range h.states {
		h.states[i].denial, h.states[i].balance = denial{}, lastBalance{}
	}
}

// returned notes that the holder has given back n credits, which a later request may get again.
func (l *limitState) returned(n budget.Credits) {
	l.denial.left += n
	l.denial.need += n
	l.balance.left += n
	l.exchanged.returned += n
}

// lacks reports whether the cached denial covers a cost of n. Where credits come back bit by bit or
// can be recalled, a smaller cost than the denied one may fit at any time.
func (l *limitState) lacks(n budget.Credits) bool {
	d, short := &l.denial, n+l.debt-l.live-l.freeParts() // shortfall would prevent inlining
	return d.set && n > 0 &&
		(l.limit.Blocked || short > d.left && (short >= d.need || !l.timed && !d.unspent))
}

// needsRecall reports whether a cost of n would wait over a second, and the denied one less.
// The leader recalls nothing for so short a wait, so the larger cost needs a request of its own.
func (l *limitState) needsRecall(now Reading, n budget.Credits) bool {
	d, soon := &l.denial, after(now.Mono, time.Second)
	shared := l.holders() > 1 || !l.leased // without a lease, it may not be among the holders
	return shared && l.debt == 0 && !d.followsLarger && d.until <= soon &&
		n-l.live-l.freeParts() > d.need && l.opensAt(n) > soon
}

// Caller is how an offer reacts if the holder has too few credits.
type Caller uint8

// The kinds of callers.
const (
	NonBlocking Caller = iota // it leaves, and the holder prefetches for the next one
	Blocking                  // it asks the cluster directly, or joins the limiter's queue
	Head                      // it is the first in that queue, and the holder asks for its cost
	Retrying                  // it is Blocking, and was counted as demand before
)

// refuses reports whether a caller who wants n credits of a limit is refused without asking.
func (h *Holder) refuses(now Reading, l *limitState, n budget.Credits, c Caller) bool {
	switch d := &l.denial; {
	case !l.lacks(n) || n > d.need && l.needsRecall(now, n): // the comparison saves most calls
		return false
	case c == NonBlocking:
		return now.Mono < d.until
	case c == Head && h.awaitsRecall(now, d):
		return false
	case c == Head && h.denialUnseen && d.repeated:
		return true
	case h.isImminent(now, l) && (c != Head || !h.waits(now)):
		return false
	case c == Head && (h.denialUnseen || h.headIsQueued(now) && d.paused(now)):
		return true
	default:
		return now.Mono < d.fresh && !d.standby
	}
}

// imminentRoundTrips is how many round trips before its end a denial is imminent.
const imminentRoundTrips = 3

// isImminent reports whether a sliding window is about to have enough. Its credits count until
// their leases end, which is up to a round trip after they were spent, so an exact counter may have
// them already. A blocking caller is therefore not denied yet, but waits for one retry.
func (h *Holder) isImminent(now Reading, l *limitState) bool {
	d, rtt := &l.denial, h.request.rtt.Smoothed
	return d.set && l.limit.TrailingWindows() > 0 && !d.guess && !l.limit.Blocked && rtt > 0 &&
		elapsed(now.Mono, d.until) <= min(imminentRoundTrips*rtt, l.maxTTL/16)
}

// Refuses reports whether a recent denial covers cost, so that a blocking caller is denied without
// a request. Denial then describes it.
func (h *Holder) Refuses(now Reading, cost Cost) bool {
	return h.findDenial(h.observe(now), cost, Blocking)
}

// Throttles reports whether the latest refusal was by a limit that frees many costs in each tick.
// The holder then asks once a tick, and a direct decision for each caller would gain nothing.
func (h *Holder) Throttles(now Reading, cost Cost) bool {
	return h.states[h.deniedBy].throttles(cost[h.deniedBy])
}

// throttles reports whether the limit frees at least two costs of n in each tick.
func (l *limitState) throttles(n budget.Credits) bool {
	return l.timed && !l.strict && l.accrues(l.tick())/2 >= n
}

// Denies reports whether the last denial covers cost and is not over, however old it is. Denial
// then describes it.
func (h *Holder) Denies(now Reading, cost Cost) bool {
	return h.findDenial(h.observe(now), cost, NonBlocking)
}

// findDenial reports whether some limit refuses cost, and remembers the one that opens last.
func (h *Holder) findDenial(now Reading, cost Cost, c Caller) bool {
	if len(cost) != len(h.states) {
		return false
	}
	last := -1
	for i, n := range cost {
		if l := &h.states[i]; h.refuses(now, l, n, c) &&
			(last < 0 || l.retryAt(n) > h.states[last].retryAt(cost[last])) {
			last = i
		}
	}
	if h.paced && h.pacerRefuses(now, cost, c, last) {
		return true
	}
	if last < 0 {
		return false
	}
	h.deniedBy, h.deniedCost, h.deniedByPacer = last, cost[last], false
	h.noteDenied(cost)
	return true
}

// askSuppressed reports whether a cached denial covers cost, and it is too early to ask again.
func (h *Holder) askSuppressed(now Reading, cost Cost) bool {
	for i, n := range cost {
		if l := &h.states[i]; l.lacks(n) && !l.needsRecall(now, n) && h.askPaused(now, l) {
			return true
		}
	}
	return false
}

// askPaused reports whether it is too early to ask a limit again for what it has denied. A head
// that waits asks at once if it is not in the leader's queue yet.
func (h *Holder) askPaused(now Reading, l *limitState) bool {
	switch d := &l.denial; {
	case !d.set || d.local:
		return d.paused(now)
	case h.waits(now):
		return h.headIsQueued(now) && d.paused(now)
	case h.awaitsRecall(now, d) && d.awaited:
		return d.paused(now)
	case h.missedWaits && h.isImminent(now, l): // retry may be an earlier caller's turn, after until
		return d.paused(now) && d.stands(now)
	case h.missedWaits || h.hasMissed && now.Mono >= h.queuedUntil:
		return now.Mono < d.fresh && (!d.standby || !h.missedWaits)
	default:
		return d.paused(now)
	}
}

// deniesNow reports whether some limit has denied, so that callers may not spend of the others.
func (h *Holder) deniesNow(now Reading) bool {
	for i := range h.states {
		if of, _ := h.levels.Of(i); h.states[i].denial.paused(now) && !of.Shadow {
			return true
		}
	}
	return false
}

// opensAt returns when the limit has n credits again if nobody else takes any, by the cached
// denial. It is a Reading.Mono. Live credits are not counted, since they may be over by then.
func (l *limitState) opensAt(n budget.Credits) int64 {
	return min(l.accountOpensAt(n), l.partsOpenAt(n))
}

// retryAt is opensAt for a caller's retry time. A token bucket need not refill the live credits:
// the holder still has them then, or has returned them.
func (l *limitState) retryAt(n budget.Credits) int64 {
	if l.refills && l.debt == 0 && l.keepsLive() {
		return min(l.accountOpensAt(n-l.live), l.partsOpenAt(n))
	}
	return l.opensAt(n)
}

// accountOpensAt is opensAt without the holder's parts.
func (l *limitState) accountOpensAt(n budget.Credits) int64 {
	d := &l.denial
	switch {
	case !l.limit.Refills() || l.limit.Blocked || d.shortened:
		return d.until
	case !d.partial:
		return after(d.until, l.limit.RefillTime(max(0, n-d.need)))
	case n > d.need: // the window may end later than until, and the bucket have no room before
		return after(d.until, l.limit.RefillTime(n-d.left)+l.span)
	}
	return after(d.until, l.limit.RefillTime(max(0, n-d.left)))
}

// acceptDenial caches d, and reports whether it makes sense as an answer to the request. The turn
// is that of Answer.
func (h *Holder) acceptDenial(now Reading, d *Denial, turn time.Duration) bool {
	if d == nil {
		return false
	}
	ask, ok := h.request.askOf(d.Limit)
	if !ok {
		return false
	}
	l := &h.states[d.Limit]
	h.noteAnswered(now, d)
	h.noteQueued(true)
	h.deniedByPacer = false
	wait := d.RetryAfter
	if l.limit.Refills() {
		wait = max(wait, d.Refilled)
	}
	wait = min(max(wait, minWake), budget.MaxPer)
	next := denial{
		set: true, need: max(1, ask.Need), left: min(max(0, d.Left), max(0, ask.Need-1)),
		since: now.Mono, until: after(now.Mono, wait),
		partial:  l.limit.Refills() && d.Refilled == 0 && wait <= l.span,
		guess:    d.Guess || l.concurrent && !l.limit.Blocked,
		repeated: h.isImminent(now, l), unspent: d.Unspent, recalling: d.Recalling,
		shortened: d.Shortened, standby: d.Unspent && ask.Standby,
	}
	if d.Unspent && ask.Need == 0 && !ask.Standby {
		next.need = budget.MaxAmount // the prefetch has recalled nothing, so its denial covers no caller
	}
	if l.denial.stands(now) {
		old := &l.denial
		next.since = old.since
		next.followsLarger = next.need < old.need && old.need < budget.MaxAmount &&
			elapsed(now.Mono, old.until) > time.Second
	}
	if l.limit.TrailingWindows() > 0 { // who asks a little too early has to ask twice
		next.until = after(next.until, min(wait/lateFraction, maxLate))
	}
	// A request that is sent one round trip earlier arrives when the credits do.
	lead := h.request.rtt.Smoothed - h.request.rtt.Smoothed/16
	retry := wait
	if turn > 0 && h.queuedUntil > now.Mono {
		retry = turn
	}
	next.fresh = after(now.Mono, max(0, min(wait-lead, h.trust(now, l, &next, ask))))
	next.retry = after(now.Mono, min(max(retry-lead, minWake), ProbeEvery))
	if d.Recalling && ask.Need > 0 { // otherwise a prefetch would take the recalled credits
		l.policy.yield(now.Mono)
	}
	if h.missedWaits && (next.recalling || next.shortened) { // the pauses double
		next.retry = after(now.Mono, min(wait, max(minWake, elapsed(h.since, now.Mono))))
		next.awaited = h.awaitsRecall(now, &next)
	}
	l.denial = next
	if h.request.outdated == h.request.seq {
		l.denial = denial{}
	} else if h.queuedUntil <= now.Mono {
		l.pauseRefill(now)
	}
	return true
}

// trust returns for how long at most blocking callers are refused by a new denial. The leader tells
// a session when credits are returned, so a fixed window's denial holds until the window ends.
// Other denials are cached briefly, and longer the longer they have gone on.
func (h *Holder) trust(now Reading, l *limitState, d *denial, ask Ask) time.Duration {
	notified := h.rec.session != 0 && !h.detaches && !d.guess && !l.reserves && !ask.Spare
	switch {
	case d.recalling:
		return 0
	case l.concurrent && !l.limit.Blocked && ask.Keep >= l.bound(): // no other process has a slot
		return l.policy.demand.horizon
	case l.concurrent && !l.limit.Blocked: // a slot may be released at any time
		return 0
	case notified && !l.timed:
		return ProbeEvery
	case notified: // others may take what comes back, which makes the retry time too early
		return min(l.policy.demand.horizon, max(time.Second/2, l.span/8))
	}
	most := l.policy.demand.horizon
	if l.reserves { // other processes probably reserve too, and may refund at any time
		most = min(most, refundPoll)
	}
	return min(max(elapsed(d.since, now.Mono), min(l.tick(), time.Second)), most)
}

// pauseRefill lets an empty bucket that refills quickly gather credits for a tick, so that it is
// not asked for each of them.
func (l *limitState) pauseRefill(now Reading) {
	d, pause := &l.denial, min(l.tick(), time.Second)
	if !l.limit.Refills() || l.limit.Blocked || l.limit.RefillTime(max(1, d.need)) >= pause {
		return
	}
	end := after(now.Mono, pause)
	if !d.set {
		*d = denial{set: true, need: 1, since: now.Mono, until: end, fresh: end, retry: end, local: true}
	}
	d.until, d.fresh, d.retry = max(d.until, end), max(d.fresh, end), max(d.retry, end)
}

// Denial returns the limit behind the last verdict Refused or outcome Denied, what it has left as
// far as is known, and after how long it has what was asked of it. The time counts from the receipt
// of the answer, so that it is rather too long. It is 0 when the limit has more.
func (h *Holder) Denial(now Reading) Denial {
	if h.deniedBy >= len(h.states) {
		return Denial{}
	}
	l := &h.states[h.deniedBy]
	if h.deniedByPacer {
		return Denial{Limit: h.deniedBy, Left: l.pacer.available(&l.limit, now.Mono, 0),
			RetryAfter: max(0, l.pacer.delay(&l.limit, now.Mono, h.deniedCost))}
	}
	d := Denial{
		Limit: h.deniedBy, Left: l.denial.left, Recalling: l.denial.recalling || l.denial.shortened,
		Guess: l.denial.guess ||
			!l.limit.Blocked && !l.denial.shortened && !h.knowsWhen(now, h.deniedFor),
	}
	if l.denial.set {
		opens := max(l.retryAt(h.deniedCost), h.refilledFor(h.deniedFor))
		d.RetryAfter = max(0, elapsed(now.Mono, opens))
	}
	if at := l.partsOpenAt(h.deniedCost); d.Guess && len(h.states) == 1 && at != math.MaxInt64 {
		d.RetryAfter, d.Guess = max(0, elapsed(now.Mono, at)), false
	}
	if l.limit.Blocked {
		d.Left = 0
	}
	return d
}
