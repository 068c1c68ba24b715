package lease

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// The credits of a timed lease count as spent when the lease ends, since they could be spent until
// then. So a holder reports when it did spend them. It knows that by the same argument as the life
// of the lease (R5 to R7): had the lease been shorter by some time, it would still have been live
// when they were spent.

// ticksPerTTL is the resolution of these reports, in parts of Limit.MaxTTL.
const ticksPerTTL = 256

// firstTickParts is how many times shorter the first tick of a lease is.
const firstTickParts = 16

// promptReportParts is the delay of a report that does not wait, in parts of Limit.MaxTTL.
const promptReportParts = 128

// unsent is what the next request reports of one limit.
type unsent struct {
	spent []Spent
	late  []Return // of leases that are over or aged
	// lateUntil has, for each of late, the Reading.Mono from which the coordinator may have forgotten
	// its lease.
	lateUntil []int64
	// deferred has the reports of credits that a return in late keeps. The coordinator takes reports
	// before returns, so these must wait for the request after that return.
	deferred []Spent
	// pending counts the credits whose report is worth a request, the first of them from since on, a
	// Reading.Mono.
	pending budget.Credits
	since   int64
}

// ticking notes when a timed lease is spent.
type ticking struct {
	start    Reading // the send of the answered attempt
	driftPPM int64
	// Whatever is spent before end is spent at least early before the lease ends.
	end   Reading
	early time.Duration
	spent budget.Credits // before end, and not in unsent yet
	long  bool           // the lease is much longer than a round trip
	// writtenOff is what open reservations took of a bucket's lease and cannot refund any more, as of
	// the Reading.Mono writtenOffAt: see refund_bucket.go. It is not in heldLease.reserved.
	writtenOff   budget.Credits
	writtenOffAt int64
}

// startTicking has a new timed lease note when it is spent, unless it is too short to gain by that.
func (l *limitState) startTicking(d *heldLease, start Reading, driftPPM int64, rtt RTT) {
	long := d.ttl > max(l.maxTTL/16, 2*rtt.Timeout())
	if d.timed && (long || d.refundsLate && d.ttl > 2*l.tick()) {
		d.ticking = &ticking{start: start, driftPPM: driftPPM, end: start, long: long,
			writtenOffAt: start.Mono}
	}
}

func (l *limitState) tick() time.Duration { return max(1, l.maxTTL/ticksPerTTL) }

// noteSpent notes that n credits of a lease were spent by now.
func (l *limitState) noteSpent(d *heldLease, n budget.Credits, now Reading) {
	if d.ticking != nil {
		l.tickOn(d, now)
		l.noteInTick(d, n, now.Mono)
	}
}

// noteInTick notes that n credits of a lease were spent in its present tick.
func (l *limitState) noteInTick(d *heldLease, n budget.Credits, now int64) {
	if d.ticking != nil {
		d.ticking.spent += n
		l.notePending(d, n, now)
	}
}

// notePending counts n spent credits of a lease toward the next report.
func (l *limitState) notePending(d *heldLease, n budget.Credits, now int64) {
	if d.ticking == nil || !d.ticking.long || n == 0 {
		return
	}
	u := l.toSend()
	if u.pending == 0 {
		u.since = now
	}
	u.pending = min(u.pending+n, budget.MaxAmount)
}

func (l *limitState) toSend() *unsent {
	if l.unsent == nil {
		l.unsent = new(unsent)
	}
	return l.unsent
}

// poolEnd returns until when a token pool may have credits of a lease. That is not beyond its
// present tick: the holder learns later what was spent from the pool, and not when.
func (l *limitState) poolEnd(d *heldLease, now Reading) Reading {
	if d.ticking == nil {
		return d.end
	}
	l.tickOn(d, now)
	return d.ticking.end
}

// tickOn starts a new tick if the present one is over by either clock (R6).
func (l *limitState) tickOn(d *heldLease, now Reading) {
	t := d.ticking
	if now.before(t.end) {
		return
	}
	l.tellSpent(d)
	passed := max(elapsed(t.start.Mono, now.Mono), elapsed(t.start.Wall, now.Wall))
	ticks := stretch(min(passed, d.ttl), t.driftPPM)/l.tick() + 1
	ttl := min(d.ttl, ticks*l.tick())
	if t.long && t.end == t.start { // waiters spend a lease on arrival, so its first tick is short
		ttl = min(ttl, stretch(min(passed, d.ttl), t.driftPPM)+l.tick()/firstTickParts+1)
	}
	t.end, t.early = t.start.plus(Life(ttl, t.driftPPM)), d.ttl-ttl
	if !now.before(t.end) {
		t.end, t.early = d.end, 0
	} else if t.end.Mono > d.end.Mono { // see boundStockLease
		t.end = d.end
	}
}

// earlyBy returns Spent.Early for credits of a lease that are spent now, or 0.
func (l *limitState) earlyBy(d *heldLease, now Reading) time.Duration {
	if d.ticking == nil {
		return 0
	}
	l.tickOn(d, now)
	return d.ticking.early
}

// tellSpent has the next request report what was spent of a lease in its present tick.
func (l *limitState) tellSpent(d *heldLease) {
	if d.ticking != nil {
		l.tell(d, d.ticking.early, d.ticking.spent)
		d.ticking.spent = 0
	}
}

// tell has the next request report that n credits were spent early before the end of a lease. Two
// reports merge into the later one where the time does not matter: a bucket counts from the report.
func (l *limitState) tell(d *heldLease, early time.Duration, n budget.Credits) {
	if n == 0 || early <= 0 {
		return
	}
	u := l.toSend()
	list := &u.spent
	if slices.ContainsFunc(u.late, func(r Return) bool { return r.Lease == d.id }) {
		list = &u.deferred
	}
	*list = l.mergeSpent(*list, Spent{Lease: d.id, Window: d.window, Early: early, Amount: n})
}

// mergeSpent adds a report to a list of at most MaxSpent.
func (l *limitState) mergeSpent(list []Spent, next Spent) []Spent {
	merge := l.limit.Refills() || len(list) == MaxSpent
	for i := len(list) - 1; i >= 0; i-- {
		if s := &list[i]; s.Lease == next.Lease && (merge || s.Early == next.Early) {
			s.Early, s.Amount = min(s.Early, next.Early), s.Amount+next.Amount
			return list
		}
	}
	if len(list) == MaxSpent {
		list = list[1:]
	}
	return append(list, next)
}

// deferredOf returns how many credits of a lease the deferred reports name.
func (u *unsent) deferredOf(id ID) (n budget.Credits) {
	for i := 0; u != nil && i < len(u.deferred); i++ {
		if u.deferred[i].Lease == id {
			n += u.deferred[i].Amount
		}
	}
	return n
}

// addSpent adds the reports and the late returns to a request, as far as it has room.
func (h *Holder) addSpent(r *Request) {
	for i := range h.states {
		l := &h.states[i]
		for j := range l.leases {
			l.tellSpent(&l.leases[j])
		}
		u := l.unsent
		if u == nil {
			continue
		}
		h.correctForgottenLeases(l)
		n := min(len(u.spent), MaxSpent-len(r.Spent))
		r.Spent = append(r.Spent, u.spent[:n]...)
		u.spent = append(u.spent[:0], u.spent[n:]...)
		n = min(len(u.late), MaxReturns-len(r.Returns))
		r.Returns = slices.Insert(r.Returns, 0, u.late[:n]...) // they were given up first
		u.lateUntil = append(u.lateUntil[:0], u.lateUntil[n:]...)
		if u.late = append(u.late[:0], u.late[n:]...); len(u.late) == 0 {
			for _, s := range u.deferred {
				u.spent = l.mergeSpent(u.spent, s)
			}
			u.deferred = nil
		}
		if len(u.spent) == 0 {
			u.pending = 0
		}
	}
}

// correctForgottenLeases replaces a sliding window's late returns with a correction of the usage
// history, where an outage has delayed them until their charges no longer count. The coordinator
// may have dropped those leases when it executed the previous request.
func (h *Holder) correctForgottenLeases(l *limitState) {
	u := l.unsent
	if len(u.late) == 0 || l.limit.TrailingWindows() == 0 {
		return
	}
	kept := 0
	for i, r := range u.late {
		if h.latest.Mono >= u.lateUntil[i] {
			h.rec.corrections.add(l, -r.Amount)
			continue
		}
		u.late[kept], u.lateUntil[kept] = r, u.lateUntil[i]
		kept++
	}
	u.late, u.lateUntil = u.late[:kept], u.lateUntil[:kept]
}

// TakeSpent removes and returns the unsent reports, at most MaxSpent. The caller calls it just
// before Close, and sends them with the returns. Otherwise the credits of a sliding window would
// count from the end of the session. A token bucket needs none, since it counts from the report.
func (h *Holder) TakeSpent(now Reading) (spent []Spent) {
	now = h.observe(now)
	for i := range h.states {
		l := &h.states[i]
		if h.state == Closed || l.limit.Refills() || l.unsent == nil || l.unsent.pending == 0 {
			continue
		}
		l.expire(now, &h.rec)
		for j := range l.leases {
			l.tellSpent(&l.leases[j])
		}
		u := l.unsent
		spent = append(spent, u.spent[:min(len(u.spent), MaxSpent-len(spent))]...)
		u.spent, u.pending = nil, 0
	}
	return spent
}

// onlyJoinsQueue reports whether a request will probably be denied by a sliding window, and wait.
// Without reports the leader answers it outside the log, and the request on its turn carries them.
func (h *Holder) onlyJoinsQueue(now Reading, r *Request) bool {
	if r.Wait == 0 || len(r.Asks) != 1 || len(r.Returns)+len(r.Parts) > 0 || h.reportsDue(now) {
		return false
	}
	l := &h.states[r.Asks[0].Limit]
	return l.limit.TrailingWindows() > 0 && l.unleased(now) < max(1, r.Asks[0].Need)
}

// reportsDue reports whether late returns or reports are worth a request of their own. Until the
// report, a bucket does not refill, and a sliding window's retry times are too long. So the report
// is due once the leases are used up, and at intervals while a bucket's large reserve is spent.
func (h *Holder) reportsDue(now Reading) bool {
	for i := range h.states {
		l := &h.states[i]
		if !l.hasReports() {
			continue
		}
		if len(l.unsent.late) > 0 || len(l.unsent.spent) == MaxSpent ||
			l.limit.Refills() && l.live > l.bound()/spareShares && l.unsent.pending > l.bound()/16 ||
			now.Mono >= l.reportBy(now) && !l.reportsWithRenewal(now) ||
			!h.hasBacklog && l.shouldReportExhaustion(now) {
			return true
		}
	}
	return false
}

// shouldReportExhaustion reports whether the leases are used up, and no request is likely to follow
// soon. Non-blocking callers of a sliding window keep prefetching.
func (l *limitState) shouldReportExhaustion(now Reading) bool {
	if len(l.leases) > 0 {
		return false
	}
	return !l.busy(now) && (l.refills || !l.expectsNonBlocking(now.Mono))
}

// reportsWithRenewal reports whether reports can wait for the request that replaces the standby
// credits, which is due when their lease ends at the latest. A nearly empty bucket cannot wait.
func (l *limitState) reportsWithRenewal(now Reading) bool {
	return l.live > 0 && l.expectsNonBlocking(now.Mono) &&
		(!l.limit.Refills() || l.unleased(now) >= l.bound()/spareShares)
}

// hasReports reports whether a return, or reports of more than a negligible amount, are unsent.
func (l *limitState) hasReports() bool {
	u := l.unsent
	return u != nil && (len(u.late) > 0 || u.pending > l.negligible())
}

// reportBy returns when the pending reports are due, as a Reading.Mono. A sliding window needs them
// before the credits would stop counting. A bucket refills credits only from their report on, so
// that waits only where further callers are about to share it.
func (l *limitState) reportBy(now Reading) int64 {
	switch {
	case !l.limit.Refills():
		return after(l.unsent.since, l.maxTTL/2)
	case l.busy(now):
		return after(l.unsent.since, l.maxTTL/4)
	}
	return after(l.unsent.since, l.maxTTL/promptReportParts)
}

// isLate reports whether a lease of a sliding limit is over, or the window that it ends with is, so
// that what it gets back is of no use here.
func (l *limitState) isLate(d *heldLease, now Reading) bool {
	return d.refundsLate && (!now.before(d.end) || !d.timed && d.window < l.window)
}

// returnLate gives up what a lease has left, for the next request to return. The lease of a sliding
// limit may be over, since its charge counts for another period.
func (l *limitState) returnLate(d *heldLease, rec *recorder) {
	if d.left == 0 || d.returned {
		return
	}
	l.tellSpent(d) // a report after the return would wait for the next request
	if u := l.toSend(); len(u.late) < MaxReturns {
		u.lateUntil = append(u.lateUntil, after(d.end.Mono, l.limit.Memory()))
		u.late = append(u.late, l.giveUp(d, d.left, rec))
	}
}
