package client

import (
	"errors"

	"github.com/leased-io/leased/client/internal/verdict"
)

// final applies shadow mode and the outage policy to a decision of enforcement. Nothing else in
// this package produces Shadowed or FailedOpen. shadow and failOpen are as in verdict.Input.
func (d Decision) final(shadow, failOpen bool) Decision {
	if d.Allowed() || !shadow && !failOpen {
		return d
	}
	in := verdict.Input{Cause: d.rejectionCause(), Shadow: shadow, FailOpen: failOpen}
	switch verdict.Final(in) {
	case verdict.FailedOpen:
		d.Verdict = FailedOpen
	case verdict.Shadowed:
		d.Verdict, d.Would = Shadowed, d.Verdict
	case verdict.Rejected:
	}
	return d
}

// withShadowMode is final for a decision to which the outage policy has been applied.
func (d Decision) withShadowMode(shadow bool) Decision { return d.final(shadow, false) }

// rejectionCause classifies a decision that does not admit its request.
func (d Decision) rejectionCause() verdict.Cause {
	switch d.Verdict {
	case Denied, TooLarge:
		if d.isKeyBlock() {
			return verdict.Blocked
		}
		return verdict.Exceeded
	case Unavailable:
		if errors.Is(d.cause, ErrOverloaded) {
			return verdict.Undecided
		}
		return verdict.Outage
	case Pending, TooManyKeys, UnknownBudget:
		return verdict.Undecided
	default:
		return verdict.Failed
	}
}

// inOutage returns the decision for a cost that nothing but an outage keeps from being decided.
func (s *setup) inOutage(failOpen bool) Decision {
	return Decision{Verdict: Unavailable, Decider: s.by}.final(false, failOpen)
}
