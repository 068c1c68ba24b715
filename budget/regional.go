package budget

import (
	"fmt"
	"math/bits"
	"time"
)

// Regional lets limiters that opt in keep serving a budget while they cannot reach the cluster,
// within the budget's limits. The zero value disables it. See docs/operations/regions.md.
type Regional struct {
	// Survive is how long such a limiter serves its usual demand alone: MinSurvive..MaxSurvive.
	Survive time.Duration `json:"survive" cbor:"1,keyasint"`
	// Percent is the share of each short limit that all limiters together may hold as parts: 1..100.
	// Canonical replaces 0 with DefaultRegionalPercent.
	Percent int `json:"percent" cbor:"2,keyasint"`
}

const (
	// MinSurvive is the smallest Regional.Survive.
	MinSurvive = time.Second
	// MaxSurvive is the largest Regional.Survive.
	MaxSurvive = 3 * time.Minute
	// DefaultRegionalPercent is the default of Regional.Percent.
	DefaultRegionalPercent = 50
	// MaxRegionalLease is the largest Regional.LeaseTTL.
	MaxRegionalLease = 5 * time.Minute

	// longLimit is the MaxTTL from which ordinary leases can outlast any Survive.
	longLimit = 2 * MaxRegionalLease
)

// Enabled reports whether the budget is regional.
func (r Regional) Enabled() bool { return r != Regional{} }

// String returns r as budget files have it, or "" if r is disabled.
func (r Regional) String() string {
	if !r.Enabled() {
		return ""
	}
	return fmt.Sprintf("{survive: %s, percent: %d}", FormatPer(r.Survive), r.Percent)
}

// LeaseTTL returns the duration of a lease of parts, or 0 if r is disabled. Even with the largest
// clock drift, a limiter may use the lease for 20 s longer than Survive.
func (r Regional) LeaseTTL() time.Duration {
	if !r.Enabled() {
		return 0
	}
	return r.Survive*3/2 + 30*time.Second
}

// UsesParts reports whether regional limiters hold parts of l, because its leases are too short to
// outlast a network partition. They hold ordinary leases of the other limits ahead of demand.
// A first-hit window has no parts. A holder can get one from an edit before it gets the new rules.
func (r Regional) UsesParts(l Limit) bool {
	return r.Enabled() && l.Timed() && !l.FirstHit && l.MaxTTL() < longLimit
}

// MaxParts returns how many parts of l all limiters together may hold. A part admits one credit per
// l.Memory: the period of a sliding window, or the fill time of a token bucket. The result is
// rounded down, and may be 0.
func (r Regional) MaxParts(l Limit) Credits {
	if !r.UsesParts(l) || l.Blocked || l.Amount <= 0 {
		return 0
	}
	// The share of the rate is rounded first, because a bucket refills by whole credits per period.
	rate := l.Amount * Credits(min(max(0, r.Percent), 100)) / 100
	hi, lo := bits.Mul64(uint64(l.Capacity()), uint64(rate))
	n, _ := bits.Div64(hi, lo, uint64(l.Amount))
	return Credits(n)
}
