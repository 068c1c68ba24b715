package model

import "testing"

// knownFaults lists the faults that are not fixed yet. A script continues after a violation that
// one of them matches, so keep the predicates narrow. testdata/known/NAME.txt reproduces each, as
// does any NAME.VARIANT.txt. Once a fault is fixed, TestKnownFaults fails until its entry is
// removed; then move its scripts to testdata/regression, and edit docs/operations/known-issues.md.
var knownFaults = map[string]func(violation) bool{
	"adding-keys-loses-parts-usage": lacksOnlyUnreportedParts,
	"lagging-host-loses-downtime":   func(v violation) bool { return v.onlyLaggingHosts },
}

// lacksOnlyUnreportedParts matches a usage history that lacks no more than regional limiters had
// yet to report when their budget got keys.
func lacksOnlyUnreportedParts(v violation) bool {
	unreported := int64(0)
	for _, c := range v.usage {
		if c.request.keysAdded && !c.request.reportLost && !c.unmetered {
			unreported += c.credits()
		}
	}
	return 0 < v.missing && v.missing <= unreported
}

func TestKnownFaultHidesNoOtherUsageError(t *testing.T) {
	usage := []charge{{request: &request{n: 2, spent: 2, keysAdded: true}, weight: 1},
		{request: &request{n: 5, spent: 5}, weight: 1}}
	for missing, want := range []bool{false, true, true, false} {
		got := lacksOnlyUnreportedParts(violation{usage: usage, missing: int64(missing)})
		if got != want {
			t.Errorf("%d credits are missing: got %t, want %t", missing, got, want)
		}
	}
}
