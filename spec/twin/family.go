package twin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/trace"
)

// maxLevels bounds a budget's line of parents, far beyond what the product allows.
const maxLevels = 64

// families are the budgets that make keys of labels or have a parent, by name. A session draws on
// its budget and on all above it. The checker makes the keys of these accounts itself, of what the
// log tells, so that a wrong one shows.
type families map[string]family

// family is what a budget's event tells.
type family struct {
	template, parent string
	weights          string // METRIC:COST*TIMES, with commas between
	pieces           []piece
}

// piece is a part of a template: text, or the name of a label.
type piece struct {
	text    string
	isLabel bool
}

// putBudget is a budget that says how its keys are made, and which budget is above it.
func (m *model) putBudget(e *trace.Event) *Violation {
	f := family{template: e.Template, parent: e.Parent, weights: e.Weights}
	if !f.parse() {
		return refuse("PutBudget", "Template", "the template %q of budget %s makes no keys", e.Template,
			e.Budget)
	}
	if up, known := m.families[e.Parent]; e.Parent != "" {
		if !known {
			return refuse("PutBudget", "Parent", "budget %s has the parent %s, of which nothing was told",
				e.Budget, e.Parent)
		}
		for _, label := range up.labels() {
			if !slices.Contains(f.labels(), label) {
				return refuse("PutBudget", "Labels", "budget %s has no label %s, which its parent %s needs",
					e.Budget, label, e.Parent)
			}
		}
		if above := m.families.line(e.Parent); slices.Contains(above, e.Budget) ||
			len(above) == maxLevels {
			return refuse("PutBudget", "Parent", "budget %s is above itself", e.Budget)
		}
	}
	if was := m.families[e.Budget]; f.template != was.template || f.parent != was.parent ||
		f.weights != was.weights {
		m.changes[e.Budget]++
	}
	detached := m.families[e.Budget].parent != "" && m.families[e.Budget].parent != f.parent
	if m.setFamily(e.Budget, f); detached {
		m.markDetachedDebts()
	}
	m.counts.step(relates)
	return nil
}

func (m *model) setFamily(budget string, f family) {
	reparented := f.parent != "" && f.parent != m.families[budget].parent
	m.families[budget] = f
	if reparented {
		m.used.parents++
		m.relinkShadowBudgets()
	}
}

// parse cuts the template into pieces. It returns false if that is not possible.
func (f *family) parse() bool {
	for rest := f.template; rest != ""; {
		text, more, open := strings.Cut(rest, "{")
		if text != "" {
			f.pieces = append(f.pieces, piece{text: text})
		}
		if !open {
			break
		}
		label, after, closed := strings.Cut(more, "}")
		if !closed || label == "" || slices.Contains(f.labels(), label) {
			return false
		}
		f.pieces = append(f.pieces, piece{label, true})
		rest = after
	}
	return f.template == "" || len(f.labels()) > 0
}

func (f *family) labels() (names []string) {
	for _, p := range f.pieces {
		if p.isLabel {
			names = append(names, p.text)
		}
	}
	return names
}

// escaped are the bytes that are written in hex in a key of several labels.
const escaped = "%/:|,;@#"

// key is what the template makes of labels.
func (f *family) key(labels map[string]string) (string, bool) {
	key, several := "", len(f.labels()) > 1
	for _, p := range f.pieces {
		if !p.isLabel {
			key += p.text
			continue
		}
		value, known := labels[p.text]
		if !known {
			return "", false
		}
		for _, c := range []byte(value) {
			if several && strings.ContainsRune(escaped, rune(c)) {
				key += fmt.Sprintf("%%%02X", c)
			} else {
				key += string([]byte{c})
			}
		}
	}
	return key, true
}

// owner is the budget and the key, or labels, that a session was opened for.
type owner struct {
	budget, key string
	labels      map[string]string // in place of the key, if there are any
	// isAccountKey is set if key is the result of the budget's template, and the labels are unknown.
	// Such an owner has no account in the budget's parents.
	isAccountKey bool
}

// ownerOf reads a session's event.
func ownerOf(e *trace.Event) owner {
	o := owner{budget: e.Budget, key: e.Key}
	if e.Labels == "" {
		return o
	}
	o.labels = map[string]string{}
	for part := range strings.SplitSeq(e.Labels, ",") {
		name, value, _ := strings.Cut(part, "=")
		o.labels[name] = strings.NewReplacer("%2C", ",", "%25", "%").Replace(value)
	}
	return o
}

// opener reads a session's event. If the only label is "key", the event has just the key that the
// budget's template makes of it.
func (fs families) opener(e *trace.Event) owner {
	o := ownerOf(e)
	before, after, found := strings.Cut(fs[e.Budget].template, "{key}")
	if found && o.labels == nil {
		o.key = strings.TrimSuffix(strings.TrimPrefix(o.key, before), after)
	}
	return o
}

// key returns the key of a session's account in a budget. It returns false for a budget that is
// neither the session's own nor above it.
func (fs families) key(o owner, in string) (string, bool) {
	if o.isAccountKey {
		return o.key, in == o.budget
	}
	at := o.budget
	for range maxLevels {
		f, told := fs[at]
		if at == in {
			if !told && o.labels != nil { // beside "key", they say among whom accounts are shared
				return o.labels["key"], true
			} else if !told {
				return o.key, true
			}
			labels := o.labels
			if labels == nil && o.key != "" {
				labels = map[string]string{"key": o.key}
			}
			return f.key(labels)
		}
		if at = f.parent; at == "" {
			return "", false
		}
	}
	return "", false
}

// line returns a budget and all above it, at most maxLevels.
func (fs families) line(name string) (line []string) {
	for range maxLevels {
		if line = append(line, name); fs[name].parent == "" {
			break
		}
		name = fs[name].parent
	}
	return line
}

// costs names the costs that draw on the limits of a metric in one budget of a line, with their
// weights. Two limits with the same name are drawn on alike. A budget without weights for the
// metric goes by those of the nearest budget that has some, below it or else above.
func (fs families) costs(line []string, budget, metric string) string {
	own := max(0, slices.Index(line, budget))
	for i := own; i >= 0; i-- {
		if costs := fs[line[i]].costs(metric); costs != "" {
			return costs
		}
	}
	for _, above := range line[own:] {
		if costs := fs[above].costs(metric); costs != "" {
			return costs
		}
	}
	return metric + "*1 "
}

func (f family) costs(metric string) (costs string) {
	for part := range strings.SplitSeq(f.weights, ",") {
		if of, cost, weighs := strings.Cut(part, ":"); weighs && of == metric {
			costs += cost + " "
		}
	}
	return costs
}
