package client

import (
	"context"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// Limiter is a rate limiter that enforces a budget and all of its ancestors for one account. Open
// it with Client.Limiter and close it with Close. It is safe for concurrent use.
//
// Most programs need only Decide, Wait and Reserve. The other methods are their variants:
//
//	              decides now     waits for credits   never waits for the network
//	a number      Decide          Wait                Allow, AllowN
//	a Cost        DecideCost      WaitCost            AllowCost
//	an estimate   DecideReserve   Reserve             -
//	a slot        DecideSlot      AcquireSlot         TrySlot
//
// A number counts the budget's default metric, and a slot is a permit of a concurrency limit. Admit
// takes the row and the column as arguments. A rejection has a Verdict, and Decision.Err returns it
// as an error.
//
// The zero Limiter is closed.
type Limiter struct {
	handle
	cache *leaseCache // setup.single, one load closer to Allow
}

// Allow is AllowN(1). It admits only from credits that the limiter has leased ahead. While half of
// a limit is left, all processes together keep about 1/64 of it for bursts, but less of a daily or
// longer quota. If 4,096 credits are left too, each of up to 32 processes has enough for 10
// calls. The verdict can be Pending for a larger burst, between two leases, on a scarce limit, in
// strict mode, or if the limiter also makes reservations. Use Decide there.
func (l *Limiter) Allow() (d Decision) {
	l.allow(&d, l.cache, 1)
	return d
}

// AllowN decides immediately on n credits of the budget's default metric, and one request if
// the budget also limits "requests". n must be in 0..budget.MaxAmount. If the budget has no default
// metric (see budget.Budget.DefaultCostName), the verdict is Invalid: use AllowCost.
// AllowN never waits for the network, and does not overtake waiting callers.
func (l *Limiter) AllowN(n int64) (d Decision) {
	l.allow(&d, l.cache, n)
	return d
}

// allow is AllowN with the account's cache, which may be nil. It writes its result to the zero
// Decision d. A Decision is too large to stay in registers. If allow returned one, its caller would
// store the fields one by one and then copy them in wider words, which stalls the processor. So
// Allow and AllowN must stay small enough to inline.
func (h *handle) allow(d *Decision, l *leaseCache, n int64) {
	var f *fastPath
	if l != nil {
		f = l.fast.Load()
	}
	if f == nil || !f.scalar {
		h.allowSlow(d, n)
		return
	}
	d.Verdict, d.Decider = f.verdict, f.by
	// R10: the grant was loaded. Only now the clock is read, and only then credits are spent.
	var now lease.Reading
	switch c := h.clock; { // as in clock.now, which the compiler does not inline here
	case c.monotonic:
		now.Mono = int64(time.Since(c.base))
	case c.custom != nil:
		now = c.custom()
	default:
		t := time.Now()
		now = lease.Reading{Mono: int64(t.Sub(c.base)), Wall: t.UnixNano()}
	}
	f.setDurations(d, now)
	remaining, ok := f.pool.Take(now, callerHint(), budget.Credits(n))
	if !ok {
		h.allowSlow(d, n)
	} else if f.verdict == Allowed {
		d.balance.remaining = remaining
	}
}

func (h *handle) allowSlow(d *Decision, n int64) {
	res, _ := h.admitOne(context.Background(), Request{N: n, Wait: NoWait})
	*d = res.Decision
}

// Close closes the limiter. Waiting callers get ErrClosed, an in-flight request completes, and all
// unused credits are returned to the budget. Close blocks until the cluster has accepted them, and
// the limiter's settlements and overruns, or ctx is done, for at most two seconds. If ctx is
// already done, Close still spends up to one second on that. An error that matches ErrUnavailable
// means that the credits may stay charged, and unusable, until their window ends. Later calls wait
// for the first Close and return its error.
func (l *Limiter) Close(ctx context.Context) error {
	if l.setup == nil {
		return nil
	}
	return l.cache.Close(ctx)
}
