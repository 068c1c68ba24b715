package budget

import (
	"slices"
	"strconv"
)

// Rules configure how the limiters of a budget use leases, and when they admit requests without
// one. Only Regional changes what the cluster grants. The zero Rules are the default.
type Rules struct {
	// Mode selects how limiters make decisions.
	Mode Mode `json:"mode,omitempty" cbor:"1,keyasint,omitempty"`
	// Degraded selects what a limiter without credits does while the cluster is unavailable.
	Degraded Degraded `json:"degraded,omitempty" cbor:"2,keyasint,omitempty"`
	// Share is the n of DegradedShare: 1..MaxAmount, and 0 with every other value of Degraded.
	Share int64 `json:"share,omitempty" cbor:"3,keyasint,omitempty"`
	// Unlimited lists metrics that callers may name in a cost although they have no limit: at most
	// MaxLimits, in alphabetical order. No limit may use one of them.
	Unlimited []string `json:"unlimited,omitempty" cbor:"4,keyasint,omitempty"`
	// Regional lets limiters that opt in keep serving through a network partition.
	Regional Regional `json:"regional,omitzero" cbor:"5,keyasint,omitzero"`
	// DefaultMetric is the name that a cost without a name is charged to: see DefaultCostName. If it
	// is empty, an edit keeps the previous default. It is ignored unless it is one of CostNames.
	DefaultMetric string `json:"default_metric,omitempty" cbor:"6,keyasint,omitempty"`
}

// Mode selects how the limiters of a budget make decisions.
type Mode string

const (
	// ModeLeased is the default. Limiters decide locally from leases that they prefetch.
	ModeLeased Mode = ""
	// ModeStrict prefetches no credits, so each admission takes a round trip to the cluster.
	ModeStrict Mode = "strict"
	// ModeShadow is a dry run of the budget's own limits. Limiters request and spend leases as in
	// ModeLeased, but requests that these limits would have denied are only counted. Blocked keys and
	// the enforced levels of a hierarchy still deny.
	ModeShadow Mode = "shadow"
)

// Degraded selects what a limiter without credits does while the cluster is unavailable.
type Degraded string

const (
	// DegradedClosed is the default. The limiter fails closed and admits nothing.
	DegradedClosed Degraded = ""
	// DegradedOpen fails open: the limiter admits everything, without a limit.
	DegradedOpen Degraded = "open"
	// DegradedShare lets each limiter admit 1/n of each limit locally, where n is Rules.Share. That is
	// amount/n credits, rounded down, in each of the limiter's own periods, or that many slots at a
	// time. With m limiters, the fleet admits up to m*amount/n per period beyond the limit.
	DegradedShare Degraded = "share"
)

// The names of the default values, for people.
const (
	leasedName = "leased"
	closedName = "closed"
)

// String returns the mode's name.
func (m Mode) String() string {
	if m == ModeLeased {
		return leasedName
	}
	return string(m)
}

// String returns the value's name.
func (d Degraded) String() string {
	if d == DegradedClosed {
		return closedName
	}
	return string(d)
}

// Extra returns how many credits of l each limiter may admit locally per period, or how many slots
// at a time, while the cluster is unavailable. It returns false if there is no limit.
func (r Rules) Extra(l Limit) (Credits, bool) {
	switch r.Degraded {
	case DegradedOpen:
		return 0, false
	case DegradedShare:
		return l.Amount / Credits(max(1, r.Share)), true
	default:
		return 0, true
	}
}

// Equal reports whether r and s are the same value.
func (r Rules) Equal(s Rules) bool {
	return r.Mode == s.Mode && r.Degraded == s.Degraded && r.Share == s.Share &&
		r.Regional == s.Regional && r.DefaultMetric == s.DefaultMetric &&
		slices.Equal(r.Unlimited, s.Unlimited)
}

// canonicalRules returns r with the zero value for each default, and its metrics in order.
func canonicalRules(r Rules) Rules {
	if r.Mode == leasedName {
		r.Mode = ModeLeased
	}
	if r.Degraded == closedName {
		r.Degraded = DegradedClosed
	}
	if r.Regional.Enabled() && r.Regional.Percent == 0 {
		r.Regional.Percent = DefaultRegionalPercent
	}
	if len(r.Unlimited) == 0 {
		r.Unlimited = nil
	} else {
		r.Unlimited = slices.Sorted(slices.Values(r.Unlimited))
	}
	return r
}

const (
	allowedMode      = `"leased", "strict" or "shadow"`
	allowedDegraded  = `"closed", "open" or "share"`
	allowedShare     = "1..9007199254740992, and only with degraded: share"
	allowedUnlimited = "a metric once, and none that has a limit or weighs in one"
)

// problems returns what is wrong with the rules of a budget that has these limits and weights.
func (r Rules) problems(limits []Limit, weights []Weight) (found []*FieldError) {
	refuse := func(field, value, allowed string) {
		found = append(found, &FieldError{Field: field, Value: value, Allowed: allowed})
	}
	switch canonicalRules(r).Mode {
	case ModeLeased, ModeStrict, ModeShadow:
	default:
		refuse("mode", Quote(string(r.Mode)), allowedMode)
	}
	switch d := canonicalRules(r).Degraded; d {
	case DegradedClosed, DegradedOpen, DegradedShare:
		if isShare := d == DegradedShare; r.Share < 0 || r.Share > int64(MaxAmount) ||
			isShare != (r.Share > 0) {
			refuse("share", strconv.FormatInt(r.Share, 10), allowedShare)
		}
	default:
		refuse("degraded", Quote(string(r.Degraded)), allowedDegraded)
	}
	found = append(found, r.Regional.problems()...)
	if r.DefaultMetric != "" && !validName(r.DefaultMetric, metricByte) {
		refuse("default_metric", Quote(r.DefaultMetric), allowedMetric)
	}
	if n := len(r.Unlimited); n > MaxLimits {
		refuse("unlimited", strconv.Itoa(n)+" metrics", "at most "+strconv.Itoa(MaxLimits))
		return found
	}
	for i, metric := range r.Unlimited {
		at := "unlimited[" + strconv.Itoa(i) + "]"
		if !validName(metric, metricByte) {
			refuse(at, Quote(metric), allowedMetric)
		} else if slices.Contains(r.Unlimited[:i], metric) ||
			slices.ContainsFunc(limits, func(l Limit) bool { return l.Metric == metric }) ||
			slices.ContainsFunc(weights, func(w Weight) bool { return w.Cost == metric }) {
			refuse(at, Quote(metric), allowedUnlimited)
		}
	}
	return found
}

// Validate returns every problem that the rules have by themselves, each a *FieldError, joined, or
// nil.
func (r Rules) Validate() error { return joined(r.problems(nil, nil)) }
