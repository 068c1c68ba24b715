package model

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/client"
)

// This file checks that a caller within both the old and the new limits is served. The bound is
// coarser than that of lowerbound_test.go, and no edit or steady traffic suspends it: a request
// must be admitted if every limit has room for it and for all recent requests of the same key.

// leaseAheadFactor bounds what another limiter uses and holds, as a multiple of its recent demand.
const leaseAheadFactor = 2

// accountName identifies an account across edits.
type accountName struct{ budget, key string }

// accounts returns the accounts that a caller's key selects in a hierarchy.
func (h hierarchy) accounts(key string) (names []accountName) {
	for _, p := range h {
		names = append(names, accountName{p.Name, accountKey(p.Budget, key)})
	}
	return names
}

// judgeServed checks a request that waits for a decision or for credits.
func (w *world) judgeServed(r *request) {
	h := w.hierarchy(r.budget)
	if !r.is(decides|waits|served) || r.is(inline|joined|lowers) || r.refusal != "" ||
		len(h) == 0 || !w.inSync(r.process, r.start) || w.indebted || w.wrongClocks ||
		r.start.Add(-r.end.delay).Before(w.inexactUntil()) ||
		errors.Is(r.err, client.ErrTooManyKeys) || errors.Is(r.err, client.ErrClosed) {
		return
	}
	fitsEnforced, fitsShadow := !r.queued, true // the fair queue serves earlier callers first
	denied, _ := errors.AsType[*client.DeniedError](r.err)
	isBrief := denied != nil && denied.RetryAfter > 0 && denied.RetryAfter <= recallRetry
	h.each(r, func(l *limit, key string, _ int64) {
		fits := !w.isDivided(l.policy) &&
			w.recentDemand(l, key, r)+w.spares(l, key, r) <= int64(l.setting(key).burst)
		// The only holder of a token bucket may keep most of it for a burst, until that is recalled.
		brief := isBrief || l.isShadow() && r.verdict == client.Shadowed && !r.waivedLong
		fits = fits && (!brief || !l.isBucket() || w.heldSpares(l, key, r.limiter, r.end.Time) == 0)
		if l.isShadow() {
			fitsShadow = fitsShadow && fits
		} else {
			fitsEnforced = fitsEnforced && fits
		}
	})
	if !fitsEnforced {
		return
	}
	if r.edits > len(w.history) {
		w.Served++
	}
	// With InBackground, a limiter follows its outage policy until it is open.
	opening := r.opening && r.step.get("option") == "background" && r.verdict == client.FailedOpen
	if r.err != nil ||
		fitsShadow && r.verdict != client.Allowed && !r.uncertain && !r.is(waits) && !opening {
		w.reportViolation(violation{property: "served", request: r,
			message: fmt.Sprintf("the caller is within its limits, but got %s: %v", r.verdict, r.err)})
	}
}

// isDivided reports whether tenants or regional limiters may hold a share of a budget's account.
func (w *world) isDivided(p *policy) bool {
	return p.Sharing != nil || !p.Keyed && w.regionalLease(p.Name) > 0
}

// memory returns how long a request can count against a limit: until its lease ends, and then for
// one period.
func (l *limit) memory() time.Duration {
	return 2*l.horizon() + l.horizon()/leasesPerPeriod + prompt
}

// recentDemand returns the most that r and the other recent requests can take from an account.
func (w *world) recentDemand(l *limit, key string, r *request) (sum int64) {
	name, memory := accountName{l.policy.Name, key}, l.memory()
	for _, q := range w.requests {
		// A limiter also leases ahead from a parent that was added after its latest request.
		h := w.hierarchy(q.budget)
		if !slices.Contains(slices.Concat(q.accounts, h.accounts(q.step.get("key"))), name) {
			continue
		}
		age, cost := time.Duration(0), max(0, q.n)*max(q.weight, h.weight())
		if q.judged && !q.is(reserves|durable|takesSlot) {
			age = r.end.earliest().Sub(q.end.earliest())
			if q.start.Before(l.created) { // its lease was open until the edit at the latest
				age = min(age, r.end.earliest().Sub(l.created))
			}
		}
		switch isOwn := q == r || r.sameLimiter(q) && r.is(durable) == q.is(durable); {
		case !isOwn && age < 2*memory:
			sum += leaseAheadFactor * max(1, cost)
		case age < memory && (q == r || !q.judged || q.err == nil || q.is(waits|durable)):
			sum += cost
		case age < memory && q.start.Before(l.created) && !q.is(decides):
			// Exemption: what its limiter has leased of a replaced limit counts until it is returned.
			sum += cost
		}
	}
	return sum
}

// weight returns the largest weight in a hierarchy.
func (h hierarchy) weight() int64 {
	weight := int64(1)
	for _, p := range h {
		for _, w := range p.Weights {
			weight = max(weight, w.Times)
		}
	}
	return weight
}
