package fsm

import (
	"maps"

	"github.com/leased-io/leased/core/budget"
)

// repairBuckets restores the invariants of token buckets that cluster version 7 could break. It
// runs in the Upgrade to featureBucketRepairs, and gives no key more credits than it had.
func (s *State) repairBuckets() {
	for _, name := range s.BudgetNames() {
		p := s.budgets[name]
		put := p.asPut()
		if clamped := put.ClampPlans(); !clamped.Equal(put) {
			p.Plans = clamped.Plans
			s.revise(p)
		}
		for _, l := range p.states {
			l.plans = maps.Clone(l.plans)
			for name, plan := range l.plans { // in any order
				plan.paces = boundPaces(plan.paces)
				l.plans[name] = plan
			}
		}
	}
	s.offsets.capsRefill = true
	for of := range s.offsets.byAccount { // in any order
		if l := s.limits[of.limit]; l != nil && l.Refills() && l.gone == nil {
			if a := l.newest(of.key); a != nil {
				a.Tokens = min(a.Tokens, max(0, budget.MaxAmount-a.Charged()))
			}
		}
	}
}
