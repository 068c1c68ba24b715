package ledger

import (
	"cmp"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// A limit that replaces another one counts all of its charges, including cancelled ones. So with
// Rules.CarriedCredits an edit credits the successor again, as budget.CarryOver pairs the limits.

// maxCarriedCredits bounds the credited accounts of a limit that an edit visits, because the edit
// blocks all grants. A limit with more loses its credits: see LimitStatus.KeepsCredits.
const maxCarriedCredits = 100_000

// carriedCredit is the offset of an account just before its limit is replaced.
type carriedCredit struct {
	*offset
	to int // the index of the successor
	// cancelled is the usage that the offset cancels, and used the other usage, before extra credits.
	// extraUsed is the part of used that exceeds the limit's amount.
	cancelled, used, extraUsed budget.Credits
	// isBucket is true for a token bucket, and bucketUsage is then the usage with its excess.
	isBucket    bool
	bucketUsage budget.Credits
}

// bucketUsage returns what a token bucket has spent or leased and not refilled, with its excess.
func bucketUsage(spec *budget.Limit, a *budget.Account) budget.Credits {
	used := spec.Capacity() - a.Tokens
	if a.Size != nil {
		used += a.Size.Excess
	}
	return max(0, used)
}

// keepsCredits reports whether an edit passes the limit's resets and credits on to a successor.
func (l *Limit) keepsCredits() bool {
	return l.ledger.rules.CarriedCredits && !l.Closed() &&
		l.ledger.offsets.perLimit[l.serial] <= maxCarriedCredits
}

// creditsToCarry returns the offsets of the limits that are replaced when old becomes b. Kept has
// the limits of b that exist already. Call it before the others retire, and carryCredits after.
func (ld *Ledger) creditsToCarry(old, b budget.Budget, kept []*Limit) (all []carriedCredit) {
	for from, to := range budget.CarryOver(old, b) {
		l := ld.byBudget[b.Name][from]
		if to < 0 || kept[to] != nil || slices.Contains(kept, l) ||
			ld.offsets.perLimit[l.serial] == 0 || !l.keepsCredits() {
			continue
		}
		for o := range ld.offsets.list.All() {
			if o.Limit != l.serial || l.offsetOf(o.Key) == nil {
				continue
			}
			o = l.offsetOf(o.Key)
			c := carriedCredit{offset: o, to: to, cancelled: o.Cancelled.After(ld.now)}
			a, spec := l.accountAt(o.Key, ld.now), l.ForKey(o.Key)
			c.used = max(0, spec.Used(a, l.ordinaryCharges(&a, o.Key, ld.now))+o.Extra)
			c.extraUsed = min(o.Extra, max(0, c.used-spec.Capacity()))
			c.isBucket, c.bucketUsage = spec.Refills(), bucketUsage(&spec, &a)
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(c, d carriedCredit) int {
		return cmp.Or(cmp.Compare(c.to, d.to), compareOffsets(c.offset, d.offset))
	})
	return all
}

// carryCredits moves offsets to a budget's new limits. Each replaces its old entry, so the table
// does not grow.
func (ld *Ledger) carryCredits(limits []*Limit, credits []carriedCredit) {
	for _, c := range credits {
		ld.offsets.remove(accountID{c.Limit, c.Key})
		l := limits[c.to]
		if l.Closed() || l.spec.Concurrent() || l.spec.Refills() && ld.accounts >= ld.maxAccounts() {
			continue
		}
		l.carryCredit(c)
	}
}

// carryCredit credits one account of a new limit. That limit may count only a part of the old
// charges. Which part is unknown, so the usage that was not cancelled is assumed to be in it.
func (l *Limit) carryCredit(c carriedCredit) {
	a, charges := l.accountAt(c.Key, l.now()), l.activeCharges(c.Key, l.now())
	inherited := max(charges.Sum, l.ForKey(c.Key).Used(a, l.ordinaryCharges(&a, c.Key, l.now())))
	if _, ok := l.inheritedBucket(c.Key); ok && c.isBucket {
		// The account has the credit already. It lacks only what the cancelled charges have drained
		// since its last use, including those that have ended.
		spec := l.ForKey(c.Key)
		drained := max(charges.Sum, bucketUsage(&spec, &a)) - c.bucketUsage
		c.cancelled = min(c.Cancelled.Sum, max(0, drained))
	}
	cancel := min(c.cancelled, max(0, inherited-c.used))
	// Extra credits that were spent stay spent, even if the new limit does not count that usage.
	extra := c.Extra - min(c.extraUsed, max(0, c.used-inherited))
	if !l.spec.Independent() {
		cancel, extra = cancel+extra, 0
	}
	if l.spec.Refills() {
		cancel -= l.refillBucket(c.Key, cancel)
	}
	// The oldest charges come first, so that the usage since a reset counts for its full time.
	if l.cancelChargesInOrder(c.Key, cancel, slices.All) > 0 && len(charges.List) == 1 &&
		c.LastLease > 0 {
		l.restrictOffset(c.Key, c.LastLease, c.Uncancelled.After(l.now()))
	}
	l.addExtra(c.Key, extra)
}

// restrictOffset restricts key's offset, which cancels charges that end at one instant, to the
// leases up to last. Uncancelled is the part of their charges that still counts.
func (l *Limit) restrictOffset(key string, last lease.ID, uncancelled budget.Credits) {
	o := l.cloneOffset(key)
	o.LastLease = last
	o.Uncancelled.Remove(o.Cancelled.Last(), max(0, o.Uncancelled.Sum-uncancelled))
	l.storeOffset(o)
}
