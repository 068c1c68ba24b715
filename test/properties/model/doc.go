// Package model is a model-based test across features. It plays random scripts of client calls and
// operator actions against real nodes in virtual time, through the public APIs, the agent's
// admission service, its file synchronization and the planner of "leased budget apply", and
// compares the outcomes with exact counters. It checks nineteen properties:
//
//	limit        No more is admitted than the limit and its credits, or than a fallback limit.
//	accuracy     Decide and Wait admit what an exact counter admits: see lowerbound_test.go.
//	recall       Unspent leases cause no long denial: see recall_test.go.
//	fail-fast    FailFast fails exactly the waits that would miss their deadline.
//	served       A caller within the old and the new limits is served: see served_test.go.
//	source       The text that changed last is in force, and processes start: see merge_test.go.
//	quota        A decision reports the limit and the remaining credits of the exact counter.
//	reset        Limits reset by the true clock, and reported reset and retry times are true.
//	panic        No client or node panics.
//	persistence  Nothing that the operator configured disappears unannounced.
//	dry-run      A dry run predicts its apply.
//	isolation    The settings of one key never affect another key, nor a full budget another one.
//	refusal      A permanent refusal is immediate, and no other request gets one.
//	idempotency  Any service instance can repeat a reservation without a charge, and can close it.
//	audit        Each accepted change has an audit record that names its client, and no other has.
//	             The records of an import name every changed key.
//	usage        Admissions are between used and used plus uncertain: see reports_test.go.
//	report       All ways to read and list a budget's keys agree.
//	disaster     Running clients are served within five minutes of a restore, and sooner after other
//	             disasters. The excess is at most the lost usage: see fleet_test.go.
//	trace        The trace checker accepts the history of every script: see trace_test.go.
//
// The model has no cluster time. It judges by the simulation's true clock (clock_test.go), through
// idle days, suspends, failovers, restarts, reboots and restores. hosts_test.go has the delay that
// each may cause.
//
// The properties hold under every goroutine schedule. Where the manual allows several outcomes, as
// for a client that has not learned of a change yet, the model accepts all of them. What it does
// not check after an edit is justified in comments that start with "Exemption:".
//
// Three kinds of scripts check more. In contention_test.go, many callers compete for small limits
// while leaders fail, and each key admits exactly its limit. In periods_test.go, the trace checker
// counts what the model has admitted in any period of the rotated files. In disasters_test.go,
// clients keep calling through restores, recoveries, rebuilds, replacements of all members and
// rehearsals.
//
// The model imports neither the state machine nor the limiter core. rules_test.go restates the
// constants and rules that it needs.
//
// A script has one operation per line. An omitted argument has its parameter's first value:
//
//	put kind=sliding amount=3 keys=plain
//	Decide client=2 key=k2 n=3
//	restore
//
// A failure prints its seed and a shrunk script. To replay the script, save it in
// testdata/regression and run:
//
//	go test ./test/properties/model -v -run TestRegressions
//
// A panic ends the test process, after the seed was printed. TestNightly plays each script in a
// child process, so it also shrinks panics:
//
//	LEASED_TEST_SEED=7 go test -tags nightly ./test/properties/model -run TestNightly -scripts 1
//
// To cover a new feature, add entries to operations and parameters in operations_test.go. Faults
// that are not fixed yet are listed in known_test.go.
package model
