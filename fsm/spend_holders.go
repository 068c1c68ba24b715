package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// SpendHolders returns the holds of the spend ledger that have refundable money at now. It looks at
// no more than most holds, in any order.
func (s *State) SpendHolders(most int, now budget.Instant) (all []Holder) {
	for h := range s.holds.All() {
		if most--; most < 0 {
			break
		}
		if h.Session == 0 || h.Amount == 0 || (spendLedger{s}).abandoned(h, now) {
			continue
		}
		ss := sessionOfHold(h)
		holder := Holder{Session: ss.ID, Budget: ss.Budget, Labels: slices.Clone(ss.labels()),
			Touched: h.At}
		for _, t := range h.Targets {
			if a := AccountKey(t.Account); a.Key != "" && !slices.Contains(holder.Accounts, a) {
				holder.Accounts = append(holder.Accounts, a)
			}
		}
		for _, held := range h.Leases {
			if l := s.ledger.Limit(held.Lease.Limit); s.ledger.Returnable(held.Lease) {
				key := s.accountKey(ss, l)
				holder.Holdings = append(holder.Holdings, Holding{AccountKey: AccountKey{l.Budget(), key},
					Limit: l.ForKey(key), Amount: h.Amount * held.Weight, Until: max(now, h.Until)})
			}
		}
		all = append(all, holder)
	}
	return all
}
