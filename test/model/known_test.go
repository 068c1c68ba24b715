package model

import "strings"

// knownFaults lists the faults that are not fixed yet. A script continues after a violation that
// one of them matches, so keep the predicates narrow. testdata/known/NAME.txt reproduces each. Once
// a fault is fixed, TestKnownFaults fails until its entry is removed; then move its script to
// testdata/regression.
var knownFaults = map[string]func(violation) bool{
	// A backup has no overrides, so a restore unblocks blocked keys.
	"restore-forgets-overrides": func(v violation) bool {
		return v.step.op.name == "restore" && v.says("persistence", "ended unannounced")
	},
	// Editing a limit's amount ends its override for all keys, and the dry run does not say so.
	"amount-edit-ends-override": func(v violation) bool {
		return v.step.op.params == ofBudget && v.says("persistence", "limit remains") &&
			!strings.Contains(v.message, "for key")
	},
	// The cluster replaces a token bucket whose size changes by orders of magnitude, which ends the
	// blocks of its keys. The dry run does not say so.
	"resized-bucket-ends-blocks": func(v violation) bool {
		return v.step.op.params == ofBudget && v.says("persistence", "its bucket limit remains") &&
			strings.Contains(v.message, "=0 for key")
	},
	// SetLimit retries a refusal for lack of space until its deadline.
	"full-override-table-reads-as-outage": func(v violation) bool {
		return v.says("refusal", "overrides: 1024 is the most")
	},
}

func (v violation) says(property, text string) bool {
	return v.property == property && strings.Contains(v.message, text)
}
