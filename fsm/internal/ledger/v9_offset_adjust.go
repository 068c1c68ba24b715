package ledger

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// creditedAccount is an account with an offset, as it was before a lease's charge changed.
type creditedAccount struct {
	limit   *Limit
	key     string
	charges budget.Charges
	tokens  budget.Credits
}

// creditedAccounts returns the accounts that have an offset and count key's charges in l: its own,
// or those of its successors if it has retired. Call it before a lease's charge is returned or
// shortened, and adjustOffsets afterwards. It omits successors with a new key template, in which
// every key counts the charge: see v9_offset_shared.go.
func (l *Limit) creditedAccounts(key string) (all []creditedAccount) {
	if len(l.ledger.offsets.byAccount) == 0 {
		return nil
	}
	add := func(other *Limit, key string) {
		if o, now := other.offsetOf(key), l.now(); o != nil && o.Cancelled.After(now) > 0 {
			all = append(all, creditedAccount{other, key, other.activeCharges(key, now),
				other.accountAt(key, now).Tokens})
		}
	}
	for other := range l.dependents {
		add(other, key)
	}
	if l.retirement != nil && l.ledger.rules.UnkeyedCredits {
		for _, other := range l.ledger.byBudget[l.budget] {
			if other.isUnkeyedSuccessorOf(l) {
				add(other, "")
			}
		}
	}
	return all
}

// isUnkeyedSuccessorOf reports whether the limit's only account counts the charges of all keys of a
// retired limit.
func (l *Limit) isUnkeyedSuccessorOf(old *Limit) bool {
	return !l.keyspec.keyed && slices.ContainsFunc(l.predecessors, func(p predecessor) bool {
		return p.retirement == old.retirement && p.templateChanged
	})
}

// adjustOffsets corrects the offsets of accounts after the charge of one lease has changed.
func (ld *Ledger) adjustOffsets(accounts []creditedAccount, id lease.ID) {
	for _, prev := range accounts {
		l, key := prev.limit, prev.key
		charges := l.activeCharges(key, ld.now)
		o := l.cloneOffset(key)
		withdrawn := budget.Credits(0)
		if id <= o.LastLease {
			withdrawn = l.correctOffset(o, prev.charges, charges)
			l.storeOffset(o)
		}
		a := l.advanceBucket(key)
		if a == nil {
			continue
		}
		// The account has capped its refund at a burst that does not include the offset.
		refund := a.Tokens - prev.tokens
		if len(l.predecessors) == 0 {
			refund = prev.charges.Sum - charges.Sum
		}
		a.Tokens = max(prev.tokens, min(prev.tokens+refund-withdrawn, l.bucketCapacity(a, key, ld.now)))
	}
}

// adjustOffsetsAfterSettlement corrects the offsets of a retired limit's successors, after a holder
// has settled its leases. Accounts are from creditedAccounts. The holder no longer knows the ids of
// the leases, so they are assumed to be older than the offsets.
func (ld *Ledger) adjustOffsetsAfterSettlement(accounts []creditedAccount) {
	if !ld.rules.CarriedCredits {
		return
	}
	for i, a := range accounts {
		if !a.limit.spec.Independent() { // a fixed window counts the charges wherever in it they end
			ld.adjustOffsets(accounts[i:i+1], a.limit.offsetOf(a.key).LastLease)
		}
	}
}

// correctOffset applies the difference between two sets of charges to an offset, and returns how
// much of the offset it has withdrawn. Charges that the offset did not cancel are changed first, so
// that a partial credit keeps its value.
func (l *Limit) correctOffset(
	o *offset, before, after budget.Charges,
) (withdrawn budget.Credits) {
	movedTo := budget.Instant(0) // stays 0 if the charge was returned, or no longer counts
	for _, c := range after.List {
		if c.N > before.At(c.Until) {
			movedTo = c.Until
		}
	}
	for _, c := range before.List {
		removed := max(0, c.N-after.At(c.Until))
		uncancelled := min(removed, o.Uncancelled.At(c.Until))
		cancelled := min(removed-uncancelled, o.Cancelled.At(c.Until))
		to := movedTo
		if to >= c.Until {
			to = 0
		}
		moveCharge(&o.Uncancelled, c.Until, to, uncancelled)
		moveCharge(&o.Cancelled, c.Until, to, cancelled)
		if to == 0 {
			withdrawn += cancelled
		}
	}
	return withdrawn
}

// moveCharge moves n credits to another instant, or removes them if that is 0.
func moveCharge(c *budget.Charges, from, to budget.Instant, n budget.Credits) {
	if c.Remove(from, n) && to > 0 {
		c.Add(to, n)
	}
}

// mayBeCancelled reports whether a credit may have cancelled the charge of a lease, so that
// returning the lease frees nothing.
func (l *Limit) mayBeCancelled(key string, id lease.ID) bool {
	for _, a := range l.creditedAccounts(key) {
		if id <= a.limit.offsetOf(a.key).LastLease {
			return true
		}
	}
	return false
}
