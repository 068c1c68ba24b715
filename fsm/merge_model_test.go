package fsm

import (
	"maps"
	"path"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/documents"
)

// This file has the model of TestRandomDocuments. It shares no code with package documents.

// docSetting names a setting of the budget "b". A setting of the definition has no key.
type docSetting struct{ key, name string }

// docValue is a source's text about a setting. An n of 0 says that there is no such setting. The n
// of an override is its amount plus 1, and that of a plan or a mode is an index.
type docValue struct {
	n        int
	duration time.Duration
}

type docText map[docSetting]docValue

var (
	docKeyed = docSetting{name: "keyed"}
	docPlans = []string{"", "pro", "team"}
	docModes = []budget.Mode{budget.ModeLeased, budget.ModeStrict, budget.ModeShadow}
	// Every definition has a limit of m, to which the plans refer.
	docMetrics = []string{"m", "n"}
	docKeys    = []string{"k1", "k2", "k3"}
	// docSettings has the settings of the definition, and then those of each key.
	docSettings = func() (all []docSetting) {
		for _, name := range []string{"keyed", "mode", "m", "n", "pro", "team"} {
			all = append(all, docSetting{name: name})
		}
		for _, key := range docKeys {
			for _, name := range []string{"plan", "block", "m", "n"} {
				all = append(all, docSetting{key, name})
			}
		}
		return all
	}()
)

// needs returns the settings without which a setting with the value n lies dormant.
func (s docSetting) needs(n int) []docSetting {
	switch {
	case s.name == "plan":
		return []docSetting{docKeyed, {name: docPlans[n]}}
	case s.name == "block" || slices.Contains(docPlans, s.name):
		return []docSetting{docKeyed}
	case s.key != "":
		return []docSetting{docKeyed, {name: s.name}}
	}
	return nil
}

// statement is what one author says about one setting.
type statement struct {
	author  string // empty for the commands
	setting docSetting
	docValue
	expiry budget.Instant
}

func (s statement) denies() bool {
	return s.setting.key != "" && s.setting.name != "plan" && s.n == 1
}

func (s statement) expired(now budget.Instant) bool { return s.duration > 0 && s.expiry <= now }

// docModel has the statements of all sources, in the order in which their texts have changed.
type docModel struct {
	statements []statement
	now        budget.Instant
}

// inForce is the reading of the documents: a setting has the last value that has not expired, if
// the budget has what that value needs.
func (m *docModel) inForce(setting docSetting) (n int) {
	for _, s := range m.statements {
		if s.setting == setting && !s.expired(m.now) {
			n = s.n
		}
	}
	if slices.ContainsFunc(setting.needs(n), func(d docSetting) bool { return m.inForce(d) == 0 }) {
		return 0
	}
	return n
}

// all returns the settings in force.
func (m *docModel) all() docText {
	text := docText{}
	for _, s := range docSettings {
		if n := m.inForce(s); n != 0 {
			text[s] = docValue{n: n}
		}
	}
	return text
}

// latest returns the last unexpired statement about a setting, even if it is dormant.
func (m *docModel) latest(setting docSetting, withCommands bool) statement {
	for _, s := range slices.Backward(m.statements) {
		if s.setting == setting && !s.expired(m.now) && (withCommands || s.author != "") {
			return s
		}
	}
	return statement{setting: setting}
}

func (m *docModel) index(author string, setting docSetting) int {
	return slices.IndexFunc(m.statements,
		func(s statement) bool { return s.author == author && s.setting == setting })
}

func (m *docModel) drop(author string, setting docSetting) {
	m.statements = slices.DeleteFunc(m.statements,
		func(s statement) bool { return s.author == author && s.setting == setting })
}

// command adds a command's statement. A temporary one leaves a "none" in place of a permanent one.
func (m *docModel) command(setting docSetting, v docValue) {
	i := slices.IndexFunc(m.statements,
		func(s statement) bool { return s.author == "" && s.setting == setting && s.duration == 0 })
	m.say("", setting, v, false)
	if i >= 0 && v.duration > 0 {
		m.statements = slices.Insert(m.statements, i, statement{setting: setting})
	}
}

// say replaces an author's statement. One that yields precedes the denials that are in force.
func (m *docModel) say(author string, setting docSetting, v docValue, yields bool) {
	at, old := len(m.statements), m.index(author, setting)
	for ; yields && at > 0; at-- {
		if s := m.statements[at-1]; s.setting == setting && !s.expired(m.now) && !s.denies() {
			break
		}
	}
	m.drop(author, setting)
	if old >= 0 && old < at {
		at--
	}
	m.statements = slices.Insert(m.statements, min(at, len(m.statements)),
		statement{author, setting, v, m.now.Add(v.duration)})
}

// settleCommands keeps a command about the definition only while it differs from the documents. It
// stays last, because only an edit of its setting ends it.
func (m *docModel) settleCommands() {
	for _, s := range slices.Clone(m.statements) {
		if s.author != "" || s.setting.key != "" {
			continue
		}
		m.drop("", s.setting)
		if s.n != m.latest(s.setting, false).n {
			m.statements = append(m.statements, s)
		}
	}
}

// authorOf returns the author of a source's statements about a setting. The unnamed sources of a
// kind share the definition.
func authorOf(source documents.Source, setting docSetting) string {
	switch {
	case source.Named:
		return source.Name
	case setting.key == "":
		return string(source.Kind)
	}
	return string(source.Kind) + " " + source.Name
}

func (m *docModel) hasDefinition() bool { return m.latest(docSetting{name: "m"}, false).n != 0 }

// write replaces the statements of w's source with a text.
func (m *docModel) write(w documents.Write, text docText) {
	if !m.hasDefinition() && w.Source.Kind != documents.Gateway {
		for _, name := range []string{"keyed", "mode", "m", "n"} {
			m.drop("", docSetting{name: name})
		}
	}
	for _, s := range docSettings {
		author := authorOf(w.Source, s)
		v, isStated := text[s]
		if isStated && s.key != "" {
			m.repeatSibling(w.Source, s, v)
		}
		switch i := m.index(author, s); {
		case !isStated:
			m.drop(author, s)
		case i >= 0 && m.statements[i].docValue == v && (!w.Renew || v.duration > 0):
			// A temporary setting starts once, but an override stops waiting for a lifted block.
			own := m.statements[i]
			if w.Unblock && !own.denies() && !own.expired(m.now) && m.latest(s, true).denies() {
				m.statements = append(slices.Delete(m.statements, i, i+1), own)
			}
		case s.key == "":
			m.drop("", s)
			m.say(author, s, v, false)
		default:
			isWeaker := !statement{setting: s, docValue: v}.denies() || v.duration > 0
			m.say(author, s, v, isWeaker && !w.Unblock)
		}
		if s.key == "" && w.Prune {
			m.say("", s, v, false)
		} else if s.key != "" && m.prunes(w, text, s) {
			m.say("", s, docValue{}, false)
		}
	}
	m.settleCommands()
}

// repeatSibling copies the statement of another unnamed source of the kind, which may be the same
// file at an earlier path. It is that if it has the same base name, and its statement then ends.
func (m *docModel) repeatSibling(source documents.Source, setting docSetting, v docValue) {
	author := authorOf(source, setting)
	if source.Named || m.index(author, setting) >= 0 {
		return
	}
	for _, sibling := range docSources {
		if sibling.Named || sibling.Kind != source.Kind || sibling.Is(source) {
			continue
		}
		i := m.index(authorOf(sibling, setting), setting)
		if i >= 0 && m.statements[i].docValue == v && m.index(author, setting) < 0 {
			m.statements = slices.Insert(m.statements, i, m.statements[i])
			m.statements[i].author = author
		}
		if path.Base(sibling.Name) == path.Base(source.Name) {
			m.drop(authorOf(sibling, setting), setting)
		}
	}
}

// prunes reports whether a write removes a key's setting that others have written.
func (m *docModel) prunes(w documents.Write, text docText, setting docSetting) bool {
	s := m.latest(setting, true)
	if s.n == 0 || s.duration > 0 {
		return false
	}
	if s.denies() {
		isListed := !text.key(setting.key).Empty()
		return w.Unblock && text[setting].n != s.n && (w.Prune || w.PruneKeys || isListed)
	}
	return w.PruneKeys && text[setting].n == 0
}

// remove deletes the statements of a source. The budget stays as it is without any definition.
func (m *docModel) remove(source documents.Source, withDefinition bool) {
	before := m.all()
	for _, s := range docSettings {
		if s.key != "" || withDefinition {
			m.drop(authorOf(source, s), s)
		}
	}
	for _, s := range docSettings {
		if s.key == "" && !m.hasDefinition() {
			m.say("", s, before[s], false)
		}
	}
	m.settleCommands()
}

// valid returns a text without the settings that need something which it lacks.
func (text docText) valid() docText {
	text = maps.Clone(text)
	for _, s := range docSettings {
		if slices.ContainsFunc(s.needs(text[s].n), func(d docSetting) bool { return text[d].n == 0 }) {
			delete(text, s)
		}
	}
	return text
}

// definition returns the command that puts the budget of a text.
func (text docText) definition() Command {
	n := func(name string) int { return text[docSetting{name: name}].n }
	b := budget.Budget{Name: "b", Keyed: n("keyed") != 0}
	b.Mode = docModes[n("mode")]
	for _, metric := range docMetrics {
		l := budget.Limit{Metric: metric, Amount: budget.Credits(n(metric)), Per: time.Hour}
		if metric == "n" {
			l.Kind = budget.KindBucket
		}
		if l.Amount != 0 {
			b.Limits = append(b.Limits, l)
		}
	}
	for _, plan := range docPlans[1:] {
		if amount := budget.Credits(n(plan)); amount != 0 {
			b.Plans = append(b.Plans,
				budget.Plan{Name: plan, Limits: []budget.LimitAmount{{Metric: "m", Amount: amount}}})
		}
	}
	return Command{PutBudget: &PutBudget{Budget: b}}
}

// key returns the settings of a key in a text.
func (text docText) key(key string) budget.KeySettings {
	block := text[docSetting{key, "block"}]
	k := budget.KeySettings{Key: key, Plan: docPlans[text[docSetting{key, "plan"}].n],
		Blocked: block.n != 0, BlockedFor: block.duration}
	for _, metric := range docMetrics {
		if v := text[docSetting{key, metric}]; v.n != 0 {
			a := budget.LimitAmount{Metric: metric, Amount: budget.Credits(v.n - 1)}
			if metric == "n" { // so that the burst does not depend on the limit
				a.Burst = a.Amount
			}
			k.Overrides = append(k.Overrides, budget.KeyOverride{LimitAmount: a, For: v.duration})
		}
	}
	return k
}

// observeSettings returns the settings that are in force in a state.
func observeSettings(s *State) docText {
	text, b := docText{}, s.budgets["b"].definition()
	set := func(key, name string, n int) {
		if n != 0 {
			text[docSetting{key, name}] = docValue{n: n}
		}
	}
	number := map[bool]int{true: 1}
	set("", "keyed", number[b.Keyed])
	set("", "mode", slices.Index(docModes, b.Mode))
	for _, l := range b.Limits {
		set("", l.Metric, int(l.Amount))
	}
	for _, p := range b.Plans {
		set("", p.Name, int(p.Limits[0].Amount))
	}
	for _, key := range docKeys {
		k, _ := s.KeySettings("b", key, s.t)
		set(key, "plan", slices.Index(docPlans, k.Plan))
		set(key, "block", number[k.Blocked])
		for _, o := range k.Overrides {
			set(key, o.Metric, int(o.Amount)+1)
		}
	}
	return text
}
