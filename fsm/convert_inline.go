package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/inline"
)

// Earlier releases have counted inline limits in other budgets: see inline.ReplacementOf. The
// upgrade to version 10 and the end of a restore add their counts to the shared budgets, and delete
// them. Agents of 0.5.0 read those counts but never copy them, so nothing is counted twice.

// convertInlineBudgets converts all such budgets. It reads each of their accounts once.
func (s *State) convertInlineBudgets() {
	// Emulated windows come first, because they may replace the limit of their shared budget.
	for _, emulated := range []bool{true, false} {
		for _, name := range s.BudgetNames() {
			p := s.budgets[name]
			if p == nil { // a count budget, which was converted with its start budget
				continue
			}
			r, ok := inline.ReplacementOf(p.definition())
			switch {
			case !ok || emulated != (r.Counts != ""):
			case emulated:
				s.convertEmulatedWindows(p, s.budgets[r.Counts], r.Shared)
			default:
				s.convertPerAmount(p, r.Shared)
			}
		}
	}
}

// convertPerAmount moves the counts and restrictions of a budget per amount to its shared budget.
func (s *State) convertPerAmount(old *policy, shared budget.Budget) {
	if !s.canConvert(shared, old) {
		return
	}
	from := old.states[0]
	if used := from.UsedKeys(); len(used) > 0 || old.settings.Len() > 0 || from.Override() != nil {
		p, to := s.sharedLimit(shared)
		if to == nil {
			return
		}
		for _, key := range used {
			to.AddCounts(key, from.CountsOf(key))
		}
		s.copyRestrictions(old, p, to)
		s.revise(p)
	}
	s.mustSucceed(s.deleteBudget(&DeleteBudget{Name: old.Name}))
}

// convertEmulatedWindows moves the open windows of a start budget to the shared budget. The count
// budget may be nil.
func (s *State) convertEmulatedWindows(start, count *policy, shared budget.Budget) {
	old := []*policy{start}
	if count != nil {
		old = append(old, count)
	}
	if count != nil && !inline.Is(count.definition()) || !s.canConvert(shared, old...) {
		return
	}
	markers := start.states[0]
	open := slices.DeleteFunc(markers.UsedKeys(),
		func(key string) bool { return len(markers.CountsOf(key)) == 0 })
	if len(open) > 0 {
		p, to := s.sharedLimit(shared)
		if to == nil {
			return
		}
		for _, key := range open {
			marker := markers.CountsOf(key)
			window := ledger.Count{End: marker[0].End}
			if count != nil {
				account := inline.CountKey(key, sumCounts(marker))
				window.N = sumCounts(count.states[0].CountsOf(account))
			}
			to.AddCounts(key, []ledger.Count{window})
		}
		s.revise(p)
	}
	for _, p := range old {
		s.mustSucceed(s.deleteBudget(&DeleteBudget{Name: p.Name}))
	}
}

func sumCounts(counts []ledger.Count) (sum budget.Credits) {
	for _, c := range counts {
		sum += c.N
	}
	return sum
}

// canConvert reports whether the old budgets can be deleted after an edit of the shared one.
func (s *State) canConvert(shared budget.Budget, old ...*policy) bool {
	var removed []*ledger.Limit
	if p := s.budgets[shared.Name]; p != nil {
		removed = slices.Clone(p.states)
	}
	for _, p := range old {
		if len(s.children[p.Name]) > 0 {
			return false
		}
		removed = append(removed, p.states...)
	}
	return s.canRemove(removed)
}

// sharedLimit returns a shared budget and its limit, after it has created the budget or set
// FirstHit if necessary. It returns nil if an operator has given the budget other keys or limits.
func (s *State) sharedLimit(shared budget.Budget) (*policy, *ledger.Limit) {
	want, b, p := shared.Limits[0], shared, s.budgets[shared.Name]
	if p != nil {
		b = p.definition()
	}
	i := slices.IndexFunc(b.Limits, func(l budget.Limit) bool { return l.ID() == want.ID() })
	if i < 0 || !inline.HasPlainKeys(b) {
		return nil, nil
	}
	if p == nil || want.FirstHit && !b.Limits[i].FirstHit {
		b.Limits[i].FirstHit = want.FirstHit
		b, err := s.mergeDefinition(p, b.Canonical())
		if err != nil || s.storeBudget(p, b).Code != CodeDone {
			return nil, nil
		}
		p = s.budgets[b.Name]
	}
	return p, p.states[i]
}

// copyRestrictions adds the blocks, plans and overrides of a budget per amount to those of the
// shared budget p. It omits those that raise the amount, which no setting there can.
func (s *State) copyRestrictions(old, p *policy, to *ledger.Limit) {
	from := old.states[0]
	for key, settings := range old.settings.After("") {
		next := p.settings.Get(key)
		if b := settings.Block(); b != nil && !next.Block().InForce(cmp.Or(b.Until(), never)) {
			block := keys.NewOverride(p.Name, keys.OverrideItem{Key: key, Until: b.Until()})
			next = next.With(0, block)
		}
		if r, ok := from.RestrictionOf(key); ok {
			r = to.Tighten(key, r)
			next = next.With(to.Lineage(), to.NewOverride(nil, key, r.Amount, 0, r.Until))
		}
		if !next.Equal(p.settings.Get(key)) {
			s.changeKey(p, key, next)
		}
	}
	// This comes last, so that it does not tighten the keys that had their own amounts.
	if r, ok := from.RestrictionOf(""); ok {
		r = to.Tighten("", r)
		to.SetOverride(to.Definition().With(budget.LimitAmount{Amount: r.Amount}), r.Until)
		p.setLimits(p.states)
	}
}

// replacedReason returns why an agent may not create a budget that the conversion replaces, or "".
// Creating it would revive the counts that were converted, without its blocks, and the next restore
// would add its counts to another limit. An agent of 0.5.0 tries that for a blocked key in the
// second after the conversion, and one of 0.3.0 for every key.
func (s *State) replacedReason(c *PutBudget) string {
	if c.Expect != ExpectAbsent || s.version.before10() {
		return ""
	}
	r, ok := inline.ReplacementOf(c.Budget.Canonical())
	if !ok {
		return ""
	}
	return fmt.Sprintf("name: this inline limit is now counted in budget %q; upgrade the agent",
		r.Shared.Name)
}
