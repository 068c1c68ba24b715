package client

import "slices"

// This file implements the routing table of the package comment.

// maxOutdated bounds how often one request finds its session or its terms outdated. Then its
// cache decides, whose own session shows what is wrong.
const maxOutdated = 3

// route checks the identity of each undecided part, and finds its cache and its path to the
// cluster. It opens a cache for a part that only a lease can admit.
func (r *request) route() {
	var client *Client // a batch has the parts of one client
	for p := range r.undecided {
		if p.setup == nil || p.isClosed.Load() {
			p.decision = closedDecisionOf(p.setup)
			continue
		}
		t, refused := p.terms.Load(), false
		p.shadow, p.cache, p.path, p.exact = p.isShadow(), p.use(), nil, p.Request.Wait == NoWait
		if p.exact {
			p.path = p.currentPath() // for its recent denials
		} else {
			p.path, refused = p.currentOrNewPath()
			if p.path != nil {
				t = p.path.terms
			}
			p.exact = refused || p.needsLease || r.outdated >= maxOutdated ||
				p.takesLease(t, len(r.parts)) || client != nil && client != p.client
		}
		if !p.exact {
			client = p.client
		}
		if p.named.BypassesCache() && !p.exact && p.path != nil && !p.knowsOutage() {
			p.cache = nil // only the cluster can recognize a retry
		}
		if p.Hold == HoldReservation && p.reservations.count.Load() >= MaxReservations {
			r.ended, p.decision = ErrOverloaded, Decision{Verdict: Pending, Decider: p.by}
		} else if p.cache == nil {
			p.decision = p.openCache()
		}
		if p.decision.Verdict == 0 && p.cache == nil {
			p.decision = p.resolve(t.layout, false)
		} else if p.layout == nil {
			p.layout = t.layout
		}
	}
}

// takesLease reports whether one of n parts needs state that only a lease holder has: the pacer of
// a small burst, the parts and stock of a region, the gradual refunds of a token bucket, or the
// idle slots of a standalone limiter. Several parts take their slots in one item, so that none is
// held while another is awaited.
func (p *part) takesLease(t *terms, n int) bool {
	switch {
	case t.layout.paced || p.client.regional && t.Rules.Regional.Enabled() ||
		p.path.needsLease(p.needsHold()):
		return true
	case p.Hold.isNothing():
		return false
	case p.named != nil: // it must outlive the process, unless that would throttle a bucket
		return !p.named.KeepOpen && slices.ContainsFunc(t.layout.Limits(), fillsQuickly)
	}
	return p.Hold == HoldReservation && t.layout.refills ||
		t.layout.HasSlots() && p.keys == nil && n == 1
}

// openCache validates the key of a part without cache, and opens one if the part needs it. In an
// outage a new cache could admit nothing. The decision has no verdict unless the key is rejected.
func (p *part) openCache() (refusal Decision) {
	if p.exact && !p.knowsOutage() {
		p.cache, refusal = p.keys.find(p.handle)
	} else if !p.isValid() {
		refusal = p.invalidKey()
	}
	return refusal
}
