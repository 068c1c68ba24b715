package client

import (
	"cmp"
	"errors"
	"maps"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
)

// Status describes a limiter: its view of the budget, the credits that it holds, and its counters.
type Status struct {
	Budget   string
	Key      string
	Labels   map[string]string // set instead of Key with WithLabels
	Session  lease.SessionID   // 0 for a key of a KeyedLimiter that holds nothing
	Revision uint64            // the latest budget revision known to the limiter
	Limits   []LimitStatus
	Names    []string // valid in a Cost; empty until the budget is known
	// Rules are the budget's mode and its policy for when the cluster is unavailable.
	Rules   budget.Rules
	Waiting int // waiting callers
	// ExpectedWait estimates the wait of the last queued caller, or of a new one, if no other limiter
	// uses the budget. It is 0 if no caller is waiting or the time is unknown.
	ExpectedWait time.Duration
	// Reason is why callers are rejected or waiting, if known: a *DeniedError, or an error that
	// matches ErrUnavailable or ErrNotAllowed. It is nil if they are not, or if the request to the
	// cluster is still in flight.
	Reason       error
	Reservations int // open reservations
	// Endpoint is the node that gets the client's next request: the leader, once it is known.
	Endpoint string
	// RoundTrip is the smoothed response time of the cluster; 0 until it has been measured.
	RoundTrip time.Duration
	// Unavailable reports an outage, or that the cluster has had no capacity for too long.
	Unavailable bool
	// Opening reports that the limiter's session is not open yet, or must be reopened.
	Opening bool
	// LastError is the error of the latest failed request; nil once a later request has completed.
	LastError error
	Counters  Counters
	// Regional reports that the client has the option Regional, and that the budget is regional.
	// Autonomy is then how long the limiter could serve its current demand without the cluster. It is
	// 0 before the first request, and near 0 while the limiter has too few parts for its demand.
	Regional bool
	Autonomy time.Duration
}

// LimitStatus describes the credits that a limiter holds for one limit.
type LimitStatus struct {
	Budget string // the budget that defines the limit, possibly an ancestor
	Metric string
	Kind   budget.Kind
	Per    time.Duration
	Align  budget.Align   // the calendar unit of an aligned window, whose Per is only nominal
	Zone   string         // the time zone of an aligned window; otherwise empty
	Amount budget.Credits // the limit for the whole fleet
	Burst  budget.Credits // the size of a token bucket; otherwise 0
	// Blocked reports that the limit admits nothing for this account, whatever its Amount.
	Blocked bool
	// Shadow reports that the limit rejects no request of this account, because its budget is in
	// shadow mode and the key is not blocked.
	Shadow bool
	Live   budget.Credits // credits that the limiter holds and can spend now
	InUse  budget.Credits // held slots that are in use
	Owed   budget.Credits // debt: usage beyond reservations that is not repaid yet
	Window budget.Window  // the window of the live credits, if any
	// Left is the time until the last live credit expires: the end of the window minus the clock drift
	// margin.
	Left time.Duration
	// When the limiter has fewer than Low live credits, it requests more until it has Target.
	Low, Target budget.Credits
	// Remaining and Reset describe the whole account, as in Quota.
	Remaining budget.Credits
	Reset     time.Duration
	// MaxRoundTrip is the longest round trip at which the limit works. TooSlow reports that the
	// measured one is longer, so that leases can expire before they are used. It is false for a
	// limit that a regional limiter serves from parts.
	MaxRoundTrip time.Duration
	TooSlow      bool
}

// LimitID returns the identity of the limit within its budget.
func (l LimitStatus) LimitID() budget.LimitID {
	return budget.LimitID{Metric: l.Metric, Kind: l.Kind, Per: l.Per, Zone: l.Zone}
}

// Counters are cumulative counts since a limiter was opened.
type Counters struct {
	// Decisions by verdict. A waiting caller is counted once, when it gets its decision. Closed is not
	// counted, because the counters of a closed limiter are final.
	Admitted    uint64
	Denied      uint64
	Pending     uint64
	Unavailable uint64
	TooLarge    uint64
	Invalid     uint64
	FailedOpen  uint64 // admitted outside the budget's guarantee
	// Shadowed counts requests admitted outside the guarantee because the budget is in shadow mode.
	// Each is also counted above, under the verdict that enforcement would have given.
	Shadowed uint64
	// Waited counts the callers that had to queue.
	Waited uint64
	// SlotsLost counts the slots that were lost before they were released.
	SlotsLost uint64
	// Calls counts request attempts sent to the cluster. Retries counts those that repeated an earlier
	// attempt, and Unknown those that got no response but may have taken effect.
	Calls   uint64
	Retries uint64
	Unknown uint64
	// Further decisions by verdict.
	UnknownBudget uint64
	TooManyKeys   uint64
	NotAllowed    uint64
}

// Of returns the number of decisions with a verdict. It is 0 for Closed.
func (c Counters) Of(v Verdict) uint64 {
	if n := c.field(v); n != nil {
		return *n
	}
	return 0
}

// field returns the counter of a verdict, or nil if it has none.
func (c *Counters) field(v Verdict) *uint64 {
	switch v {
	case Allowed:
		return &c.Admitted
	case Denied:
		return &c.Denied
	case Pending:
		return &c.Pending
	case Unavailable:
		return &c.Unavailable
	case TooLarge:
		return &c.TooLarge
	case UnknownBudget:
		return &c.UnknownBudget
	case Invalid:
		return &c.Invalid
	case FailedOpen:
		return &c.FailedOpen
	case Shadowed:
		return &c.Shadowed
	case TooManyKeys:
		return &c.TooManyKeys
	case NotAllowed:
		return &c.NotAllowed
	}
	return nil
}

// count adds n decisions with a verdict.
func (c *Counters) count(v Verdict, n uint64) {
	if field := c.field(v); field != nil {
		*field += n
	}
}

// usage is what a limiter was used for. What is decided on the fast path is counted there, until
// the holder takes it over.
type usage struct {
	last         int64 // Mono of the latest decision, as far as it is known
	served       bool  // a caller has used it
	reservations int32 // those that are open
	// admitted and denied are the decisions of its pools as of flushCountsLocked.
	admitted, denied uint64
	// closeSeq is the record's closedLimiters before the limiter was over.
	closeSeq uint64
}

// idleTimeLocked returns how long ago the latest decision was made.
func (l *leaseCache) idleTimeLocked(now lease.Reading) time.Duration {
	l.usage.last = max(l.usage.last, l.holder.Reclaim(now).Last)
	return time.Duration(now.Mono - l.usage.last)
}

// idleLocked reports whether the limiter has no waiters, reservations or slots in use, and has made
// no decision for the given time.
func (l *leaseCache) idleLocked(now lease.Reading, since time.Duration) bool {
	return l.usage.reservations == 0 && len(l.slots.inUse) == 0 && l.idleTimeLocked(now) >= since &&
		l.waiters.status(l.key.id).length == 0
}

// Status returns a copy, and does not block on the network. For a Key without a cache, it describes
// the budget and, as far as Quota knows it, the key's account. The decisions on a Key are counted
// in KeyedLimiter.Status.
func (h handle) Status() Status {
	of := h.account()
	if h.setup == nil {
		return Status{Key: of.key, Labels: of.labels}
	}
	l := h.lookup()
	if l == nil {
		l = newCache(h.setup, of, h.terms.Load().Session)
	}
	s, queue := l.status(), h.waiters.status(h.id)
	s.Waiting, s.ExpectedWait = queue.length, queue.wait
	if s.Reservations = h.reservations.countOf(h); h.keys == nil {
		s.Waiting = h.waiters.count()
		s.Counters = h.counts.load()
	}
	if s.LastError == nil && (h.keys == nil || s.Unavailable) {
		s.LastError = h.lastError(h.clock.now())
	}
	if p := h.currentPath(); p != nil && s.Session == 0 && !h.isAmbiguous() &&
		len(s.Limits) == len(p.exhausted) {
		for i, b := range p.recentBalances(h.id, h.clock.now()) {
			by, to := p.deciderOf(i, &b), &s.Limits[i]
			quota := directBalance(by, &b).quota(by)
			to.Amount, to.Burst, to.Blocked = by.limit.Amount, by.limit.Burst, by.Blocked
			to.Shadow, to.Remaining, to.Reset = to.Shadow && !b.KeyBlocked, quota.Remaining, quota.Reset
		}
	}
	if s.Reason == nil {
		s.Reason = h.whyRejected(queue.currentDenial(s.Limits))
	}
	return s
}

// whyRejected returns Status.Reason, as far as the cache does not know it. queued is the denial of
// the head of the account's queue, or zero.
func (h handle) whyRejected(queued Decision) error {
	p, now := &part{handle: h, layout: h.currentLayout(), cache: h.lookup()}, h.clock.now()
	if d, denied := p.knownDenial(now, nil); denied || queued.Verdict != 0 {
		return cmp.Or(queued, d).Err()
	}
	if !h.isDown(now) {
		return nil
	}
	_, block := p.outageLimits(now, nil)
	return cmp.Or(block, Decision{Verdict: Unavailable, Decider: h.by}).Err()
}

// whyLocked returns why the cache lacks credits, if it knows.
func (l *leaseCache) whyLocked(now lease.Reading) error {
	switch {
	case l.lost && errors.Is(l.failure.err, ErrNotAllowed):
		return l.notAllowed(l.failure.err).Err()
	case l.denial.remaining(now) > 0 && !l.layout.IsShadow(l.denial.Limit):
		return l.deniedLocked(now).Err()
	case !l.isDown(now) && l.isRejectedLocked(now):
		return l.overloaded(l.failure.err).Err()
	}
	return nil
}

// status returns the part of Status that the cache knows.
func (l *leaseCache) status() Status {
	endpoint := l.client.cluster.Leader()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushCountsLocked()
	now := l.clock.now()
	held := l.holder.Status(now)
	s := Status{
		Budget:      l.budget,
		Key:         l.account.key,
		Labels:      maps.Clone(l.account.labels),
		Session:     rpc.Untag(l.session),
		Revision:    held.Revision,
		Rules:       l.holder.Rules(),
		Names:       l.layout.Names(),
		Endpoint:    endpoint,
		Unavailable: l.isDown(now) || l.isRejectedLocked(now),
		Opening:     l.isOpeningLocked(),
		LastError:   l.failure.err,

		RoundTrip: l.holder.RTT().Smoothed,
		Reason:    l.whyLocked(now),
	}
	s.Autonomy, s.Regional = l.holder.Autonomy(now)
	for i, limit := range l.layout.Limits() {
		quota := l.balanceLocked(now, i).quota(l.sharedDecider(i))
		s.Limits = append(s.Limits, LimitStatus{
			Budget: l.layout.Owner(i, l.budget),
			Metric: limit.Metric,
			Kind:   limit.Kind,
			Per:    limit.Per,
			Align:  limit.Align,
			Zone:   limit.Zone,
			Amount: limit.Amount,
			Burst:  limit.Burst,
			Live:   held.Limits[i].Live,
			InUse:  held.Limits[i].InUse,
			Owed:   held.Limits[i].Owed,
			Window: held.Limits[i].Window,
			Left:   held.Limits[i].Left,
			Low:    held.Limits[i].LowWater,
			Target: held.Limits[i].Target,

			Remaining:    quota.Remaining,
			Reset:        quota.Reset,
			MaxRoundTrip: limit.MaxRoundTrip(),
			Blocked:      limit.Blocked,
			Shadow:       l.layout.IsShadow(i) || l.isShadow() && !limit.KeyBlocked,
			TooSlow:      l.tooSlowLocked(limit),
		})
	}
	return s
}

// health is what of a limiter's state is logged when it changes.
type health struct {
	lost    bool
	session lease.SessionID
}

func (l *leaseCache) healthLocked() health {
	return health{lost: l.lost, session: l.session}
}

// logChange logs what the outcome of a call has changed. err is the outcome.
func (l *leaseCache) logChange(before, after health, err error) {
	switch {
	case after.lost && !before.lost && err != nil:
		l.log.Error("request refused", keyError, err)
	case after.lost && !before.lost:
		l.log.Warn("session lost", keySession, uint64(before.session))
	case after.session != before.session:
		l.log.Info("session opened", keySession, uint64(after.session))
	}
}
