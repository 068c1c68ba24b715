package mutants

// randomLogs draws every command of the state machine.
var randomLogs = Test{"fsm", "TestRandomLogs"}

// loadMutants produce a state that breaks an invariant or differs after a restart, or refuse one.
var loadMutants = []Mutant{
	{
		Name: "plans-against-override", Rule: "Books", By: Tested, Test: randomLogs,
		Means: "plans are validated against a limit with its override",
		Edits: []Edit{{"fsm.checkTypes", "assign 3 of 6", drop}},
	},
	{
		Name: "plan-exceeds-blocked-bucket", Rule: "Books", By: Tested, Test: randomLogs,
		Means: "a blocked bucket keeps a burst that is too small for its new plans",
		Edits: []Edit{{"fsm.State.mergeDefinition", "if 2 of 5 > condition", always}},
	},
	{
		Name: "edit-makes-override-ambiguous", Rule: "Books", By: Tested,
		Means: "an edit leaves an override on a limit that no command or backup can name",
		Test:  Test{"fsm", "TestAmbiguousOverrides"},
		Edits: []Edit{{"fsm.State.mergeDefinition", "if 5 of 5 > condition", "false"}},
	},
	{
		Name: "blocked-limit-adopts-other-zone", Rule: "Books", By: Tested,
		Means: "a blocked limit inherits the amount of a limit in another time zone",
		Test:  Test{"fsm", "TestBlockedAmbiguousLimitAdoptsByVersion"},
		Edits: []Edit{{"fsm.State.adopt", "if 1 of 2 > condition", always}},
	},
	{
		Name: "plan-paces-unbounded", Rule: "Books", By: Tested, Test: randomLogs,
		Means: "a plan collects the earlier rates of its limit without a bound",
		Edits: []Edit{{"fsm/internal/ledger.Limit.nextPlans", "if 3 of 5 > condition", never}},
	},
	{
		Name: "credit-exceeds-largest-bucket", Rule: "Books", By: Tested, Test: randomLogs,
		Means: "a credit lets a bucket refill beyond the largest amount",
		Edits: []Edit{{"fsm/internal/ledger.Limit.effectiveRatesOf", "if 4 of 5 > condition", never}},
	},
	{
		Name: "paces-edited-in-place", Rule: "Books", By: Tested, Test: randomLogs,
		Means: "a limit prunes paces that a plan shares, unless the replica has restarted",
		Edits: []Edit{{"fsm/internal/ledger.Limit.roll", "assign 13 of 14",
			"$1 = slices.DeleteFunc($1, func(p budget.Pace) bool { return p.Until <= cutoff })"}},
	},
	{
		Name: "upgrade-repairs-nothing", Rule: "Books", By: Tested,
		Means: "the upgrade leaves the buckets that version 7 has broken",
		Test:  Test{"fsm", "TestBucketsKeepTheirInvariants"},
		Edits: []Edit{
			{"fsm/internal/ledger.Ledger.repairBuckets", Body, before("if ld != nil { return }")},
			{"fsm.State.clampPlans", Body, before("if s != nil { return }")},
		},
	},
	{
		Name: "restore-refuses-violation", Rule: "Books", By: Tested,
		Means: "a snapshot that breaks an invariant is not loaded",
		Test:  Test{"fsm", "TestBrokenInvariantIsReportedAndLoads"},
		Edits: []Edit{{"fsm.restore", "return 4 of 4", "return s, hash, Check(s)"}},
	},
}
