package mutants

// checkerOnly is a test in which only the trace checker judges direct decisions.
var checkerOnly = Test{"test/jepsen-lite/kinds", "TestDirectTraces"}

// directTraceMutants break rules of direct decisions in ways that seldom or never exceed a limit,
// and that leave a consistent state. The trace checker must catch them by its guards.
var directTraceMutants = []Mutant{
	{
		Name: "own-amount-ignored", Rule: "Books", By: Tested, Test: checkerOnly,
		Means: "a direct decision is granted beyond its own amount",
		Edits: []Edit{{"fsm/internal/ledger.Draw.withheld", Body, "return 0"}},
	},
	{
		Name: "last-credit-denied", Rule: "Books", By: Tested, Test: checkerOnly,
		Means: "a direct decision is denied the last credit of its account",
		Edits: []Edit{{"fsm/internal/ledger.Draw.withheld", "return 1 of 2", "return 1"}},
	},
	{
		Name: "confirmed-without-rounding-up", Rule: "Books", By: Tested, Test: checkerOnly,
		Means: "a confirmed charge ends at the confirmation, at which its request may still be admitted",
		Edits: []Edit{{"fsm/internal/ledger.Limit.ConfirmedUntil", "assign 1 of 2", "$1 := t"}},
	},
	{
		Name: "grant-outlives-a-charge", Rule: "R5", By: Tested, Test: checkerOnly,
		Means: "a direct grant is valid for as long as its longest charge, not its shortest",
		Edits: []Edit{{"fsm.decider.grant", "assign 7 of 8", "$1 = max(ttl, w.TTL)"}},
	},
}
