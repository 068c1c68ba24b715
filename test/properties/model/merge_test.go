package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// This file is the model of sources. It keeps each source's text, and does not use package
// ownership. Its rules come from docs/guides/change-a-limit.md:
//
//   - The latest edit of a setting wins. A restart is not an edit, but each apply is.
//   - A source removes a setting that its text drops, unless somebody else has changed it or also
//     has it. A plan stays while a key has it.
//   - A gateway or a declaration leaves a budget alone that somebody else has created.
//   - The first source of a budget replaces all of it.

// clause is one setting of a budget: a limit, a plan or another field.
type clause struct {
	value string
	addTo func(*budget.Budget)
}

// clausesOf returns the settings of a budget by name. Plans sort after keys and limits.
func clausesOf(from budget.Budget) map[string]clause {
	clauses := map[string]clause{}
	for name, addTo := range map[string]func(*budget.Budget){
		"key":      func(b *budget.Budget) { b.Keyed, b.Template = from.Keyed, from.Template },
		"parent":   func(b *budget.Budget) { b.Parent = from.Parent },
		"mode":     func(b *budget.Budget) { b.Mode = from.Mode },
		"degraded": func(b *budget.Budget) { b.Degraded, b.Share = from.Degraded, from.Share },
		"regional": func(b *budget.Budget) { b.Regional = from.Regional },
		"sharing":  func(b *budget.Budget) { b.Sharing = from.Sharing },
		"weights":  func(b *budget.Budget) { b.Weights = from.Weights },
	} {
		var only budget.Budget
		if addTo(&only); name == "key" || describe(only) != describe(budget.Budget{}) {
			clauses[name] = clause{describe(only), addTo}
		}
	}
	for _, l := range from.Limits {
		clauses[fmt.Sprint("limit ", l.Metric, " ", l.Kind, " ", l.Per, " ", l.Zone)] = clause{
			describe(budget.Budget{Limits: []budget.Limit{l}}),
			func(b *budget.Budget) { b.Limits = append(b.Limits, l) }}
	}
	for i, p := range from.Plans {
		clauses["plan "+p.Name] = clause{fmt.Sprint(p.Limits), func(b *budget.Budget) {
			if b.Keyed {
				b.Plans = append(b.Plans, carryPlans(from, b.Canonical())[i])
			}
		}}
	}
	return clauses
}

// statedDefault is the value of a field that a file sets to its default, such as "mode: leased".
const statedDefault = "default"

// clauses returns the settings of a text. A declaration in code cannot state a default.
func (t *text) clauses() map[string]clause {
	clauses := clausesOf(t.file.Budgets[0])
	for _, field := range statedFields(t.step) {
		if clauses[field].addTo == nil && t.get("source") != "code" {
			clauses[field] = clause{statedDefault, func(*budget.Budget) {}}
		}
	}
	return clauses
}

func compose(name string, clauses map[string]clause) budget.Budget {
	b := budget.Budget{Name: name}
	for _, setting := range slices.Sorted(maps.Keys(clauses)) {
		clauses[setting].addTo(&b)
	}
	return b.Canonical()
}

// written is what a source has last said about a setting, and what the cluster has stored for it.
// The two differ for a plan that had to follow the limits of others.
type written struct{ text, stored string }

// keyField names the plan or the block of a key.
type keyField struct {
	key   string
	field budget.KeyFields
}

// record is what one source has last written to a budget.
type record struct {
	text    string
	clauses map[string]written
	keys    map[keyField]string
}

// merge is one write of a source, and its expected result.
type merge struct {
	kind                string
	force, prune, guest bool
	yields              bool // a running process takes over from another version, which is not an edit
	file                *budgetfile.Parsed
	others              []record
	last, next          record

	adopts        bool // a guest only records its text, which equals the budget
	isUnspecified bool // the merged settings are invalid, and some of others must end
	keepsKeys     bool // the known fault code-keeps-keys-with-plans is why it is refused
	isForeign     bool // the source must write nothing
	isRefused     bool // the write is not possible
	budget        budget.Budget
	keys          map[string]keySettings // of the keys that change
}

// merge predicts what becomes of a budget when a source writes a text. It changes nothing.
func (w *world) merge(src *source, t *text, s step) *merge {
	m := &merge{kind: src.kind, file: t.file, force: src.kind == "apply",
		prune: src.kind == "apply" && s.get("prune") == "yes",
		guest: src.kind == "gateway" || src.kind == "code" && !t.overwrites(),
		next:  record{t.yaml, map[string]written{}, map[keyField]string{}},
		keys:  map[string]keySettings{}, yields: s.op.name == "end-rollout"}
	for kind, r := range w.records[src.budget] {
		if kind == src.kind {
			m.last = r
		} else {
			m.others = append(m.others, r)
		}
	}
	p, wanted := w.policies[src.budget], t.file.Budgets[0]
	if p == nil {
		p = &policy{}
	} else if m.guest && m.last.text == "" &&
		(len(m.others) > 0 || describe(p.Budget) != describe(wanted)) {
		m.isForeign, m.budget = true, p.Budget
		return m
	}
	// Programs do not change the budgets of an agent's files.
	m.isRefused = src.kind == "code" && w.records[src.budget]["agent"].text != ""
	current := clausesOf(p.Budget)
	m.adopts = m.guest && m.last.text == "" && p.Name != ""
	clauses := m.mergeClauses(current, t.clauses())
	m.isUnspecified = compose(wanted.Name, clauses).Validate() != nil
	if m.budget = compose(wanted.Name, clauses); m.budget.Keyed {
		m.mergeKeys(p, w.endOf(timedBlock))
		m.keepPlansInUse(p, clauses)
	} else {
		m.leavePlans(p)
	}
	stored := clausesOf(m.budget)
	for name, c := range t.clauses() {
		entry := written{c.value, c.value}
		if last := m.last.clauses[name]; (stored[name].value != "" || c.value == statedDefault) &&
			(m.force || last.text != c.value && !m.yields || last.stored == current[name].value) {
			entry.stored = stored[name].value
		}
		m.next.clauses[name] = entry
	}
	return m
}

func (m *merge) mergeClauses(current, wanted map[string]clause) map[string]clause {
	if m.last.text == "" && len(m.others) == 0 || m.prune {
		return wanted
	}
	merged := maps.Clone(current)
	for name, c := range current {
		has := func(r record) bool { return r.clauses[name].stored == c.value }
		if _, stays := wanted[name]; !stays && (has(m.last) || m.replacesLimit(name, wanted)) &&
			!slices.ContainsFunc(m.others, has) {
			delete(merged, name)
		}
	}
	for name, c := range wanted {
		last := m.last.clauses[name]
		if m.force || last.text != c.value && (!m.yields || last.stored == current[name].value) {
			merged[name] = c
		}
	}
	return merged
}

// replacesLimit reports whether the text gives one of its previous limits another period or kind.
func (m *merge) replacesLimit(name string, wanted map[string]clause) bool {
	words := strings.Fields(name)
	if m.yields || words[0] != "limit" || m.last.clauses[name].text == "" {
		return false
	}
	for other := range wanted {
		if strings.HasPrefix(other, "limit "+words[1]+" ") && m.last.clauses[other].text == "" {
			return true
		}
	}
	return false
}

// keepPlansInUse adds the plans that keys still have after the write.
func (m *merge) keepPlansInUse(p *policy, clauses map[string]clause) {
	keys := map[string]keySettings{}
	maps.Copy(keys, p.keys)
	maps.Copy(keys, m.keys)
	for _, k := range keys {
		if name := "plan " + k.plan; k.plan != "" && clauses[name].addTo == nil {
			if clauses[name] = clausesOf(p.Budget)[name]; clauses[name].addTo == nil {
				clauses[name] = clausesOf(m.file.Budgets[0])[name]
				continue
			}
			// Apply asks the operator to move the keys. A process removes the plan later.
			m.isRefused = m.isRefused || m.kind == "apply"
			m.next.clauses[name] = written{stored: clausesOf(compose(p.Name, clauses))[name].value}
		}
	}
	m.budget = compose(m.budget.Name, clauses)
}

// leavePlans predicts whether a budget can lose its keys. Apply removes only its own assignments.
func (m *merge) leavePlans(p *policy) {
	for key, k := range p.keys {
		if m.kind == "apply" && k.plan != "" &&
			!m.writesKey(keyField{key, budget.KeyPlan}, k, keySettings{}, false) {
			m.isRefused = true
		}
		if m.kind == "code" && k.plan != "" && !m.isRefused {
			m.isRefused, m.keepsKeys = true, true
		}
	}
	if m.kind != "code" || !m.guest {
		return
	}
	// Without overwrite, code erases no operator's permanent block or override.
	for _, k := range p.keys {
		m.isRefused = m.isRefused || k.value(budget.KeyBlock) == "blocked"
	}
	for _, l := range p.limits {
		for key, o := range l.overrides {
			m.isRefused = m.isRefused || key != "" && o.ends.IsZero()
		}
	}
}

// value returns the text of a key's plan or block, or "" if it has none.
func (k keySettings) value(field budget.KeyFields) string {
	switch {
	case field == budget.KeyPlan:
		return k.plan
	case !k.blocked:
		return ""
	case k.ends.IsZero():
		return "blocked"
	}
	return "timed"
}

// mergeKeys predicts the plans and blocks of keys. A timed block that starts now has an end.
func (m *merge) mergeKeys(p *policy, end time.Time) {
	wanted := map[string]keySettings{}
	for key := range p.keys {
		wanted[key] = keySettings{}
	}
	list, hasList := m.file.Keys[m.budget.Name]
	for _, k := range list {
		want := keySettings{plan: k.Plan, blocked: k.Blocked}
		if k.BlockedFor > 0 {
			want.ends = end
		}
		wanted[k.Key] = want
	}
	for key, want := range wanted {
		next := p.keys[key]
		if m.writesKey(keyField{key, budget.KeyPlan}, next, want, m.prune && hasList) {
			next.plan = want.plan
		}
		if m.writesKey(keyField{key, budget.KeyBlock}, next, want, false) {
			next.blocked, next.ends = want.blocked, want.ends
		}
		if next != p.keys[key] {
			m.keys[key] = next
		}
	}
}

// writesKey records a key's plan or block, and reports whether it gets the source's value.
func (m *merge) writesKey(f keyField, current, wanted keySettings, prune bool) bool {
	have, want := current.value(f.field), wanted.value(f.field)
	has := func(r record) bool { return r.keys[f] == have }
	isOwn := has(m.last) && !slices.ContainsFunc(m.others, has)
	if want == "" {
		return isOwn || prune
	}
	if m.next.keys[f] = want; m.adopts {
		return false
	}
	isEdit := m.last.keys[f] != want && (!m.yields || has(m.last))
	if want == "timed" { // it starts once, and does not shorten the block of somebody else
		return isEdit && (have == "" || isOwn)
	}
	return isEdit || m.force
}
