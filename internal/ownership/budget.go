package ownership

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/leased-io/leased/budget"
)

// Writer is a source that writes its configuration.
type Writer struct {
	Kind Kind
	// Name and Version are stored in budget.Source. All sources of one kind share a budget's
	// definition, so that a file can move. A key's settings belong to the source with this Name, and
	// a source without a Name removes none.
	Name, Version string
	// Defaults names the fields that the text sets to their default, as in "mode: leased". Any other
	// field with its default value counts as omitted.
	Defaults []string
	// Guest does not change a budget that another source, or a command, has created.
	Guest bool
	// Force also writes the permanent settings whose text has not changed.
	Force bool
	// Yield replaces nothing that others have written or removed. It is for a running process that
	// takes over from another version of its source, which is not an edit.
	Yield bool
	// Derived says that agents create the budget without a record. Its plans are then an operator's,
	// even if no source has written the budget yet.
	Derived bool
	// Prune also removes the permanent settings of others, except blocks.
	Prune bool
	// Unblock lifts others' permanent blocks of the keys that the source lists. With Prune, it also
	// lifts those of the other keys.
	Unblock bool
}

// Origin says who has written a setting.
type Origin struct {
	Setting string `json:"setting"`
	// Sources own the setting, and have only Kind and Name. There is none if a command, an API call or
	// an earlier release has written it.
	Sources []budget.Source `json:"sources"`
}

// From names the origin for people, such as "agent /etc/budgets.yaml".
func (o Origin) From() string {
	if len(o.Sources) == 0 {
		return "a command or API call"
	}
	names := make([]string, len(o.Sources))
	for i, s := range o.Sources {
		names[i] = strings.TrimSpace(s.Kind + " " + s.Name)
	}
	return strings.Join(names, " and ")
}

// String returns the setting with its origin.
func (o Origin) String() string { return o.Setting + " (from " + o.From() + ")" }

// Merged is the result of Writer.Merge.
type Merged struct {
	// Budget is the canonical definition to put. Its Sources has only the writer's.
	Budget budget.Budget
	// Foreign says that a Guest must write nothing. Budget is then the stored one.
	Foreign bool
	// NewRecord says that the writer's stored Source is missing or outdated.
	NewRecord bool
	// Replaced are the settings of others that Budget changes or removes. Kept are those that it keeps
	// although the text differs or lacks them.
	Replaced, Kept []Origin
}

// keysID marks the record of a source that has listed keys at some time.
var keysID = hash("keys")

// Merge returns what becomes of a stored budget when the source writes text. Both are canonical,
// and stored is the zero Budget if there is none. hasKeys says that the source lists keys.
func (w Writer) Merge(stored, text budget.Budget, hasKeys bool) Merged {
	source, all := SourceOf(stored, w.Kind), recordOf(stored)
	exists, isFirst := stored.Name != "", source.Record == ""
	if w.Guest && exists && isFirst && (len(all) > 0 || !stored.Equal(text.Adopt(stored))) {
		return Merged{Budget: stored, Foreign: true}
	}
	// Without records, the whole definition is taken for the source's earlier version.
	isWhole := len(all) == 0 || w.Kind == Agent && byEarlierAgent(stored)
	current, wanted := settingsOf(stored), settingsOf(text)
	for _, name := range w.Defaults {
		if id := hash(name); lookup(wanted, id) == (setting{}) {
			wanted = append(wanted, setting{name, id, id})
		}
	}
	fromText, fromStored := map[string]bool{}, map[string]bool{}
	for _, s := range wanted {
		fromText[s.id] = isWhole || w.Force || all.isDue(w, s.id, s.value, lookup(current, s.id))
	}
	keepsPlans := w.Derived && len(all) == 0 && len(stored.Plans) > 0
	for _, s := range current {
		owners := all.owners(s)
		isOperators := keepsPlans && slices.ContainsFunc(stored.Plans,
			func(p budget.Plan) bool { return planID(p.Name) == s.id })
		isDropped := lookup(wanted, s.id) == setting{} &&
			(isWhole && !isOperators || w.Prune || len(owners) == 1 && owners[0].is(w.Kind) ||
				len(owners) == 0 && w.replaces(s.id, all, stored, text))
		fromStored[s.id] = !fromText[s.id] && !isDropped
	}
	m := Merged{Budget: text}
	if !isWhole || keepsPlans {
		m.Budget = combineValid(text, stored, fromText, fromStored)
	}
	if w.resetsDefaultMetric(stored, text) { // Adopt would restore an omitted one
		m.Budget.DefaultMetric = text.DefaultCostName()
		m.Budget = m.Budget.Canonical()
	}
	next, own := settingsOf(m.Budget.Adopt(stored).FitBlocked()), record(nil)
	for _, s := range wanted {
		// A setting that the source neither writes nor owns gets its text as the value. So the source
		// owns it again if an operator restores that value.
		e := entry{sourceID(w.Kind, ""), s.id, s.value, s.value}
		if fromText[s.id] || ownsValue(all, w.Kind, current, s.id) {
			e.value = cmp.Or(lookup(next, s.id).value, s.value)
		}
		own = append(own, e)
	}
	if hasKeys || HasKeys(stored, w.Kind) {
		own = append(own, entry{sourceID(w.Kind, ""), keysID, keysID, keysID})
	}
	put := budget.Source{Kind: string(w.Kind), Name: w.Name, Version: w.Version,
		Record: own.encode(budget.MaxSourceRecordLen)}
	m.Budget.Sources = []budget.Source{put}
	m.NewRecord = put.Record != source.Record || put.Version != source.Version
	if !isWhole {
		m.describe(w.Kind, stored, wanted, next)
	}
	return m
}

// replaces reports whether text gives a limit of the source's previous text another period or kind.
// That is an edit of the limit, so it also replaces an amount that an operator has set.
func (w Writer) replaces(id string, all record, stored, text budget.Budget) bool {
	i := slices.IndexFunc(stored.Limits, func(l budget.Limit) bool { return limitID(l) == id })
	if w.Yield || i < 0 || all.find(w.Kind, id) == (entry{}) {
		return false
	}
	return slices.ContainsFunc(text.Limits, func(l budget.Limit) bool {
		return l.Metric == stored.Limits[i].Metric && all.find(w.Kind, limitID(l)) == entry{}
	})
}

// resetsDefaultMetric reports whether the default metric becomes the one that the text alone gives,
// instead of the stored one. It does if its only owner has dropped it, or Prune removes another
// source's. A default that an edit has implied stays, because callers depend on it.
func (w Writer) resetsDefaultMetric(stored, text budget.Budget) bool {
	if text.DefaultMetric != "" || text.Adopt(stored).DefaultCostName() == text.DefaultCostName() {
		return false
	}
	owners := recordOf(stored).owners(lookup(settingsOf(stored), defaultMetricID))
	return w.Prune && len(owners) > 0 || len(owners) == 1 && owners[0].is(w.Kind)
}

// KeepPlan returns Merged.Budget with a plan that the text has dropped, but keys still have. The
// source stays its owner, and removes it later.
func KeepPlan(b budget.Budget, p budget.Plan) budget.Budget {
	b.Plans, b.Sources = append(slices.Clip(b.Plans), p), slices.Clone(b.Sources)
	b = b.Canonical()
	for i, s := range b.Sources {
		id := planID(p.Name)
		kept := entry{sourceID(Kind(s.Kind), ""), id, id, lookup(settingsOf(b), id).value}
		b.Sources[i].Record = append(parseRecord(s.Record), kept).encode(budget.MaxSourceRecordLen)
	}
	return b
}

// ValidName returns the end of a path or another text as a valid Writer.Name.
func ValidName(text string) string {
	text = strings.ToValidUTF8(text[max(0, len(text)-budget.MaxOwnerLen):], "")
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return '?'
		}
		return r
	}, text)
}

// ownsValue reports whether a kind of source owns the current value of a setting.
func ownsValue(all record, kind Kind, current []setting, id string) bool {
	return all.owners(lookup(current, id)).find(kind, id) != entry{}
}

// describe lists what happens to the settings of others.
func (m *Merged) describe(kind Kind, stored budget.Budget, wanted, next []setting) {
	all, current := recordOf(stored), settingsOf(stored)
	for _, s := range current {
		others := slices.DeleteFunc(all.owners(s), func(e entry) bool { return e.is(kind) })
		switch origin := originOf(stored, s, others); {
		case len(others) == 0 && ownsValue(all, kind, current, s.id):
		case len(others) == 0 && s.id == defaultMetricID: // an edit may have implied it
		case lookup(next, s.id).value != s.value:
			m.Replaced = append(m.Replaced, origin)
		case lookup(wanted, s.id).value != s.value:
			m.Kept = append(m.Kept, origin)
		}
	}
}

// byEarlierAgent reports whether an agent that keeps no records has written b last.
func byEarlierAgent(b budget.Budget) bool {
	return b.Owner.Digest != "" &&
		!slices.ContainsFunc(b.Sources, func(s budget.Source) bool { return s.Version == b.Owner.Digest })
}

// VersionOf returns the version of its configuration that a kind of source has written to b last,
// or "" if that is not known.
func VersionOf(b budget.Budget, kind Kind) string {
	if kind == Agent && byEarlierAgent(b) {
		return b.Owner.Digest
	}
	return SourceOf(b, kind).Version
}

// SourceOf returns b's source of a kind, or the zero Source.
func SourceOf(b budget.Budget, kind Kind) budget.Source {
	for _, s := range b.Sources {
		if s.Kind == string(kind) {
			return s
		}
	}
	return budget.Source{}
}

// HasKeys reports whether keys of b may have records of a kind of source.
func HasKeys(b budget.Budget, kind Kind) bool { return recordOf(b).find(kind, keysID) != entry{} }

// Origins returns the origin of each setting of a stored budget.
func Origins(b budget.Budget) (origins []Origin) {
	all := recordOf(b)
	for _, s := range settingsOf(b) {
		origins = append(origins, originOf(b, s, all.owners(s)))
	}
	return origins
}

func originOf(b budget.Budget, s setting, owners record) Origin {
	o := Origin{Setting: s.title, Sources: []budget.Source{}}
	for _, kind := range [...]Kind{Apply, Agent, Gateway, Code} {
		e, name := owners.find(kind, s.id), SourceOf(b, kind).Name
		if e.source != sourceID(kind, "") && e.source != sourceID(kind, name) {
			name = "" // another file has written the key
		}
		if e != (entry{}) {
			o.Sources = append(o.Sources, budget.Source{Kind: string(kind), Name: name})
		}
	}
	return o
}

func recordOf(b budget.Budget) (all record) {
	for _, s := range b.Sources {
		all = append(all, parseRecord(s.Record)...)
	}
	return all
}
