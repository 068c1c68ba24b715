package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// hierarchy is a budget and its ancestors, all of which a request is charged to. Requests and
// grants identify a limit by its index in limits: the budget's own limits come first, then its
// parent's, and so on up to the root. A change to any of the budgets creates a new hierarchy.
type hierarchy struct {
	policies []*policy // from the budget up to the root
	// revision is the highest revision of the policies. All budgets share one revision counter, so it
	// increases whenever any of the policies changes.
	revision uint64
	// common and since are the latest keyChanges.Common and keyChanges.Since of the policies.
	common, since uint64
	// limits, states and policyIndex have one element for each limit: its definition, its state, and
	// the index in policies of the budget that it belongs to.
	limits      []budget.Limit
	states      []*ledger.Limit
	policyIndex []int
	// serials holds the serial number of each limit.
	serials []uint64
	// levels holds each budget's number of limits and its weights. It is nil for a budget without a
	// parent and without weights.
	levels budget.Levels
	rules  *budget.Rules // of the first policy; nil for the default rules
	// levelModes says that each level has its own mode, and mixed that only some are in shadow mode.
	levelModes, mixed bool
	// levelBlocks says that a level can deny requests that do not draw on it: see blocks.go.
	levelBlocks bool
}

// newHierarchy returns the hierarchy of a budget and its ancestors. Without ancestors, it shares
// the budget's slices.
func newHierarchy(policies []*policy) *hierarchy {
	first := policies[0]
	h := &hierarchy{policies: policies, revision: first.revision, limits: first.Limits,
		states: first.states, policyIndex: make([]int, len(first.states)), rules: first.rules()}
	for _, p := range policies {
		c := p.history()
		h.common, h.since = max(h.common, c.Common), max(h.since, c.Since)
	}
	if len(policies) == 1 && len(first.Weights) == 0 {
		h.serials = limitSerials(h.states)
		return h
	}
	h.limits, h.states, h.policyIndex = nil, nil, nil
	for i, p := range policies {
		h.revision = max(h.revision, p.revision)
		h.limits = append(h.limits, p.Limits...)
		h.states = append(h.states, p.states...)
		h.policyIndex = append(h.policyIndex, slices.Repeat([]int{i}, len(p.states))...)
		h.levels = append(h.levels,
			budget.Level{Budget: p.Name, Limits: len(p.Limits), Weights: p.Weights})
	}
	h.serials = limitSerials(h.states)
	return h
}

func limitSerials(states []*ledger.Limit) (lives []uint64) {
	for _, l := range states {
		lives = append(lives, l.Serial())
	}
	return lives
}

// reportedSerials returns the serial numbers of the scope's limits for a Result, or nil before
// version 3. The caller must not modify them.
func (s *State) reportedSerials(sc *scope) []uint64 {
	if !s.version.has(featureRetiredLimits) {
		return nil
	}
	return sc.serials
}

// scope identifies the accounts that a session is charged to: its budget's hierarchy, and its key
// in each of those budgets. The hierarchy is nil if the session's budget does not exist.
type scope struct {
	*hierarchy
	keys [budget.MaxLevels]string
	// amount is the session's own, or 0: see request_amount.go.
	amount budget.Credits
	// waived says that the current request is charged to no shadow limit: see shadow_levels.go.
	waived bool
	// shares holds the tenant's share of each shared limit in the current request.
	shares [budget.MaxLimits]*budget.Division
}

// scope returns the session's scope under budget p. It returns an error if the session's labels do
// not form a key for some budget of the hierarchy.
func (ss *session) scope(p *policy) (sc scope, err error) {
	if p == nil {
		return scope{}, nil
	}
	sc.hierarchy, sc.amount = p.hierarchy, ss.Amount
	for i, ancestor := range p.hierarchy.policies {
		if sc.keys[i], err = ss.keyIn(ancestor); err != nil {
			return scope{}, err
		}
	}
	return sc, nil
}

// limit returns limit i and the key of the session's account in it.
func (sc *scope) limit(i int) (l *ledger.Limit, key string) {
	return sc.states[i], sc.keys[sc.policyIndex[i]]
}

// limitsForKeys returns the limits with the settings of the session's keys applied. The caller must
// not modify them.
func (sc *scope) limitsForKeys() []budget.Limit {
	if limits := sc.overriddenLimits(); limits != nil {
		return limits
	}
	return sc.limits
}

// overriddenLimits is like limitsForKeys, but returns nil if none of the keys has settings, and
// the session has no amount.
func (sc *scope) overriddenLimits() (limits []budget.Limit) {
	for i := range sc.states {
		l, key := sc.view(i)
		if sc.amount == 0 && sc.policies[sc.policyIndex[i]].settings.Effective(key) == nil {
			continue
		}
		if limits == nil {
			limits = slices.Clone(sc.limits)
		}
		limits[i] = l.ForKey(key)
		limits[i].KeyBlocked = sc.isKeyBlocked(i)
	}
	return limits
}

// accountKey returns the key of the account that a lease of the session is charged to.
func (s *State) accountKey(ss *session, l *ledger.Limit) string {
	key, err := ss.KeyFor(l)
	if err != nil {
		panic(violationMessage("Books", s.index, s.term, fmt.Sprintf(
			"session %d has a lease of limit %d, and no key: %v", ss.ID, l.Serial(), err)))
	}
	return key
}

// hierarchyConflict returns why storing b would make its own hierarchy or that of a descendant
// invalid, or "".
func (s *State) hierarchyConflict(b budget.Budget) string {
	lookup := func(name string) (budget.Budget, bool) {
		if name == b.Name {
			return b, true
		}
		p := s.budgets[name]
		if p == nil {
			return budget.Budget{}, false
		}
		return p.Budget, true
	}
	switch chain, complete, err := budget.Hierarchy(b, lookup); {
	case err != nil:
		return err.Error()
	case !complete:
		return (&budget.FieldError{Field: "parent",
			Value:   fmt.Sprintf("%.40q", chain[len(chain)-1].Parent),
			Allowed: "the name of a budget that exists"}).Error()
	}
	if old := s.budgets[b.Name]; old == nil || old.SameKeys(b) && old.Parent == b.Parent &&
		len(old.Limits) == len(b.Limits) {
		return "" // the budget is new, or the change cannot affect its descendants
	}
	for _, name := range s.descendants(b.Name)[1:] {
		if _, _, err := budget.Hierarchy(s.budgets[name].Budget, lookup); err != nil {
			return fmt.Sprintf("budget %q, below %q: %v", name, b.Name, err)
		}
	}
	return ""
}

// descendants returns the names of a budget and all its descendants, each after its parent.
func (s *State) descendants(name string) []string {
	all := []string{name}
	for i := 0; i < len(all); i++ {
		all = append(all, s.children[all[i]]...)
	}
	return all
}

// rebuildHierarchies recomputes the hierarchies of a budget and its descendants.
func (s *State) rebuildHierarchies(name string) {
	for _, n := range s.descendants(name) {
		p := s.budgets[n]
		policies := []*policy{p}
		for ancestor := p; ancestor.Parent != ""; {
			ancestor = s.budgets[ancestor.Parent]
			policies = append(policies, ancestor)
		}
		p.hierarchy = newHierarchy(policies)
		p.hierarchy.levelBlocks = !s.version.before10()
		if s.version.has(featureLevelModes) {
			p.hierarchy.applyModes()
		}
	}
}

// reparent moves a budget from the children of one budget to those of another. An empty name stands
// for no parent.
func (s *State) reparent(name, old, parent string) {
	if old == parent {
		return
	}
	if old != "" {
		kept := slices.DeleteFunc(s.children[old], func(n string) bool { return n == name })
		if s.children[old] = kept; len(kept) == 0 {
			delete(s.children, old)
		}
	}
	if parent != "" {
		idx, _ := slices.BinarySearch(s.children[parent], name)
		s.children[parent] = slices.Insert(s.children[parent], idx, name)
	}
}

// linkBudgets rebuilds the child lists and hierarchies after a snapshot is read.
func (s *State) linkBudgets() error {
	for _, name := range slices.Sorted(maps.Keys(s.budgets)) {
		if reason := s.hierarchyConflict(s.budgets[name].Budget); reason != "" {
			return fmt.Errorf("budget %q: %s", name, reason)
		}
		s.reparent(name, "", s.budgets[name].Parent)
	}
	for name, p := range s.budgets { // any order works: hierarchies share no mutable state
		if p.Parent == "" {
			s.rebuildHierarchies(name)
		}
	}
	return nil
}

// maxListedChildren bounds the children that hasChildrenMessage lists.
const maxListedChildren = 5

// hasChildrenMessage returns the error text for an attempt to delete a budget that has children.
func hasChildrenMessage(name string, children []string) string {
	listed := make([]string, 0, maxListedChildren)
	for _, child := range children[:min(len(children), maxListedChildren)] {
		listed = append(listed, fmt.Sprintf("%q", child))
	}
	more := ""
	if n := len(children) - len(listed); n > 0 {
		more = fmt.Sprintf(" and %d more", n)
	}
	return fmt.Sprintf("budget %q is the parent of %s%s: delete them, or give them another, first",
		name, strings.Join(listed, ", "), more)
}
