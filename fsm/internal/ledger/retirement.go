package ledger

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease/parts"
)

// A limit that is replaced or removed retires: it grants nothing more, but accepts returns until
// its last lease has ended. Its accounts pass to the limit that replaces it: see lineage.go. In
// versions 3 to 9 it keeps them, and later limits add up its charges: see v9_predecessor.go.

// retirement is the additional state of a retired limit.
type retirement struct {
	limit *Limit
	// retiredAt is when the limit retired, and leaseExpiry is when its last lease that is not timed
	// ends.
	retiredAt, leaseExpiry budget.Instant
	// lastSerial is the latest serial number at that time. Limits with larger ones are successors.
	lastSerial uint64
	// keepUntil is when the limit itself would have stopped counting its charges. It is kept for at
	// least that long, so that an edit can be reverted.
	keepUntil budget.Instant
	// generation is the same for limits that retired together. It is 0 before version 7.
	generation uint64
	// fullyCovered is true if successors count another limit of the generation instead. Otherwise
	// coveredFrom is the instant from which they do, or 0. For the exception, see continuesFirstHit.
	fullyCovered bool
	coveredFrom  budget.Instant
	// outlivedBy has the serial numbers of the windows that stayed active, and have retired since.
	outlivedBy []uint64
	// total is the sum of the charges of all keys, and totalDeficit that of their buckets' deficits.
	// They are computed once a successor has another key template.
	total        *budget.Account
	totalDeficit budget.Out
	// residual bounds the usage of each key whose account a sweep has dropped. No sweep starts before
	// nextSweep. See v9_reclaim.go.
	residual  budget.Out
	nextSweep budget.Instant
	// nextGC is the next instant at which the limit may be deleted. It orders Ledger.retired.
	nextGC    budget.Instant
	heapIndex int
}

// lastLeaseExpiry returns when the last lease of the retired limit ends.
func (r *retirement) lastLeaseExpiry() budget.Instant {
	return max(r.leaseExpiry, r.limit.timedUntil)
}

// RemovalRecords returns how many retired limits and tombstones removing some limits may add. A
// closed limit may leave both, which is counted only with Rules.StagedRestore.
func (ld *Ledger) RemovalRecords(limits []*Limit) int {
	n := len(limits)
	for _, l := range limits {
		_, exists := ld.tombstones[limitName{l.budget, l.spec.Metric}]
		if ld.rules.StagedRestore && l.closedUntil > ld.now && !exists {
			n++
		}
	}
	return n
}

// removeLimits deactivates limits of one budget.
func (ld *Ledger) removeLimits(removed []*Limit) {
	if !ld.usesAccounts {
		ld.removeLimitsV9(removed)
		return
	}
	for _, l := range removed {
		l.retire(false)
	}
}

// retire deactivates the limit, and keeps it for its leases. Sliding, first-hit and concurrency
// limits keep the accounts of past windows. Other kinds do so only with keepPast.
func (l *Limit) retire(keepPast bool) {
	l.retireParts()
	l.detachOverrides()
	l.forgiveDebts()
	l.rollHeap().Remove(l.heapIndex)
	l.emitRemoved()
	l.retirement = &retirement{limit: l, retiredAt: l.now(), leaseExpiry: l.untimedExpiry(l.now()),
		lastSerial: *l.ledger.lastLimit, keepUntil: max(l.chargesExpireAt(), l.parts.ObsoleteAt())}
	l.retirement.nextGC = l.retirement.leaseExpiry
	l.addTombstone()
	l.recordDrain()
	l.ledger.expiryEpoch++ // past windows accept no more returns
	wasActive := l.activeTables()
	l.beginDrop()
	if !keepPast && !l.spec.Concurrent() && l.spec.TrailingWindows() == 0 && !l.spec.FirstHit {
		l.past = nil // no successor counts them
	}
	l.endDrop()
	l.releaseAccounts(l.deactivatedTables(wasActive))
	l.recount()
	l.closedUntil, l.sharesUsage = 0, false
	l.sharing, l.predecessors = nil, nil
	if !l.ledger.rules.ResizedBuckets || l.rates.Fill > 0 { // see burstOfAccount
		l.rateHistory = nil
	}
	l.ledger.indexRetired(l)
	l.ledger.restartSweeps(limitName{l.budget, l.spec.Metric})
}

// indexRetired adds a retired limit to the indexes. A snapshot does not record the order in which
// limits retired, so only the order of their serial numbers is the same on every replica.
func (ld *Ledger) indexRetired(l *Limit) {
	name := limitName{l.budget, l.spec.Metric}
	i, _ := slices.BinarySearchFunc(ld.retiredByName[name], l, compareSerials)
	ld.retiredByName[name] = slices.Insert(ld.retiredByName[name], i, l)
	ld.retired.Push(l.retirement)
}

func compareSerials(a, b *Limit) int { return cmp.Compare(a.serial, b.serial) }

// GCDue reports whether a call of Expire at t may delete a retired limit.
func (ld *Ledger) GCDue(t budget.Instant) bool {
	return len(ld.retired) > 0 && ld.retired[0].nextGC <= t
}

// gcRetired deletes the retired limits whose charges no longer count, and returns them.
func (ld *Ledger) gcRetired() (deleted map[uint64]*Limit) {
	for ld.GCDue(ld.now) {
		r := ld.retired[0]
		if r.leaseExpiry <= ld.now {
			ld.expiryEpoch++ // its leases can no longer be returned
		}
		if r.nextGC = ld.retainUntil(r); r.nextGC > ld.now {
			ld.retired.Fix(0)
		} else {
			ld.deleteRetired(r)
			if deleted == nil {
				deleted = map[uint64]*Limit{}
			}
			deleted[r.limit.serial] = r.limit
		}
	}
	return deleted
}

// KeepForSettlement keeps the limits of a reservation's leases until a deadline, even if they
// retire, so that an overrun reaches their accounts. It does nothing before version 10.
func (ld *Ledger) KeepForSettlement(leases []Lease, deadline budget.Instant) {
	for _, ls := range leases {
		if l := ld.limits[ls.Limit]; l != nil && l.table != nil {
			l.reservedUntil = max(l.reservedUntil, deadline)
		}
	}
}

// retainUntil returns the time until which the current limits need a retired limit.
func (ld *Ledger) retainUntil(r *retirement) budget.Instant {
	until := max(r.lastLeaseExpiry(), r.keepUntil, r.limit.reservedUntil)
	if r.limit.ownsTable() && r.limit.table.Len() > 0 { // see endPass
		until = max(until, ld.now.Add(maxPause))
	}
	for _, l := range ld.byBudget[r.limit.budget] {
		until = max(until, l.countsRetiredUntilV9(r))
		// Parts slow the refill of everything that a token bucket has inherited.
		if l.inheritsParts(r.limit) || l.spec.Refills() && l.spec.Metric == r.limit.spec.Metric {
			until = max(until, l.inheritedPartsExpireAt())
		}
	}
	return until
}

// deleteRetired deletes a retired limit.
func (ld *Ledger) deleteRetired(r *retirement) {
	l := r.limit
	ld.retired.Remove(r.heapIndex)
	delete(ld.limits, l.serial)
	l.parts = parts.Table{}
	l.indexParts()
	name := limitName{l.budget, l.spec.Metric}
	remaining := slices.DeleteFunc(slices.Clone(ld.retiredByName[name]),
		func(other *Limit) bool { return l == other })
	if ld.retiredByName[name] = remaining; len(remaining) == 0 {
		delete(ld.retiredByName, name)
	}
	for _, other := range ld.byBudget[l.budget] {
		if !other.parts.IsZero() || other.table != nil && other.load != nil {
			other.advanceBucket("") // it may not have refilled the inherited charges yet
		}
		other.updateLoad()
		other.forgetRetiredV9(r)
	}
	if l.ownsTable() {
		l.table.owner = nil
	}
	l.releaseMemory()
	if ld.sweep.Limit == l.serial {
		ld.sweep = Sweep{}
	}
}

// Before orders retired limits by their next GC time, and then by age.
func (r *retirement) Before(q *retirement) bool {
	return cmp.Or(cmp.Compare(r.nextGC, q.nextGC), cmp.Compare(r.limit.serial, q.limit.serial)) < 0
}

// SetHeapIndex implements cow.HeapItem.
func (r *retirement) SetHeapIndex(i int) { r.heapIndex = i }
