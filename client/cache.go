package client

import (
	"sync"
	"sync/atomic"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/wire"
)

// leaseCache holds leases of one account, in front of the cluster's decisions. It has a session of
// its own, and the scheduler refills it in the background. A Limiter has one from the start, and a
// key gets one when it is busy or needs one: see takesLease.
type leaseCache struct {
	*setup
	account account // of the budget, and of those above it
	serial  uint64  // orders the locks of several caches

	// fast has the credits that callers spend without the lock. Every call to the holder drains it
	// first, so code that holds the lock sees all spending.
	fast atomic.Pointer[fastPath]
	// answers counts those that the holder has accepted.
	answers atomic.Uint32

	mu sync.Mutex // guards all that follows

	// The leases. All costs are in the order of layout.
	holder  *lease.Holder
	layout  *layout
	scratch lease.Cost
	session lease.SessionID
	lost    bool // the coordinator does not know the session any more: another must be opened
	// budgetUnknown is set until a limiter that started without the cluster has its first session.
	budgetUnknown bool

	refresh // the state of requests for credits
	closing // the state of the final return of credits

	slots           slots        // in use
	nextReservation *Reservation // is filled by the next offer that can be refunded; may be nil

	// The coordinator's latest responses, which explain why credits are missing.
	denial   denial
	tooLarge int // the index of the limit in the latest TooLarge response
	failure  failure

	usage      usage
	noticesFor lease.SessionID // under which client.sessions has the cache; guarded by its mu
	key        keyState        // of a key of a KeyedLimiter
}

// failure is how a cache's latest call has failed. The zero value says that it has not.
type failure struct {
	err error
	// refused says that err is why the coordinator has refused a session, at the Mono at.
	refused bool
	at      int64
}

var cacheSerials atomic.Uint64

// newCache returns a cache that the scheduler does not know yet.
func newCache(with *setup, of account, s wire.Session) *leaseCache {
	l := &leaseCache{setup: with, account: of, serial: cacheSerials.Add(1), session: s.ID,
		layout: &layout{}}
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

// wakeWaitersLocked has the head of the account's queue look at the cache again.
func (l *leaseCache) wakeWaitersLocked() { l.waiters.wakeHead(l.key.id, false) }

// waiterLeft follows a caller's departure from the account's queue. If no other waits for a lease,
// the holder leaves the leader's queue and returns what it got for the caller.
func (l *leaseCache) waiterLeft() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holder.HasBacklog() {
		if l.waiters.describe(l, nil); l.holder.HasBacklog() {
			l.tickSoonLocked(minTickInterval) // or at once, when the next head has offered its cost
		} else {
			l.wakeLocked()
		}
	}
}

// queueStarted ends the lock-free pool, so that new callers do not overtake the queue. If its head
// has a ticket, it also ends the standby, whose prefetch would let the head overtake other
// processes.
func (l *leaseCache) queueStarted(hasTicket bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holder.Reclaim(l.clock.now())
	if hasTicket {
		l.holder.EndStandby()
	}
}

// observe takes the balances of a direct decision on a part, and adds the cache's credits to the
// part's quota. It reports whether the cache's own leases may be why the part is denied.
func (l *leaseCache) observe(p *part, a *direct.Answer, sent int64) (isCause bool) {
	balances := a.Balances
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || !l.holder.LimitsKnown() || l.holder.Revision() < p.path.terms.Revision ||
		len(balances) != len(l.layout.Limits()) {
		return false
	}
	now := l.clock.now()
	decided := lease.DirectDecision{Sent: sent, Overlapped: l.answers.Load() != p.cacheAnswers,
		Refundable: p.Hold == HoldReservation}
	for i, b := range balances {
		var charged budget.Credits
		if p.grant.direct {
			charged = p.cost[i]
		}
		l.holder.Observe(now, decided, i, charged,
			lease.Balance{Left: b.Left, Reset: b.Reset, Next: b.Next})
	}
	if d := &p.decision; d.Verdict == Allowed && d.limit != nil {
		if i := l.layout.indexOf(d.Decider, l.budget); i >= 0 {
			own := l.balanceLocked(now, i)
			d.balance.remaining = max(d.balance.remaining, own.remaining)
			if d.next > 0 && own.remaining > 0 { // only the cluster has no credit left
				by := *d.Decider
				by.next, d.Decider = 0, &by
			}
			// The cluster counts the leases of the cache as spent at their end.
			if d.Kind == budget.KindSliding || d.Kind == budget.KindBucket {
				d.balance.reset = shortest(d.balance.reset, max(0, own.reset))
			}
		}
	}
	if a.Verdict != direct.Denied || balances[a.Limit].Blocked ||
		!p.waitPolicy().waitsForCredits() && l.waiters.isContended(p.id) {
		return false
	}
	missing := p.cost[a.Limit] - balances[a.Limit].Left
	if a.Duration < balances[a.Limit].Reset && !p.waitPolicy().waitsForCredits() {
		missing = min(missing, 1) // credits come back gradually, so each held one shortens the wait
	}
	return l.holder.MayHaveCaused(now, a.Limit, missing, a.Guess)
}

// directFailed follows a batch that the session of a standalone limiter has failed. t is nil if the
// batch's terms were replaced. Callers wait until the holder has learned why.
func (l *leaseCache) directFailed(session lease.SessionID, t *terms, outcome lease.Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed || l.lost || session != l.session:
	case outcome == lease.UnknownSession, outcome == lease.Stale: // Stale: a cloned process uses it
		l.lost = true
		l.direct.path.Store(nil)
		l.wakeLocked()
	case t == l.terms.Load():
		l.direct.path.Store(nil)
		l.probeLocked(l.clock.now())
	}
}

// probeLocked has the holder send a request, whose response has the current limits.
func (l *leaseCache) probeLocked(now lease.Reading) {
	if l.holder.NotifyKeyChanged(now) {
		l.wakeLocked()
	}
}

// publishPathLocked lets the callers of a standalone limiter make direct decisions under its
// session, if that works.
func (l *leaseCache) publishPathLocked() {
	if l.keys != nil {
		return
	}
	l.direct.mu.Lock()
	old := l.direct.path.Load()
	if l.hasSessionLocked() && l.holder.State() == 0 {
		l.setPathLocked(l.session, l.terms.Load(), 1)
	} else {
		l.direct.path.Store(nil)
	}
	changed := l.direct.path.Load() != old
	l.direct.mu.Unlock()
	if changed {
		l.waiters.wakeAll(nil)
	}
}
