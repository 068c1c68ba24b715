package client

import (
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/client/wallet"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// spendPolicy decides on money that has no hold as its limiter decides on a cost without credits:
// by the budget's mode and outage policy, with the same errors and counters.
type spendPolicy struct{ handle }

var _ wallet.Policy = (*spendPolicy)(nil)

// Timeouts implements wallet.Policy.
func (p *spendPolicy) Timeouts(wait bool) (untilOutage, decision time.Duration, shadow bool) {
	threshold := p.unavailableAfter
	if shadow = p.isShadow(); wait && !shadow {
		threshold = p.maxInterruption
	}
	return p.untilOutage(p.clock.now(), threshold), p.decisionTimeout(), shadow
}

// Decide implements wallet.Policy.
func (p *spendPolicy) Decide(
	amount budget.Credits, cause error,
) (settle func(budget.Credits), err error) {
	if cause == nil {
		p.client.denials.EndIf(p.accountOf(p.id), func(old knownDenial) bool {
			return old.Limit.Metric == spend.Cost && (old.Blocked || amount > old.Left)
		})
		return nil, nil
	}
	r := newRequest()
	defer r.release()
	r.add(p.handle, Request{Cost: Cost{spend.Cost: int64(amount)},
		Wait: NoWait, Hold: HoldReservation})
	money := &r.parts[0]
	if money.decision, err = p.decide(money, cause); err != nil {
		return nil, err
	}
	d := money.decision.withShadowMode(money.shadow)
	if p.count(d); d.Verdict == Shadowed {
		p.count(money.decision)
	}
	if err = d.Err(); err == nil {
		money.traceOutside(money.cost, money.decision)
	}
	if d.Verdict == FailedOpen {
		settle = p.shareRefund(money.grant, amount)
	}
	if r, rejected := errors.AsType[*wallet.Rejection](cause); rejected && err != nil {
		r.Err, err = err, r
	}
	return settle, err
}

// decide returns the decision of enforcement on money without a hold, or the error of its context.
func (p *spendPolicy) decide(money *part, cause error) (Decision, error) {
	switch {
	case p.isClosed.Load():
		return closedDecisionOf(p.setup), nil
	case !p.isValid():
		money.shadow = p.isShadow()
		return p.invalidKey(), nil
	}
	money.shadow, money.cache = p.isShadow(), p.lookup()
	lay := p.currentLayout()
	hasOwnLimits := p.keys == nil && p.direct.path.Load() != nil
	if invalid := money.resolve(lay, hasOwnLimits); invalid.Verdict != 0 {
		return invalid, nil
	}
	if lay.DropShadow(money.cost) && isFree(money.cost) && isUndecided(cause) {
		return Decision{Verdict: Allowed, Decider: p.by}, nil // only shadow limits count money
	}
	d, err := p.explain(money, cause)
	if block, blocked := p.knownKeyBlock(p.id); blocked && money.shadow && d.Verdict == Unavailable {
		return block, nil
	}
	return d, err
}

// isUndecided reports whether a request has no hold because the cluster has not answered in time.
func isUndecided(cause error) bool {
	return errors.Is(cause, wallet.ErrOutage) || errors.Is(cause, wallet.ErrOverloaded)
}

// explain is decide for a valid cost.
func (p *spendPolicy) explain(money *part, cause error) (Decision, error) {
	now := p.clock.now()
	r, rejected := errors.AsType[*wallet.Rejection](cause)
	failure := func(v Verdict, err error) (Decision, error) {
		d := p.invalid(err)
		d.Verdict = v
		return d, nil
	}
	switch {
	case errors.Is(cause, wallet.ErrOutage):
		return money.decideInOutage(now, true), nil
	case errors.Is(cause, wallet.ErrOverloaded):
		return p.overloaded(nil), nil
	case errors.Is(cause, wallet.ErrClosed): // the limiter is about to be closed too
		return Decision{Verdict: Unavailable, Decider: p.by}, nil
	case errors.Is(cause, ErrNotAllowed):
		return failure(NotAllowed, cause)
	case !rejected:
		return Decision{}, rpc.Named("budget", p.budget, cause)
	case r.Outcome == spend.Denied, r.Outcome == spend.TooLarge:
		return p.limitDecision(now, r), nil
	case r.Outcome == spend.UnknownBudget:
		return Decision{Verdict: UnknownBudget, Decider: p.by}, nil
	case r.Outcome == spend.Forbidden:
		return failure(NotAllowed, &rpc.Refusal{Err: ErrNotAllowed, Message: "spend of this account"})
	case r.Outcome == spend.Full:
		return p.overloaded(&rpc.Refusal{Err: ErrNoRoom, Message: r.Detail}), nil
	}
	return p.invalid(&rpc.Refusal{Err: ErrInvalid, Message: r.Detail}), nil
}

// limitDecision returns the decision for a rejection by a limit. It remembers that money is spent,
// so that an outage does not open the account.
func (p *spendPolicy) limitDecision(now lease.Reading, r *wallet.Rejection) Decision {
	b := r.Balances[r.Limit]
	by := &Decider{Budget: p.budget, LimitOf: b.Budget, Metric: b.Limit.Metric, Kind: b.Limit.Kind,
		Per: b.Limit.Per, Zone: b.Limit.Zone, Amount: b.Limit.Bound(), Blocked: b.Limit.Blocked,
		limit: &b.Limit, refused: p.record.limit(b.Limit)}
	for i, other := range r.Balances {
		if i != r.Limit && other.Budget == b.Budget && other.Limit.Metric == b.Limit.Metric {
			by.sharesMetric = true
		}
	}
	if r.Outcome == spend.TooLarge {
		by.Cost = r.Need
		return Decision{Verdict: TooLarge, Decider: by}
	}
	known := knownDenial{Limit: by, Need: r.Need, Left: r.Left, At: now.Mono,
		Until: now.Mono + int64(min(r.RetryAfter, budget.MaxPer)), Guess: r.Guess}
	if !r.Pending() {
		afterRefunds := known // a smaller request may fit once the requests in flight have settled
		afterRefunds.Left += r.Held
		p.rememberDenial(p.id, afterRefunds, p.client.denials.Epoch())
	}
	return decisionOfKnown(known, now)
}

// shareRefund returns the function that corrects the account's share for outages from a reserved
// amount to the actual one.
func (p *spendPolicy) shareRefund(g grant, amount budget.Credits) func(budget.Credits) {
	return func(actual budget.Credits) {
		draws := slices.Clone(g.draws)
		for i, d := range draws {
			weight := max(1, d.n/amount)
			draws[i].n -= min(actual, budget.MaxAmount/weight) * weight
		}
		p.outside.refund(p.id, g.at, draws)
	}
}
