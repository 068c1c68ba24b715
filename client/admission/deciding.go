package admission

import (
	"errors"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// precedence orders the outcomes of the parts of a request: the highest one decides. A denial
// precedes the absence of a decision, after which a caller might fail open.
var precedence = [...]int{
	Allowed: 0, Unavailable: 1, Overloaded: 2, Denied: 3, UnknownBudget: 4, Invalid: 5, Forbidden: 6,
}

// deciding returns the decision that stands for all. Among denials it is the one with the longest
// wait, and among admissions the one with the fewest further requests of its cost. An admission is
// Shadowed or FailedOpen if any part is.
func (j *joint) deciding() Decision {
	first, shadowed, failedOpen := 0, false, false
	for i := range j.each {
		d, old := &j.each[i], &j.each[first]
		shadowed, failedOpen = shadowed || d.Shadowed, failedOpen || d.FailedOpen
		if precedence[d.Outcome] > precedence[old.Outcome] || d.Outcome == old.Outcome &&
			(d.Outcome == Denied && waitOf(d) > waitOf(old) ||
				d.Outcome == Allowed && d.Known() && (!old.Known() || j.isTighter(i, first))) {
			first = i
		}
	}
	d := j.each[first]
	if d.Outcome == Allowed {
		d.Shadowed, d.FailedOpen = shadowed, failedOpen
	}
	return d
}

// isTighter compares the limits of two admissions. A limit in shadow mode rejects nothing, so every
// enforced one is tighter.
func (j *joint) isTighter(i, than int) bool {
	if shadow := j.each[i].InShadowMode(); shadow != j.each[than].InShadowMode() {
		return !shadow
	}
	return j.room(i).Less(j.room(than))
}

// InShadowMode reports whether the decision's quota is known to be that of a budget in shadow mode.
func (d *Decision) InShadowMode() bool {
	return d.shadowQuota || d.OnOutage != nil && d.OnOutage.Shadow
}

// waitOf returns how long a denial lasts, as far as that is known.
func waitOf(d *Decision) time.Duration {
	if errors.Is(d.Err, client.ErrTooLarge) {
		return math.MaxInt64
	}
	if d.RetryAfter == 0 && errors.Is(d.Err, client.ErrBlocked) {
		return math.MaxInt64 - 1
	}
	return d.RetryAfter
}

// room returns the headroom of the limit that decision i reports. If the cost does not name that
// limit's metric, the budget has weights, and the sum of the cost stands in.
func (j *joint) room(i int) budget.Headroom {
	r, d := &j.members[i], &j.each[i]
	n, unnamed := r.count()
	if !unnamed {
		var named bool
		if n, named = r.Cost[d.Metric]; !named {
			for _, amount := range r.Cost {
				n += amount
			}
		}
	}
	if n == 0 {
		return budget.Headroom{Remaining: budget.MaxAmount}
	}
	return budget.Headroom{Remaining: d.Remaining, Cost: budget.Credits(n), Per: d.Per}
}
