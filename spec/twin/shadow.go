package twin

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// A shadow admission is exempt from the bound only if the nodes' files show that its client could
// believe the budget to be in shadow mode. A client learns of a change late, but the cluster grants
// a request only under the budget's current revision. So a grant proves that the client knew the
// mode.
//
// Missing evidence gives Unknown, not Invalid: during an outage a client follows the mode in its
// own budget files (client.Assume), which no node records.

// modeDelay is how long a key without a session may follow an earlier mode after its client was
// granted something under a later one. Its direct decision may have been in flight.
const modeDelay = int64(10 * time.Second)

// hasLevelModes is the cluster version from which each level of a hierarchy has its own mode.
const hasLevelModes = 9

// budgetModes are the budgets that are or were in shadow mode.
type budgetModes struct {
	byBudget map[string]budgetMode
	// descendants has those below each budget: see exemptsAncestor.
	descendants map[string][]string
}

// budgetMode is a budget's mode since a log entry. The zero value is a budget that the checked log
// has never put in shadow mode.
type budgetMode struct {
	shadow  bool
	index   uint64
	applied []reading // the first instant on each clock at which a node applied the entry
	// beforeLevelModes says that the budget was in shadow mode before the version hasLevelModes.
	beforeLevelModes bool
}

// knownMode says that a client knew, from a reading of its clock on, the mode that a log entry set.
type knownMode struct {
	known bool
	index uint64
	at    int64
}

// setMode applies a KindMode event, of the log or of a checkpoint, from a node with that clock.
// Every replica may repeat it.
func (m *model) setMode(e *trace.Event, clock int) {
	if m.modes.byBudget == nil {
		m.modes = budgetModes{map[string]budgetMode{}, map[string][]string{}}
	}
	mode := m.modes.byBudget[e.Budget]
	if e.Index < mode.index {
		return
	}
	if e.Index > mode.index {
		mode.applied = nil
		m.changes[e.Budget]++
	}
	m.modes.byBudget[e.Budget] = budgetMode{e.OK, e.Index,
		earliest(mode.applied, reading{clock, e.At}),
		mode.beforeLevelModes || e.OK && m.version < hasLevelModes}
	m.linkAncestors(e.Budget)
}

// linkAncestors adds a budget to the descendants of each of its ancestors.
func (m *model) linkAncestors(budget string) {
	for _, ancestor := range m.families.line(budget) {
		below := m.modes.descendants[ancestor]
		if ancestor != budget && !slices.Contains(below, budget) {
			m.modes.descendants[ancestor] = append(below, budget)
		}
	}
}

// relinkShadowBudgets follows a change of a budget's parent.
func (m *model) relinkShadowBudgets() {
	for budget, mode := range m.modes.byBudget {
		if mode.shadow {
			m.linkAncestors(budget)
		}
	}
}

// learnMode notes that a session accepted, at a reading of its clock, a grant of a log entry.
func (m *model) learnMode(p *process, s *session, index uint64, at int64) {
	budget := s.owner.budget
	mode := m.modes.byBudget[budget]
	if mode.shadow || index <= max(mode.index, m.start.at.Event.Index) ||
		s.mode.known && s.mode.index == mode.index {
		return
	}
	s.mode = knownMode{true, mode.index, at}
	if p.modes == nil {
		p.modes = map[string]knownMode{}
	}
	if was := p.modes[budget]; !was.known || was.index != mode.index {
		p.modes[budget] = knownMode{true, mode.index, at + modeDelay}
	}
}

// knewEnforced reports whether the client of a shadow event knew the budget's present mode, which
// is not shadow mode.
func (m *model) knewEnforced(p *process, e *trace.Event, budget string) bool {
	mode, k := m.modes.byBudget[budget], p.modes[budget]
	if s := m.sessions[e.Session]; s != nil && s.owner.budget == budget {
		k = s.mode
	}
	return k.known && k.index == mode.index && !mode.shadow && k.at < e.Last-m.slack()
}

// hasShadowEvidence reports whether the log so far explains a shadow event.
func (m *model) hasShadowEvidence(p *process, e *trace.Event) bool {
	s := m.sessions[e.Session]
	explains := func(budget string) bool {
		_, wasShadow := m.modes.byBudget[budget]
		return wasShadow && !m.knewEnforced(p, e, budget) &&
			(s == nil || s.owner.budget == budget || budget == e.Budget && m.isAbove(budget, s))
	}
	return explains(e.Budget) || slices.ContainsFunc(m.modes.descendants[e.Budget],
		func(below string) bool { return explains(below) && m.exemptsAncestor(p, e, below) })
}

// exemptsAncestor reports whether a client could apply the shadow mode of a budget to its ancestor
// e.Budget. Clients of 0.4.0 and earlier always do, and the others do until they learn of the
// version hasLevelModes. After that, the ancestor must have been in shadow mode itself.
func (m *model) exemptsAncestor(p *process, e *trace.Event, budget string) bool {
	_, wasShadow := m.modes.byBudget[e.Budget]
	return p.header.Wall == 0 || m.modes.byBudget[budget].beforeLevelModes ||
		wasShadow && !m.knewEnforced(p, e, e.Budget)
}

// isAbove reports whether a budget is an ancestor of a session's budget.
func (m *model) isAbove(budget string, s *session) bool {
	return slices.Contains(m.families.line(s.owner.budget)[1:], budget)
}

// admitInShadowMode takes a shadow event. The process may have been read ahead of the entry that
// sets the mode, so an event without evidence waits. The first and the latest of each budget stand
// for those between them.
func (m *model) admitInShadowMode(p *process, at *Located) {
	e := &at.Event
	m.shadowed.add(e)
	m.report.Shadow += max(0, e.N)
	m.counts.step(failOpens)
	m.noteShadowAfterDenial(p, at)
	if m.hasShadowEvidence(p, e) {
		return
	}
	if p.unexplained == nil {
		p.unexplained = map[string][2]*Located{}
	}
	switch events, waiting := p.unexplained[e.Budget]; {
	case waiting:
		*events[1] = *at
	case len(p.unexplained) < maxExemptLimits:
		p.unexplained[e.Budget] = [2]*Located{copyOf(at), copyOf(at)}
	default:
		m.rejectShadow(p, at)
	}
}

// settleShadow judges the waiting shadow events that precede a reading of their client's clock. The
// log has passed everything that the client knew at that time.
func (m *model) settleShadow(p *process, before int64) {
	if len(p.unexplained) == 0 {
		return
	}
	for _, budget := range slices.Sorted(maps.Keys(p.unexplained)) {
		events := p.unexplained[budget]
		for i, at := range events {
			if at.Event.Last >= before {
				break
			}
			if !m.hasShadowEvidence(p, &at.Event) {
				m.rejectShadow(p, at)
			}
			if events[0] = copyOf(events[1]); i == 0 {
				p.unexplained[budget] = events
			} else {
				delete(p.unexplained, budget)
			}
		}
	}
}

// rejectShadow reports a shadow event without evidence, unless the files cannot have any.
func (m *model) rejectShadow(p *process, at *Located) {
	e := &at.Event
	budget := e.Budget
	// For a session in shadow mode, only the mode of the limit's own budget is in doubt.
	if s := m.sessions[e.Session]; s != nil &&
		(!m.modes.byBudget[s.owner.budget].shadow || !m.isAbove(budget, s)) {
		budget = s.owner.budget
	}
	// A client that ran before the checked log may have learned a mode that has ended since.
	ranEarlier := m.successor.is && p.elsewhere > 0 ||
		m.start.at.Line > 0 && (p.late || p.header.Wall <= m.start.wall+m.skewAtStart(p))
	_, recorded := m.modes.byBudget[budget]
	// e.Budget may have been a shadow ancestor of the session's budget then.
	mayHaveBeenAncestor := budget != e.Budget && !m.knewEnforced(p, e, e.Budget)
	switch {
	case m.exemptions.oldNodes:
		m.exemptions.unrecordedMode = true
	case (!recorded || mayHaveBeenAncestor) && ranEarlier && !m.knewEnforced(p, e, budget):
		m.exemptions.earlierMode = true
	case !p.rejectedShadow:
		p.rejectedShadow = true
		m.report.unknown("%s claims shadow admissions on budget %q, but the nodes' files do not show "+
			"it in shadow mode at that time", at.place(), e.Budget)
	}
}
