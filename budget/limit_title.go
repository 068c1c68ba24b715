package budget

import "github.com/leased-io/leased/budget/money"

// Title returns the name of l in tables and messages, such as "dollars/month". It has a kind or a
// zone only if that distinguishes l from another of the canonical limits.
func (l Limit) Title(limits []Limit) string {
	return money.LimitTitle(l.ShortName(limits))
}

// ProsePeriod returns what follows "METRIC per" in a limit's prose name: "1m", "1m (sliding)" or
// "day (Asia/Tokyo)". It omits the fixed window and UTC, which Selector.Prose implies.
func (id LimitID) ProsePeriod() string {
	switch {
	case id.Zone != "" && id.Zone != UTCZone: // only a fixed window has a zone
		return id.Period() + " (" + id.Zone + ")"
	case id.Kind != "" && id.Kind != KindWindow:
		return id.Period() + " (" + string(id.Kind) + ")"
	}
	return id.Period()
}
