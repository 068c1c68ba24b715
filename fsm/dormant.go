package fsm

import (
	"fmt"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// From version 10 on, no edit of a budget erases the settings of keys. A setting that does not fit
// the definition is dormant: it stays in the key table, its timer runs, and it has no effect. That
// holds for every setting of a budget without keys, for an assignment to a removed plan, and for an
// override of a limit that has ended without a successor.

// dormantLimit is a removed limit that overrides or key records may still refer to.
type dormantLimit struct {
	Lineage uint64       `cbor:"1,keyasint"`
	Limit   budget.Limit `cbor:"2,keyasint"` // the last definition
}

// maxDormantLimits bounds the dormant limits of a budget, and so the work of an edit.
const maxDormantLimits = 64

// knowsLineage reports whether a live or a dormant limit has the lineage. The sweep removes the
// overrides of all others, which only edits before version 10 leave behind.
func (p *policy) knowsLineage(lineage uint64) bool {
	return p.limitIndex(lineage) >= 0 || p.isDormant(lineage)
}

func (p *policy) isDormant(lineage uint64) bool {
	return slices.ContainsFunc(p.dormant, func(d dormantLimit) bool { return d.Lineage == lineage })
}

func (p *policy) hasOverrides(lineage uint64) bool { return p.settings.Overrides(lineage) > 0 }

// isReferenced reports whether overrides refer to a lineage, or key records may.
func (p *policy) isReferenced(lineage uint64) bool {
	return p.hasOverrides(lineage) || p.settings.HasRecords()
}

// lineagesAfter returns the lineage that each limit would have if next were put, or 0 for a new
// lineage. The limits are in canonical order. It changes nothing, and p may be nil.
func (s *State) lineagesAfter(p *policy, next budget.Budget) []uint64 {
	b, _ := s.mergeDefinition(p, next.Canonical()) // the put reports the error
	return s.inheritedLineages(p, b)
}

// inheritedLineages is lineagesAfter for a budget in its stored form. A new limit takes the lineage
// of its predecessor, or else a dormant one. Lineages with overrides are assigned first.
func (s *State) inheritedLineages(p *policy, b budget.Budget) []uint64 {
	lineages := make([]uint64, len(b.Limits))
	for i, l := range s.ledger.KeptBy(b) {
		if l != nil {
			lineages[i] = l.Lineage()
		}
	}
	if p == nil || !b.Keyed || s.version.before10() {
		return lineages
	}
	successors := budget.CarryOver(s.withTemplateOf(p.definition(), b), b)
	for _, eligible := range [...]func(uint64) bool{p.hasOverrides, p.isReferenced} {
		for from, to := range successors {
			if lineage := p.states[from].Lineage(); to >= 0 && lineages[to] == 0 && eligible(lineage) {
				lineages[to] = lineage
			}
		}
		p.adoptDormant(b, lineages, eligible)
	}
	return lineages
}

// adoptDormant assigns eligible dormant lineages to the limits of b that have none. Of several
// dormant limits with one ID, only the newest is a candidate.
func (p *policy) adoptDormant(b budget.Budget, lineages []uint64, eligible func(uint64) bool) {
	var dormant, vacant budget.Budget
	var candidates []uint64
	for _, d := range slices.Backward(p.dormant) {
		superseded := slices.ContainsFunc(dormant.Limits,
			func(l budget.Limit) bool { return l.ID() == d.Limit.ID() })
		if !superseded && eligible(d.Lineage) && !slices.Contains(lineages, d.Lineage) {
			dormant.Limits, candidates = append(dormant.Limits, d.Limit), append(candidates, d.Lineage)
		}
	}
	var positions []int
	for i, l := range b.Limits {
		if lineages[i] == 0 {
			vacant.Limits, positions = append(vacant.Limits, l), append(positions, i)
		}
	}
	for from, to := range budget.CarryOver(dormant, vacant) {
		if to >= 0 {
			lineages[positions[to]] = candidates[from]
		}
	}
}

// dormantAfter returns the dormant limits after an edit that leaves the given lineages live. It
// returns false if too many of them have overrides. The policy may be nil.
func (s *State) dormantAfter(p *policy, live []uint64) (dormant []dormantLimit, ok bool) {
	if p == nil || s.version.before10() {
		return nil, true
	}
	dormant = slices.Clone(p.dormant)
	if p.Keyed {
		for _, l := range p.states {
			dormant = append(dormant, dormantLimit{l.Lineage(), l.Definition()})
		}
	}
	dormant = slices.DeleteFunc(dormant, func(d dormantLimit) bool {
		return slices.Contains(live, d.Lineage) || !p.isReferenced(d.Lineage)
	})
	for len(dormant) > maxDormantLimits {
		i := slices.IndexFunc(dormant, func(d dormantLimit) bool { return !p.hasOverrides(d.Lineage) })
		if i < 0 {
			return nil, false
		}
		dormant = slices.Delete(dormant, i, i+1)
	}
	return dormant, true
}

// dormantOverrides returns those of a key's overrides whose limits are dormant.
func (p *policy) dormantOverrides(k *keys.Settings) []*keys.Override {
	return slices.DeleteFunc(slices.Clone(k.Overrides()),
		func(o *keys.Override) bool { return !p.isDormant(o.Lineage()) })
}

// acceptsKeys reports whether a SetKeys may change the budget. From version 10 on, a budget without
// keys accepts one that only removes settings, and that adds no record.
func (s *State) acceptsKeys(p *policy, c *SetKeys) bool {
	adds := func(k budget.KeySettings) bool {
		k = budget.KeySettings{}.Merge(k, c.Fields)
		return !k.Empty() || k.Record != "" && p.settings.Record(k.Key) == ""
	}
	return p.Keyed || !s.version.before10() && !slices.ContainsFunc(c.Keys, adds)
}

// checkDormant checks that the dormant limits are bounded, valid and distinct from all others.
func (s *State) checkDormant(p *policy) error {
	for i, d := range p.dormant {
		first := slices.IndexFunc(p.dormant,
			func(e dormantLimit) bool { return e.Lineage == d.Lineage })
		if s.version.before10() || i >= maxDormantLimits || first != i || d.Limit.Validate() != nil ||
			d.Lineage == 0 || d.Lineage > s.last.Limit || p.limitIndex(d.Lineage) >= 0 {
			return fmt.Errorf("budget %q has the invalid dormant limit %+v", p.Name, d)
		}
	}
	return nil
}
