package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// MaxLeasesPerLimit bounds the live leases of one limit, and so the work of one admission. A limit
// with so many asks for nothing ahead of demand. If callers need more, the same request returns the
// smallest lease. Only refunds may bring back more for a moment (reserve.go).
const MaxLeasesPerLimit = 8

// heldLease is one live lease.
type heldLease struct {
	id     ID
	window budget.Window
	// ttl is the time from the send of the answered attempt to the end of the window. life is the
	// part of it that may be used, by this process's clocks (R6).
	ttl, life time.Duration
	end       Reading        // where life is over, counted from that send (R7)
	left      budget.Credits // neither spent nor in use

	// The rest is about slots. inUse have been admitted and not released. The coordinator knows the
	// lease as heldAs, which is a later one if the answer to a heartbeat came when its own life was
	// over. It will not renew the lease if unrenewable.
	inUse       budget.Credits
	heldAs      ID
	unrenewable bool

	// reserved is what open reservations have taken of the lease and may give back. It is not left.
	reserved budget.Credits

	// returned says that some credits were given up. A lease can be returned only once (R8), unless
	// reservations may refund more of it.
	returned bool
	// timed is Grant.Timed. refundsLate says that the limit takes back credits after the lease has
	// ended: it is a sliding limit, or see boundStockLease. returnsLate is the same without refunds.
	timed, refundsLate, returnsLate bool

	ticking *ticking // nil unless the holder reports when the credits were spent

	unreported admissions
}

// admissions sums up the admissions on a lease since they were last reported.
type admissions struct {
	n           budget.Credits
	count       int64
	continued   int64 // of count, those that drew on an earlier lease too
	first, last int64 // Reading.Mono of the first and of the last one
}

// add counts an admission of n credits at a Reading.Mono.
func (a *admissions) add(n budget.Credits, at int64) {
	if a.count == 0 {
		a.first = at
	}
	a.n += n
	a.count++
	a.last = at
}

// remaining returns for how long the lease may still be used. At zero or less it is over (R6).
func (d *heldLease) remaining(now Reading) time.Duration { return now.until(d.end) }

// limitState is what the holder has of one limit.
//
// All its leases that end with a window are of one window, so that credits of two windows are never
// merged (R10). Timed leases and leases of slots each have their own end. Each lease has at least
// one credit left or in use, and ends when it has none.
type limitState struct {
	exchanged exchanged

	limit  budget.Limit
	parent string        // the budget that has the limit, if it is not the holder's own but one above
	life   uint64        // see Config.Lives; 0 if it was not told
	leased bool          // there was a lease of this life
	span   time.Duration // limit.Span
	maxTTL time.Duration // limit.MaxTTL
	// concurrent is limit.Concurrent: the credits are slots. timed is limit.Timed, and refills is
	// limit.Refills.
	concurrent, timed, refills bool
	// keepsCharge says that credits which are not used by the end of their lease stay charged.
	keepsCharge bool
	// strict says that credits are asked for only when callers need them, and not ahead.
	strict bool
	paced  bool
	// ceiling is the largest cost that may be asked for: the limit's bound, or less after the
	// coordinator has answered TooLarge.
	ceiling budget.Credits
	// capacity is limit.Capacity. If the limit is paced and not blocked, pacer enforces its burst.
	capacity budget.Credits
	pacer    pacer
	// arrivals is like pacer, but does not count the time that callers waited for a decision.
	arrivals pacer

	leases    []heldLease    // at most MaxLeasesPerLimit, the first to end first
	pledged   []heldLease    // those with nothing left that may be refunded, by id
	live      budget.Credits // the sum of what the leases have left
	window    budget.Window  // of the latest lease that ends with its window
	windowEnd Reading        // where that window ends, as far as is known

	// wanted says that others wait for the limit's slots, and wantedSince since when this is known: a
	// Reading.Mono.
	wanted      bool
	wantedSince int64
	// minTurn is how long the holder may then go on using them.
	minTurn time.Duration
	// parked says that a slot was fetched for a non-blocking caller, and not used yet.
	parked bool

	parts  *heldParts // nil unless the limit uses parts
	unsent *unsent    // nil until there is something: see spent.go

	balance lastBalance
	own     ownUsage
	denial  denial
	// answered is the largest cost for which the coordinator has said when there is enough of all.
	answered budget.Credits
	stock    *stock // nil unless the holder is regional and the limit is long

	settling
	policy leasePolicy
}

func newLimitState(l budget.Limit, mode budget.Mode, known bool) limitState {
	maxTTL := max(0, l.MaxTTL())
	return limitState{
		limit:       l,
		span:        l.Span(),
		maxTTL:      maxTTL,
		concurrent:  l.Concurrent(),
		timed:       l.Timed(),
		refills:     l.Refills(),
		keepsCharge: !l.Independent() || l.Span() < l.Per,
		strict:      mode == budget.ModeStrict || l.FirstHit, // a prefetch would start a window
		capacity:    max(0, min(l.Capacity(), budget.MaxAmount)),
		paced:       l.Paced() && !l.Blocked,
		ceiling:     ceilingOf(l, known),
		policy:      leasePolicy{demand: demand{horizon: horizon(maxTTL)}},
	}
}

// ceilingOf returns the largest cost that may be asked of a limit. The coordinator judges any cost
// if the limit is blocked, or not known to be that of the holder's key.
func ceilingOf(l budget.Limit, known bool) budget.Credits {
	if l.Blocked || !known {
		return budget.MaxAmount
	}
	return max(0, min(l.Bound(), budget.MaxAmount))
}

// same reports whether l and m are of the same limit, perhaps with another amount. The limits of
// two budgets may look alike, but their leases are of different accounts. So are those of a limit
// that was removed and created again.
func (l *limitState) same(m *limitState) bool {
	if l.life != 0 && m.life != 0 {
		return l.parent == m.parent && l.life == m.life && sameExceptSpan(l.limit, m.limit)
	}
	return l.parent == m.parent && l.limit.Same(m.limit)
}

// sameExceptSpan is budget.Limit.Same, except that token buckets may differ in Lease: a key whose
// bucket fills much faster or slower than the budget's is told a span that suits its own rate.
func sameExceptSpan(l, m budget.Limit) bool {
	l.Lease = m.Lease
	return l.Same(m)
}

// inherit takes over the leases and the demand of the same limit with another amount, and leaves
// old without leases.
func (l *limitState) inherit(old *limitState) {
	l.takeLeases(old)
	l.window, l.windowEnd = old.window, old.windowEnd
	l.parts, old.parts = old.parts, nil
	l.pledged, old.pledged = old.pledged, nil
	l.unsent, l.policy = old.unsent, old.policy
	l.pacer, l.arrivals = old.pacer, old.arrivals
	l.settling, old.settling = old.settling, settling{}
}

func (l *limitState) takeLeases(old *limitState) {
	l.leases, old.leases = old.leases, nil
	l.live, old.live = old.live, 0
	l.leased, old.leased = old.leased, false
}

// spendable returns the live credits and free parts that callers may have. Those of a blocked limit
// are only there to be returned.
func (l *limitState) spendable() budget.Credits {
	if l.limit.Blocked {
		return 0
	}
	return l.live + l.freeParts()
}

// shortfall returns how many live credits are missing for a cost of n. What is owed comes first.
func (l *limitState) shortfall(n budget.Credits) budget.Credits {
	return max(0, n+l.debt-l.spendable())
}

// windowLeft returns the time until the window of the latest lease ends, or 0 if that is not known.
func (l *limitState) windowLeft(now Reading) time.Duration {
	return max(0, now.until(l.windowEnd))
}

// recordDemand records an offer of n credits at a monotonic reading.
func (l *limitState) recordDemand(now int64, n budget.Credits) {
	p := &l.policy
	p.unused = false
	p.demand.record(now, n)
	p.bursts.record(now, n)
	if l.stock != nil {
		l.stock.demand.record(now, sampleOf(n, 1))
	}
}

// addLease adds a lease, and reports whether it is live. One whose life is over ends at once.
func (l *limitState) addLease(now Reading, d heldLease, windowEnd Reading, rec *recorder) bool {
	if !d.timed && !l.enterWindow(d.window, windowEnd, rec) || !now.before(d.end) {
		l.live += d.left
		l.finish(&d, rec)
		return false
	}
	if len(l.leases) >= l.mostLeases() {
		least := slices.MinFunc(l.leases,
			func(a, b heldLease) int { return cmp.Compare(a.left, b.left) })
		l.endIf(rec, func(o *heldLease) bool { return o.id == least.id })
	}
	l.insert(now, d)
	l.repay(rec)
	return true
}

// enterWindow notes that the cluster is in window w, which ends at end. The leases that ended with
// an earlier window end here too (R10); those of sliding limits may still be refunded. It reports
// false if the limit has a lease of a later window.
func (l *limitState) enterWindow(w budget.Window, end Reading, rec *recorder) bool {
	older := func(d *heldLease) bool { return !d.timed && d.window < w }
	l.endPledged(rec, func(d *heldLease) bool { return older(d) && (!d.refundsLate || !l.timed) })
	l.endLeases(rec, older)
	if slices.ContainsFunc(l.leases, func(d heldLease) bool { return !d.timed && d.window > w }) {
		return false
	}
	l.window, l.windowEnd = w, end
	return true
}

// mostLeases returns with how many leases a new one ends another. Where reservations are made that
// is as many as refunds may have brought back: none of these is to lose its credits.
func (l *limitState) mostLeases() int {
	if l.reserves {
		return maxPledged
	}
	return MaxLeasesPerLimit
}

// insert puts a lease that has credits left where it belongs by its end.
func (l *limitState) insert(now Reading, d heldLease) {
	i := len(l.leases)
	for i > 0 && l.leases[i-1].remaining(now) > d.remaining(now) {
		i--
	}
	l.leases = slices.Insert(l.leases, i, d)
	l.live += d.left
}

// spend takes n credits, from the lease that ends first. The caller has made sure that there are as
// many, and that no lease is over.
func (l *limitState) spend(n budget.Credits, rec *recorder) {
	if l.refills {
		l.refill(rec.now)
	}
	l.noteOwnSpend(rec.now.Mono, n)
	l.tally.Spent += n
	l.live -= n
	l.parked = false
	l.forgetSpent()
	for i, whole := 0, n; n > 0; i++ {
		d := &l.leases[i]
		part := min(n, d.left)
		n -= part
		d.left -= part
		if part == 0 {
			continue
		}
		l.noteSpent(d, part, rec.now)
		if l.concurrent {
			d.inUse += part
		}
		d.unreported.add(part, rec.at)
		d.unreported.continued += int64(min(1, whole-n-part))
	}
	if l.leases[0].left == 0 {
		l.endSpent(rec)
	}
}

// giveUp forgets n credits of a lease (TLA+ Return), and returns what gives them back (R8). The
// lease has as many, and was not returned before.
func (l *limitState) giveUp(d *heldLease, n budget.Credits, rec *recorder) Return {
	l.live -= n
	d.left -= n
	l.tally.Returned += n
	keep := l.keepFor(d)
	d.returned = keep == 0
	l.returned(n)
	rec.gaveUp(d, int64(n), int64(keep))
	return Return{Lease: d.id, Window: d.window, Amount: n, Keep: keep}
}

// expire ends the leases whose life is over (R6).
func (l *limitState) expire(now Reading, rec *recorder) {
	l.expirePledged(now, rec)
	for i := range l.leases {
		if !now.before(l.leases[i].end) {
			l.endLeases(rec, func(d *heldLease) bool { return !now.before(d.end) })
			return
		}
	}
}

// end ends every lease for good: nothing of it comes back late.
func (l *limitState) end(rec *recorder) {
	for i := range l.leases {
		l.leases[i].ticking, l.leases[i].refundsLate, l.leases[i].returnsLate = nil, false, false
	}
	l.endIf(rec, func(*heldLease) bool { return true })
}

// endSpent ends the leases that have nothing left.
func (l *limitState) endSpent(rec *recorder) {
	l.endLeases(rec, func(*heldLease) bool { return false })
}

// endIf ends the leases for which over returns true, and those with nothing left.
func (l *limitState) endIf(rec *recorder, over func(*heldLease) bool) {
	l.endPledged(rec, over)
	l.endLeases(rec, over)
}

// endLeases is endIf for all but the pledged leases. One that has nothing left but may be refunded
// becomes one of these.
func (l *limitState) endLeases(rec *recorder, over func(*heldLease) bool) {
	kept := l.leases[:0]
	for i := range l.leases {
		d := &l.leases[i]
		if (d.left > 0 || d.inUse > 0) && !over(d) {
			kept = append(kept, *d)
			continue
		}
		l.tellSpent(d)
		if d.reserved == 0 || !d.refundsLate && over(d) {
			l.finish(d, rec)
			continue
		}
		if d.refundsLate {
			l.returnLate(d, rec)
		}
		l.pledge(*d, rec)
	}
	l.leases = kept
}

// finish ends a lease that is counted in live, and that the caller drops.
func (l *limitState) finish(d *heldLease, rec *recorder) {
	if d.refundsLate || d.returnsLate {
		l.returnLate(d, rec)
	}
	l.live -= d.left
	l.tally.Expired += d.left
	rec.corrections.add(l, -d.left)
	rec.expired(d)
}

// accrues returns how many credits the limit allows in d, on average.
func (l *limitState) accrues(d time.Duration) budget.Credits {
	n := mulDiv(uint64(l.limit.Amount), uint64(d), uint64(max(1, l.limit.Per)))
	return budget.Credits(min(n, uint64(l.bound())))
}
