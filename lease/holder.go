package lease

import (
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/trace"
)

// Config is what a holder starts from. Most of it the coordinator said when the session was opened.
type Config struct {
	Session  SessionID // 0 for a key that has none: see session.go
	Revision uint64    // of the budget
	// Limits are those of the budget, in canonical order, followed by those of each budget above it:
	// at most budget.MaxLimits. A Cost has its entries in this order.
	Limits []budget.Limit
	// Lives number the limits: one that was removed and created again has another number. There are
	// none if the coordinator does not tell them.
	Lives []uint64
	// Levels say which budget has which limits. Without any, all limits are the budget's own.
	Levels budget.Levels
	// Rules are the budget's.
	Rules budget.Rules
	// DriftPPM is rho, 0..MaxMaxClockDriftPPM: the larger one of the client's and the cluster's.
	DriftPPM int64
	// Sink takes the holder's events; nil drops them. At, First and Last of an event are Reading.Mono,
	// which the caller maps to its recorder's clock. The sink must not call the holder.
	Sink trace.Sink
	// ReadyFor is how long after the last offer the holder may keep spare credits for the next
	// callers: see burst_reserve.go. With 0 it keeps none.
	ReadyFor time.Duration
	// IdleRenewals is how often a holder without callers may renew the spare credits of a limit with
	// short leases. With 0 it keeps no burst reserve: see burst_reserve.go.
	IdleRenewals uint16
	// Unkeyed says that no override of a key can apply, so Limits are known even without a session.
	Unkeyed bool
	// Detaches says that the caller ends each session with Detach.
	Detaches bool
	// Regional makes the holder prepare for a network partition, if Rules.Regional is enabled.
	Regional bool
}

// Cost is what one admission spends: an entry for each limit, in the order of Config.Limits. No
// entry is negative, and at least one is positive.
type Cost []budget.Credits

// Holder is the core of a limiter for one account. It admits from live leases, and says what to ask
// the coordinator for so that there are some.
//
// The limiter uses it in a loop:
//
//   - Offer decides each offer.
//   - After any call, and when WakeAfter says so, Poll returns the next request if one is due.
//   - StartAttempt is called just before each send of that request, and again before each retry.
//   - Accept takes each answer.
//
// One request is outstanding at a time. A holder is not safe for concurrent use: the limiter's
// mutex guards it, and the limiter takes every Reading after it has locked that mutex (R10).
type Holder struct {
	revision uint64
	limits   []budget.Limit
	lives    []uint64 // see Config
	levels   budget.Levels
	rules    budget.Rules
	driftPPM int64
	reports  []report     // wait for the next request: at most maxReports
	states   []limitState // one for each of limits
	readyFor time.Duration
	rec      recorder

	// state is 0 while the holder works. Otherwise it is the verdict on every offer.
	state Verdict
	// latest is the last reading, whose Mono is the largest so far, if started.
	latest  Reading
	started bool

	// concurrent says that some limit is one of slots. lossesSeen is the recorder's count of lost
	// slots that the holder has acted on.
	concurrent bool
	lossesSeen uint64

	// missed is a cost that the live credits did not cover, if hasMissed. It is the last offer that
	// was not admitted since an answer. If missedWaits, it is the head of the limiter's queue, and
	// stays until it is admitted or the queue is empty.
	missed      Cost
	hasMissed   bool
	missedWaits bool
	// denialUnseen says that the last answer denied the head of the queue, which was not told yet.
	denialUnseen bool
	// backlog is the sum of the costs in the limiter's queue, if hasBacklog.
	backlog    Cost
	hasBacklog bool
	waiting
	pacing

	// limitsKnown is LimitsKnown, and keyChanged says that NotifyKeyChanged was called since the
	// last request was planned.
	limitsKnown, keyChanged bool
	unkeyed, detaches       bool   // see Config
	optsIn                  bool   // Config.Regional
	idleRenewals            uint16 // see Config
	recalls

	// notified says that NotifyRevision told of notifiedRevision since the last request was planned.
	notified         bool
	notifiedRevision uint64

	parts *partsState // nil unless some limit uses parts

	checkout *checkout // what is in the local token pool; nil before the first one
	// deniedBy is the index of the limit behind the last Refused or Denied, and deniedCost what was
	// asked of it.
	deniedBy   int
	deniedCost budget.Credits
	request    request
	plan       plan

	// asked is the missed cost that the last request was about, and deniedFor the cost that was denied
	// last: see when.go. From refilled on, a Reading.Mono, the buckets have what the last denied
	// request needed of them; 0: not known.
	asked, deniedFor Cost
	refilled         int64

	reservations uint64       // made so far
	reserving    *Reservation // that the present call makes; nil: none
}

// NewHolder returns a holder without leases. It keeps no reference to cfg.Limits.
func NewHolder(cfg Config) *Holder {
	h := &Holder{
		revision: cfg.Revision,
		lives:    cfg.Lives,
		rules:    cfg.Rules,
		driftPPM: cfg.DriftPPM,
		readyFor: cfg.ReadyFor,
		rec:      recorder{sink: cfg.Sink, session: cfg.Session},

		limitsKnown:  cfg.Session != 0 || cfg.Unkeyed,
		unkeyed:      cfg.Unkeyed,
		optsIn:       cfg.Regional,
		idleRenewals: cfg.IdleRenewals,
		detaches:     cfg.Detaches,
		waiting:      waiting{since: math.MaxInt64, until: math.MaxInt64, queuedUntil: math.MinInt64},
	}
	h.setLimits(cfg.Limits, cfg.Levels)
	return h
}

// Limits returns the limits in force, in the order of Config.Limits. The caller must not change
// them. Accept and Reset replace them.
func (h *Holder) Limits() []budget.Limit { return h.limits }

// Revision returns the revision of the budget that the limits are of.
func (h *Holder) Revision() uint64 { return h.revision }

// State returns 0 while the holder works, and otherwise the verdict on every offer.
func (h *Holder) State() Verdict { return h.state }

// Levels returns which budget has which of the limits. The caller must not change them.
func (h *Holder) Levels() budget.Levels { return h.levels }

// Rules returns the budget's rules in force. SetRules and Accept replace them.
func (h *Holder) Rules() budget.Rules { return h.rules }

// SetRules sets the rules that the coordinator told when it opened the session given to Reset.
func (h *Holder) SetRules(r budget.Rules) {
	h.rules = r
	h.setLimits(h.limits, h.levels)
}

// NotifyRevision says that the budget has a revision now, or that it was deleted if that is 0. It
// reports whether that is news. Then the next request is due at once, even without asks, and its
// answer says what has changed. A wrong or late notice costs one request and nothing else.
func (h *Holder) NotifyRevision(now Reading, revision uint64) bool {
	h.observe(now)
	if h.state == Closed || h.state == Lost || !h.isNews(revision) {
		return false
	}
	h.notified, h.notifiedRevision, h.request.paused = true, revision, false
	if h.rec.session == 0 {
		h.forgetLimits()
	}
	return true
}

// isNews reports whether the holder does not know of a revision yet, or of a deletion if it is 0.
func (h *Holder) isNews(revision uint64) bool {
	if h.state == NoBudget {
		return revision > 0
	}
	return revision == 0 || revision > h.revision
}

// Reset starts the holder's next incarnation, with a session that the coordinator has just opened.
// It ends all leases and forgets the outstanding request, but keeps what it knows of demand. A
// closed holder stays closed.
func (h *Holder) Reset(
	now Reading, session SessionID, revision uint64, limits []budget.Limit, driftPPM int64,
	levels ...budget.Level,
) {
	now = h.observe(now)
	if h.state == Closed {
		return
	}
	h.endAll()
	h.rec.session, h.revision, h.driftPPM = session, revision, driftPPM
	h.state, h.keyChanged = 0, false
	h.limitsKnown = session != 0 || h.unkeyed
	h.noteQueued(false)
	h.request = request{attempts: h.request.attempts, lastAttempt: h.request.lastAttempt,
		rtt: h.request.rtt, answeredAt: now.Mono}
	h.lives = nil
	h.setLimits(limits, levels)
	for i := range h.states {
		h.states[i].unsent = nil
		if h.states[i].debt > 0 {
			h.rec.owes(&h.states[i]) // the new session, too
		}
	}
	h.reports, h.rec.corrections.pending = nil, nil // of the session before
}

// Close gives up every credit, and returns what to give back: at most MaxReturns leases. The caller
// sends that, or lets the leases expire. Slots that are in use are lost, but not given back, since
// the work may go on. From then on every verdict is Closed.
func (h *Holder) Close(now Reading) []Return {
	now = h.observe(now)
	if h.state == Closed {
		return nil
	}
	var returns []Return
	for i := range h.states {
		l := &h.states[i]
		l.expire(now, &h.rec)
		h.rec.corrections.add(l, l.debt)
		h.dropParts(l)
		if u := l.unsent; u != nil { // first, since they keep what is returned below
			h.correctForgottenLeases(l)
			returns = append(returns, u.late[:min(len(u.late), MaxReturns-len(returns))]...)
		}
		for j := range l.leases {
			l.leases[j].reserved = 0 // what is not settled by now counts as used
			if !l.leases[j].returned && l.leases[j].left > 0 && len(returns) < MaxReturns {
				returns = append(returns, l.giveUp(&l.leases[j], l.leases[j].left, &h.rec))
			}
		}
	}
	for _, r := range h.reports {
		returns = append(returns, r.returns[:min(len(r.returns), MaxReturns-len(returns))]...)
	}
	h.state, h.request.outstanding, h.reports = Closed, false, nil
	h.endAll()
	return returns
}

// Flush reports the admissions that were not reported yet, with one KindAdmit for each lease.
// Without it they are reported when their lease ends, or with the first call after FlushEvery.
func (h *Holder) Flush(now Reading) {
	h.observe(now)
	h.flush()
}

func (h *Holder) flush() {
	for i := range h.states {
		for j := range h.states[i].leases {
			h.rec.admitted(&h.states[i].leases[j])
		}
		if p := h.states[i].parts; p != nil {
			h.rec.partsAdmitted(p)
		}
	}
	h.rec.unreported = false
}

// observe brings the holder up to now. Every exported method that takes a Reading calls it first,
// and goes by the reading that it returns. That never goes back: a caller may come late with a
// reading from before one that was seen already, which would make leases last longer (R10).
func (h *Holder) observe(now Reading) Reading {
	if h.started && uint64(now.Wall-h.latest.Wall) <= uint64(minSuspend) {
		now.Mono = max(now.Mono, h.latest.Mono)
	} else {
		now = h.observeAfterGap(now)
	}
	h.latest, h.rec.now, h.rec.at = now, now, now.Mono
	if h.checkout != nil {
		h.reclaim(now)
	}
	if h.rec.flushDue() {
		h.flush()
	}
	if h.concurrent {
		h.expireSlots(now)
	}
	if h.parts != nil {
		h.advanceParts(now)
	}
	return now
}

// observeAfterGap is the slow path of observe, for the first reading and after a possible suspend.
func (h *Holder) observeAfterGap(now Reading) Reading {
	if !h.started {
		h.started, h.request.answeredAt = true, now.Mono
		return now
	}
	now.Mono = max(now.Mono, h.latest.Mono)
	if now.followsSuspend(h.latest) {
		h.dropDenials()
	}
	return now
}

func (h *Holder) endAll() {
	for i := range h.states {
		h.states[i].end(&h.rec)
		h.endParts(&h.states[i])
	}
	if h.parts != nil && h.state != Closed {
		h.parts.releases = nil
	}
}

// setLimits replaces the limits, whose lives are set. A limit that stays keeps its leases and its
// demand, and the leases of the others end. If all limits stay, so does the backlog. Denials are
// forgotten.
func (h *Holder) setLimits(limits []budget.Limit, levels budget.Levels) {
	old, demands := h.states, h.metricDemands()
	allStay := len(old) == len(limits)
	h.limits, h.levels = append([]budget.Limit(nil), limits...), levels
	h.states = make([]limitState, len(limits))
	h.concurrent, h.pacing = false, pacing{}
	for i, limit := range h.limits {
		l := &h.states[i]
		*l = newLimitState(limit, h.rules.Mode, h.limitsKnown)
		l.life = h.lifeOf(i)
		l.policy.readyFor, l.policy.idleRenewals, l.policy.unkeyed = h.readyFor, h.idleRenewals, h.unkeyed
		if of, up := levels.Of(i); up > 0 {
			l.parent = of.Budget
		}
		h.concurrent = h.concurrent || l.concurrent
		h.paced = h.paced || l.paced
		allStay = allStay && old[i].same(l)
		for j := range old {
			if old[j].same(l) {
				l.inherit(&old[j])
				// The usage history has not counted the leases of l if it counted a limit that is gone.
				l.resize(&old[j], slices.ContainsFunc(old, func(o limitState) bool {
					return min(l.life, o.life) > 0 && o.limit.Metric == limit.Metric &&
						!slices.Contains(h.lives, o.life)
				}), &h.rec)
				l.capDebt(&h.rec)
				break
			}
		}
	}
	h.inheritSlots(old)
	h.syncStocks(old)
	for j := range old {
		h.endLife(&old[j])
	}
	h.inheritDebts(old)
	h.syncParts()
	h.seedDemands(demands)
	if !allStay {
		n := len(limits)
		costs := make(Cost, 3*n)
		h.missed, h.backlog, h.due = costs[:n:n], costs[n:2*n:2*n], costs[2*n:]
		h.hasMissed, h.missedWaits, h.hasBacklog = false, false, false
	}
}
