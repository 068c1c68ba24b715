package budget

import (
	"math"
	"time"
)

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

// row returns the row of the limit's kind, which stands in the kind's own file.
func (l *Limit) row() *kindRow {
	switch l.Kind {
	case KindWindow:
		if l.FirstHit {
			return &firstHitRow
		}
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

// ConcurrencyName is the name that users may write for KindSlots. It is never stored or sent.
const ConcurrencyName = "concurrency"

// KindNamed returns the kind that a user's name for it selects. The result may be invalid.
func KindNamed(name string) Kind {
	if name == ConcurrencyName {
		return KindSlots
	}
	return Kind(name)
}

// allowedKind names all kinds.
const allowedKind = `"window", "sliding", "bucket" or "slots"`

// kindRules is what differs between kinds and has to be computed. The methods of Limit and Account
// with the same names explain what each returns.
//
// Limits and accounts go in and out by value: Go moves to the heap whatever a pointer refers to
// that passes through an interface, and an acquire may allocate nothing here. The rules that every
// decision uses are the functions below instead, because the copies would cost more than the rules.
type kindRules interface {
	// complete fills in what the limit leaves out.
	complete(l Limit) Limit
	// problem returns what is wrong with a limit of which each field is in its range, or nil.
	problem(l Limit) *FieldError
	adopt(l, old Limit) Limit

	past(l Limit) int
	longestLease(l Limit) time.Duration
	maxTTL(l Limit) time.Duration
	until(l Limit, t Instant) Instant
	// perWindow returns what the tenants of an account divide in one window, in the long run.
	perWindow(l Limit) Credits

	// refund is the inverse of charge.
	refund(l Limit, a Account, n Credits) Account
	readyAt(l Limit, a Account, need Credits, end Instant) Instant
}

// span implements Limit.Span.
func span(l *Limit) time.Duration {
	switch l.Kind {
	case KindSliding:
		return slidingKind{}.span(l)
	case KindBucket:
		return bucketKind{}.span(l)
	default:
		return windowKind{}.span(l)
	}
}

// memory implements Limit.Memory.
func memory(l *Limit) time.Duration {
	switch l.Kind {
	case KindSliding:
		return slidingKind{}.memory(l)
	case KindBucket:
		return bucketKind{}.memory(l)
	case KindSlots:
		return slotsKind{}.memory(l)
	default:
		return 0
	}
}

// initAccount implements Limit.NewAccount. The account must be the zero value.
func initAccount(l *Limit, a *Account, was []Pace, t Instant) {
	switch l.Kind {
	case KindBucket:
		bucketKind{}.newAccount(l, a, was, t)
	case KindSlots:
		slotsKind{}.advance(a, math.MaxInt64, t)
	default:
	}
}

// advance implements Limit.Advance in place. It does not modify the elements of a's slices.
func advance(l *Limit, a *Account, was []Pace, end, t Instant) {
	switch l.Kind {
	case KindSliding:
		slidingKind{}.advance(l, a, t)
	case KindBucket:
		bucketKind{}.advance(l, a, was, end, t)
	case KindSlots:
		slotsKind{}.advance(a, end, t)
	default:
		if l.FirstHit {
			firstHitKind{}.advance(a, t)
		}
	}
}

// remaining implements Account.Left, except that it ignores a block and may be negative.
func remaining(l *Limit, a *Account, before Credits) Credits {
	switch l.Kind {
	case KindBucket:
		return bucketKind{}.left(l, a, before)
	default:
		return windowKind{}.left(l, a, before)
	}
}

// charge updates the kind's own fields for a charge of n credits. The caller updates Used, Timed
// and Peak.
func charge(l *Limit, a *Account, n Credits) {
	switch l.Kind {
	case KindBucket:
		bucketKind{}.charge(a, n)
	case KindSlots:
		slotsKind{}.charge(l, a, n)
	default:
	}
}
