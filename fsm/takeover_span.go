package fsm

import (
	"math"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// Whether a token bucket accepts an override for all keys depends on the span of its windows. The
// old cluster's bucket may have kept the span of an earlier definition, which a backup does not
// record. So during a staged restore, an override that does not fit replaces the bucket with one
// whose span suits both. The bucket is closed then, and its usage is loaded later.

// restoredOverrideRules is the version whose checks a restored override must pass. The old cluster
// may have accepted it before featureOverflowCheck, and an upgrade keeps it in force.
const restoredOverrideRules = version6

// restoresBucketOverride reports whether c restores the amount of a token bucket for all keys.
func (s *State) restoresBucketOverride(l *limit, c *SetLimit) bool {
	return s.version.has(featureRestoredSpans) && s.Restoring() &&
		l.Refills() && c.Key == "" && c.Amount > 0
}

// fitSpan replaces limit i of p with a bucket that accepts the override c. It changes nothing if
// the limit accepts c already or has an override, or if no span fits.
func (s *State) fitSpan(p *policy, i int, c *SetLimit) Result {
	l := p.states[i]
	accepts := func(l *limit) bool {
		_, err := l.overridden(c, s.t, restoredOverrideRules)
		return err == nil
	}
	want, err := l.Resized(l.asPut(), c.Amount, c.Burst)
	if err != nil || l.common != nil || accepts(l) {
		return Result{Code: CodeDone}
	}
	fitted := l.Limit
	if fitted.Lease = sharedSpan(l.Limit, want); fitted.Lease == l.Lease {
		fitted.Lease++ // only its earlier rates are in the way, and another span discards them
	}
	if fitted.Adopt(fitted) != fitted || !accepts(&limit{Limit: fitted}) {
		return Result{Code: CodeDone}
	}
	b := p.asPut()
	b.Limits[i] = fitted
	return s.storeBudget(p, b)
}

// sharedSpan returns the span nearest to put's with which a bucket can change to want and back, if
// there is one. Otherwise it returns a span that does not fit.
func sharedSpan(put, want budget.Limit) time.Duration {
	const spanRatio = 16 // of the longest valid span of a bucket to the shortest
	least := max(put.LongestLease(), want.LongestLease()) / spanRatio
	both := slowest(put, []budget.Pace{{Amount: want.Amount, Burst: want.Burst}})
	if fill := both.Memory(); fill < math.MaxInt64 { // see canBecome for the overflow
		least = max(least, (fill-1)/(maxPast-1)+1)
	}
	return min(max(put.Lease, least), put.LongestLease(), want.LongestLease())
}
