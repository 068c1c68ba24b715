package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/core/budget"
)

// printPlan says what a plan would change, in the words of budget files.
func (f format) printPlan(out io.Writer, p *plan) error {
	if f == formatJSON {
		would := make([]*client.PutResult, len(p.steps))
		for i, s := range p.steps {
			would[i] = &client.PutResult{Created: s.is.Name == "", Changed: !s.same}
		}
		return printJSON(out, p.changes(would))
	}
	changes := 0
	for _, s := range p.steps {
		verb := "would be changed"
		switch {
		case s.same:
			continue
		case s.is.Name == "":
			verb = "would be created"
		}
		changes++
		lines := []string{fmt.Sprintf("budget %s: %s", s.want.Name, verb)}
		for _, line := range diff(s.is, s.want) {
			lines = append(lines, "  "+line)
		}
		if err := printLines(out, lines...); err != nil {
			return err
		}
	}
	return printLines(out, fmt.Sprintf("%d of %s would be created or changed; nothing was applied",
		changes, counted(len(p.steps), "budget")))
}

// changeView is what becomes of a budget, as JSON.
type changeView struct {
	Name         string   `json:"name"`
	Change       string   `json:"change"`                   // created, changed or unchanged
	Revision     uint64   `json:"revision,omitempty"`       // after a change that was made
	CompliesInMS int64    `json:"complies_in_ms,omitempty"` // the whole fleet
	Diff         []string `json:"diff,omitempty"`           // begin with "- " or "+ "
}

// changes returns what the steps of a plan came to, without those that were not taken.
func (p *plan) changes(results []*client.PutResult) []changeView {
	views := []changeView{}
	for i, s := range p.steps {
		if r := results[i]; r != nil {
			view := changeView{Name: s.want.Name, Change: changeOf(*r), Revision: r.Revision,
				CompliesInMS: r.Complies.Milliseconds()}
			if !s.same {
				view.Diff = diff(s.is, s.want)
			}
			views = append(views, view)
		}
	}
	return views
}

// diff lists what only one of two budgets says.
func diff(is, want budget.Budget) (lines []string) {
	var old []string
	if is.Name != "" {
		old = fileLines(is)
	}
	now := fileLines(want)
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

// fileLines returns what a budget file says of b, without defaults, each limit in a line.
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
			portionsOf(s.Weights), portionsOf(s.Guaranteed), s.Reserved)
	}
	return lines
}

func portionsOf(portions []budget.Portion) string {
	parts := make([]string, len(portions))
	for i, p := range portions {
		parts[i] = fmt.Sprintf("%q: %d", p.Tenant, p.N)
	}
	return strings.Join(parts, ", ")
}
