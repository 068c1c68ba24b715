package client

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/internalapi"
	"github.com/leased-io/leased/trace"
)

// handle is a budget and one of its accounts. Limiter and Key embed it, and so share its methods.
// The zero handle is closed.
type handle struct {
	*setup
	// id is empty in a Limiter. In a Key, it is the key or, if labeled is set, the result of
	// direct.EncodeLabels. If hasAmount is set, that is wrapped by amounts.Join.
	id                 string
	labeled, hasAmount bool
}

// setup is a budget as one call of Client.Limiter or Client.Keyed has opened it.
type setup struct {
	client *Client
	budget string
	by     *Decider // of decisions that no single limit made
	clock  *clock
	sink   trace.Sink // nil: nothing is recorded
	record *record
	log    *slog.Logger

	// Exactly one of keys and single is set. standalone is the account of single, and standaloneID
	// its id as a key.
	keys         *KeyedLimiter
	single       *leaseCache
	standalone   account
	standaloneID string

	// terms is never nil. It is replaced only when the budget may have changed.
	terms        atomic.Pointer[terms]
	direct       directState
	waiters      waiters
	outside      outside
	reservations openReservations
	heldSlots    heldSlots
	counts       decisionCounts

	isClosed atomic.Bool
	posted   atomic.Bool // it has sent settlements or records
	// starting says that the limiter acts as in an outage until its first response: see startsOpen.
	starting atomic.Bool
	// outageSince is the Mono at which the latest outage that a decision saw began, or 0 if none did.
	// The trace uses it, because a response may arrive between that check and the admission.
	outageSince atomic.Int64

	noWaitPending             atomic.Uint64 // the NoWait decisions that were Pending
	warnedPending, warnedLost atomic.Bool   // the log has advised Decide, or reported lost usage

	failOpen            bool
	own                 []budget.Limit // the limits of FailOpenWithin
	unavailableAfter    time.Duration
	maxInterruption     time.Duration // unavailableAfter for callers that wait for credits
	reservationLifetime time.Duration
	noPrefetch          bool
	idleRenewals        uint16 // see lease.Config
	failFast            bool
}

func (s *setup) common() *setup { return s }

// lookup returns the account's cache, or nil. It does not count as a use.
func (h handle) lookup() *leaseCache {
	if h.keys == nil {
		return h.single
	}
	return h.ownCache(h.keys.table.get(h.id))
}

// use is lookup, but keeps the cache from being evicted. It accepts the zero handle.
func (h *handle) use() *leaseCache {
	switch {
	case h.setup == nil:
		return nil
	case h.keys == nil:
		return h.single
	}
	l := h.keys.table.cached(h.id)
	if l == nil && h.keys.table.count.Load() > 0 {
		l = h.keys.table.use(h.id)
	}
	return h.ownCache(l)
}

// ownCache returns l, which the table has under h.id, or nil if h is an invalid key that looks like
// the id of another one.
func (h *handle) ownCache(l *leaseCache) *leaseCache {
	if l != nil && h.labeled == (l.account.labels != nil) && h.hasAmount == (l.account.amount != 0) {
		return l
	}
	return nil
}

// AllowCost decides immediately on all of cost or none of it. It never waits for the network, and
// does not overtake waiting callers. It does not retain cost.
func (h handle) AllowCost(cost Cost) Decision {
	r := Request{Cost: cost.orEmpty(), Wait: NoWait}
	if d, decided := h.use().decideFast(r); decided {
		return d
	}
	res, _ := h.admitOne(context.Background(), r)
	return res.Decision
}

// Decide admits or rejects n credits of the budget's default metric. If the limiter does not hold
// them, it blocks until the cluster has decided, which takes one or a few round trips, so it never
// returns Pending. Unlike Wait, it does not wait for a limit to reset. Unlike Allow, it works in
// strict mode (budget.ModeStrict), where no credits are prefetched.
//
// Decide does not take the credits that earlier callers of Wait need, in any process. The exception
// is a caller of Wait that needs the next fixed window: Decide may use the rest of the current one.
// A denial may be repeated for up to a second without asking the cluster again.
//
// If ctx has no deadline, the verdict is Unavailable after DefaultPatience. Unless there is an
// outage, Decision.Err then also matches ErrOverloaded. The error is nil if a decision was made.
// Otherwise it matches ctx's error or ErrOverloaded, and whether the budget has credits left is
// unknown. If the cluster is available but rejects the limiter, for example because its budget was
// deleted, a caller that times out gets the verdict of the last rejection, except in shadow mode.
func (h handle) Decide(ctx context.Context, n int64) (Decision, error) {
	return h.decide(ctx, Request{N: n})
}

// DecideCost is Decide for all of cost, or none of it.
func (h handle) DecideCost(ctx context.Context, cost Cost) (Decision, error) {
	return h.decide(ctx, Request{Cost: cost.orEmpty()})
}

// decide is admitOne for a request that holds nothing, after the lock-free pool.
func (h *handle) decide(ctx context.Context, r Request) (Decision, error) {
	if l := h.use(); l != nil && ctx.Err() == nil {
		if d, decided := l.decideFast(r); decided {
			return d, nil
		}
	}
	res, err := h.admitOne(ctx, r)
	return res.Decision, err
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
func (h handle) Wait(ctx context.Context, n int64) error {
	return decisionError(h.decide(ctx, Request{N: n, Wait: WaitForCredits}))
}

// WaitCost is Wait for all of cost, or none of it.
func (h handle) WaitCost(ctx context.Context, cost Cost) error {
	return decisionError(h.decide(ctx, Request{Cost: cost.orEmpty(), Wait: WaitForCredits}))
}

// Admit decides on all of a request's cost or none of it. Prefer Decide, Wait and Reserve: Admit is
// their general form, for callers that choose at run time how to wait or whether to hold a slot or
// a reservation. ctx does not affect either after Admit has returned. If ctx is already done, Admit
// returns its error, also with NoWait.
//
// The error is nil if a decision was made, which may be a rejection under every wait policy: check
// Result.Allowed or Result.Err. A cost that is out of range or does not fit the budget has the
// verdict Invalid, and so has a key that does not.
//
// After an error, the verdict is zero and nothing was spent. The error matches ErrOverloaded, ctx's
// error (with WaitForCredits also the cause, as in Wait), or ErrInvalid if the request is
// malformed. A *budget.FieldError then names the field.
func (h handle) Admit(ctx context.Context, r Request) (res Result, err error) {
	if invalid := r.validate(); invalid != nil && h.setup != nil {
		return h.malformed(invalid)
	}
	if r.Hold.isNothing() && !internalapi.NamedHoldOf(ctx).BypassesCache() {
		res.Decision, err = h.decide(ctx, r)
		return res, err
	}
	return h.admitOne(ctx, r)
}

// closedDecision is returned by a zero-value Limiter or Key.
var closedDecision = Decision{Verdict: Closed, Decider: &Decider{}}

// closedDecisionOf returns the decision of a closed limiter. s may be nil.
func closedDecisionOf(s *setup) Decision {
	if s == nil {
		return closedDecision
	}
	return Decision{Verdict: Closed, Decider: s.by}
}

func (s *setup) invalid(cause error) Decision {
	return Decision{Verdict: Invalid, Decider: &Decider{Budget: s.budget, cause: cause}}
}

func (s *setup) notAllowed(cause error) Decision {
	d := s.invalid(cause)
	d.Verdict = NotAllowed
	return d
}

// shut has every further decision be Closed, ends the waits, and reports what is still open. It
// returns false if that was done before.
func (s *setup) shut() bool {
	if s.isClosed.Swap(true) {
		return false
	}
	s.waiters.wakeAll(nil)
	// Nothing keeps the slots from now on. They are not given back, since the work may go on.
	for _, h := range s.heldSlots.all() {
		h.check()
	}
	s.reservations.expire(true)
	s.outside.report(s, true)
	return true
}
