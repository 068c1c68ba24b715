package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/cost"
)

// An edit can make the requests of running callers invalid, or change what they mean. That includes
// the callers of descendants, whose costs are also resolved against the edited budget.

// Warnings returns all warnings of the plan.
func (p *Plan) Warnings() []string { return slices.Concat(p.OverrideWarnings, p.DenialWarnings) }

// describeCallers adds the warnings about running callers. It also names each default metric that
// differs from the one that its definition in texts would have on a new cluster.
func (p *Plan) describeCallers(r *reader, texts []budget.Budget) {
	alone := make(map[string]string, len(texts))
	for _, b := range texts {
		alone[b.Name] = b.DefaultCostName()
	}
	for i := range p.Steps {
		s := &p.Steps[i]
		kept := s.stored().DefaultMetric
		own, listed := alone[s.Desired.Name]
		if kept != "" && listed && own != kept {
			effect := "would fail"
			if own != "" {
				effect = "would count " + own
			}
			p.Notes = append(p.Notes, fmt.Sprintf("budget %s: a default cost counts %s, but %s on a new "+
				"cluster; write 'default_metric: %[2]s' in the file to keep it", s.Desired.Name, kept, effect))
		}
	}
	p.DenialWarnings = append(p.DenialWarnings, p.callerWarnings(r.budgets)...)
	p.Notes = append(p.Notes, p.outageShareNotes(r.budgets)...)
}

// affected returns the budgets after the steps, and the sorted names of those that the steps create
// or edit, with their descendants.
func (p *Plan) affected(existing []admin.BudgetStatus) (after *hierarchy, names []string) {
	after, edited := newHierarchy(existing), map[string]bool{}
	for i := range p.Steps {
		switch s := &p.Steps[i]; {
		case s.Delete:
			after.remove(s.Desired.Name)
		case !s.unchanged:
			after.put(s.stored())
			edited[s.Desired.Name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after.budgets)) {
		if edited[name] || slices.ContainsFunc(after.ancestors(after.budgets[name]),
			func(ancestor string) bool { return edited[ancestor] }) {
			names = append(names, name)
		}
	}
	return after, names
}

// callerWarnings describes how the steps affect requests that are valid now.
func (p *Plan) callerWarnings(existing []admin.BudgetStatus) (lines []string) {
	before := newHierarchy(existing)
	after, names := p.affected(existing)
	for _, name := range names {
		if _, existed := before.budgets[name]; !existed {
			continue
		}
		old, next := before.levels(name), after.levels(name)
		for _, text := range slices.Concat(costWarnings(cost.LayoutOf(old), cost.LayoutOf(next)),
			tenantWarnings(old, next), labelWarnings(old, next)) {
			lines = append(lines, "budget "+name+": "+text)
		}
	}
	return lines
}

// levels returns a budget and its ancestors.
func (h *hierarchy) levels(name string) []budget.Budget {
	levels := []budget.Budget{h.budgets[name]}
	for _, ancestor := range h.ancestors(levels[0]) {
		levels = append(levels, h.budgets[ancestor])
	}
	return levels
}

// costWarnings describes the costs that are valid in old, and invalid or different in next.
func costWarnings(old, next cost.Layout) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	var removed, slotsOnly []string
	for _, name := range old.Names() {
		if !slices.Contains(next.Names(), name) {
			removed = append(removed, name)
		} else if next.OnlySlots(name) && !old.OnlySlots(name) {
			slotsOnly = append(slotsOnly, name)
		}
	}
	if len(removed) > 0 {
		add("requests whose cost names %s will fail; list a metric under unlimited to keep "+
			"accepting it", strings.Join(removed, " or "))
	}
	switch was, now := old.DefaultName(), next.DefaultName(); {
	case was == "" || was == now:
	case now == "":
		add("requests with a default cost, which counts %s, will fail unless default_metric is set", was)
	default:
		add("a default cost will count %s instead of %s", now, was)
	}
	switch {
	case len(slotsOnly) > 0:
		add("requests for %s will fail unless they acquire a slot", strings.Join(slotsOnly, " or "))
	case next.HasSlots() && !old.HasSlots():
		add("with a concurrency limit, reservations that the cluster stores will fail; the limit " +
			"does not apply to calls that hold nothing, such as Allow and /v1/check")
	case old.HasSlots() && !next.HasSlots():
		add("without a concurrency limit, calls that acquire a slot will fail")
	}
	return lines
}

// tenantWarnings names the labels of fair sharing that callers may no longer send.
func tenantWarnings(old, next []budget.Budget) (lines []string) {
	accepted := next[0].KeyTemplate().Labels()
	for _, b := range next {
		if b.Sharing != nil {
			accepted = append(accepted, b.Sharing.By)
		}
	}
	for _, b := range old {
		if b.Sharing != nil && b.Sharing.By != "client" && !slices.Contains(accepted, b.Sharing.By) {
			accepted = append(accepted, b.Sharing.By) // one warning is enough
			lines = append(lines, "requests with the label "+b.Sharing.By+" will fail")
		}
	}
	return lines
}

// labelWarnings names the labels that an enforced level will need, and only shadow levels did.
func labelWarnings(old, next []budget.Budget) (lines []string) {
	was, now := enforcedLabels(old), enforcedLabels(next)
	for _, name := range old[0].KeyTemplate().Labels() {
		if slices.Contains(now, name) && !slices.Contains(was, name) &&
			slices.Contains(next[0].KeyTemplate().Labels(), name) {
			lines = append(lines, "requests without the label "+name+" will fail")
		}
	}
	return lines
}

// enforcedLabels returns the key labels of the lowest enforced level, and the fair sharing labels
// from there up.
func enforcedLabels(levels []budget.Budget) (labels []string) {
	i := slices.IndexFunc(levels, func(b budget.Budget) bool { return b.Mode != budget.ModeShadow })
	if i < 0 {
		return nil
	}
	labels = append(labels, levels[i].KeyTemplate().Labels()...)
	for _, b := range levels[i:] {
		if b.Sharing != nil {
			labels = append(labels, b.Sharing.By)
		}
	}
	return labels
}
