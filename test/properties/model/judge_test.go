package model

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// retryTime is the longest pause of a limiter whose session the cluster has rejected.
const retryTime = 3 * time.Second

// violation is a broken property, as the predicates of known faults see it.
type violation struct {
	property, message string
	step              step     // during which it was found
	request           *request // nil unless a client call caused it
	// onlyLaggingHosts is set if an outage was not counted, and runningHostsLag was true for it.
	onlyLaggingHosts bool
	// soleHolder is set if a first quota omits only the burst reserve of a bucket's only holder.
	soleHolder bool
}

func (w *world) hierarchy(name string) (h hierarchy) {
	if p := w.inline[name]; p != nil {
		return hierarchy{p}
	}
	for p := w.policies[name]; p != nil; p = w.policies[p.Parent] {
		h = append(h, p)
	}
	return h
}

// judge compares a finished request with the model.
func (w *world) judge(r *request) {
	if r.err != nil {
		w.note("%s at %s: %v", r.step.op.name, r.end.Sub(w.clock.start), r.err)
	} else {
		w.note("%s at %s: %s", r.step.op.name, r.end.Sub(w.clock.start), r.verdict)
	}
	r.judged, r.judgedAfter = true, len(w.requests)
	if r.step.get("want") == "admitted" && r.err != nil {
		w.violate("accuracy", r, "the script expects an admission, but got: %v", r.err)
	}
	if r.is(records) || r.n == 0 {
		return
	}
	if r.is(joined) && r.err != nil {
		w.judgeRejectedParts(r)
		return
	}
	w.checkQuota(r, r.quota)
	if r.err == nil {
		w.admitted = append(w.admitted, r)
		switch r.verdict {
		case client.Allowed:
			w.noteUsage(r)
			w.judgeAllowed(r)
		case client.Shadowed:
			w.noteShadowUsage(r)
			w.judgeShadowed(r)
		default:
			w.noteUsage(r)
			w.judgeFailedOpen(r)
		}
	}
	if w.inSync(r.process, r.start) || r.refusal == notAllowed && w.connected(r.process, r.start) {
		if w.judgeRefusal(r); r.is(served) {
			w.judgeAvailability(r)
		}
	}
	w.judgeServed(r)
	w.judgeLowerBound(r)
	w.judgeRecall(r)
	w.judgeEarlyFailure(r)
}

// judgeAllowed charges an admission to the exact counters. Shadow mode waives only shadow limits.
func (w *world) judgeAllowed(r *request) {
	h := w.hierarchy(r.budget)
	if len(h) == 0 || !h[0].SameKeys(r.definition) ||
		r.process.missedEdit && !w.inSync(r.process, r.end.Time) {
		// Exemption: a client that is cut off keeps serving from the leases of the definition that it
		// knows. A request that spans a change of the keys has no account in the new definition. The
		// cluster may count such an admission, so the exact counters give no lower bound after it.
		h.each(r, func(l *limit, key string, _ int64) {
			l.accounts[key].disturb(r.end.earliest().Add(l.recovery()))
		})
		return
	}
	h.each(r, func(l *limit, key string, weight int64) {
		if r.verdict == client.Shadowed && l.isShadow() {
			return
		}
		if l.isUnaligned() && l.boundary.IsZero() && !w.down {
			w.checkWindowEnds(0) // the request has created an inline limit
		}
		if l.Align != "" && w.wrongClocks || l.isUnaligned() && l.boundary.IsZero() ||
			r.is(inline) && r.end.Before(w.inlineUncountedUntil) {
			return
		}
		if w.resumed && w.mayResume(l) {
			l.forgetLostUsage(key)
			if !w.inSync(r.process, r.end.Time) {
				return // may be a lease of the lost cluster
			}
		}
		if err := l.admit(key, r, weight); err != nil {
			w.violate("limit", r, "%v", err)
		}
		if r.is(inline) {
			w.judgeInlineAmounts(r, l, key)
		}
		if r.amount() > 0 && isWindow(l.Limit) && slices.Contains(h[0].limits, l) {
			w.judgeAmount(r, l, key)
		}
	})
}

// knowsDefinition reports whether a request was decided under the definitions from when it began.
//
// Exemption: a limiter that is cut off or has no session follows the last mode and outage policy
// that it has seen.
func (w *world) knowsDefinition(r *request) bool {
	return w.inSync(r.process, r.start) && !r.opening && r.refusal != unknownBudget
}

// hasHad reports whether a budget has had a matching definition. It also asks the parents of the
// definitions that inherit.
func (w *world) hasHad(name string, match, inherits func(budget.Budget) bool) bool {
	return slices.ContainsFunc(w.history[name], func(b budget.Budget) bool {
		return match(b) || inherits(b) && w.hasHad(b.Parent, match, inherits)
	})
}

func isShadow(b budget.Budget) bool { return b.Mode == budget.ModeShadow }

func (l *limit) isShadow() bool { return isShadow(l.policy.Budget) }

// mayBeShadowed reports whether a level may have been in shadow mode for a request.
func (w *world) mayBeShadowed(r *request) bool {
	if w.knowsDefinition(r) {
		return slices.ContainsFunc(w.hierarchy(r.budget), func(p *policy) bool {
			return isShadow(p.Budget)
		})
	}
	return w.hasHad(r.budget, isShadow, func(budget.Budget) bool { return true })
}

func (w *world) judgeShadowed(r *request) {
	if !w.mayBeShadowed(r) {
		w.violate("limit", r, "admitted in shadow mode, but every level is enforced")
	} else if w.inSync(r.process, r.start) {
		w.judgeAllowed(r)
	}
}

func (w *world) judgeFailedOpen(r *request) {
	option := r.step.get("policy")
	degrades := func(b budget.Budget) bool { return b.Degraded != budget.DegradedClosed }
	switch {
	case option == "closed" && !w.hasHad(r.budget, degrades, isShadow): // by the lowest enforced level
		w.violate("limit", r, "failed open without such a policy")
	case w.connected(r.process, r.start) && !r.opening:
		w.violate("limit", r, "failed open while the cluster is available")
	case option == "fallback":
		w.judgeFallback(r, fallback)
	case option == "closed" && r.definition.Degraded == budget.DegradedShare &&
		!isShadow(r.definition) && !r.process.missedEdit && w.policies[r.budget] != nil:
		w.hierarchy(r.budget).each(r, func(l *limit, key string, _ int64) {
			if _, rate := l.peak(key, time.Time{}); !l.isSlots() && !l.Blocked &&
				slices.Contains(w.policies[r.budget].limits, l) {
				share := budget.Credits(math.Round(rate*l.Per.Seconds())) /
					budget.Credits(r.definition.Share)
				w.judgeFallback(r, budget.Limit{Metric: l.Metric, Amount: share, Per: l.Per})
			}
		})
	}
}

// judgeFallback checks a local limit. Its periods start at admissions that the model may not know
// of, but an interval of one period overlaps at most two of them.
func (w *world) judgeFallback(r *request, l budget.Limit) {
	var sum int64
	for _, q := range w.admitted {
		if q.is(byNumber) && !q.is(takesSlot) && len(q.cost) > 1 &&
			defaultMetric(q.definition) != l.Metric {
			continue // the call has taken no slot, so it has no cost in that metric
		}
		if q.verdict == client.FailedOpen && !q.uncertain && r.sameLimiter(q) &&
			describe(q.definition) == describe(r.definition) &&
			q.cost[l.Metric] > 0 && r.end.Sub(q.end.Time) < l.Per {
			sum += q.spent
		}
	}
	if sum > 2*int64(l.Amount) {
		w.violate("limit", r, "fallback limit of %d per %s: %d admitted", l.Amount, l.Per, sum)
	}
}

// judgeRefusal checks the outcome of a request whose client knew the configuration throughout.
func (w *world) judgeRefusal(r *request) {
	allowed := prompt + r.forwarding
	if r.opening {
		allowed = retryTime
	}
	switch took := r.end.Sub(r.start); {
	case r.refusal == "" && r.queued && errors.Is(r.err, client.ErrBlocked):
		// Callers are served in order, so the denial of an earlier one applies to this one too.
	case r.refusal == "":
		if slices.ContainsFunc(permanentErrors, func(e error) bool { return errors.Is(r.err, e) }) {
			w.violate(w.blame(r), r, "refused permanently without a reason: %v", r.err)
		}
	case r.err == nil && r.verdict == client.Allowed && r.refusal != unknownBudget,
		// A call that does not wait may not know of its key's block yet.
		r.err == nil && r.verdict == client.Shadowed && r.is(decides|waits|served|durable) &&
			(r.refusal == blocked || r.refusal == tooLarge):
		w.violate("limit", r, "admitted although %s", r.refusal)
	case took > allowed && (r.refusal != blocked || !r.is(waits)):
		w.violate("refusal", r, "%s, but the call took %s: %v", r.refusal, took, r.err)
	}
}

var permanentErrors = []error{client.ErrTooLarge, client.ErrBlocked, client.ErrCost,
	client.ErrInvalid, client.ErrUnknownBudget, client.ErrNotAllowed}

// blame returns the property that an unfounded refusal violates.
func (w *world) blame(r *request) string {
	property := "refusal"
	w.hierarchy(r.budget).each(r, func(l *limit, key string, _ int64) {
		for other := range l.overrides {
			if other != key && other != "" {
				property = "isolation"
			}
		}
	})
	return property
}
