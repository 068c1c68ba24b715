package documents

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
)

// Origin says who has written a setting.
type Origin struct {
	Setting string `json:"setting"`
	// Sources has the source of the value, followed by the others that have the same value. It is
	// empty if a command or an API call has written the value.
	Sources []Source `json:"sources"`
	// Dormant says that the setting does not fit the budget, and so does not apply.
	Dormant bool `json:"dormant,omitempty"`
}

// From names the origin for people, such as "agent /etc/budgets.yaml".
func (o Origin) From() string {
	if len(o.Sources) == 0 {
		return Source{}.String()
	}
	text := o.Sources[0].String()
	for _, s := range o.Sources[1:] {
		text += " and " + s.String()
	}
	return text
}

// String returns the setting with its origin.
func (o Origin) String() string { return o.Setting + " (from " + o.From() + ")" }

// Origins returns the origin of each setting of a stored budget whose documents were loaded.
func (set Set) Origins(stored budget.Budget) (origins []Origin) {
	winners, current := set.winners(), settingsOf(stored)
	// The limits and plans come first.
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(winners)),
		func(name string) bool { return fields[name] != nil })
	for _, name := range slices.Concat(names, fieldNames) {
		if w := winners[name]; !w.isNone() {
			o, inForce := set.originOf(w), find(current, name)
			o.Dormant = !w.isDependent() && !w.sameText(inForce) || w.isPlan() && inForce.isNone()
			origins = append(origins, o)
		}
	}
	return origins
}

func (set Set) originOf(w winner) Origin {
	o := Origin{Setting: w.Name, Sources: []Source{}}
	if w.source.Kind == "" {
		return o
	}
	o.Sources = append(o.Sources, w.source)
	for _, d := range set.Documents {
		if !d.Is(w.source) && w.sameText(find(d.Settings, w.Name)) {
			o.Sources = append(o.Sources, d.Source)
		}
	}
	return o
}

// describe lists what the write does to the settings of others.
func (m *Merged) describe(stored budget.Budget, before Set, text []Setting) {
	if !before.hasDefinition() && len(stored.Plans) == 0 {
		return
	}
	old, now := before.winners(), m.Set.winners()
	current, next := settingsOf(stored), settingsOf(m.Budget)
	isOthers := func(w winner) bool { return w.Name != "" && !w.source.Is(m.Document.Source) }
	for _, s := range current {
		if w := old[s.Name]; isOthers(w) && before.hasDefinition() && !s.sameText(find(next, s.Name)) {
			m.Replaced = append(m.Replaced, before.originOf(w))
		}
	}
	for _, s := range next {
		if w := now[s.Name]; isOthers(w) && !w.sameText(find(text, s.Name)) {
			m.Kept = append(m.Kept, m.Set.originOf(w))
		}
	}
}

// KeyOrigins returns the origin of each setting that a key has in the limits at t.
func (set Set) KeyOrigins(entries Entries, limits Limits, t budget.Instant) (origins []Origin) {
	for _, e := range entries.InForce(t) {
		o := Origin{Setting: "the key's plan", Sources: []Source{}}
		switch i := limits.index(e.Setting.Lineage); {
		case e.Setting == BlockSetting:
			o.Setting = "the key's block"
		case e.Setting == PlanSetting:
		case i < 0:
			continue
		default:
			o.Setting = "the key's override " + limits.selector(limits[i]).String()
			o.Dormant = limits[i].Dormant
		}
		if e.Source != "" {
			o.Sources = append(o.Sources, set.sourceOf(e.Source))
		}
		origins = append(origins, o)
	}
	return origins
}

// sourceOf returns the source of an entry. Only its kind is known if it has no document.
func (set Set) sourceOf(id string) Source {
	for _, d := range set.Documents {
		if d.id() == id {
			return d.Source
		}
	}
	for kind, letter := range kindLetters { // at most one matches
		if id != "" && id[:1] == letter {
			return Source{Kind: kind}
		}
	}
	return Source{}
}
