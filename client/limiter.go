package client

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
	"github.com/leased-io/leased/transport/wire"
)

// Limiter is a rate limiter that enforces a budget and all of its ancestors, using locally held
// leases. Open it with Client.Limiter and close it with Close. It is safe for concurrent use.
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
	*setup
	account account // of the budget, and of those above it

	// fast has the credits that callers spend without the lock. Every call to the holder drains it
	// first, so code that holds the lock sees all spending.
	fast atomic.Pointer[fastPath]
	// declared is a copy of layout that can be read without the lock.
	declared atomic.Pointer[layout]
	// goesDirect says that the limiter is standalone and in strict mode.
	goesDirect atomic.Bool

	mu sync.Mutex // guards all that follows

	// The leases. All costs are in the order of layout, and are resolved again when it changes.
	holder  *lease.Holder
	layout  *layout
	scratch lease.Cost // the resolved cost of the latest decision
	session lease.SessionID
	lost    bool // the coordinator does not know the session any more: another must be opened

	// budgetUnknown is set until a limiter that started without the cluster has its first session.
	budgetUnknown bool

	refresh // the state of requests for credits
	closing // the state of the final return of credits

	queue queue // waiting callers, in FIFO order
	slots slots // in use

	reservations reservations // open ones

	// The coordinator's latest responses, which explain why credits are missing.
	denial   denial
	tooLarge int // the index of the limit in the latest TooLarge response
	failure  failure

	outside *outside // what was admitted without credits; nil: nothing was
	usage   usage

	noticesFor lease.SessionID // under which client.sessions has the limiter; guarded by its mu

	key    keyState // of a key of a KeyedLimiter
	strict strictState
}

// setup is the configuration of a limiter, of which only the atomic fields change. All keys of a
// KeyedLimiter share one.
type setup struct {
	client *Client
	budget string
	by     *Decider      // of decisions that no single limit made
	keys   *KeyedLimiter // the owner of a key's limiter; nil for a standalone one
	clock  *clock
	sink   trace.Sink // nil: nothing is recorded
	record *record
	direct *directState
	joint  *jointState
	// standalone is the account of a standalone limiter, and standaloneID its id.
	standalone   account
	standaloneID string
	log          *slog.Logger
	// policy follows the budget's definition.
	policy atomic.Pointer[OutagePolicy]
	// starting says that the limiter acts as in an outage until its first response: see startsOpen.
	starting atomic.Bool
	// outageSince is the Mono at which the latest outage that a decision saw began, or 0 if none did.
	// The trace uses it, because a response may arrive between that check and the admission.
	outageSince   atomic.Int64
	warnedPending atomic.Bool   // the log has advised Decide
	noWaitPending atomic.Uint64 // the NoWait decisions that were Pending

	failOpen            bool
	own                 []budget.Limit // the limits of FailOpenWithin
	unavailableAfter    time.Duration
	maxInterruption     time.Duration // unavailableAfter for callers that wait for credits
	reservationLifetime time.Duration
	noPrefetch          bool
	idleRenewals        uint16 // see lease.Config
	failFast            bool
}

// newLimiter returns a limiter that the scheduler does not know yet.
func newLimiter(with *setup, of account, s wire.Session) *Limiter {
	l := &Limiter{setup: with, account: of, session: s.ID, layout: &layout{}}
	l.faults = rpc.Backoff{Max: faultMax}
	s = of.lower(s)
	readyFor := budget.MaxPer
	if with.keys != nil { // there may be many rarely used keys
		readyFor = readyKey
	}
	l.holder = lease.NewHolder(lease.Config{
		Session:      s.ID,
		Revision:     s.Revision,
		Limits:       s.Limits,
		Lives:        s.Lives,
		Corrects:     true,
		Regional:     with.client.regional,
		Rules:        s.Rules,
		Levels:       s.Levels,
		DriftPPM:     max(s.DriftPPM, with.client.driftPPM),
		Sink:         with.sink,
		ReadyFor:     readyFor,
		IdleRenewals: with.idleRenewals,
		Detaches:     with.keys != nil,
		Unkeyed:      with.keys == nil && of.key == "" && of.labels == nil,
	})
	l.holder.SetRTT(with.client.batcher.RoundTrip())
	l.layOutLocked()
	return l
}

// Allow is AllowN(1). It admits only from credits that the limiter has leased ahead. While half of
// a limit is left, all processes together keep about 1/64 of it for bursts, but less of a daily or
// longer quota. If 4,096 credits are left too, each of up to 32 processes has enough for 10
// calls. The verdict can be Pending for a larger burst, between two leases, on a scarce limit, in
// strict mode, or if the limiter also makes reservations. Use Decide there.
func (l *Limiter) Allow() (d Decision) {
	l.allow(&d, 1)
	return d
}

// AllowN decides immediately on n credits of the budget's default metric, and one request if
// the budget also limits "requests". n must be in 0..budget.MaxAmount. If the budget has no default
// metric (see budget.Budget.DefaultCostName), the verdict is Invalid: use AllowCost.
// AllowN never waits for the network, and does not overtake waiting callers.
func (l *Limiter) AllowN(n int64) (d Decision) {
	l.allow(&d, n)
	return d
}

// AllowCost decides immediately on all of cost or none of it. It never waits for the network, and
// does not overtake waiting callers. It does not retain cost.
func (l *Limiter) AllowCost(cost Cost) Decision {
	fast, cost := l.fast.Load(), cost.orEmpty()
	if d, decided := fast.decide(l, Request{Cost: cost, Wait: NoWait}); decided {
		return d
	}
	return l.allowSlow(0, cost, fast)
}

// Decide admits or rejects n credits of the budget's default metric. If the limiter does not hold
// them, it blocks until the cluster has decided, which takes one or a few round trips, so it never
// returns Pending. Unlike Wait, it does not wait for a limit to reset. Unlike Allow, it works in
// strict mode (budget.ModeStrict), where no credits are prefetched.
//
// Callers are served in FIFO order, including callers of Wait: if a caller of Wait is denied, so is
// every caller of Decide queued behind it. The exception is a caller of Wait that needs the next
// fixed window: callers of Decide may use the rest of the current one. In strict mode a caller
// joins the queue only when it is denied, so a smaller cost can overtake it until then.
//
// If ctx has no deadline, the verdict is Unavailable after DefaultPatience. Unless there is an
// outage, Decision.Err then also matches ErrOverloaded. The error is nil if a decision was made.
// Otherwise it matches ctx's error or ErrOverloaded, and whether the budget has credits left is
// unknown. If the cluster is available but rejects the limiter, for example because its budget was
// deleted, a caller that times out gets the verdict of the last rejection, except in shadow mode.
func (l *Limiter) Decide(ctx context.Context, n int64) (Decision, error) {
	return l.admit(ctx, Request{N: n}, held{})
}

// DecideCost is Decide for all of cost, or none of it.
func (l *Limiter) DecideCost(ctx context.Context, cost Cost) (Decision, error) {
	return l.admit(ctx, Request{Cost: cost.orEmpty()}, held{})
}

// Wait blocks until n credits of the budget's default metric are spent, and returns nil. Callers
// are served in FIFO order. A caller whose ctx is done leaves the queue immediately.
//
// If ctx is done first, the error matches ctx's error and, if the cause is known, ErrDenied (a
// *DeniedError) or ErrUnavailable. Without the option FailFast, Wait does not fail before the
// deadline, because another holder may return credits. If the cluster is unavailable, Wait keeps
// waiting until ctx is done, or fails open after DefaultMaxInterruption if that is the policy. In
// shadow mode, Wait blocks no longer than Decide does.
//
// Errors that occur immediately, or because the budget changed during the wait, match ErrTooLarge
// (a *TooLargeError), ErrCost, ErrUnknownBudget, ErrClosed or ErrOverloaded.
func (l *Limiter) Wait(ctx context.Context, n int64) error {
	return l.wait(ctx, n, nil)
}

// WaitCost is Wait for all of cost, or none of it.
func (l *Limiter) WaitCost(ctx context.Context, cost Cost) error {
	return l.wait(ctx, 0, cost.orEmpty())
}

func (l *Limiter) wait(ctx context.Context, n int64, cost Cost) error {
	return decisionError(l.admit(ctx, Request{N: n, Cost: cost, Wait: WaitForCredits}, held{}))
}
