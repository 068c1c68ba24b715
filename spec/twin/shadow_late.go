package twin

import (
	"maps"
	"slices"
	"time"
)

// A client whose limit is exhausted gets no grant after shadow mode ends, and the leader answers
// its denials outside the log. A denial also proves that the client knew the mode, but only the
// clocks can show that it came after the change.

// denialDelay is how long after a node applied a change a leader may still deny by the earlier
// state, because it lags or has been deposed.
const denialDelay = int64(time.Second)

// deniedRequest has a client's readings of a request's send and of its denial.
type deniedRequest struct{ sent, denied int64 }

// shadowAfterDenial is a shadow event whose session was denied a request before.
type shadowAfterDenial struct {
	at   Located
	sent int64 // of that request
}

// clockAnchor says that a node's reading came before a client's.
type clockAnchor struct {
	node   []reading
	client int64
}

// noteShadowAfterDenial keeps, for each budget, the shadow event that follows the latest denial.
func (m *model) noteShadowAfterDenial(p *process, at *Located) {
	s := m.sessions[at.Event.Session]
	if s == nil || s.lastDenied.sent == 0 || s.lastDenied.denied > at.Event.Last-m.slack() {
		return
	}
	if _, wasShadow := m.modes.byBudget[at.Event.Budget]; wasShadow &&
		at.Event.Budget != s.owner.budget { // the ancestor's own mode may explain it
		return
	}
	if p.afterDenial == nil {
		p.afterDenial = map[string]*shadowAfterDenial{}
	}
	if was := p.afterDenial[s.owner.budget]; was == nil || was.sent < s.lastDenied.sent {
		p.afterDenial[s.owner.budget] = &shadowAfterDenial{*at, s.lastDenied.sent}
	}
}

// rejectLateShadow reports the shadow events that follow a denial under a budget's final mode.
func (m *model) rejectLateShadow(p *process) {
	for _, budget := range slices.Sorted(maps.Keys(p.afterDenial)) {
		mode, late := m.modes.byBudget[budget], p.afterDenial[budget]
		if ended, known := m.latestReading(p, mode.applied); known && !mode.shadow &&
			late.sent-denialDelay > ended {
			m.rejectShadow(p, &late.at)
		}
	}
}

// latestReading returns the most that a client's clock can have read at the nodes' readings.
func (m *model) latestReading(p *process, nodes []reading) (at int64, known bool) {
	if at, shared := on(nodes, p.clock); shared {
		return at, true
	}
	drift := max(m.report.DriftPPM, p.header.DriftPPM)
	for _, from := range p.anchor.node {
		if at, same := on(nodes, from.clock); same {
			elapsed := product(max(0, at-from.at), million+drift).ceil(million - drift)
			return p.anchor.client + min(elapsed, mostPer), true
		}
	}
	return 0, false
}
