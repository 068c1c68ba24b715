package ledger

import (
	"math/bits"
	"slices"

	"github.com/leased-io/leased/core/budget"
)

// The charges of a retired limit can only empty a successor's bucket. They cannot express the usage
// of a larger burst (budget.BucketSize). So after an edit of the key template, a key with such
// usage continues from its retired account.

// mayInheritExcess reports whether inheritedBucket may find an account.
func (l *Limit) mayInheritExcess() bool {
	return len(l.predecessors) > 0 && l.spec.Refills() && l.keyspec.keyed && l.matchesByName()
}

// inheritedBucket returns the tokens and size of key's latest retired account, if that is a bucket
// with the same period and may have an excess. Spec and history are the key's in l.
func (l *Limit) inheritedBucket(
	key string, spec *budget.Limit, history []budget.Pace,
) (budget.Account, bool) {
	if !l.mayInheritExcess() {
		return budget.Account{}, false
	}
	smallest := spec.Capacity()
	for _, p := range history {
		smallest = min(smallest, p.Burst)
	}
	latest := uint64(0) // the last generation in which key has an account
	for _, p := range slices.Backward(l.predecessors) {
		a, _ := p.limit.findAccount(key)
		if a == nil || p.generation == 0 || p.generation < latest {
			continue
		}
		latest = p.generation
		if !p.limit.spec.Same(l.spec) || p.limit.missedDrain(a) {
			continue
		}
		size, uncapped := *p.limit.sizeOfAccount(a), uncappedTokens(a, 0)
		size.Excess -= uncapped
		if size.Rate > 0 || size.Burst > min(smallest, p.limit.burstOfAccount(a)) {
			return budget.Account{Tokens: a.Tokens - uncapped, Parts: a.Parts, At: a.At, Size: &size}, true
		}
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
