package budget

import (
	"strconv"
	"strings"
	"time"
)

// firstHitKind is a fixed window with Limit.FirstHit. Each account has its own window, which its
// first charge opens and Account.At ends. Every grant is a timed lease that expires then, so at
// most Amount credits are spent in a window, and the windows of an account do not overlap.
//
// The limit's own windows [kW, (k+1)W) only group its accounts in memory.
type firstHitKind struct{ windowKind }

var firstHitRow = kindRow{timed: true, kindRules: firstHitKind{}}

const (
	// maxFirstHitStep bounds how much longer than its period a window lasts.
	maxFirstHitStep = time.Millisecond
	// maxExactWindows bounds the windows of an account whose ends are rounded to maxFirstHitStep. The
	// charges of a window that was reset stay until its end, so later windows end on one of
	// expirySteps instants in a period.
	maxExactWindows = 8
)

func (firstHitKind) past(Limit) int { return 0 }

func (firstHitKind) advance(a *Account, t Instant) {
	if a.Timed.Expire(t); a.At <= t {
		a.At = 0
	}
}

// FirstHitEnd returns the end of the window to which a charge at t belongs: that of the account's
// open window, or else of a new one. The account must be advanced to t.
func (l Limit) FirstHitEnd(a *Account, t Instant) Instant {
	if a.At > t {
		return a.At
	}
	step := l.RoundExpiry(1)
	if len(a.Timed.List) >= maxExactWindows {
		step *= Instant(l.Per/expirySteps) / step
	}
	return (t.Add(l.Per) + step - 1) / step * step
}

// keepsFirstHit reports whether an edit to b leaves FirstHit set on its limit l. In the budget of a
// limit in a request, whose name ends with ":inline", the requests have asked for it.
func (b Budget) keepsFirstHit(l Limit) bool {
	return strings.HasSuffix(b.Name, ":inline") && l.Align == "" && b.Sharing == nil &&
		!b.Regional.Enabled()
}

// firstHitProblem returns why a canonical limit cannot start its windows at the first hit, or nil.
func (l Limit) firstHitProblem() *FieldError {
	if l.FirstHit && (l.Kind != KindWindow || l.Align != "") {
		return &FieldError{Field: "first_hit", Value: "true",
			Allowed: "only with kind window, and without align"}
	}
	return nil
}

// firstHitProblems reports the first-hit limits of a budget that divides a common window.
func (b Budget) firstHitProblems() (found []*FieldError) {
	for i, l := range b.Limits[:min(len(b.Limits), MaxLimits)] {
		if l.FirstHit && (b.Sharing != nil || b.Regional.Enabled()) {
			found = append(found, &FieldError{Field: "limits[" + strconv.Itoa(i) + "].first_hit",
				Value: "true", Allowed: "only in a budget without sharing and regional"})
		}
	}
	return found
}
