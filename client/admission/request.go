package admission

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/cost"
)

const (
	// MaxWait bounds Request.MaxWait. It lets a batch job wait for a daily limit.
	MaxWait = 24 * time.Hour
	// MaxTTL bounds Request.TTL, and is the default for a reservation. The limiter would expire a
	// reservation after this time anyway.
	MaxTTL = client.DefaultReservationLifetime
	// DefaultSlotTTL is the default TTL of a slot's handle, and so bounds how long a crashed holder
	// blocks others.
	DefaultSlotTTL = 30 * time.Second
	// MaxDurableTTL bounds the TTL of a reservation that the cluster stores.
	MaxDurableTTL = 24 * time.Hour
	// MaxIDLen bounds Request.ID, in bytes.
	MaxIDLen = 128

	// OnlyMetric stands for the budget's default metric, if it is the only name in a cost.
	OnlyMetric = ""
)

// Request asks for credits of a budget. The service does not retain its maps.
type Request struct {
	Caller authz.Caller
	Budget string
	// Labels select the account, as in client.WithLabels. A plain key is the label "key".
	Labels map[string]string
	// Cost is the amount of each metric. If it is nil, the cost is Count credits of the budget's
	// default metric, and a Count of 0 means 1.
	Cost  client.Cost
	Count int64
	// MaxWait is how long Wait, Reserve and Acquire wait for credits, in 0..MaxWait. After that,
	// they decide within one round trip.
	MaxWait time.Duration
	// EndOnOutage ends a wait with Unavailable during an outage, unless the budget admits the request
	// or a known denial is the reason to wait.
	EndOnOutage bool
	// TTL is the lifetime of the handle that Reserve or Acquire returns, in 0..MaxTTL; 0 selects the
	// default. A durable reservation may have up to MaxDurableTTL.
	TTL time.Duration
	// ID makes Reserve and Reset idempotent. A repeated durable reservation is charged again only
	// after Decision.BeginWithin. If it is empty, the service generates one.
	ID string
	// CallID identifies all attempts of one Check, Wait or CheckAll, and IsRetry marks those after the
	// first. A retry is then not charged again, unless another service has admitted the call without
	// the cluster. All requests of a CheckAll must have the same values.
	CallID  string
	IsRetry bool
	// Local has this process's limiter make a reservation: see Service.Reserve.
	Local bool
	// Hold ties a slot, or a local reservation that has slots, to the caller's connection: see
	// Decision.Held.
	Hold bool
	// CompleteCost rejects a Cost that omits one of the budget's cost names. The caller so learns that
	// its Schema is out of date, and does not bypass a new limit.
	CompleteCost bool
	// TransientSlots lets Check, Wait and CheckAll pass a concurrency limit: they take its slots, and
	// release them at once.
	TransientSlots bool
	// CanHoldSlots has Check and Wait reject a budget with a concurrency limit, which they otherwise
	// skip. The caller then calls Acquire. TransientSlots takes precedence.
	CanHoldSlots bool
	// addsSlots completes Cost with one slot of each concurrency limit that it omits.
	addsSlots bool
	// mayNotHold says that the service has no room for another held request.
	mayNotHold bool
	// readOnly says that the request charges nothing, so its caller needs only to read the account.
	readOnly bool
	// byName says that the labels name a caller, whose account may have another key.
	byName bool
	// exactLabels says that CompleteLabels does not apply to the request.
	exactLabels bool
	// waitUntil is the end of MaxWait, once startWait has set it.
	waitUntil time.Time

	// Declared is the definition of Budget, which the service creates if it does not exist. It must
	// come from the front end's configuration.
	Declared *budget.Budget
	// Limit is an inline limit, which comes from the caller. Budget is then only a namespace: see
	// package inline.
	Limit *budget.Limit
	// FirstHit starts the fixed window of Limit at the key's first request.
	FirstHit bool
	// CountDenied has Check charge a denied cost too. It needs Limit.
	CountDenied bool

	// amount is that of Limit if its budget is shared, and otherwise 0. resolveInline sets it.
	amount budget.Credits
}

func (r Request) validate() error {
	switch {
	case r.MaxWait < 0 || r.MaxWait > MaxWait:
		return invalidf("max wait: is %s, must be in 0..%s", budget.FormatPer(r.MaxWait),
			budget.FormatPer(MaxWait))
	case r.Cost != nil && r.Count != 0:
		return invalidf("count: is %d, must be 0 if a cost is given", r.Count)
	}
	return nil
}

// waitPolicy returns how a request with a MaxWait waits.
func (r Request) waitPolicy() client.WaitPolicy {
	if r.EndOnOutage {
		return client.WaitWhileAvailable
	}
	return client.WaitForCredits
}

// count returns the credits of a request that names no metric, and false if it names some.
func (r Request) count() (int64, bool) {
	if r.Cost == nil {
		return cmp.Or(r.Count, 1), true
	}
	n, found := r.Cost[OnlyMetric]
	return n, found && len(r.Cost) == 1
}

// namedCost returns the request's cost by name.
func (r Request) namedCost(layout *cost.Layout) (client.Cost, error) {
	n, unnamed := r.count()
	switch {
	case !unnamed && r.addsSlots:
		return layout.WithSlots(r.Cost), nil
	case !unnamed:
		return r.Cost, nil
	case layout.DefaultName() == "":
		return nil, invalidf("cost: must name metrics of budget %q: %s", r.Budget,
			strings.Join(slices.Sorted(slices.Values(layout.Names())), ", "))
	}
	return layout.Named(n), nil
}

// Decision is the result of a request.
type Decision struct {
	Outcome Outcome
	// Err explains every outcome but Allowed. It matches the errors of package client.
	Err error
	// Quota has the limit, the remaining credits and the reset time of the limit that denied the
	// request, or else of the tightest one. It is exact if one process uses the account, and an
	// estimate otherwise. It is zero if it is unknown.
	client.Quota
	// RetryAfter is set with Denied if the time is known: see client.DeniedError.
	RetryAfter time.Duration
	// Shadowed reports that the request was allowed only because the budget is in shadow mode, and
	// FailedOpen that it was allowed without credits during an outage.
	Shadowed, FailedOpen bool
	// KeyBlocked reports that a block may deny every other cost of the key too.
	KeyBlocked bool
	// OnOutage is the budget's policy for outages. It is nil if the budget fails closed or is unknown.
	OnOutage *client.OutagePolicy
	// Handle identifies an allowed reservation or slot. It expires after TTL.
	Handle Handle
	TTL    time.Duration
	// BeginWithin is the time in which the work of a durable reservation must start.
	BeginWithin time.Duration
	// QueuePosition is set by a front end, from the queuedepth.Ticket of a request that has waited.
	QueuePosition int
	// Granted is the number of credits that Take has charged.
	Granted int64
	// Held reports that the request was allowed with Request.Hold and has slots. The front end must
	// then call Service.Hold.
	Held    bool
	holding *holding // set if Held
	// denial is the decision that shadow mode has replaced, if a limit made it.
	denial *Decision
	// shadowQuota says that Quota is that of a budget in shadow mode, although OnOutage is not set.
	shadowQuota bool
}

// AsEnforced returns the denial by a limit that shadow mode has turned into d, or else d.
func (d *Decision) AsEnforced() Decision { return *cmp.Or(d.denial, d) }

// setPolicy completes the decision of a limiter. If its hierarchy has an enforced level, that has
// admitted the request, so AsEnforced must not deny it.
func (d *Decision) setPolicy(l limiter) {
	d.OnOutage = l.OutagePolicy()
	d.KeyBlocked = d.KeyBlocked || d.Outcome == Denied && l.KeyBlocked()
	if !d.InShadowMode() {
		d.denial = nil
	}
}

// rejection returns the decision for an error that is not nil.
func rejection(err error) Decision {
	d := Decision{Err: err}
	d.Outcome, _ = Classify(err)
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		d.RetryAfter = denied.RetryAfter
	}
	if large, ok := errors.AsType[*client.TooLargeError](err); ok {
		d.Quota = client.Quota{Limit: large.Amount, Budget: cmp.Or(large.LimitOf, large.Budget),
			Metric: large.Metric, Kind: large.Kind, Per: large.Per, Zone: large.Zone}
	}
	return d
}

// decisionOf converts the results of a limiter's Decide method.
func decisionOf(verdict client.Decision, err error) Decision {
	if err != nil {
		return rejection(err)
	}
	d := Decision{Outcome: Allowed, Shadowed: verdict.Verdict == client.Shadowed,
		FailedOpen: verdict.Verdict == client.FailedOpen}
	if err := verdict.Err(); err != nil {
		d = rejection(err)
	}
	d.Quota = verdict.Quota()
	if d.Shadowed && (verdict.Would == client.Denied || verdict.Would == client.TooLarge) {
		verdict.Verdict = verdict.Would
		d.denial = new(decisionOf(verdict, nil))
	}
	return d
}

// hasZeroCost reports whether a request names a cost, and all of its amounts are 0.
func (r Request) hasZeroCost() bool {
	for _, n := range r.Cost {
		if n != 0 {
			return false
		}
	}
	return len(r.Cost) > 0
}
