package ledger

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/lease"
)

// Check verifies the ledger's part of the named invariant in fsm.Invariants, and assumes that the
// earlier invariants in that list hold. Leases yields the leases of all holders, and lastSession is
// the latest session id. Check changes nothing. It panics if the ledger has no part in the
// invariant.
func (ld *Ledger) Check(
	invariant string, leases iter.Seq2[Holder, Lease], lastSession lease.SessionID,
) error {
	switch invariant {
	case "TypeOK": // indexes, counts and bounds
		return errors.Join(ld.checkIndexes(), ld.checkTables())
	case "OneWindow": // active limits are in the current window
		return ld.checkWindows()
	case "Credits": // credit offsets are well formed
		return ld.checkOffsets()
	case "TimedCharges": // the charges of timed leases are well formed
		return ld.checkTimedCharges()
	case "NoOverGrant": // no account exceeds its limit
		return ld.checkNoOverGrant()
	case "Books": // charges match the outstanding leases
		return ld.checkCharges(leases)
	case "TimedBooks": // the same, for timed leases
		return ld.checkTimedLeases(leases)
	case "Audited": // the grant and return counters match the accounts
		return ld.checkCounters()
	case "TenantsWhole": // tenant shares fit in their account
		return ld.checkTenants()
	case "StartsEmpty": // closed limits have granted nothing
		return ld.checkClosedLimits()
	case "GravesInFuture": // no tombstone has expired
		return ld.checkTombstones()
	case "Retired": // retired limits are consistent
		return ld.checkRetired()
	case "TakenOver": // limits stay closed long enough after a restore
		return ld.checkClosedAfterRestore()
	case "CalendarOK": // aligned limits follow the calendar
		return ld.checkAlignment()
	case "Owing": // debts are in range and counted
		return ld.checkDebts(lastSession)
	case "DebtsExpire": // every debt has a timer
		return ld.checkDebtTimers()
	case "Parts": // parts are well formed and counted
		return ld.checkParts()
	case "Makers": // the account counts per client are right
		return ld.checkCreators()
	case "Memory": // the counts of bytes are right, after Recount
		return errors.Join(ld.checkMemory(), ld.checkSweep())
	}
	panic("ledger: unknown invariant " + invariant)
}

// checkIndexes verifies that the limits and accounts are indexed, counted and within their bounds.
func (ld *Ledger) checkIndexes() error {
	limits, accounts := 0, 0
	for name, active := range ld.byBudget {
		for i, l := range active {
			if h := *l.rollHeap(); l.budget != name || ld.limits[l.serial] != l ||
				l.heapIndex >= len(h) || h[l.heapIndex] != l {
				return fmt.Errorf("limit %d of budget %q is indexed wrongly: %+v", i, name, *l)
			}
			maxWindows := max(maxPastWindows, l.keyPastWindows())
			if len(l.past) > maxWindows+budget.MaxTimedWindows ||
				l.retainedWindows() > maxWindows || len(l.rateHistory) > maxRateHistory {
				return fmt.Errorf("limit %d has %d past windows and rate history %v",
					l.serial, len(l.past), l.rateHistory)
			}
			for _, tbl := range l.tables() {
				for key := range tbl.all() {
					if err := budget.ValidateKey(l.keyspec.keyed, key); err != nil {
						return fmt.Errorf("an account of budget %q: %w", name, err)
					}
				}
			}
			limits++
			accounts += l.activeAccounts()
		}
	}
	for _, r := range ld.retired {
		accounts += r.limit.activeAccounts()
	}
	if n, rolls := ld.Counts(), len(ld.unaligned)+len(ld.aligned); limits != n.Limits ||
		limits != rolls || accounts != n.Accounts {
		return fmt.Errorf("%d limits and %d accounts are counted as %+v, %d rolls",
			limits, accounts, n, rolls)
	}
	return nil
}

// checkWindows verifies that every active limit is in the window that contains the current time.
func (ld *Ledger) checkWindows() error {
	for _, l := range ld.limits {
		if l.retirement == nil && l.window != l.windowAt(ld.now) {
			return fmt.Errorf("limit %d is in window %d at T %d", l.serial, l.window, ld.now)
		}
	}
	return nil
}

// checkAlignment verifies the calendar, and that each aligned limit is in its current window.
func (ld *Ledger) checkAlignment() error {
	if err := ld.checkExtendedLeases(); err != nil {
		return err
	}
	if err := ld.calendar.Check(ld.now, len(ld.aligned)); err != nil {
		return err
	}
	for _, l := range ld.aligned {
		if now := ld.calendar.TimeAt(ld.now); now < l.calendarStart() || now >= l.calendarEnd {
			return fmt.Errorf("limit %d is in %s..%s at %s",
				l.serial, l.calendarStart().UTC(), l.calendarEnd.UTC(), now.UTC())
		}
	}
	return nil
}

// CheckBudget verifies that the limits, plans and overrides for all keys of a budget agree with its
// definition b, its key table, and the limits that Put or ReadLimits returned for it.
func (ld *Ledger) CheckBudget(b budget.Budget, settings *keys.Table, limits []*Limit) error {
	if !slices.Equal(limits, ld.byBudget[b.Name]) {
		return fmt.Errorf("budget %q does not have its active limits", b.Name)
	}
	for _, l := range limits {
		if err := l.checkOverrides(b, settings); err != nil {
			return fmt.Errorf("limit %d: %w", l.serial, err)
		}
	}
	return nil
}

// checkOverrides verifies the limit's plans and its override for all keys.
func (l *Limit) checkOverrides(b budget.Budget, settings *keys.Table) error {
	first := slices.IndexFunc(l.ledger.byBudget[b.Name],
		func(other *Limit) bool { return other.lineage == l.lineage })
	if l.settings != settings || !l.keyspec.matches(b) || l.lineage < 1 || l.lineage > l.serial ||
		l.ledger.byBudget[b.Name][first] != l || l.asOf != 0 ||
		l.rates.Fill < 0 || l.rates.Fill > budget.MaxPer {
		return fmt.Errorf("lineage %d, rates %+v, or the wrong key table", l.lineage, l.rates)
	}
	maxRates := maxRateHistory
	if !l.ledger.rules.BucketRepairs {
		maxRates *= 2
	}
	for name, plan := range l.plans {
		_, defined := b.Plan(name)
		dormant := l.ledger.rules.DormantSettings && !plan.hasAmount
		if !defined && !dormant || len(plan.rateHistory) > maxRates ||
			l.spec.Refills() && plan.amount.Amount > 0 && l.spec.With(plan.amount).Memory() > l.rates.Fill {
			return fmt.Errorf("plan %q is %+v, and buckets fill in %s", name, plan, l.rates.Fill)
		}
	}
	if o := l.defaultOverride; o != nil && (o.Lineage() != l.lineage ||
		l.spec != l.definition.With(budget.LimitAmount{Amount: o.Amount(), Burst: o.Burst()})) {
		return fmt.Errorf("is %+v, and overridden by %+v", l.spec, *o)
	}
	return nil
}

// checkClosedLimits verifies that a closed limit has granted nothing, and that it opens within a
// bounded time.
func (ld *Ledger) checkClosedLimits() error {
	staged := ld.origin() != nil && ld.origin().Staged
	for _, l := range ld.limits {
		if l.closedUntil == 0 {
			continue
		}
		if l.closedUntil < 0 || !l.Closed() || l.closedUntil.Sub(ld.now) > MaxMemory {
			return fmt.Errorf("limit %d is closed until %d at T %d", l.serial, l.closedUntil, ld.now)
		}
		for key, a := range l.accounts.all() {
			if a.Charged() != 0 && !staged { // a staged restore imports usage
				return fmt.Errorf("limit %d key %q is charged while closed: %+v", l.serial, key, *a)
			}
		}
	}
	return nil
}

// checkClosedAfterRestore verifies that no grant can overlap a lease of the cluster that this one
// was restored from.
func (ld *Ledger) checkClosedAfterRestore() error {
	o := ld.origin()
	for _, l := range ld.limits {
		if l.phase != 0 && (o == nil || !hasPhase(l.spec)) {
			return fmt.Errorf("limit %d has a phase, and is no restored fixed window", l.serial)
		}
		// A leap may have moved the start of an open aligned limit's window since it opened.
		if o == nil || o.IsResumed(l.budget) || l.retirement != nil ||
			l.spec.Align != "" && l.closedUntil == 0 {
			continue
		}
		until := o.chargesExpireAt(l.budget, l.spec)
		if l.closedUntil == 0 { // it grants, and may have been changed since it opened
			until = min(l.windowStart(), until)
			if len(l.rateHistory) == 0 && l.edited <= l.created {
				longest := max(l.spec.Span(), longestRemoved(o.Removed, l.budget, l.spec.Metric))
				until = o.At.Add(longest + l.spec.Memory())
			}
		}
		if max(l.windowStart(), l.closedUntil) < until {
			return fmt.Errorf("limit %d in window %d is closed until %d, must be until %d",
				l.serial, l.window, l.closedUntil, until)
		}
	}
	return nil
}

// checkTombstones verifies that no tombstone has expired, and that each one will be purged.
func (ld *Ledger) checkTombstones() error {
	earliest := never
	for name, until := range ld.tombstones {
		if until <= ld.now || until.Sub(ld.now) > MaxMemory {
			return fmt.Errorf("tombstone %+v expires at %d, T is %d", name, until, ld.now)
		}
		earliest = min(earliest, until)
	}
	if ld.purgeAt > earliest {
		return fmt.Errorf("a tombstone expires at %d, before the next purge at %d", earliest, ld.purgeAt)
	}
	return nil
}

// checkRetired verifies that retired limits are indexed, consistent, and kept while they count.
func (ld *Ledger) checkRetired() error {
	if len(ld.retired) > 0 && !ld.rules.RetiredLimits {
		return fmt.Errorf("%d limits retired before version 3", len(ld.retired))
	}
	for name, limits := range ld.retiredByName {
		if !slices.IsSortedFunc(limits, compareSerials) {
			return fmt.Errorf("the retired limits of %v are not ordered by serial number", name)
		}
	}
	for i, r := range ld.retired {
		l := r.limit
		if ld.limits[l.serial] != l || r.heapIndex != i || l.retirement != r ||
			!slices.Contains(ld.retiredByName[limitName{l.budget, l.spec.Metric}], l) {
			return fmt.Errorf("retired limit %d is indexed wrongly: %+v", l.serial, *r)
		}
		if r.retiredAt < 0 || r.retiredAt > ld.now || r.leaseExpiry <= r.retiredAt ||
			r.nextGC <= ld.now || r.lastSerial < l.serial || r.lastSerial > *ld.lastLimit ||
			r.leaseExpiry.Sub(r.retiredAt) > budget.MaxLease || r.keepUntil.Sub(r.retiredAt) > MaxMemory {
			return fmt.Errorf("limit %d retired at %d, until %d, with a GC at %d, T is %d",
				l.serial, r.retiredAt, r.leaseExpiry, r.nextGC, ld.now)
		}
		if r.generation > r.lastSerial || r.generation > 0 && !ld.rules.Generations ||
			r.coveredFrom < 0 || r.coveredFrom >= r.lastLeaseExpiry() {
			return fmt.Errorf("limit %d retired until %d in generation %d, and is covered from %d",
				l.serial, r.leaseExpiry, r.generation, r.coveredFrom)
		}
		for key, a := range l.accounts.all() {
			settled := budget.Credits(0)
			for _, out := range a.Out {
				settled += out.N
			}
			if settled > a.Used {
				return fmt.Errorf("limit %d key %q: %d are settled of %d", l.serial, key, settled, a.Used)
			}
		}
		if total := r.total; total != nil && fmt.Sprint(*total) != fmt.Sprint(*r.sumAccounts()) {
			return fmt.Errorf("limit %d is charged %+v in all, and its keys %+v",
				l.serial, *total, *r.sumAccounts())
		}
	}
	return nil
}

// checkOffsets verifies that the offsets are indexed and well formed.
func (ld *Ledger) checkOffsets() error {
	t := &ld.offsets
	if n := len(t.byAccount); n != t.list.Len() || n != len(t.byExpiry) {
		return fmt.Errorf("%d offsets are indexed wrongly", n)
	}
	for id, e := range t.byAccount {
		if *t.list.Get(e.listIndex) != e.offset || t.byExpiry[e.heapIndex] != e {
			return fmt.Errorf("the offset of %+v is indexed wrongly", id)
		}
		if err := ld.checkOffset(e.offset); err != nil {
			return fmt.Errorf("offset %+v: %w", *e.offset, err)
		}
	}
	return nil
}

func (ld *Ledger) checkOffset(o *offset) error {
	for _, charges := range []budget.Charges{o.Cancelled, o.Uncancelled, o.Shared} {
		sum, last := budget.Credits(0), budget.Instant(0)
		for _, c := range charges.List {
			if c.Until <= last || c.N < 1 {
				return errors.New("its charges are not positive and in order")
			}
			sum, last = sum+c.N, c.Until
		}
		if sum != charges.Sum || charges.Packed != "" {
			return errors.New("its charges do not add up")
		}
	}
	l := ld.limits[o.Limit]
	switch {
	case o.Extra < 0 || o.Extra > budget.MaxAmount || o.Extra+o.Cancelled.Sum < 1,
		o.LastLease > *ld.lastLease || o.Limit > *ld.lastLimit:
		return errors.New("a number is out of range")
	case l == nil:
		return nil
	case l.spec.Concurrent() || l.offsets != &ld.offsets:
		return errors.New("its limit takes no credit")
	case l.keepsExpiredOffsets() && o.Extra == 0 && o.Cancelled.Last() <= min(ld.now, o.Expires):
		return nil
	case !l.spec.Independent() && (o.Extra > 0 || o.Expires != o.Cancelled.Last()):
		return errors.New("it outlasts the charges that it cancels")
	}
	return nil
}
