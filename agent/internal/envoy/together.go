package envoy

import (
	"context"
	"slices"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/overload"
)

// Each descriptor has its own budget, so deciding them one by one would cost the cluster a command
// for each. But most requests are within all their limits, and one joint decision charges those.

// chargeAll decides on the descriptors. requests has one element for each.
func (s *Server) chargeAll(
	ctx context.Context, limited []*check, requests []admission.Request, refundable bool,
) {
	// A joint decision of shadow budgets charges all of them, and cannot be refunded.
	if canJoin(limited, requests) && (!refundable || !s.settings.ShadowMode) {
		s.chargeJointly(overload.Fork(ctx), limited, requests, refundable)
		var rest []*check
		var restRequests []admission.Request
		for i, c := range limited {
			if !c.isDecided() {
				rest, restRequests = append(rest, c), append(restRequests, requests[i])
			}
		}
		if limited, requests = rest, restRequests; len(rest) == 0 {
			return
		}
	}
	admission.Batch(ctx, requests, func(ctx context.Context, i int) {
		s.charge(ctx, limited[i], requests[i], refundable)
	})
}

func (c *check) isDecided() bool { return c.decision.Outcome != 0 }

// canJoin reports whether the descriptors fit one decision. Those of one account do not, because
// each of them sees what the previous one has left.
func canJoin(limited []*check, requests []admission.Request) bool {
	if len(limited) < 2 || len(limited) > admission.MaxParts {
		return false
	}
	for i, c := range limited {
		for j, earlier := range limited[:i] {
			if earlier.key == c.key && requests[j].Budget == requests[i].Budget {
				return false
			}
		}
	}
	return true
}

// chargeJointly decides on the descriptors that are within their limit, and on those that have
// nothing left. It charges nothing for the others, and leaves them undecided.
func (s *Server) chargeJointly(
	ctx context.Context, limited []*check, requests []admission.Request, refundable bool,
) {
	var parts []*check
	var partRequests []admission.Request
	for i, c := range limited {
		// Shadow mode would admit several hits over the limit without using up what is left.
		if c.hits == 1 || c.hits > 1 && !c.rule.hasShadowBudget() {
			parts, partRequests = append(parts, c), append(partRequests, requests[i])
		}
	}
	if refundable && len(parts) < len(limited) { // they may yet need a refund
		return
	}
	for len(parts) > 1 {
		d, each := s.service.CheckAll(ctx, partRequests)
		switch {
		case d.Outcome == admission.Allowed:
			for i, c := range parts {
				each[i].Granted = c.hits
				c.setDecision(each[i])
				c.over = c.decision.Outcome == admission.Denied
			}
			return
		case d.Outcome != admission.Denied:
			return
		case refundable:
			s.rejectJointly(parts, each)
			return
		}
		within := 0
		for i, c := range parts {
			if each[i].Outcome == admission.Allowed {
				parts[within], partRequests[within] = c, partRequests[i]
				within++
			} else if isExhausted(&each[i]) {
				c.decision, c.over = each[i], true
			}
		}
		if within == len(parts) { // they exceed only a limit that they share
			return
		}
		parts, partRequests = parts[:within], partRequests[:within]
	}
}

// rejectJointly takes the decisions of a request whose other descriptors are not to be charged if
// it is rejected. It leaves them undecided if the request may still pass.
func (s *Server) rejectJointly(parts []*check, each []admission.Decision) {
	rejects := false
	for i, c := range parts {
		rejects = rejects || isExhausted(&each[i]) && !c.rule.shadow && !c.rule.quota
	}
	isUnclear := func(d admission.Decision) bool {
		return !isExhausted(&d) && (d.Outcome != admission.Allowed || !d.Known())
	}
	if !rejects || s.settings.QuotaMode || slices.ContainsFunc(each, isUnclear) {
		return
	}
	for i, c := range parts {
		c.setDecision(each[i])
		c.over = c.decision.Outcome == admission.Denied
	}
}

// isExhausted reports whether a decision is a denial by a limit that has no credits to use up.
func isExhausted(d *admission.Decision) bool {
	return d.Outcome == admission.Denied && d.Remaining == 0 && d.RetryAfter > 0
}
