package fsm

import (
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// A lease whose credits are reserved by calls that are under way is returned in parts, as they end.
// Each return says how much of the lease is kept for later ones. So each credit is returned once
// (R8), and a return that comes twice finds too little left.

// keptOf returns how much of a lease a return keeps.
func (s *State) keptOf(h heldLease, r lease.Return) budget.Credits {
	if !s.version.has(featurePartialReturns) || h.Until > 0 {
		return 0
	}
	return r.Keep
}

// splitKept makes what a return keeps of the lease at an index a lease of its own, of the same
// number.
func (s *State) splitKept(ss *session, at int, r lease.Return) {
	if keep := s.keptOf(ss.Leases[at], r); keep > 0 {
		kept := ss.Leases[at]
		kept.Amount = keep
		ss.Leases[at].Amount -= keep
		ss.Leases = slices.Insert(ss.Leases, at+1, kept)
	}
}
