package mutants

// accountingMutants lose or misreport usage, credits or reservations.
var accountingMutants = []Mutant{
	{
		Name: "late-retry-removes-first", Rule: "Books", By: Tested,
		Means: "a late retry removes its reservation, also if it is then rejected",
		Test:  Test{"test/properties/model", "TestRegressions"},
		Edits: []Edit{{"fsm.State.reserve", "if 5 of 13 > condition", always}},
	},
	{
		Name: "limit-id-without-kind", Rule: "Books", By: Tested,
		Means: "a bucket and a window of one metric and period have the same identity",
		Test:  Test{"core/budget", "TestSelectorFind"},
		Edits: []Edit{{"core/budget.Limit.ID", "return",
			"return LimitID{l.Metric, KindWindow, l.Per, l.Zone}"}},
	},
	{
		Name: "screen-denies-zero", Rule: "Books", By: Tested,
		Means: "the leader denies a cost of 0 that the log would grant",
		Test:  Test{"fsm", "TestScreenAgreesWithTheLog"},
		Edits: []Edit{{"fsm.State.screenReserve", "assign 3 of 11", after("asks = named")}},
	},
	{
		Name: "raised-burst-is-usage", Rule: "Books", By: Tested,
		Means: "what a bucket lacks after its burst was raised is reported as usage",
		Test:  Test{"fsm", "TestRaisedBurstIsNotUsage"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.reportedUsage", "if > condition", never}},
	},
	{
		Name: "closure-adds-up", Rule: "Books", By: Tested,
		Means: "each replacement of a closed limit extends its closure",
		Test:  Test{"fsm", "TestClosureDoesNotAddUp"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.lostLeasesEnd", "return", "return max(end, until)"}},
	},
	{
		Name: "closure-forgets-leases", Rule: "Books", By: Tested,
		Means: "the successor of a closed limit does not count the leases that closed that limit",
		Test:  Test{"fsm", "TestClosureCoversTheLongestLease"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.lostLeasesEnd", "return",
			"return min(0, end, until)"}},
	},
	{
		Name: "edit-ends-credits", Rule: "Books", By: Tested,
		Means: "a limit that replaces another one loses its resets and credits",
		Test:  Test{"fsm", "TestResetSurvivesAnEdit"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.carryCredit", Body, "return"}},
	},
	{
		Name: "credit-outlasts-settlement", Rule: "Books", By: Tested,
		Means: "a reset lasts longer than the charge of a retired limit that it has cancelled",
		Test:  Test{"fsm", "TestCarriedResetEndsWithItsCharges"},
		Edits: []Edit{{"fsm/internal/ledger.Ledger.adjustOffsetsAfterSettlement", Body, "return"}},
	},
	{
		Name: "credit-reduces-leased", Rule: "Books", By: Tested,
		Means: "a credit is subtracted from the leased credits of a key",
		Test:  Test{"fsm", "TestCreditIsNotALease"},
		Edits: []Edit{{"fsm/internal/ledger.Limit.Usage", "assign 4 of 8",
			after("charged -= l.offsetAmount(key, now)")}},
	},
}
