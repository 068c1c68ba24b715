package ledger

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/leased-io/leased/budget"
)

// The charges of retired limits can only drain a successor's bucket. They cannot express the usage
// of a larger burst (budget.BucketSize), or which earlier charges a smaller bucket has counted. So
// if a bucket replaces one with the same period, a key continues from its retired account.

// mayInheritBucket reports whether inheritedBucket may find an account.
func (l *Limit) mayInheritBucket() bool {
	return len(l.predecessors) > 0 && l.spec.Refills() && l.matchesByName()
}

// inheritedBucket returns the tokens and size of key's account in a retired bucket with the same
// period, unless key has used a limit that retired later.
func (l *Limit) inheritedBucket(key string) (budget.Account, bool) {
	if !l.mayInheritBucket() {
		return budget.Account{}, false
	}
	var latest *retirement
	for _, p := range l.predecessors {
		if p.generation == 0 || latest != nil && !p.retiredAfter(latest) {
			continue
		}
		if a, _ := p.limit.findAccount(key); a != nil || len(p.charges(key)) > 0 {
			latest = p.retirement
		}
	}
	for _, p := range l.predecessors {
		if latest == nil || p.generation == 0 || latest.retiredAfter(p.retirement) ||
			!p.limit.spec.Refills() || p.limit.spec.Per != l.spec.Per {
			continue
		}
		// An account from a limit that retired while closed missed the drain when l opened.
		a, _ := p.limit.findAccount(key)
		if a == nil || p.limit.missedDrain(a) || p.limit.rates.DeferDrain && l.missedDrain(a) {
			continue
		}
		size, uncapped := *p.limit.sizeOfAccount(a), uncappedTokens(a, 0)
		size.Excess -= uncapped
		return budget.Account{Tokens: a.Tokens - uncapped, Parts: a.Parts, At: a.At, Size: &size}, true
	}
	return budget.Account{}, false
}

// retiredAfter reports whether r retired after q. The generation numbers do not tell that. Limits
// that retired at one instant are equal, unless a limit was created between them.
func (r *retirement) retiredAfter(q *retirement) bool {
	return cmp.Or(cmp.Compare(r.retiredAt, q.retiredAt), cmp.Compare(r.lastSerial, q.lastSerial)) > 0
}

// sizeOfAccount returns the size that a retired bucket had when its account a was last used. If the
// rate of a plan is no longer known, it is taken to be in proportion to the burst.
func (l *Limit) sizeOfAccount(a *budget.Account) *budget.BucketSize {
	if a.Size != nil {
		return a.Size
	}
	i := slices.IndexFunc(l.rateHistory, func(p budget.Pace) bool { return p.Until >= a.At })
	if i >= 0 && l.rateHistory[i].Largest > 0 {
		return &budget.BucketSize{Burst: l.rateHistory[i].Largest, Amount: l.rateHistory[i].Amount}
	}
	size := &budget.BucketSize{Burst: l.burstOfAccount(a), Amount: budget.MaxAmount}
	capacity := uint64(l.spec.Capacity())
	if hi, lo := bits.Mul64(uint64(l.spec.Amount), uint64(size.Burst)); hi < capacity {
		amount, _ := bits.Div64(hi, lo, capacity)
		size.Amount = budget.Credits(min(max(1, amount), uint64(budget.MaxAmount)))
	}
	return size
}

// alignedExpiryBound returns an instant by which all leases have ended that an aligned limit
// granted up to t, which may be long ago.
func (l *Limit) alignedExpiryBound(t budget.Instant) budget.Instant {
	return max(t.Add(budget.MaxAlignedLease), min(l.extendedUntil, t.Add(budget.MaxRegionalLease)))
}

// sumAccounts returns the sum of the charges of all keys.
func (r *retirement) sumAccounts() *budget.Account {
	total := &budget.Account{}
	var settled [2]budget.Out // before the limit retired, and since then
	for i, tbl := range r.limit.tables() {
		for _, a := range tbl.all() {
			total.Used += a.Used
			for _, out := range a.Timed.Unpacked() {
				total.Timed.Add(out.Until, out.N)
			}
			switch {
			case r.limit.spec.Concurrent(): // counts to the end of the last lease
			case i > 0:
				end := r.limit.endOf(r.limit.window - budget.Window(i))
				total.Settle(a.Used, end, end-1)
			default:
				for _, out := range a.Out {
					since := 0
					if out.Until > r.retiredAt {
						since = 1
					}
					settled[since].N += out.N
					settled[since].Until = max(settled[since].Until, out.Until)
				}
			}
		}
	}
	for _, out := range settled {
		if out.Until > 0 {
			total.Out = append(total.Out, out)
		}
	}
	return total
}
