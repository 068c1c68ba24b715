package httpapi

import (
	"fmt"
	"net/http"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/internal/cost"
)

// onOutageHeader is the request header that sets admission.Request.EndOnOutage. It is not a member
// of the body, so that earlier releases ignore it.
const onOutageHeader = "X-Leased-On-Outage"

// endsOnOutage parses the onOutageHeader of a request.
func endsOnOutage(r *http.Request) (bool, error) {
	switch v := r.Header[onOutageHeader]; {
	case len(v) == 0, v[0] == "wait":
		return false, nil
	case v[0] == "fail":
		return true, nil
	default:
		return false, fmt.Errorf(`%s: is %.40q, must be "wait" or "fail"`, onOutageHeader, v[0])
	}
}

// shadowAmount is the share of a shadow limit: JavaScript's largest safe integer. Such a limit is
// listed because the libraries fail closed if a cost names no listed metric. A redundant one is
// omitted, or they would charge a weighted input to it alone, and admit every call.
const shadowAmount budget.Credits = 1<<53 - 1

// outagePolicy tells a caller how to decide on a budget while it cannot reach the agent.
type outagePolicy struct {
	Policy string       `json:"policy"`
	Share  int64        `json:"share,omitempty"`
	Limits []shareLimit `json:"limits,omitempty"`
}

type shareLimit struct {
	Metric string         `json:"metric"`
	Amount budget.Credits `json:"amount"`
	Per    int64          `json:"per_ms"`
	// Slots says that the amount bounds what is in use at a time, and not per period.
	Slots bool `json:"slots,omitempty"`
	// Shadow says that the limit denies nothing, whatever amount the caller remembers for the key.
	Shadow bool `json:"shadow,omitempty"`

	Parent      string            `json:"parent,omitempty"`
	DefaultCost *cost.DefaultDraw `json:"default_cost,omitempty"`
	// KeyAmount is separate from Amount, which the libraries up to 0.4.0 apply to all keys. The
	// caller divides it by Share, which may change while it remembers the amount.
	KeyAmount *budget.Credits `json:"key_amount,omitempty"`
}

var (
	policyOpen   = &outagePolicy{Policy: "open"}
	policyShadow = &outagePolicy{Policy: "shadow"}
)

// outagePolicyOf converts a policy. It returns nil for a budget that fails closed.
func outagePolicyOf(p *client.OutagePolicy) *outagePolicy {
	switch {
	case p == nil:
		return nil
	case p.Shadow:
		return policyShadow
	case p.Degraded == budget.DegradedOpen:
		return policyOpen
	}
	shares, divisor := p.Internal().Shares()
	share := &outagePolicy{Policy: "share", Share: divisor,
		Limits: make([]shareLimit, 0, len(shares))}
	for i, s := range shares {
		if s.Redundant {
			continue
		}
		l := p.Share[i]
		if s.Shadow {
			l.Amount, s.KeyAmount = shadowAmount, nil
		}
		share.Limits = append(share.Limits, shareLimit{l.Metric, l.Amount, l.Per.Milliseconds(),
			l.Kind == budget.KindSlots, s.Shadow, s.Parent, s.Default, s.KeyAmount})
	}
	return share
}
