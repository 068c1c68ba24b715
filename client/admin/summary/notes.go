package summary

import (
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/shadow"
)

type notes []string

func (n *notes) addIf(applies bool, format string, args ...any) {
	if applies {
		*n = append(*n, fmt.Sprintf(format, args...))
	}
}

// notes says what the report lacks, and where it approximates.
func (r *reader) notes() (n notes) {
	n.addIf(r.levels[0].Budget.Mode != budget.ModeShadow,
		"The budget is enforced now. The report has only the requests made in shadow mode.")
	for _, g := range r.page.Gaps {
		n.addIf(true, "A %s at %s UTC may have lost requests, so the figures may be too low.", g.Cause,
			g.To.UTC().Format(time.DateTime))
	}
	kept, field := r.page.KeptDays, "days"
	if kept == 0 {
		kept, field = r.page.KeptHours, "hours"
	}
	if len(r.all) == 0 {
		n.addIf(true, "No requests were reported in this range; history.%s is %d.", field, kept)
		return n
	}
	n.addIf((r.step == day || r.page.KeptDays == 0) && !r.from.After(oldestKept(r.step, kept)),
		"Earlier requests may have expired, because history.%s is %d.", field, kept)
	n.addIf(r.step == day, "The report covers whole UTC days, because history.hours is %d.",
		r.page.KeptHours)
	n.addIf(r.page.Incomplete && !r.page.Evicted,
		"The history had no room for some keys, so they are not listed. Raise history.keys.")
	n.addIf(r.page.Evicted, "The usage histories reached their memory bound, so the keys of the "+
		"oldest days are not listed. Lower history.keys or history.hours, or shorten other histories.")
	for _, c := range []struct{ series, text string }{
		{shadow.Undecided, "Requests that count as denied because the cluster had not decided them"},
		{shadow.Dropped, "Requests that clients could not report, so that all figures may be too low"},
		{shadow.Untracked, "Requests that the smallest amounts omit, so that these may be too low"},
	} {
		n.addIf(r.all[c.series] > 0, "%s: %d.", c.text, r.all[c.series])
	}
	n.addIf(r.hasRemovedLimits(), "Some requests were decided by limits that were since replaced.")
	n.addIf(len(r.levels) > 1, "The smallest amount of a parent covers only requests in shadow mode.")
	n.addIf(slices.ContainsFunc(r.levels, func(lv *level) bool {
		return slices.ContainsFunc(lv.Budget.Limits, budget.Limit.Concurrent)
	}), "Shadow mode does not measure the smallest amount of a concurrency limit.")
	return append(n,
		"Denials are by the amounts in force at the time. After an edit, select a range with --from.",
		"Smallest amounts are upper estimates of demand. Add headroom for leases and open reservations.")
}

// hasRemovedLimits reports whether the range has peaks of a limit that no longer exists.
func (r *reader) hasRemovedLimits() bool {
	current := map[string]bool{}
	for _, lv := range r.levels {
		for _, s := range lv.series {
			current[s.Amount], current[s.Burst] = true, true
		}
	}
	for series := range r.all {
		if shadow.IsPeak(series) && !current[series] {
			return true
		}
	}
	return false
}
