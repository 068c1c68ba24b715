package fsm

import (
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// creditedAccount is an account with an offset, as it was before a lease's charge changed.
type creditedAccount struct {
	limit   *limit
	charges budget.Charges
	tokens  budget.Credits
}

// creditedAccounts returns key's accounts that have an offset and count the charges of l: its own,
// or those of its successors if it has retired. Call it before a lease's charge is returned or
// shortened, and followCharges afterwards.
func (s *State) creditedAccounts(l *limit, key string) (all []creditedAccount) {
	if len(s.offsets.byAccount) == 0 {
		return nil
	}
	for _, id := range s.appendFreed(nil, l, key) {
		m := s.limits[id.Limit]
		if o := m.offsetOf(key); o != nil && o.Cancelled.After(s.t) > 0 {
			all = append(all, creditedAccount{m, m.countingAt(key, s.t), m.present(key, s.t).Tokens})
		}
	}
	return all
}

// followCharges corrects the offsets of accounts after the charge of one lease has changed.
func (s *State) followCharges(accounts []creditedAccount, key string, id lease.ID) {
	for _, was := range accounts {
		l := was.limit
		now := l.countingAt(key, s.t)
		o := s.editOffset(l, key)
		withdrawn := budget.Credits(0)
		if id <= o.Lease {
			withdrawn = s.correctOffset(l, o, id, was.charges, now)
			s.storeOffset(l, o)
		}
		a := s.advanceBucket(l, key)
		if a == nil {
			continue
		}
		// The account has capped its refund at a burst that does not include the offset.
		refund := a.Tokens - was.tokens
		if len(l.replaced) == 0 {
			refund = was.charges.Sum - now.Sum
		}
		a.Tokens = max(was.tokens, min(was.tokens+refund-withdrawn, l.bucketRoom(a, key, s.t)))
	}
}

// correctOffset applies the difference between two sets of charges to an offset, and returns how
// much of the offset it has withdrawn. Charges that the offset did not cancel are changed first, so
// that a partial credit keeps its value.
func (s *State) correctOffset(
	l *limit, o *offset, id lease.ID, before, after budget.Charges,
) (withdrawn budget.Credits) {
	movedTo := budget.Instant(0) // stays 0 if the charge was returned, or no longer counts
	for _, c := range after.List {
		if c.N > before.At(c.Until) {
			movedTo = c.Until
		}
	}
	for _, c := range before.List {
		less := max(0, c.N-after.At(c.Until))
		counted := min(less, o.Counted.At(c.Until))
		cancelled := min(less-counted, o.Cancelled.At(c.Until))
		to := movedTo
		if to >= c.Until {
			to = 0
		}
		moveCharge(&o.Counted, c.Until, to, counted)
		moveCharge(&o.Cancelled, c.Until, to, cancelled)
		if cancelled > 0 {
			s.emitCreditCorrected(l, o.Key, id, budget.Out{Until: c.Until, N: cancelled}, to)
		}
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
func (s *State) mayBeCancelled(l *limit, key string, id lease.ID) bool {
	for _, a := range s.creditedAccounts(l, key) {
		if id <= a.limit.offsetOf(key).Lease {
			return true
		}
	}
	return false
}
