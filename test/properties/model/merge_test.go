package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
)

// This file is the model of a budget's definition, and does not use package documents. Its rules
// come from docs/reference/sources.md: each source has one document, and of each setting, the
// text that changed last is in force. entries_test.go does the same for the settings of keys.

// commands is the source of everything that operators write without a document.
const commands = "operator"

// documents is what all sources say about one budget. Its slices are never modified in place.
type documents struct {
	clauses []clause // the least recently edited first
	entries []entry  // likewise
}

// clause is what a source says about one setting: a limit, a plan or another field.
type clause struct {
	source, name string
	// value is empty, and addTo is nil, if the source says that the setting has its default.
	value string
	addTo func(*budget.Budget)
	// version is the text of a process's file, whose keys are part of its document's version.
	version string
}

// clausesOf returns the settings of a budget by name.
func clausesOf(from budget.Budget) map[string]clause {
	clauses := map[string]clause{}
	add := func(name string, addTo func(*budget.Budget)) {
		var only budget.Budget
		addTo(&only)
		if value := describe(only); value != describe(budget.Budget{}) {
			clauses[name] = clause{name: name, value: value, addTo: addTo}
		}
	}
	add("key", func(b *budget.Budget) { b.Keyed, b.Template = from.Keyed, from.Template })
	add("parent", func(b *budget.Budget) { b.Parent = from.Parent })
	add("mode", func(b *budget.Budget) { b.Mode = from.Mode })
	add("degraded", func(b *budget.Budget) { b.Degraded, b.Share = from.Degraded, from.Share })
	add("regional", func(b *budget.Budget) { b.Regional = from.Regional })
	add("sharing", func(b *budget.Budget) { b.Sharing = from.Sharing })
	add("weights", func(b *budget.Budget) { b.Weights = from.Weights })
	limits := map[string][]budget.Limit{}
	for _, l := range from.Limits {
		name := fmt.Sprint("limit ", l.Metric, " ", l.Per, l.Align)
		if isSlots(l) {
			name = "limit " + l.Metric + " slots"
		}
		limits[name] = append(limits[name], l)
		add(name, func(b *budget.Budget) { b.Limits = append(b.Limits, limits[name]...) })
	}
	for i, p := range from.Plans {
		name := "plan " + p.Name
		clauses[name] = clause{name: name, value: fmt.Sprint(p), addTo: func(b *budget.Budget) {
			if b.Keyed { // a plan follows the limits in force
				b.Plans = append(b.Plans, carryPlans(from, b.Canonical())[i])
			}
		}}
	}
	return clauses
}

func (c clause) equal(other clause) bool {
	return c.source == other.source && c.value == other.value && c.version == other.version
}

func (c clause) isPlan() bool { return strings.HasPrefix(c.name, "plan ") }

// metric returns the metric of a limit, and "" for any other setting.
func (c clause) metric() string {
	if words := strings.Fields(c.name); c.value != "" && words[0] == "limit" {
		return words[1]
	}
	return ""
}

// inOrder returns the clauses so that none depends on a later one, with the removals last.
func inOrder(clauses map[string]clause) []clause {
	rank := func(c clause) int {
		switch {
		case c.value == "":
			return 3
		case c.isPlan():
			return 2
		case c.name != "key" && c.metric() == "":
			return 1
		}
		return 0
	}
	return slices.SortedFunc(maps.Values(clauses), func(a, b clause) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.name, b.name))
	})
}

func compose(name string, clauses map[string]clause) budget.Budget {
	b := budget.Budget{Name: name}
	for _, c := range inOrder(clauses) {
		if c.addTo != nil {
			c.addTo(&b)
		}
	}
	return b.Canonical()
}

// latest returns, of each setting, the clause that the selected sources have edited last.
func (d documents) latest(selects func(source string) bool) map[string]clause {
	clauses := map[string]clause{}
	for _, c := range d.clauses {
		if selects(c.source) {
			clauses[c.name] = c
		}
	}
	return clauses
}

func anySource(string) bool { return true }

func hasDocument(source string) bool { return source != commands }

// of returns the document of a source.
func (d documents) of(source string) map[string]clause {
	return d.latest(func(s string) bool { return s == source })
}

// definition returns the budget that the documents give. If the latest settings do not fit each
// other, the document with the latest edit takes effect, and those that do not fit it are dormant.
func (d documents) definition(name string) budget.Budget {
	winners := d.latest(anySource)
	if b := compose(name, winners); b.Validate() == nil {
		return b
	}
	fitting := map[string]clause{}
	for _, c := range d.clauses {
		if hasDocument(c.source) {
			fitting = d.of(c.source)
		}
	}
	for _, c := range inOrder(winners) {
		next := maps.Clone(fitting)
		next[c.name] = c
		if compose(name, next).Validate() == nil {
			fitting = next
		}
	}
	return compose(name, fitting)
}

// remove deletes the clauses of a source that match.
func (d *documents) remove(source string, matches func(clause) bool) {
	d.clauses = slices.DeleteFunc(slices.Clone(d.clauses),
		func(c clause) bool { return c.source == source && matches(c) })
}

// edit makes a clause the latest of its setting, which deletes that of the commands.
func (d *documents) edit(source string, c clause) {
	isSame := func(other clause) bool { return other.name == c.name }
	d.remove(source, isSame)
	d.remove(commands, isSame)
	c.source = source
	d.clauses = append(d.clauses, c)
}

// command records the commands that turn the documents' definition into b. The first pass may let
// dormant settings fit again, which the second one undoes. Plans follow the limits, and are last.
func (d *documents) command(b budget.Budget) {
	for _, plans := range []bool{false, false, true} {
		have, want := clausesOf(d.definition(b.Name)), clausesOf(b)
		for name := range have {
			want[name] = clause{name: name, value: want[name].value, addTo: want[name].addTo}
		}
		for _, c := range inOrder(want) {
			if c.isPlan() == plans && c.value != have[c.name].value {
				d.edit(commands, c)
			}
		}
	}
	d.dropRedundantCommands()
}

// dropRedundantCommands ends the settings of commands that no longer differ from the documents.
func (d *documents) dropRedundantCommands() {
	documented := d.latest(hasDocument)
	d.remove(commands, func(c clause) bool { return c.value == documented[c.name].value })
}

// write replaces the document of a source.
func (d *documents) write(src *source, t *text, prune bool) {
	id, old, next := src.id(), d.of(src.id()), clausesOf(t.file.Budgets[0])
	stated := statedFields(t.step)
	if t.get("keys") == "false" {
		stated = append(stated, "key")
	}
	for _, field := range stated {
		if next[field].value == "" && src.kind != "code" { // code cannot state a default
			next[field] = clause{name: field}
		}
	}
	if len(d.latest(hasDocument)) == 0 && src.kind != "gateway" {
		d.remove(commands, func(c clause) bool {
			return !c.isPlan() && (c.name != "regional" || src.kind != "code")
		})
	}
	isDropped := func(c clause) bool { return next[c.name].name == "" }
	d.remove(id, isDropped)
	for _, c := range inOrder(next) {
		if src.kind == "agent" || src.kind == "gateway" {
			c.version = t.yaml
		}
		last, existed := old[c.name]
		if !existed && c.metric() != "" { // giving a limit another period is an edit of it
			d.remove(commands, func(o clause) bool {
				return isDropped(o) && old[o.name].metric() == c.metric()
			})
		}
		if !existed || last.value != c.value || src.kind == "apply" {
			d.edit(id, c)
			continue
		}
		// The clause keeps its position, but the limits for which a plan is written may have changed.
		c.source = id
		isOwn := func(o clause) bool { return o.source == id && o.name == c.name }
		d.clauses[slices.IndexFunc(d.clauses, isOwn)] = c
	}
	for _, c := range inOrder(d.latest(anySource)) {
		if prune && isDropped(c) {
			d.edit(commands, clause{name: c.name})
		}
	}
	d.dropRedundantCommands()
}

// merge is the expected result of a source's write.
type merge struct {
	clauses   []clause
	budget    budget.Budget
	isForeign bool // the source starts, but writes nothing
	isRefused bool // the source may not write the budget, or the result does not fit the others
}

// merge predicts what becomes of a budget's definition when a source writes. It changes nothing.
func (w *world) merge(src *source, t *text, s step) merge {
	d, p := w.documents[src.budget], w.policies[src.budget]
	if p != nil {
		d.command(p.Budget)
	}
	before := d
	d.write(src, t, src.hasFlag(s, "prune"))
	m := merge{clauses: d.clauses, budget: d.definition(src.budget)}
	// Of the commands between two changes of the documents, only the net effect counts.
	if maps.EqualFunc(d.of(src.id()), before.of(src.id()), clause.equal) &&
		maps.EqualFunc(d.latest(anySource), before.latest(anySource), clause.equal) {
		m.clauses = w.documents[src.budget].clauses
	}
	// Without overwrite, code takes over only a budget of commands that it would not change.
	if src.kind == "code" && !t.overwrites() && p != nil && len(before.of(src.id())) == 0 &&
		(len(before.latest(hasDocument)) > 0 || describe(m.budget) != describe(p.Budget)) {
		return merge{budget: p.Budget, isForeign: true}
	}
	isAgent := func(source string) bool { return strings.HasPrefix(source, "agent") }
	m.isRefused = src.kind == "code" && len(before.latest(isAgent)) > 0 || !w.fitsHierarchy(m.budget)
	return m
}
