package client

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/amounts"
	"github.com/leased-io/leased/client/internal/denials"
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

// accountOf returns the account of a key. A standalone limiter has only its own, and all amounts of
// a key have the same one.
func (s *setup) accountOf(key string) denials.Account {
	if s.keys == nil {
		key = s.standaloneID
	} else {
		key, _, _ = amounts.Split(key)
	}
	return denials.Account{Budget: s.budget, Key: key}
}
