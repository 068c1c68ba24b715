package model

// knownFaults lists the faults that are not fixed yet. A script continues after a violation that
// one of them matches, so keep the predicates narrow. testdata/known/NAME.txt reproduces each, as
// does any NAME.VARIANT.txt. Once a fault is fixed, TestKnownFaults fails until its entry is
// removed; then move its scripts to testdata/regression, and edit docs/operations/known-issues.md.
var knownFaults = map[string]func(violation) bool{
	"lagging-host-loses-downtime": func(v violation) bool { return v.onlyLaggingHosts },
	"remaining-omits-sole-holder": func(v violation) bool { return v.soleHolder },
}
