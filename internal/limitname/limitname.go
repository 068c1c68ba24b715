// Package limitname formats the names of limits for people. budget.ParseSelector parses them.
package limitname

import (
	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

// Title returns the name of l in tables and messages, such as "dollars/month". It has a kind or a
// zone only if that distinguishes l from another of the canonical limits.
func Title(l budget.Limit, limits []budget.Limit) string {
	return money.LimitTitle(l.ShortName(limits))
}

// Period returns what follows "METRIC per" in a limit's prose name: "1m", "1m (sliding)" or
// "day (Asia/Tokyo)". It omits the fixed window and UTC, which budget.Selector.Prose implies.
func Period(id budget.LimitID) string {
	switch {
	case id.Zone != "" && id.Zone != budget.UTCZone: // only a fixed window has a zone
		return id.Period() + " (" + id.Zone + ")"
	case id.Kind != "" && id.Kind != budget.KindWindow:
		return id.Period() + " (" + string(id.Kind) + ")"
	}
	return id.Period()
}
