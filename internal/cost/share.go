package cost

import (
	"slices"

	"github.com/leased-io/leased/budget"
)

// Share has what a caller in another process needs, besides the amount, to apply one limit of an
// outage share.
type Share struct {
	// Parent names the ancestor that defines the limit. It is empty for the budget's own limits.
	Parent string
	// Shadow reports that the limit rejects no request.
	Shadow bool
	// Redundant reports a shadow limit whose metric an enforced limit has too, or draws from.
	Redundant bool
	// Default is nil if costs must have names.
	Default *DefaultDraw
	// KeyAmount is the undivided amount of the key's plan or override, or nil if none is known.
	KeyAmount *budget.Credits
}

// DefaultDraw says that a default cost of n draws n*PerUnit + PerCall credits, unless n is 0.
type DefaultDraw struct {
	PerUnit budget.Credits `json:"per_unit"`
	PerCall budget.Credits `json:"per_call"`
}

// Shares returns a new Share for each limit, without KeyAmount.
func (l *Layout) Shares() []Share {
	shares := make([]Share, len(l.limits))
	for i := range shares {
		shares[i] = Share{Parent: l.Owner(i, ""), Shadow: l.IsShadow(i)}
		shares[i].Redundant = shares[i].Shadow && l.isEnforced(l.limits[i].Metric)
		if l.DefaultName() != "" {
			shares[i].Default = l.defaultDraw(i)
		}
	}
	return shares
}

// isEnforced reports whether a name is the metric or a weighted input of an enforced limit.
func (l *Layout) isEnforced(name string) bool {
	isInput := func(w budget.Weight) bool { return w.Cost == name }
	for i, limit := range l.limits {
		if !l.IsShadow(i) &&
			(limit.Metric == name || slices.ContainsFunc(l.levels.Draws(i, limit.Metric), isInput)) {
			return true
		}
	}
	return false
}

func (l *Layout) defaultDraw(limit int) *DefaultDraw {
	var total DefaultDraw
	for i, in := range l.inputs {
		for _, d := range in.draws {
			switch {
			case d.limit != limit:
			case i == l.defaultInput:
				total.PerUnit += budget.Credits(d.weight.Times)
			case l.defaultAmount(i, 1) > 0:
				total.PerCall += budget.Credits(d.weight.Times)
			}
		}
	}
	return &total
}
