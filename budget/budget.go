package budget

import (
	"cmp"
	"slices"
	"time"
)

// Credits counts units of one metric, such as requests or tokens. It is never negative in a valid
// state.
type Credits int64

// Instant is a point in cluster time: nanoseconds since the cluster's first epoch began, so that 0
// is the beginning. It cannot be compared with a wall clock's time (R2).
type Instant int64

// Add returns the instant d later.
func (t Instant) Add(d time.Duration) Instant { return t + Instant(d) }

// Sub returns the cluster time from u to t.
func (t Instant) Sub(u Instant) time.Duration { return time.Duration(t - u) }

// Window numbers the windows of a limit. Window k of a limit with span W is the cluster time [kW,
// (k+1)W).
type Window int64

// The ranges of a valid budget. Each keeps arithmetic within 64 bits or bounds memory use.
const (
	// MaxAmount keeps every amount exact in JSON readers that hold numbers as doubles.
	MaxAmount Credits = 1 << 53
	// MinPer keeps a window several round trips long.
	MinPer = 10 * time.Millisecond
	// MaxPer allows for a leap year and a billing grace month.
	MaxPer = 400 * 24 * time.Hour
	// MaxLease is longer than any lease lasts: the period of a limit, and the pace margin.
	MaxLease = MaxPer + MaxPer/100
	// MaxWait is longer than the wait that any denial names. The longest is that of a limit which
	// replaces another one. It waits until the leases of the old limit are over, until their charges
	// count no more (each takes at most MaxPer and the pace margin), and for its own next window.
	MaxWait = 4 * MaxPer
	// MaxLimits bounds the work of one admission and of one Acquire.
	MaxLimits = 16
	// MaxNameLen bounds the names of budgets and metrics, in bytes.
	MaxNameLen = 128
	// MaxKeyLen bounds the key of an account, in bytes.
	MaxKeyLen = 256
)

// Budget is a named rate limit policy: a set of limits that a request must satisfy together.
type Budget struct {
	Name string `json:"name" cbor:"1,keyasint"`
	// Keyed gives each limit one account per key. Otherwise each limit has a single account, with the
	// empty key.
	Keyed bool `json:"keyed,omitempty" cbor:"2,keyasint,omitempty"`
	// Limits has 1..MaxLimits entries, in canonical order by metric, period and kind. It may be empty
	// only if the budget has unlimited metrics.
	Limits []Limit `json:"limits" cbor:"3,keyasint"`
	// Weights has 0..MaxWeights entries, in canonical order by metric and cost.
	Weights []Weight `json:"weights,omitempty" cbor:"4,keyasint,omitempty"`
	// Template builds the keys of a keyed budget from a session's labels: see ParseTemplate. Empty
	// means {key}.
	Template string `json:"template,omitempty" cbor:"5,keyasint,omitempty"`
	// Parent names a budget that every request is also charged to. The parent's own template selects
	// its account from the same labels. Empty means no parent.
	Parent string `json:"parent,omitempty" cbor:"6,keyasint,omitempty"`
	Rules  `cbor:"7,keyasint,omitzero"`
	// Sharing divides each account fairly among its tenants. If it is nil, credits are granted first
	// come, first served.
	Sharing *Sharing `json:"sharing,omitempty" cbor:"11,keyasint,omitempty"`
	// Plans has 0..MaxPlans entries, in canonical order by name. Only a keyed budget has any.
	Plans []Plan `json:"plans,omitempty" cbor:"12,keyasint,omitempty"`
	// History is the retention of the usage history. If it is nil, the default applies.
	History *History `json:"history,omitempty" cbor:"13,keyasint,omitempty"`
	// Owner is set if agents have the budget in their files.
	Owner Owner `json:"owner,omitzero" cbor:"14,keyasint,omitzero"`
	// Sources record which configuration has written which setting. A write changes only those that
	// it has: see MergeSources. Equal ignores them.
	Sources []Source `json:"sources,omitempty" cbor:"15,keyasint,omitempty"`
}

// Canonical returns a copy of b with its limits in canonical order, an empty kind read as
// KindWindow, and every field that was left out filled in. Two budgets are the same policy if and
// only if their canonical forms are equal.
func (b Budget) Canonical() Budget {
	b.Rules = canonicalRules(b.Rules)
	b.Limits = slices.Clone(b.Limits)
	for i := range b.Limits {
		b.Limits[i] = b.Limits[i].canonical()
	}
	slices.SortStableFunc(b.Limits, func(l, m Limit) int {
		return cmp.Or(
			cmp.Compare(l.Metric, m.Metric),
			cmp.Compare(l.Per, m.Per),
			cmp.Compare(l.Kind, m.Kind),
			cmp.Compare(l.Slots, m.Slots),
			cmp.Compare(l.Align, m.Align),
			cmp.Compare(l.Zone, m.Zone),
		)
	})
	b.Weights = sortWeights(b.Weights)
	b.DefaultMetric = b.canonicalDefaultMetric()
	b.Sharing = b.Sharing.canonical()
	b.Plans, b.History = b.canonicalPlans(), b.History.canonical()
	b.Keyed = b.Keyed || b.Template != ""
	if b.Template == plainTemplate {
		b.Template = ""
	}
	return b
}

// Adopt returns b as it is when it replaces old: limits that stay keep the windows that they have,
// as Limit.Adopt says, and the owner and the default metric stay unless b has its own. So does
// FirstHit in the budget of a limit in a request. Both budgets are in canonical form, and so is the
// result.
func (b Budget) Adopt(old Budget) Budget {
	b.Owner = cmp.Or(b.Owner, old.Owner)
	b.DefaultMetric = b.adoptDefaultMetric(old)
	b.Limits = slices.Clone(b.Limits)
	for i, l := range b.Limits {
		at := slices.IndexFunc(old.Limits, l.duplicates)
		if at < 0 { // the alignment or zone may have changed
			at = slices.IndexFunc(old.Limits, func(m Limit) bool { return m.Selector() == l.Selector() })
		}
		if at >= 0 {
			l.FirstHit = l.FirstHit || old.Limits[at].FirstHit && b.keepsFirstHit(l)
			b.Limits[i] = l.Adopt(old.Limits[at])
		}
	}
	return b
}

// Equal reports whether b and c have the same value in every field but Sources, lists in the same
// order.
func (b Budget) Equal(c Budget) bool {
	return b.Name == c.Name && b.SameKeys(c) && b.Parent == c.Parent &&
		slices.Equal(b.Limits, c.Limits) && slices.Equal(b.Weights, c.Weights) &&
		b.Rules.Equal(c.Rules) && b.Sharing.Equal(c.Sharing) &&
		slices.EqualFunc(b.Plans, c.Plans, Plan.Equal) && b.History.Equal(c.History) &&
		b.Owner == c.Owner
}

// SameKeys reports whether b and c, in canonical form, build the same keys from the same labels.
func (b Budget) SameKeys(c Budget) bool { return b.Keyed == c.Keyed && b.Template == c.Template }
