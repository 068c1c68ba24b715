package lease

import (
	"time"

	"github.com/leased-io/leased/budget"
)

// A token bucket takes a refund only while the lease lasts, and does not refill for credits that
// may still be refunded. Two rules get the most out of that. Neither affects the bound, since a
// holder may return unspent credits and report spent ones at any time.
//
//   - While credits are scarce, a reservation takes them from a recent lease, which outlasts it.
//   - An open reservation writes off its credits gradually: it reports them as spent, and can no
//     longer refund them. Each fill time it writes off as much as it holds, so all reservations
//     together write off no more than the bucket refills, and that refill would be lost otherwise.

// bucketSteps divides a bucket's fill time into steps. A lease is recent for one step, and open
// reservations write off credits once in each.
const bucketSteps = 16

func (l *limitState) bucketStep() time.Duration { return l.maxTTL / bucketSteps }

// isAged reports whether a bucket's lease is no longer recent.
func (l *limitState) isAged(d *heldLease, now Reading) bool {
	return d.ticking != nil && elapsed(d.ticking.start.Mono, now.Mono) > l.bucketStep()
}

// beginReserving notes the first reservation, which ends the burst reserve. A bucket returns that
// at once, since its lease may end before the reservation is refunded.
func (l *limitState) beginReserving(now Reading, rec *recorder) {
	if l.reserves = true; l.policy.idleRenewals == 0 {
		return
	}
	if l.policy.stocked = false; l.limit.Refills() && !l.paced && l.stock == nil && l.live > 1 {
		l.expire(now, rec)
		l.returnAll(rec)
	}
}

// returnAged gives up what the aged leases of a bucket have left, if credits are scarce. The next
// request returns that, and asks for a new lease if callers need one.
func (l *limitState) returnAged(now Reading, rec *recorder) {
	if len(l.leases) == 0 || !l.limit.Refills() || l.paced || l.isHalfUnused(now) ||
		l.keepsStock(now) {
		return
	}
	l.expire(now, rec)
	for i := range l.leases {
		if d := &l.leases[i]; l.isAged(d, now) {
			l.returnLate(d, rec)
		}
	}
	l.endSpent(rec)
	l.refunded = min(l.refunded, l.live)
}

// scheduleWriteOff has writeOff run within one step, if a pledged lease needs that.
func (l *limitState) scheduleWriteOff(d *heldLease) {
	if d.ticking != nil && !d.refundsLate {
		l.pledgedEnd.Mono = min(l.pledgedEnd.Mono, after(d.ticking.writtenOffAt, l.bucketStep()))
	}
}

// writeOff writes off reserved credits of a bucket's pledged leases, and has them reported at once.
// It takes along those that are due within half a step, so that they share a request.
func (l *limitState) writeOff(now Reading) {
	for i := range l.pledged {
		d := &l.pledged[i]
		t := d.ticking
		if t == nil || d.refundsLate || elapsed(t.writtenOffAt, now.Mono) < l.bucketStep()/2 {
			continue
		}
		passed := min(elapsed(t.writtenOffAt, now.Mono), l.maxTTL/2)
		n := budget.Credits(mulDiv(uint64(d.reserved), uint64(passed), uint64(l.maxTTL)))
		t.writtenOffAt = now.Mono
		if early := l.earlyBy(d, now); n > 0 && early > 0 {
			d.reserved, t.writtenOff = d.reserved-n, t.writtenOff+n
			l.tell(d, early, n)
			l.notePending(d, n, now.Mono)
			l.unsent.since = min(l.unsent.since, now.Mono-int64(l.maxTTL))
		}
	}
}

// release ends a reservation of n credits of the lease, of which unused were not used. It returns
// how many of those can be refunded, and how many of the others have not been reported yet. All
// reservations of a lease share what was written off, and usage is set against that first.
func (d *heldLease) release(n, unused budget.Credits) (refund, unreported budget.Credits) {
	refund = min(unused, d.reserved)
	unreported = n - refund
	if t := d.ticking; t != nil {
		reported := min(unreported, t.writtenOff)
		t.writtenOff, unreported = t.writtenOff-reported, unreported-reported
	}
	d.reserved -= refund + unreported
	return refund, unreported
}
