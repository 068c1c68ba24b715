package admission

import (
	"errors"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/verdict"
)

// CauseOf classifies the error of a rejected request for verdict.Final.
func CauseOf(err error) verdict.Cause {
	switch outcome, _ := Classify(err); {
	case outcome == Denied:
		if denied, ok := errors.AsType[*client.DeniedError](err); ok && denied.KeyBlocked {
			return verdict.Blocked
		}
		return verdict.Exceeded
	case outcome == Overloaded, outcome == UnknownBudget, errors.Is(err, client.ErrPending),
		errors.Is(err, errNoAccount):
		return verdict.Undecided
	case outcome == Unavailable && errors.Is(err, client.ErrUnavailable):
		return verdict.Outage
	}
	return verdict.Failed
}

// final applies shadow mode and the outage policy to a rejection that no limiter has made. shadow
// and failOpen are as in verdict.Input.
func (d Decision) final(shadow, failOpen bool) Decision {
	switch verdict.Final(verdict.Input{Cause: CauseOf(d.Err), Shadow: shadow, FailOpen: failOpen}) {
	case verdict.FailedOpen:
		return Decision{Outcome: Allowed, FailedOpen: true, OnOutage: d.OnOutage}
	case verdict.Shadowed:
		admitted := Decision{Outcome: Allowed, Shadowed: true, Quota: d.Quota, OnOutage: d.OnOutage}
		if d.Outcome == Denied {
			admitted.denial = new(d)
		}
		return admitted
	case verdict.Rejected:
	}
	return d
}

// withHandle returns d with a handle, if it admits its request.
func (d Decision) withHandle(h Handle, r Request) Decision {
	if d.Outcome == Allowed {
		d.Handle, d.TTL = h, r.TTL
	}
	return d
}

// finalFor is final under the mode and outage policy of a limiter. It charges nothing, so a share
// counts as not used up.
func (s *Service) finalFor(l limiter, d Decision) Decision {
	d.OnOutage = l.OutagePolicy()
	degrades := d.OnOutage != nil && d.OnOutage.Degraded != budget.DegradedClosed
	return d.final(d.InShadowMode(), s.limiters.failOpen || degrades)
}
