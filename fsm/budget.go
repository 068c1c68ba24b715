package fsm

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/documents"
)

// policy is the runtime state of a budget.
type policy struct {
	// Budget is in canonical form, with the overrides for all keys applied to its limits. The Limits
	// slice is immutable, because results share it.
	budget.Budget
	// revision identifies the budget's last change. Every change to the definition or to an override,
	// including an expiry, assigns a new one, so callers can use it for compare-and-swap.
	revision uint64
	// changes is nil unless the last change was of single keys, or of records only.
	changes *keyChanges
	// states holds the state of each limit of Budget.Limits, in the same order.
	states []*ledger.Limit
	// settings holds the per-key settings. It is never nil, and outlives edits of the budget.
	settings *keys.Table
	// dormant lists removed limits, oldest first: see dormant.go. The slice is immutable.
	dormant []dormantLimit
	// documents are those of the last merge. Commands may have changed the definition since.
	documents documents.Set
	// template builds the keys of the budget's accounts.
	template budget.Template
	// hierarchy is rebuilt whenever this budget or an ancestor changes.
	hierarchy *hierarchy
}

// ExpectAbsent is the expected revision that requires a budget not to exist.
const ExpectAbsent = math.MaxUint64

// putBudget creates a budget or replaces its definition. An existing limit keeps its accounts even
// if its amount or burst changes. For a change of the key template, see template.go.
func (s *State) putBudget(c *PutBudget) Result {
	old, exists := s.budgets[c.Budget.Name]
	b, err := s.mergeDefinition(old, c.Budget.Canonical())
	switch {
	case err != nil:
		return Result{Code: CodeInvalid, Detail: oneLine(err)}
	case old.isStored(b): // ignore Expect, so that a retry succeeds
		return Result{Code: CodeDone, Revision: old.revision}
	case !old.matchesRevision(c.Expect):
		return old.conflictResult()
	case exists && old.definition().Equal(b):
		return s.storeSources(old, b.Sources)
	case !exists && len(s.budgets) >= s.bounds.budgets:
		return tableFull("budgets", s.bounds.budgets)
	}
	if reason := s.replacedReason(c); reason != "" {
		return Result{Code: CodeIncompatible, Detail: reason}
	}
	return s.storeBudget(old, b)
}

// storeBudget replaces old, which may be nil, with the valid, canonical budget b.
func (s *State) storeBudget(old *policy, b budget.Budget) Result {
	exists := old != nil
	if err := s.calendar.Supports(b.Limits); err != nil {
		return Result{Code: CodeCalendar, Detail: err.Error()}
	}
	if !s.canRemove(s.ledger.RemovedBy(b)) {
		return tableFull("graves", s.bounds.tombstones)
	}
	if reason := cmp.Or(s.hierarchyConflict(b), s.planConflict(old, b)); reason != "" {
		return Result{Code: CodeIncompatible, Detail: reason}
	}
	lineages := s.inheritedLineages(old, b)
	dormant, ok := s.dormantAfter(old, lineages)
	if !ok {
		return tableFull("removed limits with overrides of keys", maxDormantLimits)
	}
	p := &policy{Budget: b, template: b.KeyTemplate(), settings: keys.NewTable(b.Name),
		dormant: dormant}
	var oldDef budget.Budget
	if exists {
		oldDef, p.settings = s.withTemplateOf(old.definition(), b), old.settings
		p.documents = old.documents
	}
	overspend := s.ledger.OverspendToCarry(oldDef, b)
	limits, complies, carryCredits := s.ledger.Put(oldDef, b, p.settings, lineages)
	s.resolveByName(p)
	p.setLimits(limits)
	if !p.Keyed && s.version.before10() {
		s.dropKeys(p)
	}
	s.keys.Sweep(p.settings, p.knowsLineage)
	s.budgets[b.Name] = p
	s.reparent(b.Name, oldDef.Parent, b.Parent)
	s.revise(p)
	if exists && old.needsBudgetEvent() || p.needsBudgetEvent() || len(s.children[b.Name]) > 0 {
		s.emitHierarchy(p.hierarchy)
	}
	s.emitMode(b.Name, oldDef.Mode, b.Mode)
	carryCredits()
	s.ledger.CarryOverspend(limits, overspend, s.newDebtSession)
	return Result{Code: CodeDone, Revision: p.revision, Created: !exists, Changed: true,
		Complies: complies}
}

// mergeDefinition returns the definition to store when the valid, canonical budget b replaces old,
// which may be nil. It returns an error if the values that b inherits from old make it invalid.
func (s *State) mergeDefinition(old *policy, b budget.Budget) (budget.Budget, error) {
	b.Sources = old.sourcesAfter(b.Sources)
	if old == nil {
		b.DefaultMetric = b.Adopt(budget.Budget{}).DefaultMetric // as a repeated put would store it
		return b, nil
	}
	stored, put := old.definition(), b.Owner
	b = s.adopt(b, stored)
	if !s.version.has(featureBucketRepairs) {
		return b, nil
	}
	b = b.FitBlocked()
	b.Owner = ownerAfter(stored, b, put)
	if n := len(b.Sources); n > budget.MaxSources {
		return b, fmt.Errorf("sources: %d with the stored ones, at most %d", n, budget.MaxSources)
	}
	if err := b.Validate(); err != nil {
		return b, fmt.Errorf("a limit with an amount of 0 keeps its previous rate: %w", err)
	}
	if s.version.has(featureUnambiguousOverrides) && s.version.before10() {
		return b, old.checkInheritedOverridesV9(s.withTemplateOf(stored, b), b)
	}
	return b, nil
}

// adopt is b.Adopt(stored) by the rules of the cluster's version. Before version 8, limits that
// differ only in alignment or zone all inherit from the first of them.
func (s *State) adopt(b, stored budget.Budget) budget.Budget {
	if !s.version.has(featureAdoptByZone) {
		stored.Limits = slices.CompactFunc(slices.Clone(stored.Limits), func(l, m budget.Limit) bool {
			return l.Selector() == m.Selector()
		})
	}
	adopted := b.Adopt(stored)
	if !s.version.has(featureDefaultMetric) {
		adopted.DefaultMetric = ""
	}
	return adopted
}

// deleteBudget removes a budget. Its sessions stay until they expire, and belong to the next budget
// of that name.
func (s *State) deleteBudget(c *DeleteBudget) Result {
	p, exists := s.budgets[c.Name]
	switch {
	case !exists:
		return Result{Code: CodeUnknownBudget}
	case !p.matchesRevision(c.Expect):
		return p.conflictResult()
	case !s.canRemove(p.states):
		return tableFull("graves", s.bounds.tombstones)
	}
	if children := s.children[c.Name]; len(children) > 0 {
		return Result{Code: CodeIncompatible, Detail: hasChildrenMessage(c.Name, children)}
	}
	complies := s.ledger.Delete(c.Name)
	s.dropKeys(p)
	s.reparent(c.Name, p.Parent, "")
	delete(s.budgets, c.Name)
	s.emitMode(c.Name, p.Mode, budget.ModeLeased)
	s.revised = append(s.revised, c.Name)
	return Result{Code: CodeDone, Complies: complies}
}

// canRemove reports whether the tombstone table has capacity for removing the given limits.
func (s *State) canRemove(limits []*ledger.Limit) bool {
	return s.Counts().Graves+s.ledger.RemovalRecords(limits) <= s.bounds.tombstones
}

// revise assigns the next revision to a budget, and so to its descendants, after a change that
// affects all keys.
func (s *State) revise(p *policy) { s.nextRevision(p, nil) }

func (s *State) nextRevision(p *policy, changes *keyChanges) {
	s.last.Revision++
	p.revision, p.changes = s.last.Revision, changes
	s.rebuildHierarchies(p.Name)
	s.revised = append(s.revised, s.descendants(p.Name)...)
}

// tableFull returns the result of a command that would exceed a table's capacity.
func tableFull(table string, capacity int) Result {
	return Result{Code: CodeFull, Detail: fmt.Sprintf("%s: %d is the most", table, capacity)}
}

// matchesRevision reports whether the budget has the expected revision; 0 matches any. A nil policy
// is a budget that does not exist.
func (p *policy) matchesRevision(expect uint64) bool {
	switch {
	case expect == 0:
		return true
	case p == nil:
		return expect == ExpectAbsent
	default:
		return expect == p.revision
	}
}

// conflictResult returns the result of a command that expects another revision.
func (p *policy) conflictResult() Result {
	if p == nil {
		return Result{Code: CodeConflict}
	}
	return Result{Code: CodeConflict, Revision: p.revision}
}

// definition returns the budget as PutBudget stored it, without overrides.
func (p *policy) definition() budget.Budget {
	b := p.Budget
	b.Limits = slices.Clone(p.Limits)
	for i, l := range p.states {
		b.Limits[i] = l.Definition()
	}
	return b
}

// setLimits stores the budget's limits, and copies their effective specs to p.Limits.
func (p *policy) setLimits(limits []*ledger.Limit) {
	p.states, p.Limits = limits, slices.Clone(p.Limits)
	for i, l := range limits {
		p.Limits[i] = l.Spec()
	}
}

// rules returns the rules that limiters receive with the limits, or nil for the defaults.
func (p *policy) rules() *budget.Rules {
	if p.Rules.Equal(budget.Rules{}) {
		return nil
	}
	return &p.Rules
}

// planConflict returns why b cannot replace the budget if b removes a plan that has keys assigned.
// It returns "" otherwise, if p is nil, and from version 10 on.
func (s *State) planConflict(p *policy, b budget.Budget) string {
	if p == nil || !s.version.before10() {
		return ""
	}
	for _, plan := range p.Plans {
		if _, kept := b.Plan(plan.Name); !kept && p.settings.Assigned(plan.Name) > 0 {
			return fmt.Sprintf("plans: %q cannot be removed while keys are assigned to it (%d); "+
				"assign them to another plan or to none first", plan.Name, p.settings.Assigned(plan.Name))
		}
	}
	return ""
}
