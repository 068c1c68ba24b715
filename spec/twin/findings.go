package twin

import (
	"fmt"
	"slices"
)

// The invariants that a Violation names.
const (
	ReplicasAgree = "ReplicasAgree"
	Monotone      = "Monotone"
	NeverFast     = "NeverFast"
	Books         = "Books"
	LeaseCover    = "LeaseCover"
	NoCarryOver   = "NoCarryOver"
	EveryLevel    = "EveryLevel"
	Safe          = "Safe"
	AnyInterval   = "AnyInterval"
	AtMostL       = "AtMostL"
)

// Invariant is a property that the checker verifies.
type Invariant struct {
	Name string
	Rule string // where the specification states it
	Text string
}

// Invariants lists the invariants in the order of the four checks.
func Invariants() []Invariant {
	return []Invariant{
		{ReplicasAgree, "Raft", "All nodes apply the same entries, with the same results."},
		{Monotone, "R4, ClusterClock!Monotone", "Cluster time never goes back."},
		{NeverFast, "R2, ClusterClock!NeverFast",
			"Cluster time outruns no recorder's clock by more than the allowed drift."},
		{Books, "R8, R9, WindowLease!Books",
			"A client admits or returns each credit of a grant at most once, and no others."},
		{LeaseCover, "R6, R7, WindowLease!LeaseCover",
			"A client uses a lease only before it expires."},
		{NoCarryOver, "R10, WindowLease!NoCarryOver",
			"A client uses no lease after its window, or after it has finished with it."},
		{EveryLevel, "parent budgets", "What a budget admits is also charged to its parents."},
		{Safe, "WindowLease!Safe",
			"The fleet admits at most the limit in each window of an account."},
		{AnyInterval, "SlidingLease!AnyInterval, BucketLease!AnyInterval",
			"In any interval, the fleet admits at most what a sliding window or " +
				"a token bucket allows."},
		{AtMostL, "SlotLease!AtMostL",
			"At any instant, the fleet holds at most the limit's slots."},
	}
}

// maxReasons bounds Report.Reasons.
const maxReasons = 10

// findings is what a part of the check has against the trace.
type findings struct {
	violation *violation
	reasons   []string // why the verdict cannot be Valid
	features  [numFeatures]int64
}

// violation is a Violation whose events have not been looked up yet.
type violation struct {
	Violation
	where []position
}

// violated records a violation, whose first position is that of the offending event. The report
// shows one: of the earliest check, and there the first in its file.
func (f *findings) violated(invariant string, where []position, format string, args ...any) {
	if !f.precedes(invariant, where[0]) {
		return
	}
	text := fmt.Sprintf(format, args...)
	f.violation = &violation{Violation{Invariant: invariant, Text: text}, where}
}

// checkOf numbers the check that each invariant belongs to.
var checkOf = map[string]int{ReplicasAgree: 1, Monotone: 1, NeverFast: 2, Books: 3, LeaseCover: 3,
	NoCarryOver: 3, EveryLevel: 3, Safe: 4, AnyInterval: 4, AtMostL: 4}

func (f *findings) precedes(invariant string, where position) bool {
	if f.violation == nil {
		return true
	}
	check, other := checkOf[invariant], checkOf[f.violation.Invariant]
	return check < other || check == other && where < f.violation.where[0]
}

// unknown records that evidence is missing.
func (f *findings) unknown(format string, args ...any) {
	if len(f.reasons) < maxReasons {
		f.reasons = append(f.reasons, fmt.Sprintf(format, args...))
	}
}

func (f *findings) merge(other *findings) {
	if v := other.violation; v != nil && f.precedes(v.Invariant, v.where[0]) {
		f.violation = v
	}
	f.reasons = slices.Concat(f.reasons, other.reasons)
	for i, n := range other.features {
		f.features[i] += n
	}
}
