package model

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// This file has the lower bound: Decide and Wait admit what the exact counters admit, and the quota
// of a decision is that of the counter. It applies while an account is exact, which means that no
// credits can be out of the counter's sight: see world.isExact. The tolerances are these:
//
//   - A credit may become available late, by lag: leases outlast the round trip, their expiry is
//     rounded up, and the cluster allows for clock drift.
//   - A sliding window or token bucket counts a credit from the end of its lease, until the limiter
//     confirms, within half a lease, that it has spent it. A retry time may be computed before
//     that, and a suspend or an outage may prevent it.
//   - A failure may delay each credit: see hosts_test.go.
//   - Each other Limiter may hold one spare credit, for a first non-blocking caller. Of a limit up
//     to smallLimit, it may do so only just after it was opened. A suspend or an outage may strand
//     that credit for one period.
//   - Regional limiters may hold their share of a limit unused: see world.ordinaryShare.

const (
	// smallLimit is the largest limit of which an idle limiter must hold nothing.
	smallLimit = 3
	// idleReserve is how many credits an idle limiter may hide from another's client.Quota. Of a
	// large limit, all of them together may hide 1/idleReserveShare. A request can recall them.
	idleReserve, idleReserveShare = 12, 64
	// maxSoleReserve bounds the larger burst reserve of a token bucket's only holder.
	maxSoleReserve = 128
	// busyCalls is the number of recent calls from which a limiter may lease ahead.
	busyCalls = 3
	// leasesPerPeriod is how many leases of a sliding window or token bucket span its horizon.
	leasesPerPeriod = 16
)

// horizon returns the period of a limit, or the fill time of a token bucket if that is longer.
func (l *limit) horizon() time.Duration {
	if !l.isBucket() {
		return l.Per
	}
	return max(l.Per, time.Duration(float64(l.Per)*float64(l.Burst)/float64(l.Amount)))
}

// lag returns how much later than at the exact counter a credit may become available.
func (l *limit) lag() time.Duration {
	if l.Align != "" {
		return prompt + min(l.Per, time.Minute)/50 // its leases last at most a minute
	}
	return prompt + l.horizon()/50
}

// recovery returns how long credits that were leased ahead can matter: a limiter may ask for them
// for one horizon after its last call, hold them for another, and they count for a third.
func (l *limit) recovery() time.Duration { return 3 * l.horizon() }

// disturb suspends both lower bounds of an account: this file's, and that of judgeRecall.
func (a *account) disturb(until time.Time) {
	if a.leaseAhead(until); until.After(a.unrecallableUntil) {
		a.unrecallableUntil = until
	}
}

// leaseAhead suspends only this file's lower bound.
func (a *account) leaseAhead(until time.Time) {
	if until.After(a.inexactUntil) {
		a.inexactUntil = until
	}
}

// disturbAll suspends the lower bound after a restore or a partition, which can strand any lease. A
// failover or a restart does not suspend it.
func (w *world) disturbAll() { w.disturbed, w.leasesStranded = w.now().earliest(), true }

// inexactUntil returns until when disturbAll has suspended the lower bound, as instant.earliest.
func (w *world) inexactUntil() time.Time { return w.disturbed.Add(3 * w.longestPeriod()) }

// disturbEdited precedes an edit from old, which may be nil, to b.
//
// Exemption: after any other edit, an open lease of a replaced limit counts in full until it is
// returned, and then for the new limit's period. So a caller close to a limit may be denied early.
// That concerns only the edited budget's hierarchy, and judgeServed still applies to it.
func (w *world) disturbEdited(old *policy, b budget.Budget) {
	if old != nil && changesOnlyAmounts(old.Budget, b) {
		for _, l := range old.limits {
			l.disturbRefill("", w.now(), 0)
		}
		return
	}
	w.usageInexact = true
	edited := slices.Concat(w.hierarchy(b.Name), w.hierarchy(b.Parent))
	limits := b.Limits
	for _, p := range edited {
		if p != old {
			limits = slices.Concat(limits, p.Limits)
		}
	}
	var longest time.Duration
	for _, def := range limits {
		longest = max(longest, (&limit{Limit: def}).recovery())
	}
	until := w.now().earliest().Add(retryTime + longest)
	for _, p := range append(edited, &policy{Budget: b}) { // a child also draws on one of these
		if until.After(w.editedUntil[p.Name]) {
			w.editedUntil[p.Name] = until
		}
	}
}

// changesOnlyAmounts reports whether two definitions differ at most in amounts, plans and the
// outage policy. The parts of a regional budget depend on its amounts.
func changesOnlyAmounts(old, b budget.Budget) bool {
	if !slices.EqualFunc(old.Limits, b.Limits, sameLimit) || b.Regional.Enabled() {
		return false
	}
	old.Limits, old.Plans, old.Degraded, old.Share = b.Limits, b.Plans, b.Degraded, b.Share
	return describe(old) == describe(b)
}

// interruptLimiters precedes an outage or a skip. The open limiters may not have confirmed their
// latest admissions yet, and cannot return their spare credits before the leases end.
func (w *world) interruptLimiters() {
	now := w.now()
	for _, r := range w.admitted {
		if r.interrupted.IsZero() && r.client == r.process.client {
			r.interrupted = now.Time
		}
	}
	for _, l := range w.activeLimits() {
		for key, a := range l.accounts {
			a.disturb(a.inexactUntil) // likewise the credits that they have leased ahead
			held := w.heldSpares(l, key, nil, now.Time)
			for _, r := range a.requests {
				if r.judged && r.is(waits) && r.err != nil && r.client == r.process.client &&
					now.Sub(r.end.Time) < prompt {
					held++ // its limiter has just stopped waiting
				}
			}
			a.stranded = append(a.stranded, credit{amount: held, at: now})
		}
	}
}

// isPlain reports whether a request blocks for exactly its cost, and never returns any of it.
func (r *request) isPlain() bool {
	return r.is(decides|waits) && !r.is(reserves|durable|takesSlot|lowers) &&
		(!r.is(joined) || r.keyed != nil) // a Limiter reserves its part
}

// noteRequest records a request that begins.
func (w *world) noteRequest(r *request) {
	if r.is(records) || r.step.op.name == "Do" && r.isOverrun(r.step.number("used")) {
		w.noteDebt(r, max(r.n, r.step.number("used")))
	}
	h := w.hierarchy(r.budget)
	r.accounts, r.weight = h.accounts(r.step.get("key")), h.weight()
	h.each(r, func(l *limit, key string, _ int64) {
		a := l.accounts[key]
		a.requests = append(a.requests, r)
		calls := 0
		for _, q := range a.requests {
			if q.limiter == r.limiter && r.start.Sub(q.start) < l.horizon() {
				calls++
			}
		}
		until := w.now().earliest().Add(r.step.duration("deadline") + l.recovery())
		switch {
		case !w.inSync(r.process, r.start), r.mayLoseCredits():
			a.disturb(until)
		case !r.isPlain(), calls >= busyCalls:
			a.leaseAhead(until)
		}
	})
}

// isExact reports whether this file's lower bound applies to a request. It does not after a call
// that lets a limiter lease ahead.
func (w *world) isExact(r *request) bool {
	return r.isPlain() && r.limiter != nil && !r.opening &&
		w.knowsUsage(r, func(a *account) time.Time { return a.inexactUntil })
}

// knowsUsage reports whether the exact counters know all usage of a request's accounts. They do not
// after disturbAll or a debt, beside a concurrent call, which the fair queue may serve first, or
// while an account is suspended.
func (w *world) knowsUsage(r *request, suspendedUntil func(*account) time.Time) bool {
	h, start := w.hierarchy(r.budget), r.start.Add(-r.end.delay)
	exact := r.refusal == "" && !w.indebted &&
		!w.wrongClocks && !start.Before(w.inexactUntil()) && !h.has(isSlots) &&
		!slices.ContainsFunc(h, func(p *policy) bool {
			return p.Sharing != nil || start.Before(w.editedUntil[p.Name])
		})
	for _, p := range w.processes {
		exact = exact && w.inSync(p, r.start)
	}
	h.each(r, func(l *limit, key string, _ int64) {
		a := l.accounts[key]
		exact = exact && !start.Before(suspendedUntil(a)) && w.knowsRegionalShare(l, key) &&
			!slices.ContainsFunc(a.requests, func(q *request) bool {
				return q != r && (!q.judged || q.judgedAfter >= r.number)
			})
	})
	return exact
}

// left returns the credits that an exact counter with the setting s has for a key, if the credits
// of each charge become available later than they should, by its lag.
func (l *limit) left(key string, s setting, now instant, lag func(charge) time.Duration) int64 {
	a := l.accounts[key]
	left, sum := int64(s.burst), int64(0)
	for _, c := range slices.Backward(a.charges[a.cancelled:]) {
		age := now.Sub(c.request.end.Time) - lag(c)
		switch {
		case l.isBucket():
			sum += c.credits()
			refill := float64(s.amount) * max(0, age).Seconds() / s.per.Seconds()
			left = min(left, int64(s.burst)-sum+int64(math.Floor(refill)))
		case l.Kind == budget.KindSliding:
			if age < l.Per {
				left -= c.credits()
			}
		case l.FirstHit && lag(c) > 0:
			if now.Add(-lag(c)).Before(c.latestEnd) {
				left -= c.credits()
			}
		case l.Align != "" && lag(c) > 0:
			if now.Add(-lag(c)).Before(l.windowEnd(c.request.end.Time)) {
				left -= c.credits()
			}
		case now.Add(-lag(c)).Before(c.windowEnd):
			left -= c.credits()
		}
	}
	return left
}

// heldSpares returns how many credits of an account idle limiters may hold, except one limiter.
func (w *world) heldSpares(l *limit, key string, except limiter, now time.Time) int64 {
	return int64(len(w.spareHolders(l, key, except, now)))
}

// spareHolders returns the caller of each limiter that heldSpares counts.
func (w *world) spareHolders(l *limit, key string, except limiter, now time.Time) []caller {
	var holders []caller
	small := max(l.maxCost(), l.setting(key).burst) <= smallLimit && !l.overridden
	uses := func(c caller) bool {
		return slices.Contains(w.hierarchy(c.budget).accounts(c.key), accountName{l.policy.Name, key})
	}
	for _, p := range w.processes {
		for _, h := range p.limiters {
			if h.only != nil && h.only != except && uses(h.caller) &&
				(!small || now.Sub(h.opened) <= 2*prompt) {
				holders = append(holders, h.caller)
			}
		}
		for c := range p.served {
			if uses(c) {
				holders = append(holders, c)
			}
		}
	}
	return holders
}

// spares returns how many spare credits of an account a request may be unable to get.
func (w *world) spares(l *limit, key string, r *request) int64 {
	return w.heldSpares(l, key, r.limiter, r.end.Time) + w.strandedSpares(l, key, r)
}

// strandedSpares returns how many spare credits still count because a failure kept them unreturned.
func (w *world) strandedSpares(l *limit, key string, r *request) (n int64) {
	for _, s := range l.accounts[key].stranded {
		if r.end.earliest().Sub(s.at.earliest()) < l.horizon()+l.horizon()/leasesPerPeriod+l.lag() {
			n += s.amount
		}
	}
	return n
}

// leastLeft returns the credits that a request must be able to get, within the tolerances.
func (w *world) leastLeft(l *limit, key string, r *request, at instant) int64 {
	return l.left(key, w.ordinaryShare(l, key), at, func(c charge) time.Duration {
		if l.Align != "" {
			return l.lag() + w.calendarDelay(r.end)
		}
		lag := l.lag() + at.delay - c.request.end.delay
		confirmed := c.request.end.Add(prompt + l.horizon()/leasesPerPeriod/2)
		lost := !c.request.interrupted.IsZero() && c.request.interrupted.Before(confirmed)
		if l.hasTimedLeases() && (lost || at != r.end && r.end.Before(confirmed)) {
			lag += l.horizon() / leasesPerPeriod
		}
		if at != r.end && w.waitDelaysReport(l, c.request, r) {
			lag += l.longestTimedLease()
		}
		return lag
	}) - w.spares(l, key, r)
}

// waitDelaysReport reports whether the cluster may not know at the end of r when a sliding window's
// credits were spent. A request that only joins the queue omits that, for up to half a period. A
// waiter that was admitted has sent it on its turn.
func (w *world) waitDelaysReport(l *limit, spent, r *request) bool {
	return l.Kind == budget.KindSliding && r.end.Before(spent.end.Add(prompt+l.horizon()/2)) &&
		slices.ContainsFunc(w.requests[spent.number:], func(q *request) bool {
			return q.is(waits) && q.err != nil && q.limiter == spent.limiter
		})
}

// mostLeft returns the credits that an account can have at most, within the tolerances.
func (l *limit) mostLeft(key string, at instant) int64 {
	return l.left(key, l.setting(key), at, func(charge) time.Duration { return -l.lag() })
}

// judgeLowerBound checks a request whose outcome the counters include already.
func (w *world) judgeLowerBound(r *request) {
	if !w.isExact(r) || errors.Is(r.err, client.ErrTooManyKeys) || errors.Is(r.err, client.ErrClosed) {
		return
	}
	w.Exact++
	if r.err == nil && r.verdict == client.Allowed {
		w.judgeQuota(r)
		return
	}
	if w.fits(r) {
		w.violate("accuracy", r, "an exact counter admits the request, but got %s: %v", r.verdict, r.err)
	}
	w.judgeRetryTime(r)
	w.judgeLateFailure(r)
}

// fits reports whether the exact counters have credits for a request, within the tolerances.
func (w *world) fits(r *request) bool {
	fits := true
	w.hierarchy(r.budget).each(r, func(l *limit, key string, weight int64) {
		fits = fits && w.leastLeft(l, key, r, r.end) >= r.n*weight
	})
	return fits
}

// judgeQuota compares the quota of an admission with the counter, if one limiter has made all
// requests to the account.
func (w *world) judgeQuota(r *request) {
	q, h := r.quota, w.hierarchy(r.budget)
	if !r.is(decides) {
		return
	}
	// Where some level is enforced, quotas omit shadow limits, so a request may have none.
	named := !q.Known() && slices.ContainsFunc(h, func(p *policy) bool { return !isShadow(p.Budget) })
	h.each(r, func(l *limit, _ string, _ int64) { named = named && l.isShadow() })
	h.each(r, func(l *limit, key string, _ int64) {
		if p := w.policies[q.Budget]; p == nil || !slices.Contains(p.limits, l) ||
			l.Metric != q.Metric || l.Kind != q.Kind || l.Per != q.Per {
			return
		}
		named = true
		another := func(other *request) bool { return other.limiter != r.limiter }
		if slices.ContainsFunc(l.accounts[key].requests, another) {
			return
		}
		least, most := w.leastLeft(l, key, r, r.end), l.mostLeft(key, r.end)
		var soleReserve int64 // beyond what an idle limiter may hide
		holders := w.spareHolders(l, key, r.limiter, r.end.Time)
		if idle := int64(len(holders)); idle > 0 {
			hidden := max((idleReserve-1)*idle, int64(l.setting(key).burst)/idleReserveShare)
			// The mode of the holder's budget decides whether it has a reserve, also of a parent's limit.
			if p := w.policies[holders[0].budget]; idle == 1 && p != nil && p.Mode != budget.ModeStrict {
				soleReserve = l.soleHolderReserve(key, r) - 1 - hidden // leastLeft has deducted one
			}
			least -= hidden
		}
		if len(l.accounts[key].credits) > 0 {
			least, most = min(least, int64(q.Limit)), int64(q.Limit)
		} else {
			w.judgeResetTime(r, l, key)
		}
		if got := int64(q.Remaining); q.Limit != l.setting(key).burst || got < least || got > most {
			w.reportViolation(violation{property: "quota", request: r,
				soleHolder: q.Limit == l.setting(key).burst && got < least && got >= least-soleReserve,
				message: fmt.Sprintf("got %+v, want %d to %d remaining of %d",
					q, least, most, l.setting(key).burst)})
		}
	})
	if !named {
		w.violate("quota", r, "the quota %+v names no limit of the request", q)
	}
}

// soleHolderReserve returns the burst reserve of a token bucket's only holder, if r is the first
// request of another limiter or key. Its response precedes the recall of that reserve.
func (l *limit) soleHolderReserve(key string, r *request) int64 {
	isNew := r.keyed != nil || r.start.Sub(r.opened) <= prompt
	if !l.isBucket() || !isNew || slices.Index(l.accounts[key].requests, r) != 0 {
		return 0
	}
	return min(int64(l.setting(key).burst)*3/4, maxSoleReserve)
}

// checkQuota checks what holds of every quota, also of an estimate.
func (w *world) checkQuota(r *request, q client.Quota) {
	if q.Remaining < 0 || q.Remaining > q.Limit || q.Reset < 0 {
		w.violate("quota", r, "the quota %+v is out of range", q)
	}
}

// quota reads a limiter's quotas.
func (w *world) quota(s step) {
	if r := w.newRequest(s, 0); w.open(r) == nil {
		for _, q := range append(r.limiter.Quotas(), r.limiter.Quota()) {
			w.checkQuota(nil, q)
		}
	}
}
