package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/core/budget"
)

// Change is the outcome of a step, or its prediction. It is the JSON output of 'budget apply'.
type Change struct {
	Name         string   `json:"name"`
	Change       string   `json:"change"`                   // created, changed or unchanged
	Revision     uint64   `json:"revision,omitempty"`       // after a change that was applied
	CompliesInMS int64    `json:"complies_in_ms,omitempty"` // until all limiters have the change
	Diff         []string `json:"diff,omitempty"`           // lines that begin with "- " or "+ "
}

// Preview returns the changes that Apply would make.
func (p *Plan) Preview() []Change {
	changes := make([]Change, len(p.Steps))
	for i, s := range p.Steps {
		changes[i] = s.change(admin.PutResult{Created: s.current.Name == "", Changed: !s.unchanged})
	}
	return changes
}

// Changes returns the outcome of each step that has a result.
func (p *Plan) Changes() []Change {
	changes := []Change{}
	for _, s := range p.Steps {
		if s.Result != nil {
			changes = append(changes, s.change(s.Result.PutResult))
		}
	}
	return changes
}

func (s Step) change(r admin.PutResult) Change {
	c := Change{Name: s.Desired.Name, Change: Outcome(r), Revision: r.Revision,
		CompliesInMS: r.Complies.Milliseconds()}
	if !s.unchanged {
		c.Diff = diff(s.current, s.Desired)
	}
	return c
}

// Outcome returns created, changed or unchanged.
func Outcome(r admin.PutResult) string {
	switch {
	case r.Created:
		return "created"
	case r.Changed:
		return "changed"
	}
	return "unchanged"
}

// diff returns the lines that differ between two budgets.
func diff(current, desired budget.Budget) (lines []string) {
	var old []string
	if current.Name != "" {
		old = fileLines(current)
	}
	now := fileLines(desired)
	for _, line := range old {
		if !slices.Contains(now, line) {
			lines = append(lines, "- "+line)
		}
	}
	for _, line := range now {
		if !slices.Contains(old, line) {
			lines = append(lines, "+ "+line)
		}
	}
	return lines
}

// fileLines formats b in the syntax of budget files, without defaults and with one line per limit.
func fileLines(b budget.Budget) (lines []string) {
	add := func(set bool, format string, args ...any) {
		if set {
			lines = append(lines, fmt.Sprintf(format, args...))
		}
	}
	add(b.Keyed && b.Template == "", "keyed: true")
	add(b.Template != "", "key: %q", b.Template)
	add(b.Parent != "", "parent: %s", b.Parent)
	for _, l := range b.Limits {
		text := fmt.Sprintf("limit: {metric: %s, amount: %d", l.Metric, l.InForce())
		if l.Align != "" {
			text += fmt.Sprintf(", align: %s, zone: %s", l.Align, l.Zone)
		} else {
			text += ", per: " + budget.FormatPer(l.Per)
		}
		switch l.Kind {
		case budget.KindWindow:
		case budget.KindSliding:
			text += fmt.Sprintf(", kind: sliding, slots: %d", l.Slots)
		case budget.KindBucket:
			text += ", kind: bucket"
			if !l.Blocked {
				text += fmt.Sprintf(", burst: %d", l.Burst)
			}
		default:
			text += ", kind: " + string(l.Kind)
		}
		lines = append(lines, text+"}")
	}
	for _, w := range b.Weights {
		lines = append(lines, fmt.Sprintf("weight: {%s: {%s: %d}}", w.Metric, w.Cost, w.Times))
	}
	add(b.Mode != budget.ModeLeased, "mode: %s", b.Mode)
	add(b.Degraded == budget.DegradedShare, "degraded: {share: %d}", b.Share)
	add(b.Degraded == budget.DegradedOpen, "degraded: open")
	add(len(b.Unlimited) > 0, "unlimited: [%s]", strings.Join(b.Unlimited, ", "))
	if s := b.Sharing; s != nil {
		add(true, "sharing: {by: %s, weights: {%s}, guaranteed: {%s}, reserved: %d}", s.By,
			formatPortions(s.Weights), formatPortions(s.Guaranteed), s.Reserved)
	}
	return lines
}

func formatPortions(portions []budget.Portion) string {
	parts := make([]string, len(portions))
	for i, p := range portions {
		parts[i] = fmt.Sprintf("%q: %d", p.Tenant, p.N)
	}
	return strings.Join(parts, ", ")
}
