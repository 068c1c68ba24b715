package budget

import "time"

// Kind is the rate limiting algorithm of a limit.
//
// Credits of the first three kinds are leased in windows: a lease expires with the window of
// cluster time in which it was granted, so one protocol and one lease expiry rule (R6) serve all
// three. They differ in the length of a window (Limit.Span), in how long its charges count after it
// ends (Limit.Memory), and therefore in what is left to grant. A lease of slots lasts one period
// from when it is granted, and its holder renews it for as long as it needs the slots. Sliding
// windows and token buckets also grant leases with an expiry of their own: see timed.go.
type Kind string

const (
	// KindWindow is a fixed window: it limits the admissions in each window [kW, (k+1)W) (Theorem 1).
	// See window.go.
	KindWindow Kind = "window"
	// KindSliding is a sliding window: it limits the admissions in any interval as long as the period
	// (Theorem 2, SlidingLease.tla). See sliding.go.
	KindSliding Kind = "sliding"
	// KindBucket is a token bucket: it limits the admissions in any interval t to Burst + Amount*t/Per
	// (Theorem 3, BucketLease.tla). See bucket.go.
	KindBucket Kind = "bucket"
	// KindSlots is a concurrency limit: it limits what is in use at any instant (SlotLease.tla). See
	// slots.go.
	KindSlots Kind = "slots"
)

// kindRow is what the package knows of a kind.
type kindRow struct {
	// refills and concurrent are explained at the methods of Limit that tell them. A limit that
	// refills has a burst.
	refills, concurrent bool
	timed               bool // see Limit.Timed
	maxSlots            int  // the most that a limit's Slots may be; 0: it has none
	aligns              bool // a limit may have Align and Zone
	kindRules
}

// row returns the row of the kind, which stands in the kind's own file.
func (k Kind) row() *kindRow {
	switch k {
	case KindWindow:
		return &windowRow
	case KindSliding:
		return &slidingRow
	case KindBucket:
		return &bucketRow
	case KindSlots:
		return &slotsRow
	default:
		return &unknownKind
	}
}

// unknownKind is the row of a kind that does not exist. No valid limit has one.
var unknownKind = kindRow{kindRules: windowKind{}}

// allowedKind names all kinds.
const allowedKind = `"window", "sliding", "bucket" or "slots"`

// kindRules is what differs between kinds and has to be computed. The methods of Limit and Account
// with the same names explain what each returns.
//
// Limits and accounts go in and out by value: Go moves to the heap whatever a pointer refers to
// that passes through an interface, and an acquire may allocate nothing here.
type kindRules interface {
	// complete fills in what the limit leaves out.
	complete(l Limit) Limit
	// problem returns what is wrong with a limit of which each field is in its range, or nil.
	problem(l Limit) *FieldError
	adopt(l, old Limit) Limit

	span(l Limit) time.Duration
	past(l Limit) int
	memory(l Limit) time.Duration
	longestLease(l Limit) time.Duration
	maxTTL(l Limit) time.Duration
	until(l Limit, t Instant) Instant
	// perWindow returns what the tenants of an account divide in one window, in the long run.
	perWindow(l Limit) Credits

	newAccount(l Limit, was []Pace, t Instant) Account
	advance(l Limit, a Account, was []Pace, end, t Instant) Account
	left(l Limit, a Account, before Credits) Credits
	// charge and refund keep the kind's own books when credits are charged and returned. Account keeps
	// Used and Peak.
	charge(l Limit, a Account, n Credits) Account
	refund(l Limit, a Account, n Credits) Account
	readyAt(l Limit, a Account, need Credits, end Instant) Instant
}
