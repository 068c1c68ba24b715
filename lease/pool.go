package lease

import (
	"math"
	"runtime"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
)

const (
	// MaxPoolLimits is the largest number of limits that a budget with a local token pool may have.
	MaxPoolLimits = 8
	// MaxPoolShards bounds the shards of a pool.
	MaxPoolShards = 64
)

// TokenPool is the local token pool: credits of a holder's leases that many goroutines may spend
// for a moment without the holder's lock. Holder.CheckOut fills one, and the holder's next call
// that takes a Reading reclaims what is left. From then on the pool is empty for good, so that a
// caller that still has it does no harm.
//
// A pool has shards, each on its own cache lines, so that processors do not wait for each other. A
// caller spends from the shard that its hint chooses. If there is too little, it goes to the
// holder, which reclaims all shards, so that no credit is stranded.
//
// The methods are safe for concurrent use. They neither block nor allocate.
type TokenPool struct {
	// The pool may be spent from while the monotonic clock shows start or more, and both clocks show
	// less than end (R6).
	start int64
	end   Reading

	limits  int            // of the holder
	maxCost budget.Credits // the largest cost of the only limit; 0 if there are several
	refuses bool
	quota   Quota // at checkout

	shards []shard // a power of two
	shift  uint8   // 63 less the bits that number the shards
	salt   uint64  // makes a hint choose another shard than in the pools before
	// contended says that two callers have met at a shard.
	contended atomic.Bool
}

// Take takes n credits from a pool of one limit, and reports whether it did (TLA+ Admit). It never
// does if n is not positive. The caller must read the clocks after it got hold of the pool (R10).
// hint is any number. Callers whose hints differ in the upper 53 bits seldom meet at a shard.
//
// Take also returns what remains of the pool's Quota. That does not count what concurrent callers
// took from the pool's other shards.
func (p *TokenPool) Take(
	now Reading, hint uint64, n budget.Credits,
) (remaining budget.Credits, ok bool) {
	if !p.usable(now) || uint64(n-1) >= uint64(p.maxCost) {
		return 0, false
	}
	for s := p.shard(hint); ; p.noteContention() {
		b := s.first.Load()
		if !b.covers(n) {
			return 0, false
		}
		if s.first.CompareAndSwap(b, b.minus(n)) {
			return s.elsewhere + b.minus(n).credits(), true
		}
	}
}

// TakeCost takes all of cost or nothing, as Take does. Cost has an entry for each limit. None of
// them is negative. Of a cost of nothing it takes nothing, and may say either.
func (p *TokenPool) TakeCost(
	now Reading, hint uint64, cost Cost,
) (remaining budget.Credits, ok bool) {
	if len(cost) == 1 {
		return p.Take(now, hint, cost[0])
	}
	if len(cost) != p.limits || !p.usable(now) || cost[0] > maxPooled {
		return 0, false
	}
	s := p.shard(hint)
	b := s.first.Load()
	if !b.covers(cost[0]) {
		return 0, false
	}
	if b&locked != 0 || !s.first.CompareAndSwap(b, b|locked) {
		p.noteContention()
		return 0, false
	}
	if ok = s.spendOthers(cost[1:]); ok {
		b = b.minus(cost[0])
		if cost[0] == 0 {
			s.skipped++
		}
	}
	of := b
	if p.quota.Limit > 0 {
		of = s.others[p.quota.Limit-1]
	}
	s.first.Store(b) // which unlocks the shard
	return max(0, s.elsewhere+of.credits()), ok
}

// Quota returns the holder's quota when the pool was checked out, as Holder.Quota does for the
// average cost so far.
func (p *TokenPool) Quota() Quota { return p.quota }

// Refuses reports whether the pool has refusals in place of credits: the coordinator has said that
// nothing is left, and whoever has spent from the pool is refused.
func (p *TokenPool) Refuses() bool { return p.refuses }

func (p *TokenPool) usable(now Reading) bool {
	return now.Mono >= p.start && now.before(p.end)
}

func (p *TokenPool) shard(hint uint64) *shard {
	const golden = 0x9E3779B97F4A7C15 // Fibonacci hashing (Knuth 3, section 6.4)
	return &p.shards[(hint>>11+p.salt)*golden>>1>>(p.shift&63)]
}

func (p *TokenPool) noteContention() {
	if !p.contended.Load() { // so that most callers leave the cache line as it is
		p.contended.Store(true)
	}
}

// shard is a part of a pool. It fills two cache lines, since processors fetch them in pairs.
type shard struct {
	first atomicBalance // of the first limit; it counts all admissions
	// Only the caller that has set locked in first may write these: the balances of the other limits,
	// and the number of admissions that took nothing of the first one.
	others  [MaxPoolLimits - 1]balance
	skipped int64
	// elsewhere is the pool's quota less what this shard was filled with. It never changes.
	elsewhere budget.Credits
	_         [48]byte
}

// spendOthers takes the rest of a cost, beside its first limit, if all of it is there.
func (s *shard) spendOthers(cost Cost) bool {
	for i, n := range cost {
		if n > maxPooled || !s.others[i].covers(n) {
			return false
		}
	}
	for i, n := range cost {
		if n > 0 {
			s.others[i] = s.others[i].minus(n)
		}
	}
	return true
}

// fill puts the first credits into a new shard.
func (s *shard) fill(credits *amounts) {
	s.first.Store(balanceOf(credits[0]))
	for i := range s.others {
		s.others[i] = balanceOf(credits[i+1])
	}
}

// drain empties the shard for good, and returns the last balance of the first limit. From then on
// nobody writes the other balances. It waits for a caller that has locked the shard, who waits for
// nothing.
func (s *shard) drain() balance {
	for {
		b := s.first.Load()
		if b&locked == 0 && s.first.CompareAndSwap(b, drained) {
			return b
		}
		runtime.Gosched()
	}
}

// balance is what a shard has of one limit, in one word so that it changes atomically. From the top
// it has the credits that are left, the bit locked, and the number of admissions that took some.
type balance int64

const (
	countBits         = 22
	maxCount  balance = 1<<countBits - 1
	locked    balance = 1 << countBits
	oneCredit balance = 2 * locked
	// maxPooled is the largest number of credits in a balance.
	maxPooled budget.Credits = 1 << (61 - countBits)
	// drained covers no cost.
	drained balance = math.MinInt64
)

// balanceOf returns the balance with n credits, at most maxPooled, and no admissions.
func balanceOf(n budget.Credits) balance { return balance(n) * oneCredit }

// covers reports whether there are n credits, at most maxPooled, and one more admission can be
// counted.
func (b balance) covers(n budget.Credits) bool {
	return b >= balanceOf(n) && b&maxCount != maxCount
}

// minus returns the balance after an admission of n credits.
func (b balance) minus(n budget.Credits) balance { return b - balanceOf(n) + 1 }

func (b balance) credits() budget.Credits { return budget.Credits(b >> (countBits + 1)) }

func (b balance) count() int64 { return int64(b & maxCount) }

type atomicBalance struct{ v atomic.Int64 }

func (a *atomicBalance) Load() balance   { return balance(a.v.Load()) }
func (a *atomicBalance) Store(b balance) { a.v.Store(int64(b)) }
func (a *atomicBalance) CompareAndSwap(old, new balance) bool {
	return a.v.CompareAndSwap(int64(old), int64(new))
}
