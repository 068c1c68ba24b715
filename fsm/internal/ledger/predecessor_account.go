package ledger

import (
	"math/bits"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// The charges of retired limits can only drain a successor's bucket. They cannot express the usage
// of a larger burst (budget.BucketSize), or which earlier charges a smaller bucket has counted. So
// if a bucket replaces one with the same period, a key continues from its retired account.

// mayInheritBucket reports whether inheritedBucket may find an account.
func (l *Limit) mayInheritBucket() bool {
	return len(l.predecessors) > 0 && l.spec.Refills() && l.matchesByName()
}

// inheritedBucket returns the tokens and size of key's latest retired account, if that is a bucket
// with the same period. It ignores an account that a restore has yet to drain.
func (l *Limit) inheritedBucket(key string) (budget.Account, bool) {
	if !l.mayInheritBucket() {
		return budget.Account{}, false
	}
	latest := uint64(0) // the last generation that key has used
	for _, p := range slices.Backward(l.predecessors) {
		a, _ := p.limit.findAccount(key)
		if p.generation == 0 || p.generation < latest || a == nil && len(p.charges(key)) == 0 {
			continue
		}
		latest = p.generation
		if a == nil || !p.limit.spec.Refills() || p.limit.spec.Per != l.spec.Per ||
			p.limit.missedDrain(a) || p.limit.rates.DeferDrain && l.missedDrain(a) {
			continue
		}
		size, uncapped := *p.limit.sizeOfAccount(a), uncappedTokens(a, 0)
		size.Excess -= uncapped
		return budget.Account{Tokens: a.Tokens - uncapped, Parts: a.Parts, At: a.At, Size: &size}, true
	}
	return budget.Account{}, false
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
