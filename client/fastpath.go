package client

import (
	"cmp"
	"runtime"
	"time"
	"unsafe"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/lease"
)

const (
	// renewWithin is the longest gap between two decisions under the lock for which a fast path is
	// worth its allocation.
	renewWithin = 100 * time.Microsecond
	// shardsPerProcessor bounds the shards of a local token pool: with this many, concurrent
	// callers seldom spend from the same shard.
	shardsPerProcessor = 4
)

// fastPath decides without the limiter's lock, for at most busyTickInterval: from a pool of the
// holder's credits, or from its cached denial. A nil fastPath decides nothing.
type fastPath struct {
	pool   *lease.TokenPool
	layout *layout
	// scalar caches layout.Scalar.
	scalar bool
	// by is the limit that the pool reports on, and resetAt the Mono of its reset. If that is unknown,
	// resetAt has passed.
	by      *Decider
	resetAt int64

	// verdict is Allowed, or Denied if the pool has denials in place of credits. If knowsUntil is set,
	// the denial ends at the monotonic time until.
	verdict    Verdict
	knowsUntil bool
	until      int64
}

// decideFast decides on a request from the lock-free pool, if it can. It does not deny a caller
// that waits for credits. l may be nil.
func (l *leaseCache) decideFast(r Request) (d Decision, decided bool) {
	if l == nil {
		return Decision{}, false
	}
	f := l.fast.Load()
	if f == nil || !r.Hold.isNothing() || f.verdict == Denied && r.Wait.waitsForCredits() {
		return Decision{}, false
	}
	var now lease.Reading
	var remaining budget.Credits
	if r.Cost == nil {
		if !f.scalar {
			return Decision{}, false
		}
		now = l.clock.now() // R10: after the grant was loaded
		remaining, decided = f.pool.Take(now, callerHint(), budget.Credits(r.N))
	} else {
		var credits [lease.MaxPoolLimits]budget.Credits
		cost := lease.Cost(credits[:len(f.layout.Limits())])
		if f.layout.Resolve(cost, r.Cost) != nil {
			return Decision{}, false
		}
		now = l.clock.now() // R10
		remaining, decided = f.pool.TakeCost(now, callerHint(), cost)
	}
	if !decided {
		return Decision{}, false
	}
	d.Verdict, d.Decider = f.verdict, f.by
	if f.setDurations(&d, now); f.verdict == Allowed {
		d.balance.remaining = remaining
	}
	return d, true
}

// setDurations sets the reset time and the retry time of a decision that is made now.
func (f *fastPath) setDurations(d *Decision, now lease.Reading) {
	d.balance.reset = time.Duration(f.resetAt - now.Mono)
	if f.knowsUntil {
		d.RetryAfter = time.Duration(f.until - now.Mono)
	}
}

// renewFastLocked installs a new fast path if the holder has credits or a denial to share.
func (l *leaseCache) renewFastLocked(now lease.Reading) {
	from, to := blocks.Level(l.layout.Limits(), l.layout.Levels())
	if from < to && to-from < len(l.layout.Limits()) {
		return // a pool would admit the costs that draw only on other levels
	}
	pool := l.holder.CheckOut(now, busyTickInterval, l.client.maxShards)
	if pool == nil {
		return
	}
	quota := pool.Quota()
	f := &fastPath{pool: pool, layout: l.layout, scalar: l.layout.Scalar(), verdict: Allowed,
		by: l.sharedDecider(quota.Limit), resetAt: cmp.Or(quota.ResetAt, now.Mono)}
	if f.by.limit.Refills() {
		by := *f.by
		by.pooled, f.by = true, &by
	}
	if pool.Refuses() {
		if l.denial.by == nil || l.denial.remaining(now) <= 0 {
			return
		}
		f.by, f.until = l.denial.by, l.denial.until
		f.verdict, f.knowsUntil = Denied, !l.denial.Guess
		if f.knowsUntil {
			f.resetAt = max(f.resetAt, f.until)
		}
	}
	l.fast.Store(f)
	// If no caller follows this burst, only a tick can detect that credits are low.
	l.client.scheduler.schedule(decisionTickDelay, l)
}

// maxShards returns how many shards a pool may have in this process.
func maxShards() int { return min(lease.MaxPoolShards, shardsPerProcessor*runtime.GOMAXPROCS(0)) }

// callerHint returns an address on the goroutine's stack, which selects a shard. A collision
// between concurrent callers only causes contention.
func callerHint() uint64 {
	var here byte
	return uint64(uintptr(unsafe.Pointer(&here)))
}
