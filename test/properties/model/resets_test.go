package model

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

// This file checks the reported reset and retry times against the true clock.
//
// A fixed window without align may start at any time, so the model takes the end of its first
// window from the budget's status. All later windows follow by the true clock. A failure may delay
// them by a bounded time: the model checks the reported end against that bound, and holds the
// cluster to the new end. Temporary overrides and blocks are treated likewise.

const (
	// reportError is the most by which a budget's status may misreport a time.
	reportError = 10 * time.Millisecond
	// calendarTolerance is the largest lag of the calendar that a leader does not correct.
	calendarTolerance = 250 * time.Millisecond
	// longestDirectLease is how long the cluster counts an unconfirmed direct decision as unspent.
	longestDirectLease = 10 * time.Second
)

// isUnaligned reports whether the limit is a fixed window that does not follow the calendar.
func (l *limit) isUnaligned() bool { return l.hasCommonWindows() && l.Align == "" }

// hasCommonWindows reports whether the limit is a fixed window whose keys share its boundaries.
func (l *limit) hasCommonWindows() bool { return l.Kind == budget.KindWindow && !l.FirstHit }

// windowEnd returns the end of the fixed window that contains t.
func (l *limit) windowEnd(t time.Time) time.Time {
	if l.Align != "" {
		return t.Truncate(l.Per).Add(l.Per)
	}
	return endOfWindow(l.boundary, l.Per, t)
}

// endOfWindow returns the first time after t that is a whole number of periods from a boundary.
func endOfWindow(boundary time.Time, per time.Duration, t time.Time) time.Time {
	return t.Add(per - (t.Sub(boundary)%per+per)%per)
}

// reportedWindow returns the status of a limit, if the cluster has it. The inline limits of one
// period share their windows.
func (w *world) reportedWindow(listed []admin.BudgetStatus, l *limit) (admin.LimitUsage, bool) {
	for _, b := range listed {
		isInline := strings.HasPrefix(b.Budget.Name, inlineNamespace+"/")
		for i, def := range b.Budget.Limits {
			if isInline && w.inline[l.policy.Name] != nil {
				def.Metric = l.Metric
			} else if b.Budget.Name != l.policy.Name {
				break
			}
			if sameLimit(def, l.Limit) {
				return b.Limits[i], true
			}
		}
	}
	return admin.LimitUsage{}, false
}

// checkWindowEnds checks that the fixed windows end when the model expects, or up to maxDelay
// later. It also takes the first boundary of each new limit.
func (w *world) checkWindowEnds(maxDelay time.Duration) {
	listed, err := w.operator().Budgets(w.t.Context())
	w.check(err)
	now := w.now()
	for _, l := range w.activeLimits() {
		status, found := w.reportedWindow(listed, l)
		if !found {
			l.boundary = time.Time{}
		}
		if !found || !l.hasCommonWindows() || l.Align != "" && w.wrongClocks {
			continue
		}
		allowed, got := maxDelay, now.Add(status.EndsIn)
		if l.Align != "" {
			allowed = w.calendarDelay(now)
		}
		if l.Align != "" || !l.boundary.IsZero() {
			// The report may concern the window before the one that the true time is in.
			// A later leader may also regain a small delay that no log entry has made permanent.
			regainable := min(l.delay, maxDelay, restartDelay)
			want := l.windowEnd(got.Add(regainable + reportError)).Add(-l.Per)
			if l.Align == "" {
				l.delay = max(0, l.delay+got.Sub(want))
			}
			if got.Sub(want) > allowed+reportError {
				w.violate("reset", nil, "budget %s: the window of %s ends in %s, want %s plus at most %s",
					l.policy.Name, l.Per, status.EndsIn, l.windowEnd(now.Time).Sub(now.Time), allowed)
			}
		}
		l.boundary = got
	}
}

// checkExpiries checks that the temporary overrides and blocks end when the model expects, or up to
// maxDelay later. Like windows, they may regain a small delay.
func (w *world) checkExpiries(maxDelay time.Duration) {
	regainable, largest := min(w.expiryDelay, maxDelay, restartDelay), time.Duration(0)
	defer func() { w.expiryDelay += largest }()
	confirm := func(what string, want time.Time, left time.Duration) time.Time {
		now := w.clock.now()
		got := now.Add(left)
		if want.IsZero() || left == 0 && want.Before(got) {
			return want
		}
		late := got.Sub(want)
		largest = max(largest, late)
		if late < -regainable-reportError || late > maxDelay+reportError {
			w.violate("reset", nil, "%s ends in %s, want %s plus at most %s", what, left, want.Sub(now),
				maxDelay)
		}
		return got
	}
	for _, p := range w.policies {
		status, listed := w.getBudget(p, ""), w.listKeys(p)
		blocks := w.listBlocks(p)
		w.updateEntries(p.Name, func(e *entry) { e.delay += maxDelay })
		for key, k := range p.keys {
			k.ends = confirm(fmt.Sprintf("the block of key %q", key), k.ends, blocks[key].BlockedFor)
			w.moveBlockEnd(p, key, k.ends)
		}
		for _, l := range p.limits {
			for key, o := range l.overrides {
				var left time.Duration
				reported := p.reportedOverrides(key, status, listed)
				if i := slices.IndexFunc(reported, l.isNamedBy); i >= 0 {
					left = reported[i].For
				}
				o.ends = confirm(fmt.Sprintf("the override of key %q", key), o.ends, left)
				l.overrides[key] = o
			}
		}
	}
}

// calendarLag is by how much a failure may delay the aligned windows. A leader corrects the
// calendar at once, unless leases of aligned limits are outstanding.
type calendarLag struct {
	leasesEnd time.Time // as instant.earliest
	delay     time.Duration
	until     time.Time // as instant.earliest
}

// noteAlignedLeases records that a client may be leasing from an aligned limit.
func (w *world) noteAlignedLeases() {
	if w.hadAlignedInline && w.restores > 0 || w.hasAlignedLimit() {
		w.calendar.leasesEnd = w.now().earliest().Add(maxAlignedLease + prompt)
	}
}

func (w *world) hasAlignedLimit() bool {
	return slices.ContainsFunc(w.activeLimits(), func(l *limit) bool { return l.Align != "" })
}

// correctAncientClocks corrects the wall clocks that show a date before virtual time began, from
// which no cluster sets its calendar.
func (w *world) correctAncientClocks() {
	for _, id := range w.nodes {
		if w.clock.nodeWall(id).Before(earliestCalendarDate) {
			w.clock.setSkew(id, 0)
		}
	}
}

// delayCalendar follows a failure that permits a delay, which w.delay includes already.
func (w *world) delayCalendar(maxDelay time.Duration) {
	now := w.now()
	if now.earliest().Before(w.calendar.leasesEnd) {
		w.calendar.delay = w.calendarDelay(now) + maxDelay
		w.calendar.until = w.calendar.leasesEnd
	}
}

// calendarDelay returns how late an aligned window may start.
func (w *world) calendarDelay(now instant) time.Duration {
	if now.earliest().Before(w.calendar.until) {
		return w.calendar.delay + calendarTolerance
	}
	return min(now.delay, calendarTolerance)
}

// judgeRetryTime checks the retry time of a denial to which the lower bound applies: the exact
// counters must admit the request then, and not much earlier.
func (w *world) judgeRetryTime(r *request) {
	denied, ok := errors.AsType[*client.DeniedError](r.err)
	failedFast := r.failsFast() && r.end.Sub(r.start) <= prompt
	if !ok || !r.is(decides) && !failedFast || r.is(joined) || denied.RetryAfter == 0 {
		return
	}
	retry := instant{r.end.Add(denied.RetryAfter), r.end.delay}
	late := true
	ownSpare := int64(1) // the retry time need not count it
	w.hierarchy(r.budget).each(r, func(l *limit, key string, weight int64) {
		late = late && w.leastLeft(l, key, r, retry)-ownSpare >= r.n*weight
		if l.policy.Name == denied.LimitOf && l.Kind == denied.Kind && l.Per == denied.Per &&
			l.Metric == denied.Metric && !l.overridden && len(l.accounts[key].credits) == 0 &&
			l.mostLeft(key, retry) < r.n*weight {
			w.violate("reset", r, "the exact counter denies the request at the retry time: %v", r.err)
		}
	})
	if late {
		w.violate("reset", r, "the exact counters admit the request before the retry time: %v", r.err)
	}
}

// judgeResetTime checks the reset time of an admission, if one limiter has made all requests to the
// account: the exact counter must be full then, and not much earlier.
func (w *world) judgeResetTime(r *request, l *limit, key string) {
	reset, full := instant{r.end.Add(r.quota.Reset), r.end.delay}, int64(l.setting(key).burst)
	before := reset
	if l.isBucket() && r.quota.Remaining == 0 { // Quota.Next does not rely on the confirmation
		before.Time = reset.Add(-longestDirectLease)
	}
	switch {
	case l.overridden:
	case l.mostLeft(key, reset) < full:
		w.violate("reset", r, "the exact counter is not full at the reset time of %+v", r.quota)
	case w.leastLeft(l, key, r, before) >= full:
		w.violate("reset", r, "the exact counter is full before the reset time of %+v", r.quota)
	}
}
