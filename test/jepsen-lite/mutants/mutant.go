package mutants

import (
	"slices"
	"strings"
)

// Mutant is one planted bug.
type Mutant struct {
	// Name is unique and says in a few words what goes wrong.
	Name string
	// Rule is the rule that is broken: R1 to R10, or Books for the lines that keep the accounts.
	Rule string
	// Means is the bug in a sentence, as a review might put it.
	Means string
	// Ablation is the configuration of spec/twin/explore that breaks the same rule in the model;
	// empty where the model has no such line.
	Ablation string
	// By is the detector that must catch the mutant.
	By Detector
	// Harmless says why the bound holds all the same. Then only the lockstep, which compares the
	// code with the specification, may notice anything.
	Harmless string
	// Test is the test that must fail, with Tested.
	Test Test
	// Edits are the changes of the source, made together.
	Edits []Edit
}

// Test is a test of the module's own.
type Test struct {
	Package string // below the module's root
	Name    string
}

// Detector is a program that looks for bugs.
type Detector string

// The detectors.
const (
	// Pure runs the state machine and the holder alone: the simulation and the lockstep.
	Pure Detector = "pure"
	// Cluster runs whole nodes and limiters in virtual time, while leaders fail.
	Cluster Detector = "cluster"
	// Calendar runs them with calendar windows, and wall clocks that are hours apart.
	Calendar Detector = "calendar"
	// Faults runs them with 20 limiters and every kind of fault, as make jepsen LEVEL=2 does.
	Faults Detector = "faults"
	// Histories runs them under clients that retry and duplicate calls, as make linear does.
	Histories Detector = "histories"
	// Tested is a test by name, for what the others do not reach, such as files.
	Tested Detector = "tested"
)

// Judge is what can catch a mutant.
type Judge string

// The judges of the detectors.
const (
	Lockstep   Judge = "lockstep"   // the specification's models, side by side with the code
	Invariants Judge = "invariants" // fsm.Check after every entry of a simulation
	Oracle     Judge = "oracle"     // the simulation's own, which knows the true time; and crashes
	Checker    Judge = "checker"    // the trace checker, on the trace of a simulation or cluster
	Linear     Judge = "linear"     // the linearizability checker, on the clients' history
	ByTest     Judge = "test"       // a test by name
)

// Judges returns the judges of the detectors, in the order of the table's columns.
func Judges() []Judge { return []Judge{Lockstep, Invariants, Oracle, Checker, Linear, ByTest} }

// All returns every mutant, in the order of the table.
func All() []Mutant {
	return slices.Concat(
		clockMutants, timeMutants, lifeMutants, onceMutants, admitMutants,
		accountMutants, leaseMutants, budgetMutants, snapshotMutants, takeOverMutants,
		slidingMutants, bucketMutants, timedMutants, childMutants, batchMutants, waiterMutants,
		directClientMutants, directServerMutants, directTraceMutants, partsTraceMutants, periodMutants,
		compactMutants, holdMutants, slotMutants, familyMutants, firstHitMutants, replayMutants,
		overrideMutants, calendarMutants, leapMutants, extendedMutants, sharedMutants,
		epochStartMutants,
		nodeMutants, streamMutants, logMutants, identityMutants, reservationMutants, gossipMutants,
		damageMutants, logStoreMutants, loadMutants, objectMutants, pacingMutants,
		llmStreamMutants, webMutants, outageMutants, amountMutants, priceMutants,
		creditMutants, accountingMutants, configMutants, jobMutants,
		spendSimulationMutants,
		jointMutants, shadowMutants, verdictMutants, confirmedMutants, schemaMutants,
		regionalSimMutants, spendWatchMutants, trafficLogMutants,
		queueDepthMutants, checkerMutants,
		historyMutants, replicaMutants, readMutants, failoverMutants, harmlessMutants,
	)
}

// InLinearScope reports whether the Histories detector can reach the mutant. Its workload leases
// credits of window limits, and it checks only the coordinator's responses.
func (m Mutant) InLinearScope() bool {
	groups := slices.Concat(clockMutants, timeMutants, onceMutants, accountMutants, leaseMutants,
		budgetMutants, snapshotMutants, nodeMutants, accountingMutants, failoverMutants,
		harmlessMutants)
	return slices.ContainsFunc(groups, func(g Mutant) bool { return g.Name == m.Name }) &&
		slices.ContainsFunc(m.Edits, Edit.inCoordinator)
}

// inCoordinator reports whether the edit changes code that a node runs.
func (e Edit) inCoordinator() bool {
	return slices.ContainsFunc([]string{"core/", "fsm", "node", "transport"},
		func(prefix string) bool { return strings.HasPrefix(e.In, prefix) })
}

// Find returns the mutant of that name.
func Find(name string) (Mutant, bool) {
	all := All()
	i := slices.IndexFunc(all, func(m Mutant) bool { return m.Name == name })
	if i < 0 {
		return Mutant{}, false
	}
	return all[i], true
}
