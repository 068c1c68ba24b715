package ledger

import (
	"fmt"
	"math"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/keys"
)

// OverrideRequest is a requested override of a limit.
type OverrideRequest struct {
	Key           string // empty for all keys
	Amount, Burst budget.Credits
	Block         bool
	// Restored marks an override from a backup. It is checked by the rules of version 6, because the
	// old cluster may have accepted it under those.
	Restored bool
}

// WithOverride returns the limit as it would be with an override, or the *budget.FieldError that
// forbids the override. It changes nothing.
func (l *Limit) WithOverride(req OverrideRequest) (budget.Limit, error) {
	rules, t := l.ledger.rules, l.now()
	if req.Restored {
		rules.KeySettings, rules.OverflowCheck = false, false
	}
	defined := l.Definition()
	if req.Block {
		defined.Blocked = true
		return defined, nil
	}
	if req.Key != "" && l.spec.Refills() && rules.KeySettings {
		a := budget.LimitAmount{Amount: req.Amount, Burst: req.Burst}
		if problem := a.Problem(defined); problem != nil {
			return l.spec, problem
		}
		target := l.spec.With(a.Resolve(defined))
		if target.Paced() && !rules.PacedBuckets {
			return l.spec, target.FillError()
		}
		return target, nil
	}
	if req.Key != "" && l.spec.Refills() {
		return l.spec, &budget.FieldError{Field: "key", Value: budget.Quote(req.Key),
			Allowed: "with kind window, sliding or slots: all keys of a bucket are refilled alike"}
	}
	target, err := l.spec.Resized(defined, req.Amount, req.Burst)
	if err != nil || !l.spec.Refills() {
		return target, err
	}
	if target.Paced() && !rules.PacedBuckets {
		return target, target.FillError()
	}
	// The bucket must keep its accounts twice: now, and when the override ends.
	overridden := Limit{ledger: l.ledger, spec: target,
		rateHistory: appendRate(l.spec, l.rateHistory, t, Rules{})}
	if target.Adopt(l.spec) != target || !l.canChangeTo(target, t, rules) ||
		!overridden.canChangeTo(defined, t+1, rules) {
		return target, &budget.FieldError{Field: "amount", Value: fmt.Sprint(req.Amount),
			Allowed: "what fills the bucket in about as long as before; put the budget to replace it"}
	}
	return target, nil
}

// Override returns the override for all keys, or nil.
func (l *Limit) Override() *keys.Override { return l.defaultOverride }

// SetOverride overrides the limit for all keys with a result of WithOverride. The override expires
// at until, unless that is 0.
func (l *Limit) SetOverride(target budget.Limit, until budget.Instant) {
	defined, oldExpiry := l.Definition(), l.defaultOverride.Until()
	l.clearDefaultOverride()
	l.setDefaultOverride(defined, l.NewOverride(nil, "", target.InForce(), target.Burst, until))
	l.applyChange(target, oldExpiry, until)
}

// NewOverride returns an override of the limit for a key, or for all keys. If old, which may be
// nil, has the same effect, NewOverride returns old. It changes nothing.
func (l *Limit) NewOverride(
	old *keys.Override, key string, amount, burst budget.Credits, until budget.Instant,
) *keys.Override {
	item := keys.OverrideItem{Key: key, Lineage: l.lineage, Amount: amount, Until: until}
	if amount > 0 {
		item.Burst = burst
	}
	if !l.spec.Concurrent() {
		item.Per = l.spec.Per
	}
	if o := keys.NewOverride(l.budget, item); !l.sameOverride(old, o) {
		return o
	}
	return old
}

// sameOverride reports whether an override of the limit, which may be nil, has the effect of next.
func (l *Limit) sameOverride(old, next *keys.Override) bool {
	switch {
	case old == nil || old.Until() != next.Until():
		return false
	case old.Key() == "": // it was set on this limit
		return old.Amount() == next.Amount() && old.Burst() == next.Burst()
	}
	return l.resolveOverride(old) == l.resolveOverride(next)
}

// ClearOverride ends the override for all keys, which must exist.
func (l *Limit) ClearOverride() {
	oldExpiry := l.defaultOverride.Until()
	l.clearDefaultOverride()
	l.applyChange(l.definition, oldExpiry, 0)
}

// setDefaultOverride records the override for all keys and the limit's definition.
func (l *Limit) setDefaultOverride(defined budget.Limit, o *keys.Override) {
	l.defaultOverride, l.definition = o, defined
	l.ledger.keys.StartTimer(o)
}

// clearDefaultOverride reverses setDefaultOverride, if the limit has an override for all keys.
func (l *Limit) clearDefaultOverride() {
	l.ledger.keys.StopTimer(l.defaultOverride)
	l.defaultOverride = nil
}

// detachOverrides separates a limit that is being removed from its overrides and plans.
func (l *Limit) detachOverrides() {
	l.clearDefaultOverride()
	l.settings, l.plans, l.networks, l.lineage = nil, nil, nil, l.serial
}

// FitSpan returns a definition of the token bucket whose window span accepts the restored override
// req. It returns false if the limit accepts req already or has an override, or if no span fits. A
// backup does not record the span, which the old cluster may have kept from an earlier definition.
func (l *Limit) FitSpan(req OverrideRequest) (budget.Limit, bool) {
	accepts := func(l *Limit) bool {
		_, err := l.WithOverride(req)
		return err == nil
	}
	target, err := l.spec.Resized(l.Definition(), req.Amount, req.Burst)
	if err != nil || l.defaultOverride != nil || accepts(l) {
		return budget.Limit{}, false
	}
	fitted := l.spec
	if fitted.Lease = sharedSpan(l.spec, target); fitted.Lease == l.spec.Lease {
		fitted.Lease++ // only the rate history conflicts, and a new span discards it
	}
	return fitted, fitted.Adopt(fitted) == fitted && accepts(&Limit{spec: fitted, ledger: l.ledger})
}

// sharedSpan returns the span nearest to that of defined with which a bucket can change to target
// and back, if there is one. Otherwise it returns a span that does not fit.
func sharedSpan(defined, target budget.Limit) time.Duration {
	const spanRatio = 16 // of the longest valid span of a bucket to the shortest
	minSpan := max(defined.LongestLease(), target.LongestLease()) / spanRatio
	slowest := slowestSpec(defined, []budget.Pace{{Amount: target.Amount, Burst: target.Capacity()}})
	if fill := slowest.Memory(); fill < math.MaxInt64 { // see canChangeTo for the overflow
		minSpan = max(minSpan, (fill-1)/(maxPastWindows-1)+1)
	}
	return min(max(defined.Lease, minSpan), defined.LongestLease(), target.LongestLease())
}
