package plan

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/cost"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/timetext"
)

// A limit that replaces another grants only what the old limit's leases leave. That may be nothing
// for a while, which the operator should know before the change.

// maxSilentDenial is how long a new limit may deny all requests without a warning.
const maxSilentDenial = time.Minute

// replacements returns the limits that take the place of existing ones.
func (s Step) replacements() (limits []budget.Limit) {
	want := s.stored()
	for _, l := range want.Limits {
		old := func(m budget.Limit) bool { return m.Metric == l.Metric }
		if slices.ContainsFunc(s.current.Limits, old) &&
			(!s.current.SameKeys(want) || !slices.ContainsFunc(s.current.Limits, l.Same)) {
			limits = append(limits, l)
		}
	}
	return limits
}

// denialWarnings names the limits that may deny all requests for a long time, given the usage of
// the old limits. See describeKeyDenials for a keyed budget, and describeTemplate for one that
// becomes keyed.
func (s Step) denialWarnings(usage []admin.LimitUsage) (lines []string) {
	lines = s.blockWarnings()
	if s.current.Keyed || s.Desired.Keyed {
		return lines
	}
	for _, l := range s.replacements() {
		first := s.predecessor(l, usage)
		if first == nil || first.Used < l.Capacity() {
			continue
		}
		used := fmt.Sprintf("%d credits are", first.Used)
		if l.Metric == money.Metric {
			used = money.Format(int64(first.Used)) + " is"
		}
		lines = append(lines, fmt.Sprintf("budget %s: %s may deny all requests %s: %s "+
			"leased under the previous limit; reachable limiters return their unused credits "+
			"immediately", s.Desired.Name, l.Title(s.stored().Limits),
			denialDuration(l, first), used))
	}
	return lines
}

// denialDuration says for how long l may deny requests for the usage of the limit that it replaces.
func denialDuration(l budget.Limit, old *admin.LimitUsage) string {
	text := "until the old leases end"
	if leasesEndWithWindow(old.Limit) {
		text += " (within " + timetext.Format(old.EndsIn.Round(time.Second)) + ")"
	}
	if d := recoveryTime(l); d >= time.Second {
		text += ", and for up to " + formatRecovery(l, d) + " more"
		if l.Refills() && l.Metric != cost.Requests {
			text += ", depending on a request's cost"
		}
	}
	return text
}

// formatRecovery formats d, or names l's calendar period, whose length varies.
func formatRecovery(l budget.Limit, d time.Duration) string {
	if l.Align != "" {
		return "one " + string(l.Align)
	}
	if d > time.Second {
		d = d.Round(time.Second)
	}
	return timetext.Format(d)
}

// leasesEndWithWindow reports whether no lease of l outlasts its LimitUsage.EndsIn.
func leasesEndWithWindow(l budget.Limit) bool { return l.Kind == budget.KindWindow && !l.FirstHit }

// leaseTime returns how long the leases of a replaced limit may last. They cannot be renewed.
func leaseTime(old *admin.LimitUsage) time.Duration {
	if leasesEndWithWindow(old.Limit) {
		return old.EndsIn
	}
	return max(old.EndsIn, old.Limit.MaxTTL())
}

// recoveryTime returns how long l may deny requests after the replaced limit's leases end.
func recoveryTime(l budget.Limit) time.Duration {
	switch {
	case l.Concurrent() || l.Blocked: // a block has its own warning
		return 0
	case l.Refills() && l.Metric == cost.Requests:
		return l.RefillTime(1)
	}
	return countingTime(l) // one request can cost a whole burst of tokens or microdollars
}

// countingTime returns how long a charge counts against l at most.
func countingTime(l budget.Limit) time.Duration {
	switch {
	case l.Refills():
		return l.RefillTime(l.Capacity())
	case l.Kind == budget.KindSliding:
		return l.Per + l.Span()
	}
	return l.Per
}

// predecessor returns the limit that l replaces, or of several the one whose leases expire first.
// It returns nil if neither those leases nor the recovery of l take longer than maxSilentDenial.
func (s Step) predecessor(l budget.Limit, usage []admin.LimitUsage) (first *admin.LimitUsage) {
	for i := range usage {
		u := &usage[i]
		kept := slices.ContainsFunc(s.stored().Limits, u.Limit.Same)
		if u.Limit.Metric == l.Metric && !kept && (first == nil || u.EndsIn < first.EndsIn) {
			first = u
		}
	}
	if first == nil || max(leaseTime(first), recoveryTime(l)) <= maxSilentDenial {
		return nil
	}
	return first
}

// describeKeyDenials is denialWarnings for the busiest keys of a keyed budget.
func (p *Plan) describeKeyDenials(ctx context.Context, r *reader, s *Step) {
	if !s.current.Keyed || !s.Desired.Keyed || s.unchanged {
		return
	}
	for _, l := range s.replacements() {
		old := s.predecessor(l, r.statuses[s.current.Name].Limits)
		if old == nil {
			continue
		}
		// A client that may change the budget need not be allowed to read its usage.
		page, _ := r.client.Accounts(ctx, s.current.Name,
			admin.AccountQuery{Top: true, Metric: l.Metric, Per: old.Limit.Per})
		r.onResponse()
		var keys sample
		for _, account := range page.Accounts {
			if slices.ContainsFunc(account.Limits, func(u admin.AccountLimit) bool {
				// A key's own amount is taken to change by the same factor as the limit.
				return u.Metric == l.Metric && u.Per == old.Limit.Per && u.Amount > 0 &&
					float64(u.Spent+u.Leased)/float64(u.Amount) >=
						float64(l.Capacity())/float64(old.Limit.Capacity())
			}) {
				keys.add(strconv.Quote(keymatch.Name(s.current.KeyTemplate(), account.Key)))
			}
		}
		if keys.total > 0 {
			p.DenialWarnings = append(p.DenialWarnings, fmt.Sprintf("budget %s: %s may deny all "+
				"requests of keys %s, because of their usage under the previous limit: %s",
				s.Desired.Name, l.Title(s.stored().Limits), denialDuration(l, old), &keys))
		}
	}
}

// keeps reports whether the step neither removes nor replaces an existing limit.
func (s Step) keeps(old budget.Limit) bool {
	next := s.stored()
	return s.current.SameKeys(next) && slices.ContainsFunc(next.Limits, old.Same)
}

// slotWarnings names the removed or replaced concurrency limits whose slots may be held. The usage
// of a keyed budget does not include that of its keys.
func (s Step) slotWarnings(usage []admin.LimitUsage) (lines []string) {
	for _, u := range usage {
		mayBeHeld := u.Limit.Concurrent() && (u.Used > 0 || s.current.Keyed)
		if mayBeHeld && !s.Delete && !s.keeps(u.Limit) {
			lines = append(lines, fmt.Sprintf("budget %s: callers will lose any held slots of %s, "+
				"because the edit removes that limit, or changes its period, kind or key template",
				s.Desired.Name, u.Limit.Title(s.current.Limits)))
		}
	}
	return lines
}

// firstHitNotes names the first-hit limits that the step replaces. The new limit counts their
// usage, so a shorter period does not shorten a lockout.
func (s Step) firstHitNotes() (lines []string) {
	next := s.stored()
	for _, old := range s.current.Limits {
		l, found := s.successor(old)
		if old.FirstHit && !s.keeps(old) && found && s.current.Keyed == next.Keyed {
			counted := formatRecovery(l, countingTime(l))
			lines = append(lines, fmt.Sprintf("budget %s: usage of %s keeps counting until its "+
				"first-hit window ends, and for up to %s more; 'leased key reset' ends a lockout",
				next.Name, old.Title(s.current.Limits), counted))
		}
	}
	return lines
}

// successor returns the replacement that equals an old limit, or else the new limit of its metric
// that counts usage for the longest time. It skips those that equal other old limits.
func (s Step) successor(old budget.Limit) (next budget.Limit, found bool) {
	for _, l := range s.replacements() {
		if l.Same(old) {
			return l, true
		}
		if l.Metric == old.Metric && !slices.ContainsFunc(s.current.Limits, l.Same) &&
			(!found || countingTime(l) > countingTime(next)) {
			next, found = l, true
		}
	}
	return next, found
}

// regionalWarnings says how late a change of a regional budget's limits may take effect.
func (s Step) regionalWarnings() []string {
	if !s.current.Regional.Enabled() || slices.Equal(s.current.Limits, s.stored().Limits) {
		return nil
	}
	return []string{fmt.Sprintf("budget %s: a regional limiter that cannot reach the cluster keeps "+
		"serving under the previous limits for up to %s", s.Desired.Name,
		budget.FormatPer(s.current.Regional.LeaseTTL()))}
}

// blockWarnings names the limits that the step newly blocks.
func (s Step) blockWarnings() (lines []string) {
	for _, l := range s.stored().Limits {
		was := slices.IndexFunc(s.current.Limits, l.Same)
		if l.Blocked && (was < 0 || !s.current.Limits[was].Blocked) {
			lines = append(lines, fmt.Sprintf("budget %s: %s is blocked by its amount of 0: it denies "+
				"all requests until the amount is changed", s.Desired.Name,
				l.Title(s.stored().Limits)))
		}
	}
	return lines
}

// capacityAfter describes how much the replacement limits can grant now, and when their full
// amount. It returns nothing if the budget cannot be read: the change has succeeded anyway.
func (s Step) capacityAfter(
	ctx context.Context, c *admin.Client, r admin.PutResult,
) (lines []string) {
	if !r.Changed || r.Created || len(s.replacements()) == 0 {
		return nil
	}
	now, err := c.GetBudget(ctx, s.Desired.Name, "")
	if err != nil {
		return nil
	}
	to := ""
	if now.Budget.Keyed { // keys may have kept their usage
		to = " to a new key"
	}
	for _, l := range s.replacements() {
		i := slices.IndexFunc(now.Limits, func(u admin.LimitUsage) bool { return u.Limit.Same(l) })
		if i < 0 || now.Limits[i].Limit.Blocked {
			continue // another client has changed the limit again, or it has no capacity
		}
		name := l.Title(now.Budget.Limits)
		u, all := now.Limits[i], now.Limits[i].Limit.Capacity()
		text := fmt.Sprintf("  %s: all %s can be granted%s now", name, money.Amount(all, l.Metric), to)
		if u.Left < all {
			text = fmt.Sprintf("  %s: %s of %s can be granted%s now, and all within %s",
				name, money.Amount(u.Left, l.Metric), money.Amount(all, l.Metric), to,
				timetext.Format(u.OpensIn.Round(time.Second)))
		}
		lines = append(lines, text)
	}
	return lines
}
