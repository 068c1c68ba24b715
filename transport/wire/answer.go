package wire

import (
	"fmt"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// outcomes has the messages' word for each outcome of a request.
var outcomes = map[lease.Outcome]leasedv1.Outcome{
	lease.Granted:        leasedv1.Outcome_OUTCOME_GRANTED,
	lease.Denied:         leasedv1.Outcome_OUTCOME_DENIED,
	lease.TooLarge:       leasedv1.Outcome_OUTCOME_TOO_LARGE,
	lease.Changed:        leasedv1.Outcome_OUTCOME_CHANGED,
	lease.UnknownBudget:  leasedv1.Outcome_OUTCOME_UNKNOWN_BUDGET,
	lease.UnknownSession: leasedv1.Outcome_OUTCOME_UNKNOWN_SESSION,
	lease.Stale:          leasedv1.Outcome_OUTCOME_STALE,
}

// outcomeOf is the inverse of outcomes.
var outcomeOf = func() map[leasedv1.Outcome]lease.Outcome {
	inverse := map[leasedv1.Outcome]lease.Outcome{}
	for outcome, word := range outcomes {
		inverse[word] = outcome
	}
	return inverse
}()

// EncodeAnswer converts the decision on a request.
func EncodeAnswer(a lease.Answer) *leasedv1.AcquireResponse {
	out := &leasedv1.AcquireResponse{
		Outcome:  outcomes[a.Outcome],
		Revision: a.Revision,
		Limits:   EncodeLimits(a.Limits),
		Lives:    a.Lives,
		Levels:   encodeLevels(a.Levels),
		Limit:    uint32(a.Limit),
		DriftPpm: a.DriftPPM,
		Rules:    EncodeRules(a.Rules),

		TurnNanos: int64(a.Turn),
		Balances:  encodeBalances(a.Balances),
		Parts:     encodePartsGrants(a.Parts),
	}
	for _, g := range a.Grants { // in the order of the asks
		out.Grants = append(out.Grants, &leasedv1.Grant{
			Lease:    uint64(g.Lease),
			Limit:    uint32(g.Limit),
			Window:   int64(g.Window),
			Amount:   int64(g.Amount),
			TtlNanos: int64(g.TTL),
			Timed:    g.Timed,
		})
	}
	if d := a.Denial; d != nil {
		out.Denial = &leasedv1.Denial{Limit: uint32(d.Limit), Left: int64(d.Left),
			RetryAfterNanos: int64(d.RetryAfter), Guess: d.Guess, RefilledNanos: int64(d.Refilled),
			Unspent: d.Unspent, Recalling: d.Recalling, Shortened: d.Shortened}
	}
	return out
}

// DecodeAnswer converts the decision on r. It grants and denies only limits that r asked for.
func DecodeAnswer(in *leasedv1.AcquireResponse, r lease.Request) (a lease.Answer, err error) {
	a = lease.Answer{
		Outcome:  outcomeOf[in.GetOutcome()],
		Revision: in.GetRevision(),
		Limit:    int(in.GetLimit()),
		DriftPPM: in.GetDriftPpm(),
		Turn:     min(max(0, time.Duration(in.GetTurnNanos())), budget.MaxWait),
		Balances: decodeBalances(in.GetBalances()),
	}
	if err := CheckDrift(a.DriftPPM); err != nil {
		return a, err
	}
	switch a.Outcome {
	case 0:
		return a, fmt.Errorf("outcome: %d is unknown", in.GetOutcome())
	case lease.Granted:
		a.Grants, err = decodeGrants(in.GetGrants(), r.Asks)
		if err == nil && in.GetDenial() != nil { // of an ask without a need
			a.Denial, err = decodeDenial(in.GetDenial(), r.Asks)
		}
	case lease.Denied:
		a.Denial, err = decodeDenial(in.GetDenial(), r.Asks)
	case lease.TooLarge:
		if !asksFor(r.Asks, a.Limit) {
			err = fmt.Errorf("limit: %d is too small, but was not asked for", a.Limit)
		}
	case lease.Changed:
		a.Limits, a.Rules, err = decodePolicy(in.GetLimits(), in.GetRules())
		if err == nil {
			a.Lives = decodeLives(in.GetLives(), a.Limits)
			a.Levels, err = decodeLevels(in.GetLevels(), a.Limits)
			a.Rules = rulesForLevels(a.Rules, a.Levels)
		}
	}
	if grants := in.GetParts(); err == nil && len(grants) > 0 {
		a.Parts, err = decodePartsGrants(grants, r.Parts)
	}
	return a, err
}

func encodeBalances(balances []lease.Balance) []*leasedv1.Balance {
	out := make([]*leasedv1.Balance, len(balances))
	for i, b := range balances {
		out[i] = &leasedv1.Balance{Left: int64(b.Left), ResetNanos: int64(b.Reset),
			Holders: uint32(b.Holders), NextNanos: int64(b.Next)}
	}
	return out
}

// decodeBalances clamps the balances to their ranges. They are hints, and no reason to reject a
// grant.
func decodeBalances(in []*leasedv1.Balance) []lease.Balance {
	if len(in) == 0 || len(in) > budget.MaxLimits {
		return nil
	}
	out := make([]lease.Balance, len(in))
	for i, w := range in {
		out[i] = lease.Balance{
			Left:    min(max(0, budget.Credits(w.GetLeft())), budget.MaxAmount),
			Reset:   min(max(0, time.Duration(w.GetResetNanos())), budget.MaxWait),
			Holders: int(min(w.GetHolders(), math.MaxInt32)),
			Next:    min(max(0, time.Duration(w.GetNextNanos())), budget.MaxWait),
		}
	}
	return out
}

// decodeGrants accepts one grant per ask, in any order. An ask without a need may have none.
func decodeGrants(in []*leasedv1.Grant, asks []lease.Ask) (out []lease.Grant, err error) {
	var seen [budget.MaxLimits]bool
	for i, w := range in {
		g := lease.Grant{
			Lease:  lease.ID(w.GetLease()),
			Limit:  int(w.GetLimit()),
			Window: budget.Window(w.GetWindow()),
			Amount: budget.Credits(w.GetAmount()),
			TTL:    time.Duration(w.GetTtlNanos()),
			Timed:  w.GetTimed(),
		}
		switch {
		case !asksFor(asks, g.Limit):
			return nil, fmt.Errorf("grants[%d].limit: %d was not asked for", i, g.Limit)
		case seen[g.Limit]:
			return nil, fmt.Errorf("grants[%d].limit: %d was granted already", i, g.Limit)
		case g.Amount < 1 || g.Amount > budget.MaxAmount:
			return nil, fmt.Errorf("grants[%d].amount: is %d, must be 1..%d",
				i, g.Amount, budget.MaxAmount)
		}
		seen[g.Limit] = true
		out = append(out, g)
	}
	for _, a := range asks {
		if a.Need+a.Keep > 0 && !seen[a.Limit] {
			return nil, fmt.Errorf("grants: none on limit %d, which needed %d", a.Limit, a.Need+a.Keep)
		}
	}
	return out, nil
}

func decodeDenial(in *leasedv1.Denial, asks []lease.Ask) (*lease.Denial, error) {
	d := &lease.Denial{
		Limit: int(in.GetLimit()),
		Left:  budget.Credits(in.GetLeft()),
		// A denial that is repeated after its limit has rolled has nothing left to wait for.
		RetryAfter: time.Duration(max(0, in.GetRetryAfterNanos())),
		Guess:      in.GetGuess(),
		Unspent:    in.GetUnspent(),
		Recalling:  in.GetRecalling(),
		Shortened:  in.GetShortened(),
		Refilled:   min(max(0, time.Duration(in.GetRefilledNanos())), budget.MaxWait),
	}
	switch {
	case !asksFor(asks, d.Limit):
		return nil, fmt.Errorf("denial.limit: %d was not asked for", d.Limit)
	case d.Left < 0:
		return nil, fmt.Errorf("denial.left: is %d, must not be negative", d.Left)
	case d.RetryAfter > budget.MaxWait:
		return nil, fmt.Errorf("denial.retry_after: is %s, at most %s", d.RetryAfter, budget.MaxWait)
	}
	return d, nil
}

func asksFor(asks []lease.Ask, limit int) bool {
	for _, a := range asks {
		if a.Limit == limit {
			return true
		}
	}
	return false
}
